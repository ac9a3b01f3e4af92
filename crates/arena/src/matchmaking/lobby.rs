//! Private lobbies. Their parties are queued as usual, but matchmaking skips them and the leader starts the match.

use std::cmp::Reverse;
use std::time::Duration;

use tables::Tx;
use wire::arena::Refusal;

use super::{QueueRules, teams};
use crate::allocation::Allocator;
use crate::allocation::records::{AllocationRecord, LobbyRecord, PartyRecord};
use crate::allocation::request::AllocationState;
use crate::config::{millis, unix_millis};
use crate::error::Error;

/// Crockford's base 32, which has no characters that look alike.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const CODE_CHARACTERS: usize = 8;
/// The removed players that a lobby remembers.
const REMOVED_MAX: usize = 64;

impl Allocator {
    /// Returns the party ids of a lobby; none if it does not exist.
    pub fn lobby(&self, tx: &mut Tx, code: &str) -> Result<Vec<u64>, Error> {
        Ok(self
            .tables
            .lobbies
            .get(tx, &(self.module, code.to_owned()))?
            .map_or(Vec::new(), |it| it.parties.clone()))
    }

    /// Adds a party to the lobby whose code a player has typed, or else to that lobby's running match. After an error,
    /// the transaction must not commit.
    pub fn join_by_code<'a>(
        &self,
        tx: &mut Tx,
        typed: &str,
        party: &PartyRecord,
        rules_of: impl Fn(&str) -> Result<&'a QueueRules, Error>,
    ) -> Result<(), Error> {
        let characters =
            typed.chars().filter(|it| !it.is_whitespace() && *it != '-').take(CODE_CHARACTERS + 1);
        let code = characters.collect::<String>().to_uppercase().replace('O', "0").replace(['I', 'L'], "1");
        let party = PartyRecord { lobby: code.clone(), ..party.clone() };

        if let Some((id, record)) = self.running_match(tx, &code)? {
            let rules = rules_of(&record.queue)?;
            let started_ms = record.late_joins.as_ref().map_or(0, |it| it.profile.since_ms);
            if unix_millis(tx.now()).saturating_sub(started_ms) < rules.late_joins.map_or(0, millis) {
                return self.join_late(tx, rules, id, record, &party);
            }
        }

        let ids = self.lobby(tx, &code)?;
        let parties = self.parties(tx, &ids)?;
        let rules = rules_of(&parties.first().ok_or(Refusal::NoLobby)?.queue)?;
        party.check(rules)?;
        let members: Vec<_> = parties.iter().flat_map(|it| it.accounts.clone()).collect();
        let removed = self.removed_from_lobby(tx, &code)?;

        // The refusal must not reveal a block.
        let is_new = party.accounts.iter().any(|account| !members.contains(account));
        if party.accounts.iter().any(|account| removed.contains(account))
            || is_new && self.is_unwelcome(tx, &party.accounts, &members)?
        {
            return Err(Refusal::NoLobby.into());
        }
        self.join_lobby(tx, rules, party)
    }

    fn join_late(
        &self,
        tx: &mut Tx,
        rules: &QueueRules,
        id: u64,
        record: AllocationRecord,
        party: &PartyRecord,
    ) -> Result<(), Error> {
        party.check(rules)?;
        let players = record.accounts();
        if party.accounts.iter().any(|account| players.contains(account)) {
            let is_repeat = party.accounts.iter().all(|account| players.contains(account));
            return if is_repeat { Ok(()) } else { Err(Refusal::PlayerBusy.into()) };
        }

        if party.accounts.iter().any(|account| record.former().contains(account))
            || self.is_unwelcome(tx, &party.accounts, &players)?
        {
            return Err(Refusal::NoLobby.into());
        }

        // A member who was absent at the start is still in the lobby.
        let queued = self.player(tx, &party.accounts[0])?.party;
        if self.party(tx, queued)?.is_some_and(|it| it.lobby == party.lobby) {
            self.remove_party(tx, queued)?;
        }

        let open =
            |team: &u32| record.seats().iter().filter(|seat| seat.is_open() && seat.team == *team).count();
        let team = (0..rules.teams).min_by_key(|team| Reverse(open(team))).unwrap_or(0);
        self.seat_party(tx, id, record, party, team)
    }

    fn running_match(&self, tx: &mut Tx, code: &str) -> Result<Option<(u64, AllocationRecord)>, Error> {
        let Some(started) = self.tables.lobbies.get(tx, &self.started_key(code))? else { return Ok(None) };
        let is_open = |state| matches!(state, AllocationState::Allocated | AllocationState::Ready);
        let record = self.get(tx, started.match_id)?.filter(|record| is_open(record.state()));
        Ok(record.map(|record| (started.match_id, AllocationRecord::clone(&record))))
    }

    /// Lets a lobby's code lead to its match. Members who were absent may start another, which must not replace it.
    pub(super) fn keep_code(
        &self,
        tx: &mut Tx,
        code: &str,
        match_id: u64,
        time: Duration,
    ) -> Result<(), Error> {
        if self.running_match(tx, code)?.is_some() {
            return Ok(());
        }

        let key = self.started_key(code);
        self.tables.lobbies.put(tx, &key, LobbyRecord { match_id, ..LobbyRecord::default() })?;
        Ok(self.tables.lobbies.remove_later(tx, &key, time.min(self.limits().game.duration_max))?)
    }

    /// No typed code has a space.
    fn started_key(&self, code: &str) -> (i32, String) {
        (self.module, format!("started {code}"))
    }

    pub(super) fn removed_from_lobby(&self, tx: &mut Tx, code: &str) -> Result<Vec<String>, Error> {
        if code.is_empty() {
            return Ok(Vec::new());
        }
        let lobby = self.tables.lobbies.get(tx, &(self.module, code.to_owned()))?;
        Ok(lobby.map(|it| it.removed.clone()).unwrap_or_default())
    }

    /// Takes a player's party out of the lobby that `leader` leads. That player cannot join it again.
    pub fn remove_from_lobby(&self, tx: &mut Tx, leader: &str, account: &str) -> Result<(), Error> {
        let status =
            self.queue_status(tx, leader)?.filter(|it| it.players.first().is_some_and(|it| it == leader));
        let status = status.ok_or(Refusal::NoLobby)?;
        let code = status.lobby.ok_or(Refusal::NoLobby)?;

        if status.players.iter().any(|member| member == account) {
            let party = self.player(tx, account)?.party;
            if party == self.player(tx, leader)?.party {
                return Err(Error::invalid("a lobby's leader cannot remove its own party"));
            }
            self.remove_party(tx, party)?;
        }

        // Also for a player who has just left, who could otherwise return.
        let removed = &mut self.tables.lobbies.get_or_default(tx, &(self.module, code))?.removed;
        removed.retain(|other| other != account);
        removed.push(account.to_owned());
        removed.drain(..removed.len().saturating_sub(REMOVED_MAX));
        Ok(())
    }

    /// Returns the code. A repeated call returns the same.
    pub fn open_lobby(&self, tx: &mut Tx, rules: &QueueRules, party: &PartyRecord) -> Result<String, Error> {
        party.check(rules)?;
        let known = self
            .queue_status(tx, &party.accounts[0])?
            .filter(|it| it.players.first() == party.accounts.first());
        let code = match known.and_then(|status| status.lobby) {
            Some(code) => code,
            None => self.free_code(tx)?,
        };
        self.join_lobby(tx, rules, PartyRecord { lobby: code.clone(), ..party.clone() }).map(|()| code)
    }

    fn free_code(&self, tx: &mut Tx) -> Result<String, Error> {
        loop {
            let character = |_| tx.random().pick(ALPHABET).copied().map(char::from);
            let code: String = (0..CODE_CHARACTERS).filter_map(character).collect();
            if self.lobby(tx, &code)?.is_empty() {
                return Ok(code);
            }
        }
    }

    /// Adds a party to the lobby that it names. After an error, the transaction must not commit.
    fn join_lobby(&self, tx: &mut Tx, rules: &QueueRules, party: PartyRecord) -> Result<(), Error> {
        let key = (self.module, party.lobby.clone());
        let mut parties = self.lobby(tx, &party.lobby)?;
        let id = self.enqueue(tx, rules, party)?;
        if parties.contains(&id) {
            return Ok(());
        }
        parties.push(id);
        if !teams::fits(rules, self.parties(tx, &parties)?.iter().map(|party| party.size())) {
            return Err(Refusal::Full.into());
        }
        self.tables.lobbies.get_or_default(tx, &key)?.parties = parties;
        Ok(())
    }

    pub(super) fn leave_lobby(&self, tx: &mut Tx, code: &str, party: u64) -> Result<(), Error> {
        let key = (self.module, code.to_owned());
        let parties = &mut self.tables.lobbies.get_or_default(tx, &key)?.parties;
        parties.retain(|id| *id != party);
        if parties.is_empty() {
            self.tables.lobbies.remove(tx, &key)?;
        }
        Ok(())
    }
}
