//! The built-in functions for matches, which the console, `linkstead match`, `rollout` and `match export` call.

use std::sync::LazyLock;
use std::time::Duration;

use agent::protocol::Risk::{Danger, Read, Write};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::builtin::Text;
use super::hosts::{Operated, function, polled};
use crate::functions::entry::{Entry, NoArguments};
use crate::runtime::serving::handle::Status;

/// The most matches that `match.list` returns by default, over all types.
const LISTED_DEFAULT: usize = 1_000;
const REPLAY_TIMEOUT_MS: u64 = 300_000;
const PROFILE_SECONDS_MAX: u64 = 60;

/// Returns the functions that every provider has.
pub(super) fn reserved() -> Vec<Entry<Status>> {
    vec![
        polled("match.list", "Lists the running matches and their hosts.", list),
        function("match.show", Read, "Shows a match's seats, host and result.", show),
        function("match.handover", Write, "Moves a match to another host.", hand_over),
    ]
}

/// Returns the functions whose ids are not reserved, because existing games may use them. A game's own function
/// takes precedence.
pub(super) fn replaceable() -> &'static [Entry<Status>] {
    static ALL: LazyLock<Vec<Entry<Status>>> = LazyLock::new(|| {
        vec![
            function("match.entities", Read, "Shows the entities that a match's spectators see.", entities),
            // It changes nothing, but a read-only operator must not see a player's hidden cards.
            function(
                "match.seat_view",
                Write,
                "Shows the entities that one seat sees, including hidden ones.",
                seat_view,
            ),
            function("match.end", Danger, "Aborts a match.", end),
        ]
    });
    &ALL
}

/// Returns the functions that the control plane must not get. A recording has every player's inputs and hidden state,
/// and the others scan the storage, run for minutes or reset figures that other operators read.
pub(super) fn only_for_ops_port() -> &'static [Entry<Status>] {
    static ALL: LazyLock<Vec<Entry<Status>>> = LazyLock::new(|| {
        let mut replay =
            function("match.replay", Read, "Replays a match's log and compares its hashes.", replay);
        replay.function.timeout_ms = REPLAY_TIMEOUT_MS;
        // A graceful stop interrupts a task, and would wait for a call.
        replay.function.task = true;

        let mut profile = function("match.profile", Read, "Records a CPU profile of a room.", profile);
        profile.function.timeout_ms = 2_000 * PROFILE_SECONDS_MAX;
        profile.function.task = true;

        vec![
            replay,
            profile,
            polled("match.statistics", "Returns the tick times of this provider's hosts.", statistics),
            polled("match.unloaded_builds", "Lists the builds that unloaded matches need.", unloaded_builds),
            function("match.recording.next", Read, "Returns the id of the next recording.", next_recording),
            function("match.recording.start", Read, "Returns the first part of a recording.", recording),
            function(
                "match.recording.version",
                Read,
                "Returns the first part of a match's scripts.",
                version,
            ),
            function("match.recording.part", Read, "Returns a further part of a recording.", recording_part),
        ]
    });
    &ALL
}

async fn list(status: Status, List { limit }: List) -> Operated {
    let hosts = status.parts.matches.hosts();
    let limit = limit.unwrap_or(LISTED_DEFAULT / hosts.len().max(1));

    let mut types = Vec::new();
    for host in hosts {
        types.push(host.list(limit).await?);
    }
    Ok(types.into())
}

async fn show(status: Status, MatchId { id }: MatchId) -> Operated {
    let hosts = status.parts.matches.for_operators();
    let host = hosts.host_of(id).await?;
    Ok(hosts.with_summary(host, host.show(id).await?))
}

async fn hand_over(status: Status, Handover { id, to }: Handover) -> Operated {
    status.parts.matches.host_of(id).await?.hand_over(id, &to).await
}

async fn entities(status: Status, MatchId { id }: MatchId) -> Operated {
    status.parts.matches.for_operators().entities(id, None).await
}

async fn seat_view(status: Status, MatchSeat { id, seat }: MatchSeat) -> Operated {
    status.parts.matches.for_operators().entities(id, Some(seat)).await
}

async fn end(status: Status, MatchId { id }: MatchId) -> Operated {
    let hosts = status.parts.matches.for_operators();
    let host = hosts.host_of(id).await?;
    Ok(hosts.with_summary(host, host.end(id).await?))
}

async fn replay(status: Status, MatchId { id }: MatchId) -> Operated {
    status.parts.matches.host_of(id).await?.replay(id).await
}

async fn profile(status: Status, Profile { id, seconds }: Profile) -> Operated {
    let duration = Duration::from_secs(seconds.min(PROFILE_SECONDS_MAX));
    status.parts.matches.host_of(id).await?.profile(id, duration).await
}

async fn statistics(status: Status, Statistics { reset }: Statistics) -> Operated {
    Ok(status.parts.matches.status(reset))
}

async fn unloaded_builds(status: Status, _: NoArguments) -> Operated {
    let mut types = Vec::new();
    for host in status.parts.matches.hosts() {
        types.push(host.unloaded_builds().await?);
    }
    Ok(types.into())
}

async fn next_recording(status: Status, Recording { module, id }: Recording) -> Operated {
    Ok(status.parts.matches.for_operators().archive(module)?.next_id(id).await?.into())
}

async fn recording(status: Status, Recording { module, id }: Recording) -> Operated {
    status.parts.matches.for_operators().start_download(module, id).await
}

async fn version(status: Status, Version { module, hash }: Version) -> Operated {
    status.parts.matches.for_operators().start_bundle_download(module, &hash).await
}

async fn recording_part(status: Status, RecordingPart { hash, offset }: RecordingPart) -> Operated {
    status.parts.matches.for_operators().resume_download(hash, offset)
}

#[derive(Deserialize, JsonSchema)]
struct List {
    /// The most matches of each type; by default 1,000 over all types.
    #[schemars(range(max = 10_000))]
    limit: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
struct MatchId {
    /// The match's id.
    #[serde(deserialize_with = "whole_number")]
    #[schemars(with = "Text")]
    id: u64,
}

#[derive(Deserialize, JsonSchema)]
struct MatchSeat {
    /// The match's id.
    #[serde(deserialize_with = "whole_number")]
    #[schemars(with = "Text")]
    id: u64,
    /// The seat's number, from 0.
    seat: u32,
}

#[derive(Deserialize, JsonSchema)]
struct Handover {
    /// The match's id.
    #[serde(deserialize_with = "whole_number")]
    #[schemars(with = "Text")]
    id: u64,
    /// The provider that takes it; empty for any.
    #[serde(default)]
    to: String,
}

#[derive(Deserialize, JsonSchema)]
struct Profile {
    /// The match's id.
    id: u64,
    /// The length of the profile.
    #[schemars(range(max = 60))]
    seconds: u64,
}

#[derive(Deserialize, JsonSchema)]
struct Statistics {
    /// Restarts the statistics.
    #[serde(default)]
    reset: bool,
}

#[derive(Deserialize, JsonSchema)]
struct Recording {
    /// The module id of the match type.
    module: i32,
    /// The match's id.
    id: u64,
}

#[derive(Deserialize, JsonSchema)]
struct Version {
    /// The module id of the match type.
    module: i32,
    /// The hash of the bundle.
    hash: String,
}

#[derive(Deserialize, JsonSchema)]
struct RecordingPart {
    /// The field `hash` of the first part.
    hash: u64,
    /// The number of bytes that have arrived.
    offset: usize,
}

/// Also reads a string, because a browser rounds large numbers.
fn whole_number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    Text::deserialize(deserializer)?.0.parse().map_err(|_| D::Error::custom("expected a whole number"))
}
