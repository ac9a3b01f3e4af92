//! Match types. One Rust type declares them all, so they have their log, recovery and replay. The rules of a type with a
//! tick rate run in [`rooms`](crate::rooms).
//!
//! | module | purpose |
//! |---|---|
//! | `rules` | the functions that a turn-based match runs, in the code of its start |
//! | `step`, `play`, `scene` | the arguments, the host and the view of one such call |
//! | `hooks` | the transactions of its entries, events and result |
//! | `mail` | a transaction's messages to a running match |
//! | `calls`, `options`, `describe` | the calls with which a transaction finds and starts matches |

mod calls;
mod describe;
mod hooks;
pub(crate) mod mail;
mod options;
mod play;
mod rules;
mod scene;
mod step;

use std::sync::Arc;
use std::time::Duration;

use linkstead::arena::{CommitMode, RefundHook};
use linkstead::data::Data;
use linkstead::raw::{LoadedData, RawDescription, RawMatchType, RawMatches, RawTiming, intern};
use linkstead::{Builder, Error};
use prost_reflect::DescriptorPool;

pub(crate) use self::calls::call;
pub(crate) use self::rules::{Script, Setup};
use crate::codec::Codec;
use crate::declarations::{check_module, game_codes};
use crate::edition::Edition;
use crate::fault::exception;
use crate::manifest::MatchType;
use crate::messages::protocol_name;
use crate::program::Program;
use crate::provider::Provider;
use crate::rooms;

const RULES: [&str; 8] =
    ["init", "apply", "tick", "deadline", "seatChanged", "seatFilled", "receive", "view"];
const ROOM_RULES: [&str; 4] = ["load", "save", "restore", "onError"];
pub(crate) const HOOKS: [&str; 7] =
    ["onEntry", "onRefund", "onRemoval", "onTurn", "onEvent", "onResult", "onUndelivered"];
/// The field of a summary that has the winning seats. Clients skip it.
const WINNERS_TAG: u32 = 4095;

/// The messages of a match type in one version of the code.
pub(crate) struct Messages {
    pub state: Codec,
    pub setup: Codec,
    pub payload: Codec,
    pub input: Codec,
    pub reply: Codec,
    pub entity: Codec,
    pub event: Codec,
    pub summary: Codec,
    /// A transaction's message to a match.
    pub message: Codec,
    functions: Vec<String>,
    pub tick_rate: Option<u32>,
    /// Whether an abort runs `onRefund`.
    refunds_aborts: bool,
}

impl Messages {
    pub fn find(declared: &MatchType, pool: &DescriptorPool, edition: Edition) -> Result<Self, String> {
        let find = |role: &str| Codec::find(pool, declared.messages.get(role).map_or("", String::as_str));
        let found = Self {
            state: find("state")?,
            setup: find("setup")?,
            payload: find("payload")?,
            input: find("input")?,
            reply: find("reply")?,
            entity: find("entity")?,
            event: find("event")?,
            summary: find("summary")?,
            message: find("message")?,
            functions: declared.functions.clone(),
            tick_rate: declared.tick_rate,
            refunds_aborts: edition >= Edition::Current
                && declared.refund_aborts_in != Some(RefundHook::OnResult),
        };

        if let Some(name) = ROOM_RULES.iter().find(|name| found.has(name) && declared.tick_rate.is_none()) {
            return Err(format!("the function {name} needs a `tickRate`"));
        }
        if found.has("save") != found.has("restore") {
            return Err("the functions `save` and `restore` need each other".to_owned());
        }
        if found.has("receive") != found.has("onUndelivered") {
            return Err("the functions `receive` and `onUndelivered` need each other; the second gets each message that \
                        its match does not, as for a refund"
                .to_owned());
        }

        let known = [&RULES[..], &ROOM_RULES[..], &HOOKS[..]].concat();
        if let Some(name) = found.functions.iter().find(|name| !known.contains(&name.as_str())) {
            return Err(format!("there is no function {name}; use one of {}", known.join(", ")));
        }
        if found.state.0.is_none() || !found.has("init") || !found.has("apply") {
            return Err("it needs a `state` message, and the functions `init` and `apply`".to_owned());
        }
        if edition >= Edition::Current && !found.has("view") {
            return Err("it needs the function `view`, which lists what players see; `view: (state, show) => show(0, state)` \
                        shows them the whole state"
                .to_owned());
        }
        if found.refunds_aborts
            && found.has("onRefund")
            && found.has("onResult")
            && declared.refund_aborts_in.is_none()
        {
            return Err("both `onRefund` and `onResult` might refund an aborted match; set the option `refundAbortsIn` to \
                        \"onResult\" if that function does it, and otherwise to \"onRefund\""
                .to_owned());
        }
        if found.has("tick") != declared.tick_rate.is_some() {
            return Err("the option `tickRate` and the function `tick` need each other".to_owned());
        }
        if found.summary.0.as_ref().is_some_and(|it| it.get_field(WINNERS_TAG).is_some()) {
            return Err(format!("field {WINNERS_TAG} of a summary is reserved"));
        }
        Ok(found)
    }

    pub fn has(&self, function: &str) -> bool {
        self.functions.iter().any(|name| name == function)
    }
}

/// Describes a match type to the framework, and adds it to the description for clients.
pub(crate) fn describe(
    declared: &MatchType,
    program: &Program,
    description: &mut RawDescription,
) -> Result<RawMatchType, String> {
    check_module(declared.id, &declared.name, &declared.errors)?;
    let Messages { input, reply, entity, summary, event, .. } = &program.matches[&declared.name];

    let mut raw = match declared.tick_rate {
        Some(tick_rate) => describe_room(declared, tick_rate, program)?,
        None if declared.rewind_max.is_some()
            || declared.commit.is_some()
            || declared.commit_every.is_some() =>
        {
            return Err("`rewindMax`, `commit` and `commitEvery` need a `tickRate`".to_owned());
        }
        None if declared.wait_for_players.is_some() => {
            return Err("`waitForPlayers` needs a `tickRate`".to_owned());
        }
        None => RawMatchType::new::<Script>(declared.id, intern::text(&declared.name)),
    };
    raw.messages = [input, reply, entity, summary].map(protocol_name);
    raw.event = protocol_name(event);
    raw.timing_of = Some(timing_of);
    raw.rejections = game_codes(&declared.errors);
    raw.duration_max = declared.duration_max.map_or(raw.duration_max, |time| time.0);
    raw.matches_per_player = declared.matches_per_player.unwrap_or(raw.matches_per_player);

    if !(1..=100).contains(&raw.matches_per_player) {
        return Err("`matchesPerPlayer` is 1 to 100".to_owned());
    }

    description.add_match_type::<Script>(raw);
    Ok(raw)
}

fn describe_room(declared: &MatchType, tick_rate: u32, program: &Program) -> Result<RawMatchType, String> {
    let mut raw = RawMatchType::new::<Script>(declared.id, intern::text(&declared.name));
    raw.remote = Some(rooms::KIND);
    raw.tick_rate = tick_rate;
    raw.rewind_max = declared.rewind_max.map_or(Duration::ZERO, |time| time.0);
    raw.players_wait = declared.wait_for_players.map_or(Duration::ZERO, |time| time.0);
    raw.commit = declared.commit;
    raw.commit_every = declared.commit_every;

    let rules = [
        (
            program.source.edition >= Edition::Dated,
            "`tickRate` needs the current runtime; build the scripts again",
        ),
        ((1..=240).contains(&tick_rate), "`tickRate` is 1 to 240"),
        (raw.rewind_max.as_millis() * u128::from(tick_rate) <= 64_000, "`rewindMax` is at most 64 ticks"),
        (
            raw.commit != Some(CommitMode::ResultsOnly) || !program.matches[&declared.name].has("receive"),
            "`receive` needs another `commit` than results_only, in which an abort would undo the messages that it has got",
        ),
        // A handover waits for the first tick.
        (raw.players_wait <= Duration::from_secs(10), "`waitForPlayers` is at most 10s"),
        (matches!(raw.commit_every, None | Some(2..=1_000)), "`commitEvery` is 2 to 1,000"),
        (
            raw.commit_every.is_none() || raw.commit == Some(CommitMode::EveryN),
            "`commitEvery` needs the `commit` every_n",
        ),
    ];
    rules.into_iter().find(|(holds, _)| !holds).map_or(Ok(raw), |(_, why)| Err(why.to_owned()))
}

/// Lets a child process run a match of any version.
pub(crate) fn add_kinds(builder: Builder) -> Builder {
    builder.raw_match_kind::<Script>(None, timing_of).raw_match_kind::<Script>(Some(rooms::KIND), timing_of)
}

/// Hosts the match type of a version that has this module. It also gets the `further_hooks`.
pub(crate) async fn open(
    provider: &Arc<Provider>,
    program: &Program,
    module: i32,
    further_hooks: &[&str],
) -> Result<RawMatches, Error> {
    let declarations = &program.declarations;
    let mut all = program.manifest.matches.iter().zip(&declarations.matches);
    let (declared, raw) = all
        .find(|(declared, _)| declared.id == module)
        .ok_or_else(|| exception(format_args!("the scripts have no match type with the ID {module}")))?;

    // A stored version may have rooms although the folder, which the start has checked, has none.
    if raw.remote.is_some()
        && let Err(cause) = rooms::find_node()
    {
        tracing::error!(
            match_type = raw.name,
            cause,
            "failed to host rooms; install Node and restart this provider"
        );
    }

    let hooks = hooks::open(provider, declared, further_hooks);
    provider.setup.raw_match_type(*raw, hooks, &declarations.description.descriptors).await
}

/// Gives a match the timing of the version with which it has started.
fn timing_of(data: &LoadedData, name: &str) -> Option<RawTiming> {
    let program = data.downcast_ref::<Data>()?.code::<Program>()?;
    let RawMatchType { tick_rate, rewind_max, duration_max, players_wait, .. } =
        *program.declarations.matches.iter().find(|raw| raw.name == name)?;
    Some(RawTiming { tick_rate, rewind_max, duration_max, players_wait })
}
