//! The name and the settings of a lobby, and the list of each queue's lobbies. A list has only codes. Lobbies empty and
//! expire without changing it, so a reader checks each one.

use std::collections::BTreeMap;

use tables::Tx;
use wire::arena::Refusal;

use super::QueueRules;
use super::lobby::code_of;
use crate::allocation::Allocator;
use crate::allocation::records::LobbyRecord;
use crate::error::Error;

const LISTED_MAX: usize = 50;
const NAME_BYTES_MAX: usize = 256;
const SETTINGS_MAX: usize = 16;
/// A whole list must fit into one message.
const SETTINGS_BYTES_MAX: usize = 512;

/// The choices of a lobby's leader; see [`Arena::edit_lobby`](crate::Arena::edit_lobby).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LobbyDetails {
    /// At most 256 bytes. Filter a player's text before you pass it.
    pub name: String,
    /// The game's own, such as a map: at most 16, of 512 bytes together.
    pub settings: BTreeMap<String, String>,
    /// [`Arena::lobbies`](crate::Arena::lobbies) shows the lobby and its code.
    pub is_listed: bool,
}

/// A lobby as players outside it see it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lobby {
    /// The code with which players join it.
    pub code: String,
    /// Its name and its settings.
    pub details: LobbyDetails,
    /// `None` while it is empty, as during its match.
    pub leader: Option<String>,
    /// The number of its members.
    pub players: u32,
}

impl LobbyDetails {
    fn of(record: &LobbyRecord) -> Self {
        Self { name: record.name.clone(), settings: record.settings.clone(), is_listed: record.is_listed }
    }

    /// Returns whether it has each of these settings.
    pub fn has_settings(&self, wanted: &BTreeMap<String, String>) -> bool {
        wanted.iter().all(|(name, value)| self.settings.get(name) == Some(value))
    }

    fn check(&self) -> Result<(), Error> {
        if self.name.len() > NAME_BYTES_MAX {
            return Err(Error::invalid(format!("a lobby's name has at most {NAME_BYTES_MAX} bytes")));
        }

        let bytes: usize = self.settings.iter().map(|(name, value)| name.len() + value.len()).sum();
        if self.settings.len() > SETTINGS_MAX || bytes > SETTINGS_BYTES_MAX {
            return Err(Error::invalid(format!(
                "a lobby has at most {SETTINGS_MAX} settings, of {SETTINGS_BYTES_MAX} bytes together"
            )));
        }
        Ok(())
    }
}

impl Allocator {
    pub(super) fn lobby_details(&self, tx: &mut Tx, code: &str) -> Result<LobbyDetails, Error> {
        Ok(self.lobby_record(tx, code)?.map(|record| LobbyDetails::of(&record)).unwrap_or_default())
    }

    /// After an error, the transaction must not commit.
    pub fn edit_lobby(
        &self,
        tx: &mut Tx,
        rules: &QueueRules,
        code: &str,
        leader: &str,
        details: &LobbyDetails,
    ) -> Result<(), Error> {
        details.check()?;
        if details.is_listed && !self.add_to_list(tx, rules, code)? {
            return Err(Error::Refused(Refusal::Full, format!("the list of queue {:?}", rules.name)));
        }

        let lobby = self.tables.lobbies.get_or_default(tx, &(self.module, code.to_owned()))?;
        if lobby.name != details.name {
            leader.clone_into(&mut lobby.author);
        }

        // The members have agreed to the former settings.
        let unready = if lobby.settings == details.settings { Vec::new() } else { lobby.parties.clone() };
        LobbyDetails { name: lobby.name, settings: lobby.settings, is_listed: lobby.is_listed } =
            details.clone();

        tx.each(unready, |tx, id| {
            self.tables
                .parties
                .get_mut(tx, &(self.module, id))?
                .into_iter()
                .for_each(|party| party.accepted.clear());
            Ok::<_, Error>(())
        })?;
        Ok(())
    }

    pub fn find_lobby(&self, tx: &mut Tx, typed: &str) -> Result<Option<Lobby>, Error> {
        Ok(self.describe_lobby(tx, &code_of(typed))?.map(|(lobby, _)| lobby))
    }

    /// Returns the listed lobbies that have a free place and a present leader, the oldest first.
    pub fn listed_lobbies(&self, tx: &mut Tx, rules: &QueueRules) -> Result<Vec<Lobby>, Error> {
        let list = self.tables.lobbies.get(tx, &self.list_key(rules))?.unwrap_or_default();
        let shown = tx.each(&list.listed, |tx, code| self.shown(tx, rules, code))?;
        Ok(shown.into_iter().flatten().collect())
    }

    /// Returns `false` if the list is full of lobbies that it shows.
    pub(super) fn add_to_list(&self, tx: &mut Tx, rules: &QueueRules, code: &str) -> Result<bool, Error> {
        let key = self.list_key(rules);
        let mut listed = self.tables.lobbies.get(tx, &key)?.map(|it| it.listed.clone()).unwrap_or_default();
        if listed.iter().any(|other| other == code) {
            return Ok(true);
        }

        let in_use = tx.each(listed, |tx, code| {
            let record = self.lobby_record(tx, &code)?;
            Ok::<_, Error>(record.filter(|it| it.is_listed && !it.parties.is_empty()).map(|_| code))
        })?;
        listed = in_use.into_iter().flatten().collect();

        if listed.len() >= LISTED_MAX {
            let shown = tx.each(&listed, |tx, code| self.shown(tx, rules, code))?;
            let Some(hidden) = shown.iter().position(Option::is_none) else { return Ok(false) };
            self.tables.lobbies.get_or_default(tx, &(self.module, listed.remove(hidden)))?.is_listed = false;
        }

        listed.push(code.to_owned());
        self.tables.lobbies.put(tx, &key, LobbyRecord { listed, ..LobbyRecord::default() })?;
        Ok(true)
    }

    fn shown(&self, tx: &mut Tx, rules: &QueueRules, code: &str) -> Result<Option<Lobby>, Error> {
        let Some((lobby, is_led)) = self.describe_lobby(tx, code)? else { return Ok(None) };
        let is_shown = is_led && lobby.details.is_listed && lobby.players < *rules.players.end();
        Ok(is_shown.then_some(lobby))
    }

    /// Also returns whether its leader is present.
    fn describe_lobby(&self, tx: &mut Tx, code: &str) -> Result<Option<(Lobby, bool)>, Error> {
        let Some(record) = self.lobby_record(tx, code)? else { return Ok(None) };
        let first = self.party(tx, record.parties.first().copied().unwrap_or(0))?;

        let lobby = Lobby {
            code: code.to_owned(),
            details: LobbyDetails::of(&record),
            leader: first.as_ref().map(|party| party.accounts[0].clone()),
            players: record.parties.len() as u32 + record.further_members,
        };
        Ok(Some((lobby, first.is_some_and(|party| !party.absent.contains(&party.accounts[0])))))
    }

    /// No typed code has a space.
    fn list_key(&self, rules: &QueueRules) -> (i32, String) {
        (self.module, format!("list {}", rules.name))
    }
}
