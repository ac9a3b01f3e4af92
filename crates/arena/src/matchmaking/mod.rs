//! Matchmaking queues. One transaction removes the parties of a formed match and allocates it, so a party is either
//! cancelled or matched, never both.

mod acceptance;
mod attendance;
pub(crate) mod backfill;
mod blocks;
pub(crate) mod grouping;
mod lobby;
mod lobby_list;
mod party;
mod queue;
mod search;
mod teams;

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use tables::Tx;
use wire::arena::Refusal;

use crate::allocation::Allocator;
use crate::allocation::records::{Backfill, PartyRecord, PlayerRecord};
use crate::allocation::request::{Allocation, Request};
use crate::config::{Config, millis, unix_millis};
use crate::environment::Connection;
use crate::error::Error;
use crate::storage::records::{HostRecord, Spec};
pub(crate) use acceptance::Verdict;
pub use lobby_list::{Lobby, LobbyDetails};
pub use party::{Candidate, Dequeued, Party, QueueStatus, Removal, RemovalCause};
pub use queue::Queue;
pub(crate) use queue::QueueRules;

/// How long an absent player keeps a seat that a waiting one could have.
const BACKFILL_ABSENCE_MAX: Duration = Duration::from_secs(30);

impl Allocator {
    pub fn party(&self, tx: &mut Tx, id: u64) -> Result<Option<Arc<PartyRecord>>, Error> {
        if id == 0 { Ok(None) } else { Ok(self.tables.parties.get(tx, &(self.module, id))?) }
    }

    /// Returns those of the parties that are still queued.
    fn parties(&self, tx: &mut Tx, ids: &[u64]) -> Result<Vec<Arc<PartyRecord>>, Error> {
        let keys: Vec<_> = ids.iter().map(|id| (self.module, *id)).collect();
        self.tables.parties.prefetch(tx, &keys)?;
        ids.iter().filter_map(|id| self.party(tx, *id).transpose()).collect()
    }

    /// Returns the party's id.
    pub fn enqueue(&self, tx: &mut Tx, rules: &QueueRules, party: PartyRecord) -> Result<u64, Error> {
        party.check(rules)?;
        let is_matched = party.lobby.is_empty() && !rules.ignores_blocks;
        let avoided = if is_matched { self.avoided_by(tx, &party.accounts)? } else { Vec::new() };
        let record =
            PartyRecord { queue: rules.name.clone(), since_ms: unix_millis(tx.now()), avoided, ..party };
        let queued = self.player(tx, &record.accounts[0])?.party;
        if let Some(known) = self.party(tx, queued)? {
            let PartyRecord { since_ms, proposal, accepted, connections, absent, avoided, .. } =
                PartyRecord::clone(&known);
            let repeated = PartyRecord { since_ms, proposal, accepted, ..record.clone() };
            if *known == (PartyRecord { connections, absent, avoided, ..repeated.clone() }) {
                if *known != repeated {
                    self.tables.parties.put(tx, &(self.module, queued), repeated)?;
                }
                return Ok(queued);
            }
        }
        self.check_free(tx, &record.accounts)?;
        for account in &record.accounts {
            if self.player(tx, account)?.party != 0 {
                return Err(Error::Refused(Refusal::PlayerBusy, format!("account {account:?}")));
            }
        }
        let id = self.tables.party_ids.next(tx)?;
        self.update_players(tx, &record.accounts, |player| player.party = id)?;
        self.tables.parties.put(tx, &(self.module, id), record)?;
        self.dormancy.wake_on_commit(tx);
        Ok(id)
    }

    pub fn queue_status(&self, tx: &mut Tx, account: &str) -> Result<Option<QueueStatus>, Error> {
        let id = self.player(tx, account)?.party;
        let Some(party) = self.party(tx, id)? else { return Ok(None) };
        let ids = match &party.proposal {
            Some(proposal) => proposal.parties.clone(),
            None if party.lobby.is_empty() => vec![id],
            None => self.lobby(tx, &party.lobby)?,
        };
        let parties = self.parties(tx, &ids)?;
        let time = |millis| UNIX_EPOCH + Duration::from_millis(millis);
        let agreed: Vec<_> = parties.iter().flat_map(|it| it.accepted.clone()).collect();
        let (accepted, ready) =
            if party.lobby.is_empty() { (agreed, Vec::new()) } else { (Vec::new(), agreed) };
        Ok(Some(QueueStatus {
            queue: party.queue.clone(),
            since: time(party.since_ms),
            lobby: Some(party.lobby.clone()).filter(|code| !code.is_empty()),
            accept_until: party.proposal.as_ref().map(|proposal| time(proposal.until_ms)),
            players: parties.iter().flat_map(|it| it.accounts.clone()).collect(),
            accepted,
            ready,
            details: self.lobby_details(tx, &party.lobby)?,
            absent: parties.iter().flat_map(|it| it.absent.clone()).collect(),
        }))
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
            party.absent.retain(|it| it != account);
            self.tables.parties.put(tx, &key, party)?;
        }
        Ok(())
    }

    pub fn dequeue(&self, tx: &mut Tx, account: &str) -> Result<Dequeued, Error> {
        let player = self.player(tx, account)?;
        if player.party == 0 {
            return Ok(player.latest_outcome().map_or(Dequeued::NotQueued, Dequeued::Matched));
        }

        self.remove_party(tx, player.party).map(|_| Dequeued::Cancelled)
    }

    /// Removes a party and frees its players. Returns `None` if it is no longer queued.
    pub fn remove_party(&self, tx: &mut Tx, id: u64) -> Result<Option<Arc<PartyRecord>>, Error> {
        let Some(party) = self.party(tx, id)? else { return Ok(None) };
        self.update_players(tx, &party.accounts, PlayerRecord::leave_queue)?;
        self.tables.parties.remove(tx, &(self.module, id))?;
        if !party.lobby.is_empty() {
            self.leave_lobby(tx, id, &party)?;
        }
        Ok(Some(party))
    }

    /// Allocates a match for these parties. After an error, the transaction must not commit.
    pub fn allocate_group(
        &self,
        tx: &mut Tx,
        rules: &QueueRules,
        ids: &[u64],
        config: &Config,
        hosts: &[HostRecord],
    ) -> Result<Allocation, Error> {
        let keys: Vec<_> = ids.iter().map(|id| (self.module, *id)).collect();
        self.tables.parties.prefetch_mut(tx, &keys)?;
        let parties = self.parties(tx, ids)?;
        let parties: Vec<&PartyRecord> = parties.iter().map(Arc::as_ref).collect();
        let first = *parties.first().filter(|_| parties.len() == ids.len()).ok_or(Refusal::NoMatch)?;
        self.prefetch_players(tx, &parties.iter().flat_map(|it| it.accounts.clone()).collect::<Vec<_>>())?;
        let removed = self.removed_from_lobby(tx, &first.lobby)?;
        let is_lobby = !first.lobby.is_empty();
        if is_lobby {
            self.keep_for_rematch(tx, rules, &parties)?;
        }
        ids.iter().try_for_each(|id| self.remove_party(tx, *id).map(drop))?;

        let too_few = || {
            let teams = if rules.teams > 1 { " in even teams" } else { "" };
            Error::invalid(format!("queue {:?} needs {} players{teams}", rules.name, rules.players.start()))
        };
        let mut seats = teams::seats(rules, &parties, rules.bots_after.is_some()).ok_or_else(too_few)?;
        let open_for = if is_lobby { rules.late_joins } else { rules.backfill };
        let backfill = open_for.map(|_| {
            teams::add_open_seats(rules, &mut seats);
            Backfill { former: removed, ..Backfill::new(&parties, unix_millis(tx.now())) }
        });

        let is_refilled = !is_lobby && backfill.is_some();
        let spec = Spec {
            seats,
            region: first.region.clone(),
            absence_max_ms: rules
                .absence_max
                .or(is_refilled.then_some(BACKFILL_ABSENCE_MAX))
                .map_or(0, millis),
            is_led_by_lobby: is_lobby && self.game.has_packets,
            ..rules.spec.clone()
        };
        let request = Request {
            // A party is matched once, so its id is a stable request id.
            id: format!("_party-{}", ids[0]),
            spec,
            queue: rules.name.clone(),
            lobby: first.lobby.clone(),
            backfill,
            ..Request::default()
        };
        let allocation = self.allocate(tx, &request, (config, hosts))?;

        if is_lobby {
            self.record_match(tx, &first.lobby, allocation.id, open_for)?;
        }
        Ok(allocation)
    }
}
