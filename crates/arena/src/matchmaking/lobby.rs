//! Private lobbies. Their parties are queued as usual, but matchmaking skips them and the leader starts the match.

use std::sync::Arc;

use tables::Tx;
use wire::arena::Refusal;

use super::{QueueRules, teams};
use crate::allocation::Allocator;
use crate::allocation::records::{LobbyRecord, PartyRecord};
use crate::error::Error;

/// Crockford's base 32, which has no characters that look alike.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const CODE_CHARACTERS: usize = 8;

impl Allocator {
    /// Returns the party ids of a lobby; none if it does not exist.
    pub fn lobby(&self, tx: &mut Tx, code: &str) -> Result<Vec<u64>, Error> {
        Ok(self
            .tables
            .lobbies
            .get(tx, &(self.module, code.to_owned()))?
            .map_or(Vec::new(), |it| it.parties.clone()))
    }

    /// Returns the leading party of the lobby whose code a player has typed.
    pub fn find_lobby(&self, tx: &mut Tx, typed: &str) -> Result<Arc<PartyRecord>, Error> {
        let characters =
            typed.chars().filter(|it| !it.is_whitespace() && *it != '-').take(CODE_CHARACTERS + 1);
        let code = characters.collect::<String>().to_uppercase().replace('O', "0").replace(['I', 'L'], "1");
        let leader = self.lobby(tx, &code)?.first().copied().unwrap_or(0);
        Ok(self.party(tx, leader)?.ok_or(Refusal::NoLobby)?)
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
    pub fn join_lobby(&self, tx: &mut Tx, rules: &QueueRules, party: PartyRecord) -> Result<(), Error> {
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
        Ok(self.tables.lobbies.put(tx, &key, LobbyRecord { parties })?)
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
