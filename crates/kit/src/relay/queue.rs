//! The settings of one queue of relayed matches.

use std::ops::RangeInclusive;
use std::time::Duration;

use linkstead::arena::{Match, Queue};
use linkstead::embedding::BadSetting;
use linkstead::settings::Time;

use super::Relay;

const NAME_BYTES_MAX: usize = 64;
const TIME_MAX: Time = Time::secs(24 * 3_600);

/// A queue of relayed matches, and its lobbies.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
#[must_use]
pub struct RelayQueue {
    /// The fewest players with which a match starts.
    pub players_min: u32,
    /// The most players of a match, up to 16.
    pub players_max: u32,
    /// The number of teams of equal size. A party stays together.
    pub teams: u32,
    /// How long players wait for a full match before a smaller one starts.
    pub fill_wait: Time,
    /// How long a player can wait in the queue or in a lobby.
    pub wait_max: Time,
    /// How long after its start a match of the queue takes waiting players into its free seats; 0 for never.
    pub backfill: Time,
    /// Whether players meet only in lobbies, and cannot enter the queue.
    pub lobbies_only: bool,
}

impl Default for RelayQueue {
    fn default() -> Self {
        Self::new(2..=2)
    }
}

impl RelayQueue {
    /// Creates a queue for matches with this many players, and the defaults of the other fields.
    pub fn new(players: RangeInclusive<u32>) -> Self {
        Self {
            players_min: *players.start(),
            players_max: *players.end(),
            teams: 1,
            fill_wait: Time::secs(10),
            wait_max: Time::secs(600),
            backfill: Time::secs(0),
            lobbies_only: false,
        }
    }

    /// Divides each match into teams.
    pub fn teams(self, teams: u32) -> Self {
        Self { teams, ..self }
    }

    /// Sets how long players wait for a full match; 10 s by default.
    pub fn fill_wait(self, wait: Duration) -> Self {
        Self { fill_wait: Time(wait), ..self }
    }

    /// Sets how long a player can wait in the queue or in a lobby; 10 min by default.
    pub fn wait_max(self, wait: Duration) -> Self {
        Self { wait_max: Time(wait), ..self }
    }

    /// Lets waiting players join a running match for this long after its start.
    pub fn backfill(self, duration: Duration) -> Self {
        Self { backfill: Time(duration), ..self }
    }

    /// Lets players meet only in lobbies.
    pub fn lobbies_only(self) -> Self {
        Self { lobbies_only: true, ..self }
    }

    /// Validates the queue and its name. The provider's start does this too.
    ///
    /// # Errors
    ///
    /// The key is the name of the first invalid field, or empty for an invalid `name`.
    pub fn check(&self, name: &str) -> Result<(), BadSetting> {
        let bad = |key: &str, why: String| Err(BadSetting { key: key.to_owned(), why });
        let Self { players_min: min, players_max: max, teams, fill_wait, wait_max, backfill, .. } = *self;

        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return bad("", format!("the queue's name has {} bytes; use 1 to {NAME_BYTES_MAX}", name.len()));
        }
        for (key, players) in [("players_min", min), ("players_max", max)] {
            if !(1..=Relay::SEATS_MAX).contains(&players) {
                return bad(key, format!("{players} is out of range; use 1 to {}", Relay::SEATS_MAX));
            }
        }
        if min > max {
            return bad(
                "players_min",
                format!("{min} exceeds `players_max`, which is {max}; raise that too"),
            );
        }
        if teams > min || !max.is_multiple_of(teams) {
            let rule = format!("divides `players_max` ({max}) and does not exceed `players_min` ({min})");
            return bad("teams", format!("{teams} teams do not fit the players; use a number that {rule}"));
        }

        if !(Time::secs(1)..=TIME_MAX).contains(&wait_max) {
            return bad("wait_max", format!("{wait_max} is out of range; use 1s to {TIME_MAX}"));
        }
        if min < max && !self.lobbies_only && fill_wait >= wait_max {
            return bad(
                "fill_wait",
                format!("players stop waiting after {wait_max}; use less than `wait_max`"),
            );
        }
        if backfill > TIME_MAX {
            return bad("backfill", format!("{backfill} is out of range; use at most {TIME_MAX}"));
        }
        if self.lobbies_only && !backfill.0.is_zero() {
            return bad(
                "backfill",
                "no player can join a lobby's match later; remove it or `lobbies_only`".into(),
            );
        }
        Ok(())
    }

    pub(super) fn rules(&self, name: &str) -> Queue<Relay> {
        let queue = Queue::new(name, self.players_min..=self.players_max, &());
        let queue = queue.teams(self.teams).fill_wait(self.fill_wait.0).wait_max(self.wait_max.0);
        if self.backfill.0.is_zero() { queue } else { queue.backfill(self.backfill.0) }
    }
}
