//! Runs the round of a script's `bot`. Its operations go one after another.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use linkstead::Error;
use linkstead::arena::Refusal;
use linkstead::client::arena::MatchClient;
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::client::{self, Rpc};
use linkstead::raw::{RawMatchType, RawMessage};
use linkstead::requests::{Protocol, Retry};
use rquickjs::{BigInt, Ctx, Value};

use crate::budget::Limits;
use crate::codec::Codec;
use crate::fault::{Result, misuse};
use crate::host_calls::{BasicCall, BotCall, HostCall};
use crate::matches::Messages;
use crate::program::{Process, Program, cause_of};
use crate::task::{Outcome, Served, Service, Task, outcome};
use crate::transaction::declared;
use crate::values::{array, bound, js, wall_clock_millis};
use crate::vm::Purpose;

const LIMITS: Limits = Limits {
    time: Duration::from_secs(2),
    heap_bytes: 64 * 1024 * 1024,
    name: "its limit",
    is_counted: true,
    has_stack_reserve: false,
    last_resort: None,
};
/// A round may be an endless loop.
const LAST_ROUND_OPERATIONS_MAX: u32 = 20;
/// A player gives up after this many further attempts.
const RESENDS_MAX: u32 = 10;
const RESEND_PAUSE: Range<Duration> = Duration::from_millis(200)..Duration::from_secs(1);

/// The command line names a scenario by its type.
pub(crate) struct Script {
    pub process: Arc<Process>,
    pub kit: Arc<Vec<Target>>,
}

/// A request of the game or the kit.
#[derive(Clone)]
pub(crate) struct Target {
    pub module: i32,
    pub protocol: &'static Protocol,
    pub once_tag: Option<u32>,
    pub request: Codec,
    pub reply: Codec,
}

struct Round<'a> {
    bot: &'a mut Bot,
    program: &'a Program,
    kit: &'a [Target],
    /// The match that it has joined last.
    joined: Option<(RawMatchType, MatchClient)>,
}

enum Operation {
    Request { target: Target, message: RawMessage, resends: bool },
    Join(RawMatchType),
    Input(RawMessage),
    Leave,
    Think,
}

impl Scenario for Script {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let result = self.round(bot).await;
        bot.think().await;

        match result {
            // The next round reads the state again.
            Err(Failure::Request { error, .. }) if error.is_outage() => Ok(()),
            result => result,
        }
    }
}

impl Script {
    async fn round(&self, bot: &mut Bot) -> Result<(), Failure> {
        let failed = |error| Failure::Check(cause_of(error));
        let program = &self.process.folder;
        // Otherwise a package's state would reach the next seed, which then would not replay alone.
        let vm = program.new_vm(Purpose::Calls).map_err(failed)?;
        // A simulation plays a round after the end, to check that requests succeed again.
        let is_last = bot.is_over();
        let mut spare = if is_last { LAST_ROUND_OPERATIONS_MAX } else { 0 };
        let round = Round { bot, program, kit: &self.kit, joined: None };
        let mut task = Task::begin(round, program, &vm, LIMITS, "bot", &[]).map_err(failed)?;

        while !task.requested.is_empty() {
            let (number, operation) = task.requested.remove(0);
            // A match may need players who have left.
            if task.service.bot.is_over() && (spare == 0 || matches!(operation, Operation::Join(_))) {
                break;
            }

            spare = spare.saturating_sub(1);
            let performed = task.service.perform(operation).await.or_else(catchable)?;
            task.settle(number, performed).map_err(failed)?;
        }

        task.finish().transpose().map(drop).map_err(failed)
    }
}

impl Service for Round<'_> {
    type Operation = Operation;

    fn serve<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Served<'js, Operation>> {
        let bot = &mut *self.bot;
        let now = match call {
            HostCall::Bot(call) => return self.serve_own(ctx, call),
            HostCall::Basic(BasicCall::Account {}) => js(ctx, bot.account()),
            HostCall::Basic(BasicCall::Now {}) => js(ctx, wall_clock_millis()),
            HostCall::Basic(BasicCall::Below { bound: value, is_list, .. }) => {
                js(ctx, bot.random.below(bound(&value, is_list)?) as f64)
            }
            other => Err(other.refuse("a bot is a client, and cannot call", "")),
        };
        now.map(Served::Now)
    }
}

impl Round<'_> {
    fn serve_own<'js>(&mut self, ctx: &Ctx<'js>, call: BotCall<'js>) -> Result<Served<'js, Operation>> {
        Ok(match call {
            BotCall::Index {} => Served::Now(js(ctx, self.bot.index)?),
            BotCall::OtherAccount {} => {
                let bot = &mut *self.bot;
                let other = bot.random.below(bot.bots().into()) as u32;
                Served::Now(js(ctx, bot.account_of(other))?)
            }
            BotCall::Entities {} => Served::Now(self.entities(ctx)?),
            BotCall::Request { request, message, resend } => {
                let target = self.find(&request)?;
                let message = RawMessage::new(target.request.encode(&message)?);
                Served::Later(Operation::Request { target, message, resends: resend })
            }
            BotCall::Think {} => Served::Later(Operation::Think),
            BotCall::Join { game } => {
                let found = self.program.declarations.matches.iter().copied().find(|raw| raw.name == game);
                Served::Later(Operation::Join(
                    found.ok_or_else(|| misuse(format_args!("{game} is no match")))?,
                ))
            }
            BotCall::Input { input } => {
                Served::Later(Operation::Input(RawMessage::new(self.joined()?.1.input.encode(&input)?)))
            }
            BotCall::Leave {} => Served::Later(self.joined().map(|_| Operation::Leave)?),
        })
    }

    fn find(&self, name: &str) -> Result<Target> {
        for raw in self.program.declarations.modules.iter().map(|module| &module.raw) {
            let Some(protocol) = raw.descriptor.protocols.iter().find(|it| it.name == name) else { continue };
            let signature = declared(self.program, name)?;
            return Ok(Target {
                module: raw.descriptor.id,
                protocol,
                once_tag: raw.once_tags.iter().find(|(id, _)| *id == protocol.id).map(|(_, tag)| *tag),
                request: signature.request.clone(),
                reply: signature.reply.clone(),
            });
        }

        let found = self.kit.iter().find(|it| it.protocol.name == name).cloned();
        found.ok_or_else(|| {
            misuse(format_args!("{name} is no request of the game, or of an enabled part of the kit"))
        })
    }

    /// Without `once`, a request whose reply was lost may run twice, as after a player's second click.
    async fn request(
        &mut self,
        target: &Target,
        message: RawMessage,
        resends: bool,
    ) -> Result<RawMessage, Failure> {
        let rpc = Rpc::<RawMessage, RawMessage>::new(target.module, target.protocol.id, target.protocol.name);
        if let Some(tag) = target.once_tag {
            return self.bot.request_once(rpc.with_once_tag(tag), message).await;
        }

        let mut is_lost = false;
        for _ in 0..if resends { RESENDS_MAX } else { 0 } {
            match self.bot.request(rpc, message.clone()).await {
                Err(Failure::Request { error, .. })
                    if error.is_outage() && (is_lost || error.retry() == Retry::Unknown) =>
                {
                    is_lost = true;
                    self.bot.think_for(RESEND_PAUSE).await;
                }
                result => return result,
            }
        }
        self.bot.request(rpc, message).await
    }

    async fn perform(&mut self, operation: Operation) -> Result<Outcome, Failure> {
        match operation {
            Operation::Request { target, message, resends } => {
                let received = self.request(&target, message, resends).await?;
                Ok(outcome(move |ctx| target.reply.decode(ctx, &received.bytes)))
            }
            Operation::Join(game) => {
                let client = self.bot.client();
                let joined =
                    self.bot.match_step("join", MatchClient::join_current(&client, game.module)).await?;
                let seat = joined.seat();
                let id = joined.match_id();
                self.joined = Some((game, joined));
                Ok(outcome(move |ctx| {
                    array(ctx, [js(ctx, BigInt::from_u64(ctx.clone(), id)?), js(ctx, seat)])
                }))
            }
            Operation::Leave => {
                if let Some((_, client)) = self.joined.take() {
                    self.bot.match_step("leave", client.leave()).await?;
                }
                Ok(outcome(|ctx| js(ctx, ())))
            }
            Operation::Input(input) => self.send_input(&input).await,
            Operation::Think => {
                self.bot.think().await;
                Ok(outcome(|ctx| js(ctx, ())))
            }
        }
    }

    async fn send_input(&mut self, input: &RawMessage) -> Result<Outcome, Failure> {
        let Some((game, client)) = &self.joined else {
            return Err(Failure::Check("join a match first".to_owned()));
        };
        let reply = self.bot.match_step("input", client.input::<RawMessage>(input)).await?;
        let codec = self.program.matches[game.name].reply.clone();

        match reply.outcome.map_err(|code| (code, game.rejections.iter().find(|it| it.code == code))) {
            Ok(reply) => Ok(outcome(move |ctx| codec.decode(ctx, &reply.bytes))),
            Err((code, Some(listed))) => Ok(refusal(code, listed.name)),
            Err((code, None)) if code == Refusal::Ended as i32 => Ok(refusal(code, "ENDED")),
            Err((code, None)) => {
                Err(Failure::Check(format!("{} has rejected an input with code {code}", game.name)))
            }
        }
    }

    /// Returns pairs of an ID and an entity.
    fn entities<'js>(&self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        let (client, messages) = self.joined()?;
        let entities = client.state().map(|it| it.decode::<RawMessage>()).transpose().map_err(misuse)?;

        let pair = |(id, entity): (u32, RawMessage)| {
            array(ctx, [js(ctx, f64::from(id)), messages.entity.decode(ctx, &entity.bytes)])
        };
        array(ctx, entities.into_iter().flatten().map(pair))
    }

    fn joined(&self) -> Result<(&MatchClient, &Messages)> {
        let (game, client) = self.joined.as_ref().ok_or_else(|| misuse("join a match first"))?;
        Ok((client, &self.program.matches[game.name]))
    }
}

/// Passes a refusal on to the script.
fn catchable(failure: Failure) -> Result<Outcome, Failure> {
    if let Failure::Request { error: error @ client::Error::Refused { name, .. }, .. } = &failure
        && let Some((_, number)) = error.game_code()
    {
        return Ok(refusal(number, name));
    }
    Err(failure)
}

fn refusal(number: i32, name: &str) -> Outcome {
    let error = Error::code(number, name.to_owned());
    outcome(move |_| Err(error.into()))
}
