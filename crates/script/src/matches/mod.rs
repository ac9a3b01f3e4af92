//! Matches. One Rust type runs all turn-based ones, and another all rooms, so they have their log, recovery and replay.
//!
//! | module | purpose |
//! |---|---|
//! | `rules` | the functions that a turn-based match runs, in the code of its start |
//! | `room` | the same for a match with a tick rate |
//! | `step`, `play`, `scene` | the arguments, the host and the view of one such call |
//! | `hooks` | the transactions of its entries, events and result |
//! | `calls` | the calls with which a transaction finds and starts matches |

mod calls;
mod hooks;
mod play;
mod room;
mod rules;
mod scene;
mod step;

use std::sync::Arc;
use std::time::Duration;

use linkstead::arena::{CommitMode, Match, RefundHook};
use linkstead::raw::{RawMatchType, RawMessage};
use linkstead::{Builder, Setup};
use prost_reflect::DescriptorPool;

pub(crate) use self::calls::call;
use self::room::Room;
pub(crate) use self::rules::Script;
use crate::codec::Codec;
use crate::declarations::{Declarations, MatchDeclaration, check_module, game_codes};
use crate::edition::Edition;
use crate::manifest::MatchType;
use crate::messages::protocol_name;
use crate::program::Program;
use crate::provider::Provider;

const RULES: [&str; 7] = ["init", "apply", "tick", "deadline", "seatChanged", "seatFilled", "view"];
pub(crate) const HOOKS: [&str; 6] = ["onEntry", "onRefund", "onRemoval", "onTurn", "onEvent", "onResult"];
/// The field of a summary that has the winning seats. Clients skip it.
const WINNERS_TAG: u32 = 4095;

/// The waits of a provider under `dev` for saved code.
const WATCH_MAX: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// One of the two Rust types.
trait Scripted:
    Match<Setup = rules::Setup, Entity = RawMessage, Event = RawMessage, Summary = RawMessage>
{
}

impl Scripted for Script {}
impl Scripted for Room {}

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
    functions: Vec<String>,
    tick_rate: Option<u32>,
    rewinds: bool,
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
            functions: declared.functions.clone(),
            tick_rate: declared.tick_rate,
            rewinds: declared.rewind_max.is_some_and(|it| !it.0.is_zero()),
            refunds_aborts: edition >= Edition::Current
                && declared.refund_aborts_in != Some(RefundHook::OnResult),
        };

        let known = [&RULES[..], &HOOKS[..]].concat();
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

    fn has(&self, function: &str) -> bool {
        self.functions.iter().any(|name| name == function)
    }
}

/// Describes a match type to the framework.
pub(crate) fn describe(
    declared: &'static MatchType,
    program: &'static Program,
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
        None => RawMatchType::new::<Script>(declared.id, &declared.name),
    };
    raw.messages = [input, reply, entity, summary].map(protocol_name);
    raw.event = protocol_name(event);
    raw.rejections = game_codes(&declared.errors);
    raw.duration_max = declared.duration_max.map_or(raw.duration_max, |time| time.0);
    raw.matches_per_player = declared.matches_per_player.unwrap_or(raw.matches_per_player);

    if !(1..=100).contains(&raw.matches_per_player) {
        return Err("`matchesPerPlayer` is 1 to 100".to_owned());
    }
    Ok(raw)
}

fn describe_room(
    declared: &'static MatchType,
    tick_rate: u32,
    program: &Program,
) -> Result<RawMatchType, String> {
    let mut raw = RawMatchType::new::<Room>(declared.id, &declared.name);
    raw.tick_rate = tick_rate;
    raw.rewind_max = declared.rewind_max.map_or(Duration::ZERO, |time| time.0);
    raw.commit = declared.commit;
    raw.commit_every = declared.commit_every;

    let rules = [
        (
            program.source.edition >= Edition::Dated,
            "`tickRate` needs the current runtime; build the scripts again",
        ),
        ((1..=240).contains(&tick_rate), "`tickRate` is 1 to 240"),
        (raw.rewind_max.as_millis() * u128::from(tick_rate) <= 64_000, "`rewindMax` is at most 64 ticks"),
        (matches!(raw.commit_every, None | Some(2..=1_000)), "`commitEvery` is 2 to 1,000"),
        (
            raw.commit_every.is_none() || raw.commit == Some(CommitMode::EveryN),
            "`commitEvery` needs the `commit` every_n",
        ),
    ];
    rules.into_iter().find(|(holds, _)| !holds).map_or(Ok(raw), |(_, why)| Err(why.to_owned()))
}

pub(crate) fn add(
    builder: Builder,
    declarations: &'static Declarations,
    game: &'static MatchDeclaration,
) -> Builder {
    let provider = move |setup: &Setup| Provider::open(setup, declarations);
    match game.tick_rate() {
        Some(_) => {
            builder.raw_matches::<Room>(game.raw, move |setup| Ok(hooks::open(&provider(setup)?, game)))
        }
        None => {
            builder.raw_matches::<Script>(game.raw, move |setup| Ok(hooks::open(&provider(setup)?, game)))
        }
    }
}

/// Under `dev`, gives the open rooms each version that is saved.
pub(crate) fn follow_saves(setup: &Setup, provider: &Arc<Provider>) {
    if !setup.reloads_on_save() || provider.declarations.matches.iter().all(|it| it.tick_rate().is_none()) {
        return;
    }

    let provider = Arc::downgrade(provider);
    tokio::spawn(async move {
        while let Some(provider) = provider.upgrade() {
            let watch = match provider.db.watch(|tx| provider.data.current(tx)).await {
                Ok((Ok(data), watch)) => {
                    *provider.declarations.saved.lock() = Some(Arc::unwrap_or_clone(data));
                    Some(watch)
                }
                _ => None,
            };
            drop(provider);

            // The limit ends the task of a provider that has stopped.
            match watch {
                Some(watch) => drop(tokio::time::timeout(WATCH_MAX, watch.invalidated()).await),
                None => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    });
}

/// Lists the declarations, each with its form. The rules and their other messages may change with each version.
pub(crate) fn items(program: &Program) -> Vec<(String, String)> {
    let mut items = Vec::new();
    for game in &program.manifest.matches {
        let MatchType {
            name, id, messages, functions, errors, queues, duration_max, matches_per_player, ..
        } = game;
        let shown = ["input", "reply", "entity", "summary", "event"].map(|role| messages.get(role));
        let mut form = format!("{:?}", (id, shown, duration_max, matches_per_player));
        form.extend(game.tick_rate.map(|_| format!("{:?}", (game.timing(), game.commit, game.commit_every))));
        items.push((format!("match {name}"), form));
        items.extend(
            errors.iter().map(|(error, (code, _))| (format!("error {name}.{error}"), code.to_string())),
        );
        items.extend(queues.iter().map(|(queue, it)| (format!("queue {name}.{queue}"), format!("{it:?}"))));

        let hooks = functions.iter().filter(|it| HOOKS.contains(&it.as_str()));
        items.extend(hooks.map(|hook| (format!("{name}.{hook}"), String::new())));
    }
    items
}
