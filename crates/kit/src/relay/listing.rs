//! The listed lobbies of each queue. A list only names lobbies. Matchmaking removes players without changing it, so a
//! reader checks which of them still wait.

use linkstead::arena::QueueStatus;
use linkstead::prelude::*;

use super::{Matchmaking, MatchmakingError};
use crate::common::account;
use crate::messages::{ListedLobby, LobbyList};

/// A view may read 1,000 records, and a lobby takes up to 17.
const LOBBIES_MAX: usize = 50;

/// The listed lobbies of one queue, the oldest first.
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
    /// As of the last join, with the leader first.
    #[prost(message, repeated, tag = "2")]
    members: Vec<Member>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
struct Member {
    #[prost(string, tag = "1")]
    account: String,
    /// The number of its entry in matchmaking. The player is in the lobby as long as it has this entry.
    #[prost(uint64, optional, tag = "2")]
    entry: Option<u64>,
}

impl Matchmaking {
    /// Returns the listed lobbies of a queue that have a free place and a connected leader.
    pub fn lobbies(&self, tx: &mut DbTx, queue: &str) -> Result<LobbyList> {
        let players_max = self.queue(queue)?.players_max;
        let listing = self.listings.get(tx, &queue.to_owned())?.unwrap_or_default();
        let lobbies = self.remaining(tx, &listing)?;

        Ok(LobbyList { lobbies: self.shown(tx, &lobbies, players_max)?.into_iter().flatten().collect() })
    }

    /// Returns each lobby as players see it, or `None` while it is hidden.
    fn shown(&self, tx: &mut DbTx, lobbies: &[Lobby], players_max: u32) -> Result<Vec<Option<ListedLobby>>> {
        tx.each(lobbies, |tx, Lobby { code, members }| {
            let leader = account(&members[0].account)?;
            let profile = self.profiles.table.get(tx, &leader)?.unwrap_or_default();
            let players = members.len() as u32;
            let lobby = ListedLobby {
                code: code.clone(),
                leader: Some(profile.public(&leader)),
                players,
                players_max,
            };
            Ok((profile.is_online && players < players_max).then_some(lobby))
        })
    }

    /// Stores the members of a player's lobby if that is listed. `is_listed` adds it to the list, or removes it.
    pub(super) fn update_listing(
        &self,
        tx: &mut DbTx,
        player: &Account,
        is_listed: Option<bool>,
    ) -> Result<()> {
        let Some(QueueStatus { queue, lobby: Some(code), players, .. }) =
            self.arena.queue_status(tx, player)?
        else {
            return Ok(());
        };
        let members = tx.each(players, |tx, account| -> Result<_> {
            Ok(Member { entry: self.arena.queued(tx, &account)?, account })
        })?;

        let listing = self.listings.get(tx, &queue)?.unwrap_or_default();
        let mut lobbies = listing.lobbies.clone();
        match (lobbies.iter().position(|lobby| lobby.code == code), is_listed) {
            (None, None | Some(false)) => return Ok(()),
            (Some(at), Some(false)) => drop(lobbies.remove(at)),
            (Some(at), _) => lobbies[at].members = members,
            (None, Some(true)) => {
                lobbies = self.remaining(tx, &listing)?;
                if lobbies.len() >= LOBBIES_MAX {
                    let shown = self.shown(tx, &lobbies, self.queue(&queue)?.players_max)?;
                    lobbies.remove(shown.iter().position(Option::is_none).ok_or(MatchmakingError::ListFull)?);
                }
                lobbies.push(Lobby { code, members });
            }
        }

        self.listings.put(tx, &queue, Listing { lobbies })?;
        // By then every member has left or expired, so the list of a queue that is no longer used goes too.
        Ok(self.listings.remove_later(tx, &queue, self.queue(&queue)?.wait_max.0)?)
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

    /// Returns the lobbies that still have members, with only those members.
    fn remaining(&self, tx: &mut DbTx, listing: &Listing) -> Result<Vec<Lobby>> {
        let lobbies = tx.each(&listing.lobbies, |tx, lobby| -> Result<_> {
            let members = tx.each(&lobby.members, |tx, member| -> Result<_> {
                Ok((self.arena.queued(tx, &member.account)? == member.entry).then(|| member.clone()))
            });
            Ok(Lobby { code: lobby.code.clone(), members: members?.into_iter().flatten().collect() })
        });
        Ok(lobbies?.into_iter().filter(|lobby| !lobby.members.is_empty()).collect())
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
