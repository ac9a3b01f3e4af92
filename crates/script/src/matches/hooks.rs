//! The hooks and queues of a script's match type. A hook is a transaction, so it runs the current code.

use std::sync::{Arc, Weak};

use linkstead::Error;
use linkstead::arena::{Entrant, Hooks, Outcome, Queue, RemovalCause};
use linkstead::crates::tables;
use linkstead::data::Data;
use linkstead::prelude::DbTx;
use linkstead::raw::{RawMessage, intern};
use parking_lot::Mutex;
use rquickjs::{BigInt, Ctx, IntoJs, Object, Value};

use super::rules::Setup;
use super::{HOOKS, Messages, Script};
use crate::caller::Caller;
use crate::fault::{Fault, Result, exception};
use crate::manifest;
use crate::opened::Opened;
use crate::program::Program;
use crate::provider::{Own, Provider, Version};
use crate::runtime::entry;
use crate::transaction::{Call, Sender};
use crate::values::{array, is_absent};

/// One declared hook.
pub(super) struct Hook {
    provider: Own,
    /// The name of the match type.
    game: &'static str,
    name: &'static str,
    last: Arc<Mutex<Option<LastVersion>>>,
}

/// The last version with a match type that the current code lacks.
struct LastVersion {
    /// The hash of that current code.
    before: Option<String>,
    /// Weak, so that a type without matches keeps no code alive.
    found: Option<(Weak<Data>, Arc<Opened>)>,
}

pub(super) fn open(
    provider: &Arc<Provider>,
    declared: &manifest::MatchType,
    further: &[&str],
) -> Hooks<Script> {
    let game = intern::text(&declared.name);
    let last = Arc::default();
    let hook = |name| Hook { provider: Own::of(provider), game, name, last: Arc::clone(&last) };

    let mut hooks = Hooks::of_script(game);
    for name in HOOKS {
        if further.contains(&name) || declared.functions.iter().any(|function| function == name) {
            hooks = hook(name).add_to(hooks);
        }
    }

    let refund = hook("onRefund");
    hooks = hooks.refund_aborts_if(move |tx| refund.refunds_aborts(tx).map_err(|error| error.to_string()));

    let setup = Setup { name: game.to_owned(), bytes: Vec::new() };
    for (name, declared) in &declared.queues {
        hooks = hooks.queue(queue(name, declared, &setup));
    }
    hooks
}

impl Hook {
    pub(super) fn undelivered(provider: Own, game: &str) -> Self {
        Self { provider, game: intern::text(game), name: "onUndelivered", last: Arc::default() }
    }

    pub(super) fn return_message(&self, tx: &mut DbTx, match_id: u64, body: &[u8]) -> Result<(), Error> {
        self.run(tx, |ctx, messages| with_id(ctx, match_id, "message", messages.message.decode(ctx, body)?))
            .map(drop)
    }

    fn add_to(self, hooks: Hooks<Script>) -> Hooks<Script> {
        match self.name {
            "onEntry" => hooks.on_entry(move |tx, entrant| {
                let payload = self.run(tx, |ctx, messages| describe_entrant(ctx, entrant, messages))?;
                payload.inspect(|payload| entrant.set_payload(payload));
                Ok::<_, Error>(())
            }),
            "onRefund" => hooks.on_refund(move |tx, entrant| {
                self.run(tx, |ctx, messages| describe_entrant(ctx, entrant, messages)).map(drop)
            }),
            "onRemoval" => hooks.on_removal(move |tx, removal| {
                let ran = self.run(tx, |ctx, _| {
                    let object = Object::new(ctx.clone())?;
                    object.set("queue", &removal.queue)?;
                    object.set("players", removal.accounts.clone())?;
                    object.set("cause", name_of(&removal.cause))?;
                    Ok(object)
                });
                ran.map(drop)
            }),
            "onTurn" => hooks.on_turn(move |tx, turn| {
                self.run(tx, |ctx, _| with_id(ctx, turn.match_id, "account", &turn.account)).map(drop)
            }),
            "onEvent" => hooks.on_event(move |tx, delivery| {
                let ran = self.run(tx, |ctx, messages| {
                    with_id(
                        ctx,
                        delivery.match_id,
                        "event",
                        messages.event.decode(ctx, &delivery.event.bytes)?,
                    )
                });
                ran.map(drop)
            }),
            "onResult" => hooks.on_result(move |tx, outcome| {
                self.run(tx, |ctx, messages| describe_outcome(ctx, outcome, messages)).map(drop)
            }),
            _ => hooks,
        }
    }

    /// Open matches may outlast their type. Their entries must still be refunded or paid, so those get the last code and
    /// tables that had it.
    fn version(&self, provider: &Arc<Provider>, tx: &mut DbTx) -> Result<Version, Error> {
        let game = self.game;
        if let Some(version) = Caller::version().filter(|version| version.program.matches.contains_key(game))
        {
            return Ok(version);
        }

        let data = provider.data.current(tx)?;
        let before = data.code_hash().map(str::to_owned);
        if let Some(version) =
            provider.version_of(data).filter(|version| version.program.matches.contains_key(game))
        {
            return Ok(version);
        }

        if let Some(last) = self.last.lock().as_ref().filter(|last| last.before == before) {
            let Some((data, opened)) = &last.found else {
                return Err(exception(format_args!("no stored version has the match type {game}")));
            };
            if let Some(data) = data.upgrade()
                && let Some(program) = data.code()
            {
                return Ok(Version { program, data, opened: opened.clone() });
            }
        }

        let provider = provider.clone();
        let last = self.last.clone();
        let search = async move {
            let found = open_last_version(&provider, game).await.map_err(|_| tables::Error::NotYet)?;
            *last.lock() = Some(LastVersion { before, found });
            Ok(())
        };
        Err(tx.wait_for(Box::pin(search)).into())
    }

    fn refunds_aborts(&self, tx: &mut DbTx) -> Result<bool, Error> {
        let version = self.version(&self.provider.get()?, tx)?;
        let messages = version.program.matches.get(self.game);
        Ok(messages.is_some_and(|it| it.refunds_aborts && it.has(self.name)))
    }

    /// Returns the payload that `onEntry` has returned. A version without the hook does nothing.
    fn run(
        &self,
        tx: &mut DbTx,
        argument: impl for<'js> FnOnce(&Ctx<'js>, &Messages) -> Result<Object<'js>>,
    ) -> Result<Option<RawMessage>, Error> {
        let provider = self.provider.get()?;
        let version = self.version(&provider, tx)?;
        let game = self.game;
        let Some(messages) = version.program.matches.get(game).filter(|it| it.has(self.name)) else {
            return Ok(None);
        };

        let key = &format!("{game}.{}", self.name);
        Call { provider: &provider, version: &version, sender: &Sender::default(), key }.run(tx, |ctx| {
            let returned = entry(ctx, "call", (key, argument(ctx, messages)?))?;
            if self.name != "onEntry" || is_absent(&returned) {
                return Ok(None);
            }
            Ok(Some(RawMessage::new(messages.payload.encode(&returned)?)))
        })
    }
}

async fn open_last_version(
    provider: &Arc<Provider>,
    game: &str,
) -> Result<Option<(Weak<Data>, Arc<Opened>)>, Error> {
    let with_type = |data: &Data| data.code::<Program>().filter(|program| program.matches.contains_key(game));
    let Some(data) = provider.data.find_replaced(&|data| with_type(data).is_some()).await? else {
        return Ok(None);
    };
    let Some(program) = with_type(&data) else { return Ok(None) };

    let opened = Opened::open_for_hooks(provider, &program).await?;
    Ok(Some((Arc::downgrade(&data), Arc::new(opened))))
}

fn queue(name: &str, declared: &manifest::Queue, setup: &Setup) -> Queue<Script> {
    let [smallest, largest] = declared.players;
    let mut queue = Queue::new(name, smallest..=largest, setup);
    queue = declared.teams.into_iter().fold(queue, Queue::teams);
    queue = declared.bots_after.iter().fold(queue, |queue, time| queue.bots_after(time.0));
    queue = declared.fill_wait.iter().fold(queue, |queue, time| queue.fill_wait(time.0));
    queue = declared.wait_max.iter().fold(queue, |queue, time| queue.wait_max(time.0));
    queue = declared.absence_max.iter().fold(queue, |queue, time| queue.absence_max(time.0));
    queue = declared.backfill.iter().fold(queue, |queue, time| queue.backfill(time.0));
    queue = declared.late_joins.iter().fold(queue, |queue, time| queue.late_joins(time.0));
    queue = declared.accept_within.iter().fold(queue, |queue, time| queue.accept_within(time.0));
    queue = declared.require.iter().fold(queue, Queue::require);
    queue = declared.prefer.iter().fold(queue, |queue, (attribute, wait)| queue.prefer(attribute, wait.0));
    queue = if declared.public { queue.public() } else { queue };
    queue = if declared.ignore_blocks { queue.ignore_blocks() } else { queue };
    declared.rating_window.iter().fold(queue, |queue, it| queue.rating_window(it.from..=it.to, it.per_second))
}

fn name_of(cause: &RemovalCause) -> &'static str {
    match cause {
        RemovalCause::TimedOut => "timedOut",
        RemovalCause::Absent => "absent",
        RemovalCause::NotAccepted => "notAccepted",
        _ => "entryRefused",
    }
}

fn with_id<'js>(ctx: &Ctx<'js>, id: u64, name: &str, value: impl IntoJs<'js>) -> Result<Object<'js>> {
    let object = Object::new(ctx.clone())?;
    object.set("matchId", BigInt::from_u64(ctx.clone(), id)?)?;
    object.set(name, value)?;
    Ok(object)
}

fn describe_entrant<'js>(ctx: &Ctx<'js>, entrant: &Entrant, messages: &Messages) -> Result<Object<'js>> {
    let payload: RawMessage = entrant.payload().map_err(Error::from)?;
    let object = with_id(ctx, entrant.match_id, "account", &entrant.account)?;
    object.set("queue", &entrant.queue)?;
    object.set("payload", messages.payload.decode(ctx, &payload.bytes)?)?;
    Ok(object)
}

fn describe_outcome<'js>(
    ctx: &Ctx<'js>,
    outcome: &Outcome<Script>,
    messages: &Messages,
) -> Result<Object<'js>> {
    let winners: Vec<_> = outcome.winners().iter().map(ToString::to_string).collect();
    let object = with_id(ctx, outcome.match_id, "winners", winners)?;

    let player = |player: &linkstead::arena::Player| -> Result<Value<'js>> {
        let object = Object::new(ctx.clone())?;
        object.set("seat", player.seat)?;
        object.set("account", &player.account)?;
        Ok(object.into_value())
    };
    object.set("players", array(ctx, outcome.players.iter().map(player))?)?;

    object.set("isRefunded", outcome.is_refunded)?;
    match &outcome.summary {
        Ok(summary) => object.set("summary", messages.summary.decode(ctx, &summary.bytes)?)?,
        Err(cause) => {
            object.set("aborted", cause.name())?;
            object.set("error", &outcome.details)?;
        }
    }

    // A release may have changed the message since the room's start, which must not hold the result back.
    match outcome.state.as_ref().map(|state| messages.state.decode(ctx, state)) {
        None | Some(Err(Fault::Host(_))) => {}
        Some(state) => object.set("state", state?)?,
    }
    Ok(object)
}
