//! `linkstead zone`: lists, moves, closes and resets zones, and moves their players.

use std::collections::BTreeSet;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::print::{cell, cells, printable, table};
use super::{Hosts, items, output};
use crate::Failed;
use crate::operate::OpsArgs;
use crate::record::providers::Provider;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// List the zones with their players, hosts and tick times, the loaded ones first.
    List {
        /// Only names with this beginning.
        #[arg(long)]
        prefix: Option<String>,
        /// The most zones of each type, up to 10,000.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(..=10_000))]
        limit: u32,
        #[command(flatten)]
        world: World,
    },
    /// Show a zone, its players and the messages that it has set aside.
    Show(Target),
    /// Move a running zone to another provider.
    Move {
        #[command(flatten)]
        target: Target,
        /// The provider that takes it. By default, any with free capacity that runs or continues its build.
        #[arg(long, value_name = "NODE")]
        to: Option<String>,
    },
    /// Send a zone's players back, and refuse entries until `zone open`.
    Close {
        #[command(flatten)]
        target: Target,
        /// The text that the players receive.
        #[arg(long)]
        reason: String,
    },
    /// Open a closed zone.
    Open(Target),
    /// Send a zone's players back, and delete its state and its waiting messages for good.
    Reset(Target),
    /// Show the zone of a player.
    Locate {
        /// The player's account.
        account: String,
        #[command(flatten)]
        world: World,
    },
    /// Send a player to a zone. The name "" logs it out of its zone.
    Send {
        /// The player's account.
        account: String,
        #[command(flatten)]
        target: Target,
    },
    /// Compare each player's location with the seats of all zones. Fails if they differ.
    Check(World),
    /// List the events that `on_event` has refused, and that are set aside.
    Events {
        /// Only those of this zone.
        zone: Option<String>,
        #[command(flatten)]
        world: World,
    },
    /// Run `on_event` again for an event that is set aside, and remove it if that succeeds.
    ApplyEvent(Event),
    /// Delete an event that is set aside.
    DropEvent(Event),
}

/// One or all of a zone's events that are set aside.
#[derive(Debug, Args)]
pub struct Event {
    #[command(flatten)]
    target: Target,
    /// The event as `zone events` lists it, such as 12-345, or `all`.
    event: String,
}

/// The zones of one type.
#[derive(Debug, Args)]
pub struct World {
    /// The module id of the zone type, if the game has several.
    #[arg(long, value_name = "ID")]
    module: Option<i32>,
    #[command(flatten)]
    args: OpsArgs,
}

/// One zone.
#[derive(Debug, Args)]
pub struct Target {
    /// The zone's name, such as `town` or `town#2`.
    zone: String,
    #[command(flatten)]
    world: World,
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::List { prefix, limit, world } => {
            let hosts = Hosts::find(&world.args).await?;
            let types = world.types(&hosts, &prefix.unwrap_or_default(), limit).await?;
            output(&world.args, &types.into_iter().map(|(_, listed)| listed).collect(), list);
        }
        Command::Show(target) => target.show().await?,
        Command::Move { target, to } => {
            target.change("move", json!({ "to": to.unwrap_or_default() })).await?
        }
        Command::Close { target, reason } => target.change("close", json!({ "reason": reason })).await?,
        Command::Open(target) => target.change("open", json!({})).await?,
        Command::Reset(target) => target.change("reset", json!({})).await?,
        Command::Locate { account, world } => {
            let found = world.call("locate the player", "zone.locate", json!({ "account": account })).await?;
            output(&world.args, &found, location);
        }
        Command::Send { account, target: Target { zone, world } } => {
            let arguments = json!({ "account": account, "zone": zone });
            let sent = world.call("send the player", "zone.send", arguments).await?;
            output(&world.args, &sent, location);
            if sent["refused"] == true {
                return Err(anyhow!("the zone has refused the player").into());
            }
        }
        Command::Check(world) => world.check().await?,
        Command::Events { zone, world } => {
            let arguments = json!({ "zone": zone.unwrap_or_default() });
            output(&world.args, &world.call("list the events", "zone.events", arguments).await?, events);
        }
        Command::ApplyEvent(event) => event.take("apply").await?,
        Command::DropEvent(event) => event.take("drop").await?,
    }
    Ok(())
}

impl Event {
    async fn take(&self, verb: &str) -> Result<(), Failed> {
        let Target { zone, world } = &self.target;
        let arguments = json!({ "zone": zone, "event": self.event });
        let taken =
            world.call(&format!("{verb} the event"), &format!("zone.event.{verb}"), arguments).await?;
        output(&world.args, &taken, |it| vec![format!("events done: {}", it["events"])]);
        Ok(())
    }
}

impl Target {
    async fn show(&self) -> Result<(), Failed> {
        let shown = self.world.call("show the zone", "zone.show", json!({ "zone": self.zone })).await?;
        output(&self.world.args, &shown, show);
        Ok(())
    }

    async fn change(&self, verb: &str, mut arguments: Value) -> Result<(), Failed> {
        arguments["zone"] = json!(self.zone);
        let result = self.world.call(&format!("{verb} the zone"), &format!("zone.{verb}"), arguments).await?;
        output(&self.world.args, &result, |_| vec!["done".to_owned()]);
        Ok(())
    }
}

impl World {
    async fn check(&self) -> Result<(), Failed> {
        let checked = self.call("check the zones", "zone.check", json!({})).await?;
        output(&self.args, &checked, |it| {
            Vec::from_iter(it["problem"].is_null().then(|| "each player is in one place".to_owned()))
        });

        let Some(problem) = checked["problem"].as_str().map(printable) else { return Ok(()) };
        Err(anyhow!("locations and seats differ: {problem}; repeat the check, as the player may be crossing")
            .into())
    }

    /// Makes one attempt, because a second could repeat a change.
    async fn call(&self, operation: &str, function: &str, mut arguments: Value) -> Result<Value, Failed> {
        let hosts = Hosts::find(&self.args).await?;
        let [(provider, listed)] = &self.types(&hosts, "", 0).await?[..] else {
            let why = "this game has several zone types; give --module, as `zone list` shows it";
            return Err(Failed::Usage(why.to_owned()));
        };

        arguments["module"] = listed["module"].clone();
        hosts.call(provider, function, arguments).await.map_err(|error| error.during(operation))
    }

    /// Lists each selected zone type, with the first of its providers that succeeds.
    async fn types<'a>(
        &self,
        hosts: &'a Hosts<'_>,
        prefix: &str,
        limit: u32,
    ) -> Result<Vec<(&'a Provider, Value)>, Failed> {
        let mut types = Vec::new();
        let mut searched = BTreeSet::new();
        let mut errors = Vec::new();
        for (provider, entry) in hosts.entries() {
            let module = &entry["module"];
            if searched.contains(&module.as_i64()) || self.module.is_some_and(|wanted| *module != wanted) {
                continue;
            }
            match hosts.call(provider, "zone.list", json!({ "prefix": prefix, "limit": limit })).await {
                Ok(all) => {
                    searched.insert(module.as_i64());
                    let own = items(&all).iter().find(|it| it["module"] == *module);
                    types.extend(own.map(|it| (provider, it.clone())));
                }
                Err(error) => errors.push((module.as_i64(), error)),
            }
        }

        if let Some((_, error)) = errors.into_iter().find(|(module, _)| !searched.contains(module)) {
            return Err(error.during("list the zones"));
        }
        if types.is_empty() {
            let module = self.module.map(|id| format!(" with module id {id}")).unwrap_or_default();
            return Err(Failed::Usage(format!("no running provider has a zone type{module}")));
        }
        Ok(types)
    }
}

fn list(types: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for listed in items(types) {
        let zones = items(&listed["zones"]);
        lines.push(format!(
            "{} (module {}): {} listed",
            cell(&listed["type"]),
            listed["module"],
            zones.len()
        ));
        lines.extend(rows(zones));
        if listed["more"] == true {
            lines.push("  and more; raise --limit, or give --prefix".to_owned());
        }
        lines.push(String::new());
    }
    lines.pop();
    lines
}

fn show(zone: &Value) -> Vec<String> {
    let column = |title, key: &str| table(&[title], items(&zone[key]).iter().map(|it| vec![cell(it)]));
    let title = format!("zone {}, snapshot bytes {}", cell(&zone["name"]), cell(&zone["snapshot_bytes"]));
    let row = rows(std::slice::from_ref(zone));
    let problems = cells(zone, &["undelivered", "refused_events", "refused_data", "failure"]);
    let titles = ["undelivered events", "events set aside", "refused data", "last failure"];
    let problems = table(&titles, std::iter::once(problems));
    [vec![title], row, problems, column("account", "accounts"), column("message set aside", "set_aside")]
        .concat()
}

fn events(listed: &Value) -> Vec<String> {
    let keys = ["zone", "event", "account", "reason", "hex"];
    let mut lines = table(&keys, items(&listed["events"]).iter().map(|it| cells(it, &keys)));
    if lines.is_empty() {
        lines.push("no event is set aside".to_owned());
    }
    lines.extend((listed["more"] == true).then(|| "  and more; name a zone".to_owned()));
    lines
}

fn location(player: &Value) -> Vec<String> {
    let place =
        format!("{} is in {}", cell(&player["account"]), player["zone"].as_str().unwrap_or("no zone"));
    match player["reason"].as_str() {
        None | Some("") => vec![place],
        Some(reason) => vec![format!("{place}, and not where it was last sent: {reason}")],
    }
}

fn rows(zones: &[Value]) -> Vec<String> {
    let keys = ["name", "id", "state", "players", "node", "build", "tick_us", "waiting", "closed"];
    let titles = ["zone", "match", "state", "players", "host", "build", "tick us", "waiting", "closed"];
    table(&titles, zones.iter().map(|it| cells(it, &keys)))
}
