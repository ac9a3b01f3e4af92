//! `linkstead match`: lists, shows, moves, ends, replays and profiles matches, through the ops port of a provider of their
//! type.

mod print;
mod profile;
pub mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use game_program::ops::can_serve;
use linkstead::arena::Refusal;
use node::admin::{CallFailure, FunctionCall};
use node::output::print_line;
use serde_json::{Value, json};

use crate::Failed;
use crate::operate::{OpsArgs, text};
use crate::record::providers::{Provider, Providers};
use print::printable;

const TIMEOUT: Duration = Duration::from_secs(30);
const LONG_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Debug, Subcommand)]
pub enum Command {
    /// List each match type with its hosts, their tick times, its queues and its matches.
    List {
        /// The most matches of each type, up to 10,000.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(..=10_000))]
        limit: u32,
        #[command(flatten)]
        args: OpsArgs,
    },
    /// Show a match's allocation, owner and result.
    Show(Target),
    /// Show the entities that a match's spectators see now.
    Entities {
        #[command(flatten)]
        target: Target,
        /// Show this seat's view instead, including its hidden entities.
        #[arg(long, value_name = "N")]
        seat: Option<u32>,
    },
    /// Abort a match. Its result has the cause `operator` and no winner.
    End(Target),
    /// Move a running match to another provider.
    Handover {
        #[command(flatten)]
        target: Target,
        /// The provider that takes it. By default, any with free capacity that runs or continues its build.
        #[arg(long, value_name = "NODE")]
        to: Option<String>,
    },
    /// Replay a match's stored log and compare every state hash. Fails if one differs.
    Replay(Target),
    /// Record a CPU profile of a running room in TypeScript, and of the other rooms of its Node process.
    Profile(profile::ProfileArgs),
}

/// One match.
#[derive(Debug, Args)]
pub struct Target {
    /// The match id, as `match list` shows it.
    id: u64,
    #[command(flatten)]
    args: OpsArgs,
}

/// Returns a provider's entries for its match types, from its status.
pub fn types(status: &Value) -> &[Value] {
    items(&status["matches"])
}

/// Returns the number of matches in a provider's status.
pub fn hosted(status: &Value) -> u64 {
    types(status).iter().filter_map(|it| it["matches"].as_u64()).sum()
}

/// Formats a number of matches with its noun.
pub fn count_matches(count: u64) -> String {
    format!("{count} {}", if count == 1 { "match" } else { "matches" })
}

pub fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::List { limit, args } => {
            let listed = Hosts::find(&args).await?.list(limit).await?;
            output(&args, &listed, print::list);
        }
        Command::Show(Target { id, args }) => {
            output(&args, &Hosts::find(&args).await?.show(id).await?.1, print::show);
        }
        Command::Entities { target: Target { id, args }, seat } => {
            let hosts = Hosts::find(&args).await?;
            let (function, arguments) = match seat {
                Some(seat) => ("match.seat_view", json!({ "id": id, "seat": seat })),
                None => ("match.entities", json!({ "id": id })),
            };
            let view = hosts.call_any(id, function, arguments).await?;
            output(
                &args,
                &view.map_err(|error| error.during(&format!("inspect match {id}")))?,
                print::entities,
            );
        }
        Command::End(Target { id, args }) => {
            let ended = Hosts::find(&args).await?.call_any(id, "match.end", json!({ "id": id })).await?;
            output(&args, &ended.map_err(|error| error.during(&format!("end match {id}")))?, print::show);
        }
        Command::Handover { target: Target { id, args }, to } => {
            let moved = Hosts::find(&args).await?.hand_over(id, to.as_deref()).await?;
            output(&args, &moved, print::handover);
        }
        Command::Replay(Target { id, args }) => {
            let replayed = Hosts::find(&args).await?.replay(id).await?;
            output(&args, &replayed, print::replay);
            return verdict(&replayed);
        }
        Command::Profile(args) => return profile::run(args).await,
    }
    Ok(())
}

fn output(args: &OpsArgs, value: &Value, lines: fn(&Value) -> Vec<String>) {
    let lines = if args.json { vec![value.to_string()] } else { lines(value) };
    lines.iter().for_each(|line| print_line(&printable(line)));
}

fn verdict(replayed: &Value) -> Result<(), Failed> {
    let Some(problem) = replayed["problem"].as_str() else { return Ok(()) };
    let (id, problem) = (&replayed["id"], printable(problem));
    Err(anyhow!(
        "match {id} does not replay: {problem}; check its storage and that the game is deterministic"
    )
    .into())
}

/// Why a provider returned no result.
enum CallError {
    Unreachable(String),
    Failed(CallFailure),
}

impl CallError {
    fn during(self, operation: &str) -> Failed {
        match self {
            Self::Unreachable(why) => {
                Failed::Unreachable(format!("failed to {operation}: {}", printable(&why)))
            }
            Self::Failed(failure) => anyhow!("failed to {operation}: {}", printable(&failure.text)).into(),
        }
    }
}

/// The providers of a cluster, of which at least one has a match type.
struct Hosts<'a> {
    args: &'a OpsArgs,
    providers: Providers,
}

impl<'a> Hosts<'a> {
    async fn find(args: &'a OpsArgs) -> Result<Self, Failed> {
        let hosts = Self { args, providers: Providers::of_cluster(args).await? };
        if hosts.entries().next().is_some() {
            return Ok(hosts);
        }
        let failed = "failed to find a provider with a match type";
        Err(match hosts.unresponsive() {
            Some(why) => Failed::Unreachable(format!("{failed}: {why}")),
            None if hosts.providers.iter().next().is_none() => {
                Failed::Unreachable(format!("{failed}: the service manager lists no provider"))
            }
            None => Failed::Usage(format!("{failed}: this cluster's game has no matches")),
        })
    }

    /// Returns each provider once per match type, with its status of that type. Those that can serve come first.
    fn entries(&self) -> impl Iterator<Item = (&Provider, &Value)> {
        let mut responding: Vec<_> =
            self.providers.iter().filter_map(|it| Some((it, it.status.as_ref().ok()?))).collect();
        responding.sort_by_key(|(_, status)| !can_serve(status));

        let responding = responding.into_iter();
        responding.flat_map(|(provider, status)| types(status).iter().map(move |entry| (provider, entry)))
    }

    fn unresponsive(&self) -> Option<String> {
        self.providers.iter().find_map(|it| Some(format!("{}: {}", it.node, it.status.as_ref().err()?)))
    }

    async fn call(&self, provider: &Provider, function: &str, arguments: Value) -> Result<Value, CallError> {
        let timeout =
            if matches!(function, "match.replay" | "match.profile") { LONG_TIMEOUT } else { TIMEOUT };
        let call = FunctionCall::builtin(function, &arguments, timeout);
        let called = async { self.args.credentials.connect(&provider.ops).await?.call_for_value(call).await };
        let unreachable = |error| CallError::Unreachable(format!("{}: {error}", provider.node));
        called.await.map_err(unreachable)?.map_err(CallError::Failed)
    }

    /// Lists each type from the first of its providers that succeeds.
    async fn list(&self, limit: u32) -> Result<Value, Failed> {
        let (mut listed, mut errors) = (BTreeMap::new(), BTreeMap::new());
        for (provider, entry) in self.entries() {
            let module = entry["module"].as_i64();
            if listed.contains_key(&module) {
                continue;
            }
            match self.call(provider, "match.list", json!({ "limit": limit })).await {
                Ok(types) => {
                    listed.extend(items(&types).iter().map(|it| (it["module"].as_i64(), it.clone())))
                }
                Err(error) => _ = errors.insert(module, error),
            }
        }
        if let Some((_, error)) = errors.into_iter().find(|(module, _)| !listed.contains_key(module)) {
            return Err(error.during("list the matches"));
        }
        // Only a host's own status has its tick times, and its other figures are newer than its heartbeat.
        for (provider, entry) in self.entries() {
            let hosts = listed.get_mut(&entry["module"].as_i64()).and_then(|it| it["hosts"].as_array_mut());
            let Some(hosts) = hosts else { continue };
            hosts.retain(|host| text(host, "node") != provider.node);
            hosts.push(entry.clone());
            hosts.sort_by(|a, b| text(a, "node").cmp(text(b, "node")));
        }
        Ok(listed.into_values().collect())
    }

    /// Returns a provider that has the match's type, and its description of the match.
    async fn show(&self, id: u64) -> Result<(&Provider, Value), Failed> {
        let (mut searched, mut errors) = (BTreeSet::new(), BTreeMap::new());
        for (provider, entry) in self.entries() {
            let module = entry["module"].as_i64();
            if searched.contains(&module) {
                continue;
            }
            match self.call(provider, "match.show", json!({ "id": id })).await {
                Ok(shown) => return Ok((provider, shown)),
                Err(CallError::Failed(it)) if it.code == Refusal::NoMatch as i32 => {
                    _ = searched.insert(module)
                }
                Err(error) => _ = errors.insert(module, error),
            }
        }
        Err(match errors.into_iter().find(|(module, _)| !searched.contains(module)) {
            Some((_, error)) => error.during(&format!("find match {id}")),
            None => {
                anyhow!("failed to find match {id}: no match has this id; see `linkstead match list`").into()
            }
        })
    }

    /// Calls a provider of the match's type.
    async fn call_any(
        &self,
        id: u64,
        function: &str,
        arguments: Value,
    ) -> Result<Result<Value, CallError>, Failed> {
        let (provider, _) = self.show(id).await?;
        Ok(self.call(provider, function, arguments).await)
    }

    /// Makes one attempt, because a second could move the match twice.
    async fn hand_over(&self, id: u64, to: Option<&str>) -> Result<Value, Failed> {
        let (provider, shown) = self.show(id).await?;
        let hosts = self.entries().filter(|(_, entry)| entry["type"] == shown["type"]);
        let names: Vec<_> = hosts.map(|(provider, _)| provider.node.as_str()).collect();
        if let Some(to) = to.filter(|to| !names.contains(to)) {
            let why =
                format!("--to: {to} is no running host of this match type; there are {}", names.join(", "));
            return Err(Failed::Usage(printable(&why)));
        }
        let moved =
            self.call(provider, "match.handover", json!({ "id": id, "to": to.unwrap_or_default() })).await;
        moved.map_err(|error| error.during(&format!("hand match {id} over")))
    }

    /// Only a provider of the match's build and content can replay it, so each of that build is tried.
    async fn replay(&self, id: u64) -> Result<Value, Failed> {
        let (_, shown) = self.show(id).await?;
        let build = shown["head"]["build"].as_str().or(shown["result"]["build"].as_str());
        let build = build.filter(|build| !build.is_empty());
        let fits =
            |entry: &Value| entry["type"] == shown["type"] && build.is_none_or(|it| entry["build"] == it);
        let why = format!("no provider runs its build {:?}; start one", build.unwrap_or_default());
        let mut last = CallError::Unreachable(why);
        for (provider, _) in self.entries().filter(|(_, entry)| fits(entry)) {
            match self.call(provider, "match.replay", json!({ "id": id })).await {
                Ok(replayed) => return Ok(replayed),
                Err(error) => last = error,
            }
        }
        Err(last.during(&format!("replay match {id}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replay_with_a_mismatch_is_a_runtime_failure() {
        assert!(verdict(&json!({ "id": 42, "problem": null })).is_ok());
        let failed = verdict(&json!({ "id": 42, "problem": "panic: \u{1b}[2J" })).unwrap_err();
        assert!(matches!(failed, Failed::Running(_)));
        assert!(failed.to_string().starts_with(r"match 42 does not replay: panic: \u001b[2J;"), "{failed}");
    }
}
