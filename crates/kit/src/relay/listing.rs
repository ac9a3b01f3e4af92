//! The list of a queue's lobbies, as clients see it.

use std::collections::BTreeMap;

use linkstead::arena;
use linkstead::prelude::*;

use super::Matchmaking;
use crate::common::account;
use crate::messages::{ListedLobby, LobbyList};

/// The lobbies of one queue that 1859de7 has listed, the oldest first. It expires with the last of them.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_lobby_listing", id = 0xF100_0140, key = String, durability = "sync")]
pub(super) struct Listing {
    #[prost(message, repeated, tag = "1")]
    lobbies: Vec<Lobby>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
struct Lobby {
    #[prost(string, tag = "1")]
    code: String,
    #[prost(message, repeated, tag = "2")]
    members: Vec<Member>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
struct Member {
    #[prost(string, tag = "1")]
    account: String,
    #[prost(uint64, optional, tag = "2")]
    entry: Option<u64>,
}

impl Matchmaking {
    /// Returns the listed lobbies of a queue that have a free place and a connected leader.
    pub fn lobbies(&self, tx: &mut DbTx, queue: &str) -> Result<LobbyList> {
        self.lobbies_with(tx, queue, &BTreeMap::new())
    }

    /// Like [`lobbies`](Self::lobbies), for those that have all of these settings.
    pub fn lobbies_with(
        &self,
        tx: &mut DbTx,
        queue: &str,
        settings: &BTreeMap<String, String>,
    ) -> Result<LobbyList> {
        let players_max = self.queue(queue)?.players_max;
        let mut lobbies = if settings.is_empty() { self.listed_earlier(tx, queue)? } else { Vec::new() };
        lobbies.extend(self.arena.lobbies(tx, queue, settings)?);

        let shown =
            tx.each(lobbies, |tx, arena::Lobby { code, details, leader, players, .. }| -> Result<_> {
                let Some(leader) = leader.filter(|_| players < players_max) else { return Ok(None) };
                let leader = account(&leader)?;
                let profile = self.profiles.table.get(tx, &leader)?.unwrap_or_default();
                Ok(profile.is_online.then(|| ListedLobby {
                    code,
                    leader: Some(profile.public(&leader)),
                    players,
                    players_max,
                    name: details.name,
                    settings: details.settings,
                }))
            })?;
        Ok(LobbyList { lobbies: shown.into_iter().flatten().collect() })
    }

    fn listed_earlier(&self, tx: &mut DbTx, queue: &str) -> Result<Vec<arena::Lobby>> {
        let listing = self.listings.get(tx, &queue.to_owned())?.unwrap_or_default();
        let found = tx.each(&listing.lobbies, |tx, lobby| self.arena.lobby(tx, &lobby.code))?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Takes a lobby that its leader has edited out of the list of 1859de7.
    pub(super) fn forget_listing(&self, tx: &mut DbTx, queue: &String, code: &str) -> Result<()> {
        if self.listings.get(tx, queue)?.is_some() {
            self.listings.get_or_default(tx, queue)?.lobbies.retain(|lobby| lobby.code != code);
        }
        Ok(())
    }

    pub(super) fn erase_from_listings(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        for queue in self.queues.keys() {
            let Some(listing) = self.listings.get_mut(tx, queue)? else { continue };
            for lobby in &mut listing.lobbies {
                lobby.members.retain(|member| member.account != player.as_str());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    /// Never change these bytes: a record in format 1.
    const FORMAT_1: &[u8] =
        b"\x0a\x1d\x0a\x087G2KQ9XD\x12\x07\x0a\x03ann\x10\x05\x12\x08\x0a\x03bob\x10\xac\x02";

    #[test]
    fn listing_of_format_1_opens_whole() {
        let member = |account: &str, entry| Member { account: account.to_owned(), entry: Some(entry) };
        let lobby =
            Lobby { code: "7G2KQ9XD".to_owned(), members: vec![member("ann", 5), member("bob", 300)] };

        assert_eq!(Listing::decode(FORMAT_1), Ok(Listing { lobbies: vec![lobby] }));
        assert_eq!(Listing::ID.0, 0xF100_0140);
    }
}
