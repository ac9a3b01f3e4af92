//! The rooms of a tavern with cluster-wide sessions. A room is a record and a channel, so a guest stays in it
//! through a lost connection or a crashed provider. Chat lines are reliable pushes, which a resume replays.

use std::collections::BTreeMap;

use linkstead::players::{LogoutReason, SessionHooks, SessionInfo};
use linkstead::prelude::*;
use tokio::sync::Mutex;

use crate::codes::{self, Refusal};
use crate::hall::{MEMBERS_MAX, ROOMS_PER_LINK_MAX};
use crate::messages::{Joined, Left, Said};

/// Rooms share this many locks.
const LOCKS: usize = 256;

/// A room, stored under its name. An empty room has no record.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "room", id = 7001, key = String)]
struct Room {
    /// The session id of each member's account.
    #[prost(btree_map = "string, uint64", tag = "1")]
    members: BTreeMap<String, u64>,
}

/// The rooms of the whole cluster. Each has a channel of the same name.
pub(crate) struct Seats {
    db: Db,
    rooms: Table<String, Room>,
    presence: Presence,
    /// A room's lines are sent one at a time, so that all members see the same order.
    locks: Vec<Mutex<()>>,
}

impl Seats {
    pub fn new(setup: &Setup) -> Result<Self> {
        let locks = (0..LOCKS).map(|_| Mutex::new(())).collect();
        Ok(Self { db: setup.db()?, rooms: setup.table()?, presence: setup.presence(), locks })
    }

    /// Returns the members, sorted by name.
    pub async fn enter(&self, cx: &Cx, name: &str) -> Result<Vec<String>> {
        codes::validate_room(name)?;
        let (name, account) = (name.to_owned(), cx.account().to_string());
        let enter = |tx: &mut DbTx| {
            let session = self.presence.sessions(tx, cx)?.pop().ok_or(Refusal::NotHere)?;
            if !session.channels.contains(&name) && session.channels.len() >= ROOMS_PER_LINK_MAX {
                return Err(Refusal::TooManyRooms.into());
            }
            let room = self.rooms.get_or_default(tx, &name)?;
            let is_new = room.members.insert(account.clone(), session.id).is_none();
            if room.members.len() > MEMBERS_MAX {
                return Err(Refusal::RoomFull.into());
            }
            let members = room.members.keys().cloned().collect();
            // Published before the join, so that only the earlier members receive it.
            if is_new {
                self.presence.publish(tx, &name, &Joined { room: name.clone(), account: account.clone() })?;
            }
            self.presence.join(tx, &session, &name)?;
            Ok(members)
        };
        self.db.run(enter).await
    }

    pub async fn leave(&self, cx: &Cx, name: &str) -> Result<()> {
        let leave = |tx: &mut DbTx| {
            let session = self.member(tx, cx, name)?;
            self.presence.leave(tx, &session, name)?;
            self.remove(tx, &session, name)
        };
        self.db.run(leave).await
    }

    /// Returns the number of recipients, including those that are reconnecting.
    pub async fn say(&self, cx: &Cx, said: &Said) -> Result<usize> {
        let say = |tx: &mut DbTx| {
            self.member(tx, cx, &said.room)?;
            let accounts = self.members(tx, &said.room)?;
            let accounts = accounts.iter().filter_map(|account| Account::new(account).ok());
            accounts.map(|account| self.presence.push_reliable(tx, account, said)).sum()
        };
        let _lock = self.locks[base::hash::bytes(said.room.as_bytes()) as usize % LOCKS].lock().await;
        self.db.run(say).await
    }

    pub async fn who(&self, name: &str) -> Result<Vec<String>> {
        if codes::validate_room(name).is_err() {
            return Ok(Vec::new());
        }
        self.db.run(|tx| self.members(tx, name)).await
    }

    fn members(&self, tx: &mut DbTx, name: &str) -> Result<Vec<String>> {
        let room = self.rooms.get(tx, &name.to_owned())?;
        Ok(room.map(|room| room.members.keys().cloned().collect()).unwrap_or_default())
    }

    /// Returns the caller's session, if it is in the room.
    fn member(&self, tx: &mut DbTx, cx: &Cx, name: &str) -> Result<SessionInfo> {
        let session = self.presence.sessions(tx, cx)?.pop();
        Ok(session
            .filter(|session| session.channels.iter().any(|it| it == name))
            .ok_or(Refusal::NotInRoom)?)
    }

    /// Removes a member, unless its account has entered again from another session.
    fn remove(&self, tx: &mut DbTx, session: &SessionInfo, name: &str) -> Result<()> {
        let left = Left { room: name.to_owned(), account: session.account.to_string() };
        let room = self.rooms.get_mut(tx, &left.room)?;
        let Some(room) = room.filter(|room| room.members.get(&left.account) == Some(&session.id)) else {
            return Ok(());
        };
        room.members.remove(&left.account);
        if room.members.is_empty() {
            self.rooms.remove(tx, &left.room)?;
        }
        self.presence.publish(tx, name, &left)
    }
}

impl SessionHooks for Seats {
    /// A guest leaves its rooms when its session ends, not when its connection does.
    fn logout(&self, tx: &mut DbTx, session: &SessionInfo, _: LogoutReason) -> Result<()> {
        session.channels.iter().try_for_each(|name| self.remove(tx, session, name))
    }
}

impl std::fmt::Debug for Seats {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Seats").finish_non_exhaustive()
    }
}
