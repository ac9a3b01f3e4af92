//! Matchmaking queues. One transaction removes the parties of a formed match and allocates it, so a party is either
//! cancelled or matched, never both.

pub(crate) mod grouping;

use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::time::Duration;

use prost::Message;
use tables::Tx;

use crate::allocation::Allocator;
use crate::allocation::records::{PartyRecord, PlayerRecord};
use crate::allocation::request::{Request, check_names};
use crate::config::{Config, unix_millis};
use crate::environment::Connection;
use crate::error::Error;
use crate::game::{Match, SEATS_MAX};
use crate::storage::records::{HostRecord, Spec};

/// The rules of a matchmaking queue. Add it with [`Hooks::queue`](crate::Hooks::queue).
#[must_use]
pub struct Queue<M> {
    pub(crate) rules: QueueRules,
    game: PhantomData<fn(M)>,
}

#[derive(Debug, Clone)]
pub(crate) struct QueueRules {
    pub name: String,
    pub players: RangeInclusive<u32>,
    pub fill_wait: Duration,
    pub wait_max: Duration,
    pub window: RangeInclusive<u32>,
    pub widen_per_second: u32,
    pub spec: Spec,
}

impl<M: Match> Queue<M> {
    /// Creates a queue for matches with this many players and this setup. It ignores ratings until a
    /// [window](Self::rating_window) is set.
    pub fn new(name: impl Into<String>, players: RangeInclusive<u32>, setup: &M::Setup) -> Self {
        let rules = QueueRules {
            name: name.into(),
            players,
            fill_wait: Duration::from_secs(10),
            wait_max: Duration::from_secs(600),
            window: u32::MAX..=u32::MAX,
            widen_per_second: 0,
            spec: Spec { setup: setup.encode_to_vec(), ..Spec::default() },
        };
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

    /// Lets any account watch this queue's matches and read their results.
    pub fn public(mut self) -> Self {
        self.rules.spec.public = true;
        self
    }
}

impl QueueRules {
    pub fn check(&self) -> Result<(), Error> {
        let why = match (*self.players.start(), *self.players.end()) {
            _ if !(1..=64).contains(&self.name.len()) => "its name must have 1 to 64 bytes".to_owned(),
            (min, max) if min == 0 || min > max || max > SEATS_MAX => {
                format!("its number of players must be a range within 1 to {SEATS_MAX}")
            }
            _ if self.window.is_empty() => "its rating window must not shrink".to_owned(),
            _ => return Ok(()),
        };
        Err(Error::invalid(format!("queue {:?}: {why}", self.name)))
    }
}

/// A group of players that enters a queue together and gets seats in the same match.
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub struct Party(PartyRecord);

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

    /// Matches the party only while this member is connected: `party.while_connected(tx.account(), tx.link())`.
    /// A party whose member has been absent for 10 s leaves the queue. A member that reconnects keeps its place by
    /// requesting its ticket, as a waiting client does, or by entering the queue again.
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
    /// The account already has a seat in this match.
    Matched(u64),
    /// The account is in no queue and no match.
    NotQueued,
}

impl Allocator {
    pub fn enqueue(&self, tx: &mut Tx, rules: &QueueRules, Party(party): &Party) -> Result<(), Error> {
        check_names(&party.region, party.accounts.iter())?;
        let (size, max) = (party.accounts.len(), *rules.players.end());
        let Some(first) = party.accounts.first().filter(|_| size <= max as usize) else {
            return Err(Error::invalid(format!("a party of queue {:?} has 1 to {max} players", rules.name)));
        };
        if let Some(other) = party.connections.iter().find(|it| !party.accounts.contains(&it.account)) {
            return Err(Error::invalid(format!("{:?} is not a member of the party", other.account)));
        }
        let record =
            PartyRecord { queue: rules.name.clone(), since_ms: unix_millis(tx.now()), ..party.clone() };
        let queued = self.player(tx, first)?.party;
        if queued != 0
            && let Some(known) = self.tables.parties.get(tx, &(self.module, queued))?
            && *known
                == (PartyRecord {
                    since_ms: known.since_ms,
                    connections: known.connections.clone(),
                    ..record.clone()
                })
        {
            if known.connections != record.connections {
                let record = PartyRecord { since_ms: known.since_ms, ..record };
                self.tables.parties.put(tx, &(self.module, queued), record)?;
            }
            return Ok(());
        }
        self.check_free(tx, &party.accounts)?;
        let id = self.tables.party_ids.next(tx)?;
        self.occupy(tx, &party.accounts, &PlayerRecord { party: id, match_id: 0 })?;
        Ok(self.tables.parties.put(tx, &(self.module, id), record)?)
    }

    /// Records the new connection of a queued member whose party depends on it.
    pub fn update_connection(
        &self,
        tx: &mut Tx,
        account: &str,
        connection: &Connection,
    ) -> Result<(), Error> {
        let key = (self.module, self.player(tx, account)?.party);
        let Some(party) = self.tables.parties.get(tx, &key)? else { return Ok(()) };
        let member = connection.admission(account.to_owned(), 0, 0);
        if let Some(at) = party.connections.iter().position(|it| it.account == account && *it != member) {
            let mut party = PartyRecord::clone(&party);
            party.connections[at] = member;
            self.tables.parties.put(tx, &key, party)?;
        }
        Ok(())
    }

    pub fn dequeue(&self, tx: &mut Tx, account: &str) -> Result<Dequeued, Error> {
        match self.player(tx, account)? {
            PlayerRecord { party: 0, match_id: 0 } => Ok(Dequeued::NotQueued),
            PlayerRecord { party: 0, match_id } => Ok(Dequeued::Matched(match_id)),
            PlayerRecord { party, .. } => self.remove_party(tx, party).map(|_| Dequeued::Cancelled),
        }
    }

    /// Removes a party and frees its players. Returns their accounts, or `None` if it is no longer queued.
    pub fn remove_party(&self, tx: &mut Tx, id: u64) -> Result<Option<Vec<String>>, Error> {
        let Some(party) = self.tables.parties.get(tx, &(self.module, id))? else { return Ok(None) };
        self.prefetch_players(tx, &party.accounts)?;
        self.tables.parties.remove(tx, &(self.module, id))?;
        for account in &party.accounts {
            self.tables.players.remove(tx, &(self.module, account.clone()))?;
        }
        Ok(Some(party.accounts.clone()))
    }

    /// Allocates a match for these parties. After an error, the transaction must not commit.
    pub fn allocate_group(
        &self,
        tx: &mut Tx,
        (spec, parties): (&Spec, &[u64]),
        placement: (&Config, &[HostRecord]),
    ) -> Result<(), Error> {
        let keys: Vec<_> = parties.iter().map(|id| (self.module, *id)).collect();
        self.tables.parties.prefetch_mut(tx, &keys)?;
        // A party is matched once, so its id is a stable request id.
        let id = format!("_party-{}", parties.first().copied().unwrap_or_default());
        let mut request = Request { id, spec: spec.clone(), matchmade: true, ..Request::default() };
        for party in parties {
            let accounts = self.remove_party(tx, *party)?.ok_or(wire::arena::Refusal::NoMatch)?;
            request.add_party(accounts.into_iter());
        }
        self.allocate(tx, &request, placement).map(drop)
    }
}
