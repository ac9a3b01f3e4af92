//! Turn-based matches. One event-driven Rust type runs them all, so they have its log, recovery and replay.
//!
//! | module | purpose |
//! |---|---|
//! | `rules` | the functions that a match runs, in the code of its start |
//! | `play` | the random numbers and the outputs of one such call |
//! | `hooks` | the transactions of its entries, events and result |
//! | `calls` | the calls with which a transaction finds and starts matches |

mod calls;
mod hooks;
mod play;
mod rules;

use linkstead::raw::RawMatchType;
use prost_reflect::DescriptorPool;

pub(crate) use self::calls::call;
pub(crate) use self::hooks::open;
pub(crate) use self::rules::Script;
use crate::codec::Codec;
use crate::declarations::{check_module, game_codes};
use crate::manifest::MatchType;
use crate::messages::protocol_name;
use crate::program::Program;

const RULES: [&str; 5] = ["init", "apply", "deadline", "seatChanged", "view"];
pub(crate) const HOOKS: [&str; 6] = ["onEntry", "onRefund", "onRemoval", "onTurn", "onEvent", "onResult"];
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
    functions: Vec<String>,
}

impl Messages {
    pub fn find(declared: &MatchType, pool: &DescriptorPool) -> Result<Self, String> {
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
        };

        let known = [&RULES[..], &HOOKS[..]].concat();
        if let Some(name) = found.functions.iter().find(|name| !known.contains(&name.as_str())) {
            return Err(format!("there is no function {name}; use one of {}", known.join(", ")));
        }
        if found.state.0.is_none() || !found.has("init") || !found.has("apply") {
            return Err("it needs a `state` message, and the functions `init` and `apply`".to_owned());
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

    let mut raw = RawMatchType::new::<Script>(declared.id, &declared.name);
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

/// Lists the declarations, each with its form. The rules and their other messages may change with each version.
pub(crate) fn items(program: &Program) -> Vec<(String, String)> {
    let mut items = Vec::new();
    for MatchType { name, id, messages, functions, errors, queues, duration_max, matches_per_player } in
        &program.manifest.matches
    {
        let shown = ["input", "reply", "entity", "summary", "event"].map(|role| messages.get(role));
        items.push((format!("match {name}"), format!("{:?}", (id, shown, duration_max, matches_per_player))));
        items.extend(
            errors.iter().map(|(error, (code, _))| (format!("error {name}.{error}"), code.to_string())),
        );
        items.extend(queues.iter().map(|(queue, it)| (format!("queue {name}.{queue}"), format!("{it:?}"))));

        let hooks = functions.iter().filter(|it| HOOKS.contains(&it.as_str()));
        items.extend(hooks.map(|hook| (format!("{name}.{hook}"), String::new())));
    }
    items
}
