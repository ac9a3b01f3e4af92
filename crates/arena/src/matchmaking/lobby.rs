//! Lobbies. Their parties are queued as usual, but matchmaking skips them and the leader starts the match. The lobby then
//! stays, so that its players can return.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use tables::Tx;
use wire::arena::Refusal;

use super::{QueueRules, teams};
use crate::allocation::Allocator;
use crate::allocation::records::{AllocationRecord, LobbyRecord, LobbyStart, PartyRecord};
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
        Ok(self.lobby_record(tx, code)?.map_or(Vec::new(), |it| it.parties.clone()))
    }

    pub(super) fn lobby_record(&self, tx: &mut Tx, code: &str) -> Result<Option<Arc<LobbyRecord>>, Error> {
        if code.is_empty() {
            Ok(None)
        } else {
            Ok(self.tables.lobbies.get(tx, &(self.module, code.to_owned()))?)
        }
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
        let code = code_of(typed);
        let party = PartyRecord { lobby: code.clone(), ..party.clone() };

        if let Some((id, record)) = self.running_match(tx, &code)? {
            let rules = rules_of(&record.queue)?;
            let started_ms = record.late_joins.as_ref().map_or(0, |it| it.profile.since_ms);
            if unix_millis(tx.now()).saturating_sub(started_ms) < rules.late_joins.map_or(0, millis) {
                return self.join_late(tx, rules, id, record, &party);
            }
        }

        let lobby = self.lobby_record(tx, &code)?.ok_or(Refusal::NoLobby)?;
        let parties = self.parties(tx, &lobby.parties)?;
        let queue = parties.first().map(|it| &it.queue).or(lobby.last_start.as_ref().map(|it| &it.queue));
        let rules = rules_of(queue.ok_or(Refusal::NoLobby)?)?;
        party.check(rules)?;

        let mut members: Vec<_> = parties.iter().flat_map(|it| it.accounts.clone()).collect();
        let is_new = party.accounts.iter().any(|account| !members.contains(account));
        // The lobby still belongs to a leader who has not returned yet.
        members.extend(lobby.last_start.iter().map(|it| it.leader.clone()).filter(|it| !it.is_empty()));

        // The refusal must not reveal a block.
        if party.accounts.iter().any(|account| lobby.removed.contains(account))
            || is_new && self.is_unwelcome(tx, &party.accounts, &members)?
            || is_new && self.is_held_for_others(tx, &lobby, &party)?
        {
            return Err(Refusal::NoLobby.into());
        }
        self.join_lobby(tx, rules, party)
    }

    /// While a lobby's match runs, only the players of that match can return to it.
    fn is_held_for_others(
        &self,
        tx: &mut Tx,
        lobby: &LobbyRecord,
        party: &PartyRecord,
    ) -> Result<bool, Error> {
        let Some(start) = lobby.last_start.as_ref().filter(|_| lobby.parties.is_empty()) else {
            return Ok(false);
        };
        let running = self.get(tx, start.match_id)?.filter(|record| is_open(record.state()));
        let account = &party.accounts[0];
        Ok(running.is_some_and(|it| !it.accounts().contains(account) && !start.accounts.contains(account)))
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
        let record = self.get(tx, started.match_id)?.filter(|record| is_open(record.state()));
        Ok(record.map(|record| (started.match_id, AllocationRecord::clone(&record))))
    }

    /// Keeps a lobby whose parties are about to leave it for a match. The first is that of its leader.
    pub(super) fn keep_for_rematch(
        &self,
        tx: &mut Tx,
        rules: &QueueRules,
        parties: &[&PartyRecord],
    ) -> Result<(), Error> {
        let first = parties[0];
        let kept = self.limits().game.duration_max.saturating_add(rules.wait_max);
        let start = LobbyStart {
            match_id: 0,
            queue: rules.name.clone(),
            leader: first.accounts[0].clone(),
            kept_until_ms: unix_millis(tx.now()).saturating_add(millis(kept)),
            accounts: parties.iter().flat_map(|party| party.accounts.clone()).collect(),
        };

        let lobby = self.tables.lobbies.get_or_default(tx, &(self.module, first.lobby.clone()))?;
        if !start.accounts.contains(&lobby.author) {
            lobby.remove_name_by(&lobby.author.clone());
        }
        lobby.last_start = Some(start);
        Ok(())
    }

    /// Removes the text and the lead of a banned or erased player from the lobby of that player's match.
    pub fn forget_in_lobby(&self, tx: &mut Tx, code: String, account: &str) -> Result<(), Error> {
        let Some(lobby) = self.tables.lobbies.get_mut(tx, &(self.module, code))? else { return Ok(()) };
        lobby.remove_name_by(account);

        let Some(start) = &mut lobby.last_start else { return Ok(()) };
        start.accounts.retain(|it| it != account);
        if start.leader == account {
            start.leader.clear();
        }
        Ok(())
    }

    /// Notes a lobby's new match. With `late_joins`, the code leads to it for that long.
    pub(super) fn record_match(
        &self,
        tx: &mut Tx,
        code: &str,
        match_id: u64,
        late_joins: Option<Duration>,
    ) -> Result<(), Error> {
        let lobby = self.tables.lobbies.get_mut(tx, &(self.module, code.to_owned()))?;
        if let Some(start) = lobby.and_then(|it| it.last_start.as_mut()) {
            start.match_id = match_id;
        }

        let Some(time) = late_joins else { return Ok(()) };
        // Members who were absent may start another match, which must not replace the first.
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
        Ok(self.lobby_record(tx, code)?.map(|it| it.removed.clone()).unwrap_or_default())
    }

    /// Returns the code and the queue of the lobby that an account leads.
    pub fn led_lobby(&self, tx: &mut Tx, leader: &str) -> Result<(String, String), Error> {
        let id = self.player(tx, leader)?.party;
        let party =
            self.party(tx, id)?.filter(|party| party.accounts[0] == leader).ok_or(Refusal::NoLobby)?;
        if self.lobby(tx, &party.lobby)?.first() != Some(&id) {
            return Err(Refusal::NoLobby.into());
        }
        Ok((party.lobby.clone(), party.queue.clone()))
    }

    pub fn set_ready(&self, tx: &mut Tx, account: &str, is_ready: bool) -> Result<(), Error> {
        let id = self.player(tx, account)?.party;
        let stored = self.party(tx, id)?.filter(|party| !party.lobby.is_empty()).ok_or(Refusal::NoLobby)?;

        let mut party = Arc::unwrap_or_clone(stored);
        party.accepted.retain(|member| member != account);
        party.accepted.extend(is_ready.then(|| account.to_owned()));
        Ok(self.tables.parties.put(tx, &(self.module, id), party)?)
    }

    /// Takes a player's party out of the lobby that `leader` leads. That player cannot join it again.
    pub fn remove_from_lobby(&self, tx: &mut Tx, leader: &str, account: &str) -> Result<(), Error> {
        let (code, _) = self.led_lobby(tx, leader)?;
        let lobby = self.lobby_record(tx, &code)?.unwrap_or_default();
        if lobby.last_start.as_ref().is_some_and(|start| start.leader == account) {
            return Err(Error::invalid(
                "the leader of a lobby's last match cannot be removed before returning",
            ));
        }

        let party = self.player(tx, account)?.party;
        if lobby.parties.contains(&party) {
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
            if self.lobby_record(tx, &code)?.is_none() {
                return Ok(code);
            }
        }
    }

    /// Adds a party to the lobby that it names. After an error, the transaction must not commit.
    fn join_lobby(&self, tx: &mut Tx, rules: &QueueRules, party: PartyRecord) -> Result<(), Error> {
        let key = (self.module, party.lobby.clone());
        let mut lobby = Arc::unwrap_or_clone(self.lobby_record(tx, &party.lobby)?.unwrap_or_default());
        let id = self.enqueue(tx, rules, party.clone())?;
        if lobby.parties.contains(&id) {
            return Ok(());
        }

        let is_reopened = lobby.parties.is_empty() && lobby.last_start.is_some();
        match lobby.last_start.as_mut().filter(|start| party.accounts.contains(&start.leader)) {
            Some(start) => {
                start.leader.clear();
                lobby.parties.insert(0, id);
            }
            None => lobby.parties.push(id),
        }

        let parties = self.parties(tx, &lobby.parties)?;
        if !teams::fits(rules, parties.iter().map(|party| party.size())) {
            return Err(Refusal::Full.into());
        }
        lobby.further_members = parties.iter().map(|party| party.size() - 1).sum();

        if is_reopened {
            self.tables.lobbies.cancel_removal(tx, &key)?;
            lobby.is_listed = lobby.is_listed && self.add_to_list(tx, rules, &party.lobby)?;
        }
        Ok(self.tables.lobbies.put(tx, &key, lobby)?)
    }

    pub(super) fn leave_lobby(&self, tx: &mut Tx, id: u64, party: &PartyRecord) -> Result<(), Error> {
        let key = (self.module, party.lobby.clone());
        let now_ms = unix_millis(tx.now());
        let lobby = self.tables.lobbies.get_or_default(tx, &key)?;
        lobby.parties.retain(|other| *other != id);
        lobby.further_members = lobby.further_members.saturating_sub(party.size() - 1);

        // A later ban or erasure could no longer find the name.
        let is_starting = lobby.last_start.as_ref().is_some_and(|start| start.match_id == 0);
        for account in party.accounts.iter().filter(|_| !is_starting) {
            lobby.remove_name_by(account);
        }

        if !lobby.parties.is_empty() {
            return Ok(());
        }

        match lobby.last_start.as_ref().map_or(0, |start| start.kept_until_ms.saturating_sub(now_ms)) {
            0 => _ = self.tables.lobbies.remove(tx, &key)?,
            kept_ms => self.tables.lobbies.remove_later(tx, &key, Duration::from_millis(kept_ms))?,
        }
        Ok(())
    }
}

/// Corrects the slips of a player who types a code.
pub(super) fn code_of(typed: &str) -> String {
    let characters = typed.chars().filter(|it| !it.is_whitespace() && *it != '-').take(CODE_CHARACTERS + 1);
    characters.collect::<String>().to_uppercase().replace('O', "0").replace(['I', 'L'], "1")
}

fn is_open(state: AllocationState) -> bool {
    matches!(state, AllocationState::Allocated | AllocationState::Ready)
}
