//! The settings of one queue of relayed matches.

use std::ops::RangeInclusive;
use std::time::Duration;

use linkstead::arena::{Match, Queue};
use linkstead::embedding::BadSetting;
use linkstead::settings::{Size, Time};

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
    /// How long after its start a lobby's match takes players who come with its code; 0 for never.
    pub late_joins: Time,
    /// How long a player who is not connected keeps the seat; 0 for ever. By default it is for ever, or 30 s with
    /// `backfill`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub absence_max: Option<Time>,
    /// The bytes times recipients that each player may send in packets, in a second.
    pub packet_bytes_per_second: Size,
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
            late_joins: Time::secs(0),
            absence_max: None,
            packet_bytes_per_second: Size::kib(768),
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

    /// Lets players join a lobby's match with its code, for this long after its start.
    pub fn late_joins(self, duration: Duration) -> Self {
        Self { late_joins: Time(duration), ..self }
    }

    /// Makes a player leave who has not been connected for this long; zero for never.
    pub fn absence_max(self, time: Duration) -> Self {
        Self { absence_max: Some(Time(time)), ..self }
    }

    /// Limits the bytes times recipients of each player's packets; 768 KiB by default.
    pub fn packet_bytes_per_second(self, bytes: u32) -> Self {
        Self { packet_bytes_per_second: Size(bytes.into()), ..self }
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
                "it does not fill a lobby's match; use `late_joins`, or remove `lobbies_only`".into(),
            );
        }
        self.check_match()
    }

    fn check_match(&self) -> Result<(), BadSetting> {
        let bad = |key: &str, why: String| Err(BadSetting { key: key.to_owned(), why });
        if self.late_joins > TIME_MAX {
            return bad("late_joins", format!("{} is out of range; use at most {TIME_MAX}", self.late_joins));
        }
        if let Some(time) =
            self.absence_max.filter(|it| !it.0.is_zero() && !(Time::secs(5)..=TIME_MAX).contains(it))
        {
            return bad(
                "absence_max",
                format!("{time} is out of range; use 5s to {TIME_MAX}, or 0s for no limit"),
            );
        }

        let rate = self.packet_bytes_per_second;
        if !(Size::kib(1).0..=Size::mib(16).0).contains(&rate.0) {
            return bad("packet_bytes_per_second", format!("{rate} is out of range; use 1KiB to 16MiB"));
        }
        Ok(())
    }

    pub(super) fn rules(&self, name: &str) -> Queue<Relay> {
        let queue = Queue::new(name, self.players_min..=self.players_max, &());
        let queue = queue.teams(self.teams).fill_wait(self.fill_wait.0).wait_max(self.wait_max.0);
        let queue = queue.packet_bytes_per_second(self.packet_bytes_per_second.0 as u32);
        let queue = self.absence_max.iter().fold(queue, |queue, time| queue.absence_max(time.0));
        let queue = if self.late_joins.0.is_zero() { queue } else { queue.late_joins(self.late_joins.0) };
        if self.backfill.0.is_zero() { queue } else { queue.backfill(self.backfill.0) }
    }
}
