//! The built-in functions for zones, which the console and `linkstead zone` call.

use std::sync::LazyLock;

use agent::protocol::Risk::{Danger, Read, Write};
use arena::Refusal;
use arena::host::Host;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::builtin::Text;
use super::hosts::{Operated, function, polled};
use crate::functions::entry::Entry;
use crate::runtime::serving::handle::Status;

/// The most zones of one type that `zone.list` returns by default.
const LISTED_DEFAULT: usize = 200;

/// Returns the functions. Their ids are not reserved, because existing games may use them.
pub(super) fn all() -> &'static [Entry<Status>] {
    static ALL: LazyLock<Vec<Entry<Status>>> = LazyLock::new(|| {
        vec![
            polled("zone.list", "Lists the zones, the loaded ones first.", list),
            function("zone.show", Read, "Shows a zone and its players.", show),
            function("zone.locate", Read, "Returns the zone of a player.", locate),
            function("zone.send", Write, "Sends a player to a zone.", send),
            function("zone.move", Write, "Moves a zone to another host.", hand_over),
            function("zone.close", Write, "Empties a zone and refuses entries.", close),
            function("zone.open", Write, "Opens a closed zone.", open),
            function("zone.reset", Danger, "Empties a zone and deletes its state.", reset),
            function("zone.events", Read, "Lists the events that are set aside.", events),
            function("zone.event.apply", Write, "Applies such an event once.", apply_event),
            function("zone.event.drop", Danger, "Deletes such an event.", drop_event),
            function("zone.check", Read, "Compares each player's location with the zones' seats.", check),
        ]
    });
    &ALL
}

async fn list(status: Status, List { prefix, limit }: List) -> Operated {
    let mut types = Vec::new();
    for host in status.parts.matches.hosts() {
        if host.game().is_zone() {
            types.push(host.zones(&prefix, limit.unwrap_or(LISTED_DEFAULT)).await?);
        }
    }
    Ok(types.into())
}

async fn show(status: Status, Named { zone, module }: Named) -> Operated {
    host(&status, module)?.zone(&zone).await
}

async fn locate(status: Status, Player { account, module }: Player) -> Operated {
    host(&status, module)?.zone_player(&account.0).await
}

async fn send(status: Status, SendPlayer { account, zone, module }: SendPlayer) -> Operated {
    host(&status, module)?.send_player(&account.0, &zone).await
}

async fn hand_over(status: Status, Move { zone, to, module }: Move) -> Operated {
    host(&status, module)?.move_zone(&zone, &to).await
}

async fn close(status: Status, Close { zone, reason, module }: Close) -> Operated {
    host(&status, module)?.close_zone(&zone, &reason).await
}

async fn open(status: Status, Named { zone, module }: Named) -> Operated {
    host(&status, module)?.open_zone(&zone).await
}

async fn reset(status: Status, Named { zone, module }: Named) -> Operated {
    host(&status, module)?.reset_zone(&zone).await
}

async fn events(status: Status, Events { zone, module }: Events) -> Operated {
    host(&status, module)?.refused_events(&zone).await
}

async fn apply_event(status: Status, Event { zone, event, module }: Event) -> Operated {
    host(&status, module)?.apply_refused_events(&zone, &event).await
}

async fn drop_event(status: Status, Event { zone, event, module }: Event) -> Operated {
    host(&status, module)?.drop_refused_events(&zone, &event).await
}

async fn check(status: Status, World { module }: World) -> Operated {
    let problem = host(&status, module)?.check_zones().await?;
    Ok(json!({ "problem": problem }))
}

/// Returns the host of a zone type. The module id 0 selects the only one.
fn host(status: &Status, module: i32) -> Result<&Host, arena::Error> {
    let is_selected = |host: &&Host| host.game().is_zone() && [0, host.game().module].contains(&module);
    let hosts: Vec<_> = status.parts.matches.hosts().iter().filter(is_selected).collect();

    let why = match hosts[..] {
        [host] => return Ok(host),
        [] => "this provider has no such zone type",
        _ => "this provider has several zone types; name the module of one",
    };
    Err(arena::Error::Refused(Refusal::RequestInvalid, why.to_owned()))
}

#[derive(Deserialize, JsonSchema)]
struct List {
    /// The beginning of the zones' names.
    #[serde(default)]
    prefix: String,
    /// The most zones of each type; 200 by default.
    #[schemars(range(max = 10_000))]
    limit: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
struct World {
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Deserialize, JsonSchema)]
struct Named {
    /// The zone's name.
    zone: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Deserialize, JsonSchema)]
struct Close {
    /// The zone's name.
    zone: String,
    /// The text that its players receive.
    reason: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Deserialize, JsonSchema)]
struct Move {
    /// The zone's name.
    zone: String,
    /// The provider that takes it; empty for any.
    #[serde(default)]
    to: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Deserialize, JsonSchema)]
struct Player {
    account: Text,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Deserialize, JsonSchema)]
struct SendPlayer {
    account: Text,
    /// The target. An empty name logs the player out of its zone.
    zone: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Deserialize, JsonSchema)]
struct Events {
    /// The zone's name; empty for all zones.
    #[serde(default)]
    zone: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Deserialize, JsonSchema)]
struct Event {
    /// The zone's name.
    zone: String,
    /// The event as `zone.events` lists it, such as 12-345, or `all`.
    event: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}
