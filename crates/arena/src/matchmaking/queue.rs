//! The rules of a queue, as a game declares them.

use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use prost::Message;

use super::Candidate;
use crate::error::Error;
use crate::game::Match;
use crate::storage::records::Spec;

type Score = Arc<dyn Fn(&Candidate<'_>, &Candidate<'_>) -> Option<i32> + Send + Sync>;

/// The rules of a matchmaking queue. Add it with [`Hooks::queue`](crate::Hooks::queue).
#[must_use]
pub struct Queue<M> {
    pub(crate) rules: QueueRules,
    game: PhantomData<fn(M)>,
}

#[derive(Clone)]
pub(crate) struct QueueRules {
    pub name: String,
    pub players: RangeInclusive<u32>,
    pub fill_wait: Duration,
    pub wait_max: Duration,
    pub window: RangeInclusive<u32>,
    pub widen_per_second: u32,
    pub spec: Spec,
    pub teams: u32,
    pub required: Vec<String>,
    pub preferred: Vec<(String, Duration)>,
    pub score: Option<Score>,
    pub backfill: Option<Duration>,
    pub bots_after: Option<Duration>,
    pub accept_within: Option<Duration>,
    pub absence_max: Option<Duration>,
    pub late_joins: Option<Duration>,
    pub ignores_blocks: bool,
}

impl<M: Match> Queue<M> {
    /// Creates a queue for matches with this many players and this setup. It ignores ratings until a
    /// [window](Self::rating_window) is set.
    pub fn new(name: impl Into<String>, players: RangeInclusive<u32>, setup: &M::Setup) -> Self {
        let mut rules = QueueRules::new(name.into(), players);
        rules.spec.setup = setup.encode_to_vec();
        Self { rules, game: PhantomData }
    }

    /// Sets how long the oldest party waits for a full match before it accepts a smaller one; 10 s by default.
    pub fn fill_wait(mut self, wait: Duration) -> Self {
        self.rules.fill_wait = wait;
        self
    }

    /// Sets how long a party waits before it is removed from the queue; 10 min by default.
    pub fn wait_max(mut self, wait: Duration) -> Self {
        self.rules.wait_max = wait;
        self
    }

    /// Limits the spread of ratings in a match. A party's window begins at the start of the range and widens to its
    /// end. A match must fit the window of each of its parties.
    pub fn rating_window(mut self, window: RangeInclusive<u32>, widen_per_second: u32) -> Self {
        (self.rules.window, self.rules.widen_per_second) = (window, widen_per_second);
        self
    }

    /// Divides each match into teams of equal size and similar rating; see [`Seat::team`](crate::Seat::team). A party
    /// stays together. In a match that is not full, sizes differ by at most one.
    pub fn teams(mut self, count: u32) -> Self {
        self.rules.teams = count;
        self
    }

    /// Matches only parties that have the same value of this [attribute](crate::Party::attribute), or all lack it.
    pub fn require(mut self, attribute: impl Into<String>) -> Self {
        self.rules.required.push(attribute.into());
        self
    }

    /// Prefers parties with the same value of this attribute. Two that differ meet once both have waited for `wait`.
    pub fn prefer(mut self, attribute: impl Into<String>, wait: Duration) -> Self {
        self.rules.preferred.push((attribute.into(), wait));
        self
    }

    /// Rates a pair of parties. The oldest party takes the highest scores first, and `None` keeps a pair apart. It
    /// runs for many pairs in each round, so it must be quick.
    pub fn score(
        mut self,
        score: impl Fn(&Candidate<'_>, &Candidate<'_>) -> Option<i32> + Send + Sync + 'static,
    ) -> Self {
        self.rules.score = Some(Arc::new(score));
        self
    }

    /// Gives each match all its seats, and for this long fills those that are open or that a player has left; see
    /// [`Match::seat_filled`].
    pub fn backfill(mut self, duration: Duration) -> Self {
        self.rules.backfill = Some(duration);
        self
    }

    /// Lets players join a lobby's match with the lobby's code, for this long after its start. The match has all its
    /// seats, as with [`backfill`](Self::backfill).
    pub fn late_joins(mut self, duration: Duration) -> Self {
        self.rules.late_joins = Some(duration);
        self
    }

    /// Makes a player leave who has not been connected for this long; zero for never. The default is never, or 30 s in a
    /// match with [`backfill`](Self::backfill).
    pub fn absence_max(mut self, time: Duration) -> Self {
        self.rules.absence_max = Some(time);
        self
    }

    /// Limits the bytes times recipients of each seat's [packets](Match::PACKETS); 768 KiB by default, and at least 1 KiB.
    pub fn packet_bytes_per_second(mut self, bytes: u32) -> Self {
        // 0 is stored for the default.
        self.rules.spec.packet_bytes_per_second = bytes.max(1);
        self
    }

    /// Matches players regardless of their blocks, as in a ranked queue, where a block would avoid a strong opponent.
    /// Its lobbies still respect them.
    pub fn ignore_blocks(mut self) -> Self {
        self.rules.ignores_blocks = true;
        self
    }

    /// Adds [bots](crate::Seat::is_bot) up to the smallest size and to even teams, once a party has waited this long.
    pub fn bots_after(mut self, wait: Duration) -> Self {
        self.rules.bots_after = Some(wait);
        self
    }

    /// Starts a formed match only if all its players [accept](crate::Arena::accept) it within this time.
    pub fn accept_within(mut self, time: Duration) -> Self {
        self.rules.accept_within = Some(time);
        self
    }

    /// Lets any account watch this queue's matches and read their results.
    pub fn public(mut self) -> Self {
        self.rules.spec.public = true;
        self
    }
}

impl QueueRules {
    pub fn new(name: String, players: RangeInclusive<u32>) -> Self {
        Self {
            name,
            players,
            fill_wait: Duration::from_secs(10),
            wait_max: Duration::from_secs(600),
            window: u32::MAX..=u32::MAX,
            widen_per_second: 0,
            spec: Spec::default(),
            teams: 1,
            required: Vec::new(),
            preferred: Vec::new(),
            score: None,
            backfill: None,
            bots_after: None,
            accept_within: None,
            absence_max: None,
            late_joins: None,
            ignores_blocks: false,
        }
    }

    pub fn team_size(&self) -> u32 {
        self.players.end() / self.teams
    }

    pub fn check(&self, seats_max: u32, has_packets: bool) -> Result<(), Error> {
        let why = match (*self.players.start(), *self.players.end()) {
            _ if !(1..=64).contains(&self.name.len()) => "its name must have 1 to 64 bytes".to_owned(),
            (min, max) if min == 0 || min > max || max > seats_max => {
                format!("its number of players must be a range within 1 to {seats_max}")
            }
            (min, max) if self.teams > min || !max.is_multiple_of(self.teams) => {
                "its number of teams must divide the largest number of players, and not exceed the smallest"
                    .to_owned()
            }
            _ if self.bots_after.is_some_and(|wait| wait >= self.wait_max) => {
                "`bots_after` must be shorter than `wait_max`".to_owned()
            }
            _ if self.window.is_empty() => "its rating window must not shrink".to_owned(),
            _ if self.absence_max.is_some_and(|time| !time.is_zero() && time < Duration::from_secs(5)) => {
                "`absence_max` must be zero or at least 5 s, in which a player can join".to_owned()
            }
            _ if self.spec.packet_bytes_per_second != 0 && !has_packets => {
                "`packet_bytes_per_second` needs a match type with `PACKETS`".to_owned()
            }
            _ if (1..1_024).contains(&self.spec.packet_bytes_per_second) => {
                "`packet_bytes_per_second` must be at least 1,024".to_owned()
            }
            _ => return Ok(()),
        };
        Err(Error::invalid(format!("queue {:?}: {why}", self.name)))
    }
}
