//! The built-in functions for zones. They pass their arguments on to the service behind `linkstead zone`.

use std::sync::LazyLock;

use agent::protocol::Risk::{self, Danger, Read, Write};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::builtin::{Outcome, Text, entry, operate_matches};
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, Input};
use crate::runtime::serving::handle::Status;

/// The most zones of one type that `zone.list` returns.
const ZONES_MAX: usize = 200;

/// Returns the functions. Their ids are not reserved, because existing games may use them.
pub(super) fn all() -> &'static [Entry<Status>] {
    static ALL: LazyLock<Vec<Entry<Status>>> = LazyLock::new(|| {
        let mut list = entry("zone.list", Read, "Lists the zones, the loaded ones first.", list);
        list.function.polled = true;

        vec![
            list,
            forward::<Named>("zone.show", Read, "Shows a zone and its players.", "zone"),
            forward::<Player>("zone.locate", Read, "Returns the zone of a player.", "zone_player"),
            forward::<SendPlayer>("zone.send", Write, "Sends a player to a zone.", "zone_send"),
            forward::<Move>("zone.move", Write, "Moves a zone to another host.", "zone_move"),
            forward::<Close>("zone.close", Write, "Empties a zone and refuses entries.", "zone_close"),
            forward::<Named>("zone.open", Write, "Opens a closed zone.", "zone_open"),
            forward::<Named>("zone.reset", Danger, "Empties a zone and deletes its state.", "zone_reset"),
            forward::<Events>("zone.events", Read, "Lists the events that are set aside.", "zone_events"),
            forward::<Event>("zone.event.apply", Write, "Applies such an event once.", "zone_apply_event"),
            forward::<Event>("zone.event.drop", Danger, "Deletes such an event.", "zone_drop_event"),
        ]
    });
    &ALL
}

async fn list(status: Status, List { prefix }: List, _: GmCall) -> Outcome {
    operate_matches(&status, "zones", json!({ "prefix": prefix, "limit": ZONES_MAX })).await
}

fn forward<Q: Input + Serialize>(
    id: &'static str,
    risk: Risk,
    description: &'static str,
    method: &'static str,
) -> Entry<Status> {
    entry(id, risk, description, move |status, arguments: Q, _| {
        let arguments = json!(arguments);
        async move { operate_matches(&status, method, arguments).await }
    })
}

#[derive(Deserialize, JsonSchema)]
struct List {
    /// The beginning of the zones' names.
    #[serde(default)]
    prefix: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct Named {
    /// The zone's name.
    zone: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct Close {
    /// The zone's name.
    zone: String,
    /// The text that its players receive.
    reason: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Serialize, Deserialize, JsonSchema)]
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

#[derive(Serialize, Deserialize, JsonSchema)]
struct Player {
    account: Text,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct SendPlayer {
    account: Text,
    /// The target. An empty name logs the player out of its zone.
    zone: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct Events {
    /// The zone's name; empty for all zones.
    #[serde(default)]
    zone: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct Event {
    /// The zone's name.
    zone: String,
    /// The event as `zone.events` lists it, such as 12-345, or `all`.
    event: String,
    /// The module id of the zone type, if the game has several.
    #[serde(default)]
    module: i32,
}
