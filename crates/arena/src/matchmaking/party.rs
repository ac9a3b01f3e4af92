//! A party, and the forms in which a game sees it while it waits.

use std::time::{Duration, SystemTime};

use prost::Message;

use super::{LobbyDetails, QueueRules};
use crate::allocation::records::PartyRecord;
use crate::allocation::request::{check_names, check_payload};
use crate::environment::Connection;
use crate::error::Error;

const ATTRIBUTES_MAX: usize = 16;
const ATTRIBUTE_BYTES_MAX: usize = 128;

/// A group of players that enters a queue together and gets seats in the same match.
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub struct Party(pub(crate) PartyRecord);

impl Party {
    /// Creates a party with rating 0 and no region.
    pub fn new(accounts: impl IntoIterator<Item = impl ToString>) -> Self {
        let accounts = accounts.into_iter().map(|account| account.to_string()).collect();
        Self(PartyRecord { accounts, ..PartyRecord::default() })
    }

    /// Sets the party's rating, such as its members' mean.
    pub fn rating(self, rating: i32) -> Self {
        Self(PartyRecord { rating, ..self.0 })
    }

    /// Matches the party only with others of this region, on a host with this `provider.region`.
    pub fn region(self, region: impl Into<String>) -> Self {
        Self(PartyRecord { region: region.into(), ..self.0 })
    }

    /// Sets a member's data, such as its deck; see [`Seat::payload`](crate::Seat::payload).
    pub fn payload(mut self, account: impl ToString, payload: &impl Message) -> Self {
        self.0.payloads.insert(account.to_string(), payload.encode_to_vec());
        self
    }

    /// Sets a value, such as a language, that the queue may [require](crate::Queue::require), prefer or score.
    pub fn attribute(mut self, name: impl Into<String>, value: impl ToString) -> Self {
        self.0.attributes.insert(name.into(), value.to_string());
        self
    }

    /// Matches the party only while this member is connected: `party.while_connected(tx.account(), tx.link())`.
    ///
    /// With cluster-wide sessions, any connection of the account counts, and the party keeps its place while the
    /// member has a session. Without them, a member that reconnects must request its ticket, as a waiting client
    /// does, or enter the queue again. Otherwise the party leaves the queue after 10 s.
    pub fn while_connected(mut self, account: &impl ToString, connection: impl Into<Connection>) -> Self {
        let account = account.to_string();
        self.0.connections.retain(|member| member.account != account);
        self.0.connections.push(connection.into().admission(account, 0, 0));
        self
    }
}

/// The result of [`Arena::dequeue`](crate::Arena::dequeue).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dequeued {
    /// The whole party has left the queue, and no match will include it.
    Cancelled,
    /// The account's latest queue entry or allocation has given it a seat in this match.
    Matched(u64),
    /// The account is in no queue, and in no match but older ones.
    NotQueued,
}

/// An account's place in a queue or lobby. Return it from a live view to show the player each change.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueStatus {
    /// The queue's name.
    pub queue: String,
    /// When its party entered.
    pub since: SystemTime,
    /// The code of its private lobby.
    pub lobby: Option<String>,
    /// Set while a formed match waits for its players to accept.
    pub accept_until: Option<SystemTime>,
    /// The accounts of its lobby, with the leader first; or of the formed match; or else of its party.
    pub players: Vec<String>,
    /// Those of them that have accepted.
    pub accepted: Vec<String>,
    /// Those of a lobby that are [ready](crate::Arena::set_ready).
    pub ready: Vec<String>,
    /// The name and the settings of its lobby.
    pub details: LobbyDetails,
    /// Those of them that [must be connected](Party::while_connected) and are not.
    pub absent: Vec<String>,
}

/// A party that matchmaking has removed without a match.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Removal {
    /// The queue's name.
    pub queue: String,
    /// The party's members.
    pub accounts: Vec<String>,
    /// The cause.
    pub cause: RemovalCause,
}

/// Why matchmaking has removed a party.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RemovalCause {
    /// It has waited for `wait_max`.
    TimedOut,
    /// A member that must be connected was not.
    Absent,
    /// A member has not accepted a match in time.
    NotAccepted,
    /// The entry hook has refused a member, with this message.
    EntryRefused(String),
}

/// A waiting party, for [`Queue::score`](crate::Queue::score).
#[derive(Debug, Clone, Copy)]
pub struct Candidate<'a> {
    pub(crate) id: u64,
    pub(crate) party: &'a PartyRecord,
    pub(crate) waited_ms: u64,
}

impl<'a> Candidate<'a> {
    /// Returns its members.
    pub fn accounts(&self) -> &'a [String] {
        &self.party.accounts
    }

    /// Returns its rating.
    pub fn rating(&self) -> i32 {
        self.party.rating
    }

    /// Returns one of its attributes.
    pub fn attribute(&self, name: &str) -> Option<&'a str> {
        self.party.attributes.get(name).map(String::as_str)
    }

    /// Returns its time in the queue.
    pub fn waited(&self) -> Duration {
        Duration::from_millis(self.waited_ms)
    }
}

impl PartyRecord {
    pub fn size(&self) -> u32 {
        self.accounts.len() as u32
    }

    pub(super) fn check(&self, rules: &QueueRules) -> Result<(), Error> {
        check_names(&self.region, self.accounts.iter())?;
        let max = rules.team_size();
        if !(1..=max).contains(&self.size()) {
            return Err(Error::invalid(format!("a party of queue {:?} has 1 to {max} players", rules.name)));
        }
        let mut named = self.connections.iter().map(|it| &it.account).chain(self.payloads.keys());
        if let Some(other) = named.find(|account| !self.accounts.contains(account)) {
            return Err(Error::invalid(format!("{other:?} is not a member of the party")));
        }
        let is_long = |(name, value): (&String, &String)| name.len() + value.len() > ATTRIBUTE_BYTES_MAX;
        if self.attributes.len() > ATTRIBUTES_MAX || self.attributes.iter().any(is_long) {
            return Err(Error::invalid(format!(
                "a party has at most {ATTRIBUTES_MAX} attributes of {ATTRIBUTE_BYTES_MAX} bytes"
            )));
        }
        self.payloads
            .values()
            .try_for_each(|it| check_payload(it, *rules.players.end() as usize))
            .map_err(Error::invalid)
    }
}
