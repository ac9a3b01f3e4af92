//! Friends, friend requests and blocking. Each change writes both players' lists in one transaction.

mod blocks;
mod part;
mod requests;

use std::sync::Arc;

use linkstead::collections::{OrderedMap, RANGE_ENTRIES_MAX};
use linkstead::prelude::*;
use serde_json::{Value, json};

pub use self::requests::FriendRequests;
use crate::common::error::{KitError, ensure};
use crate::common::{Common, PlayerData, now_ms};
use crate::hooks::Action;
use crate::messages::{Friend, FriendAdded, FriendList, FriendPage, FriendRequested, Paging};
use crate::profiles::Profiles;
use crate::profiles::records::Block;

/// Entries that one step of an erasure removes. Each can cost several cache misses.
const ERASE_BATCH: usize = 8;

/// The errors of the module `Friends`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum FriendError {
    /// This player has sent no friend request.
    NoRequest = 1_121_001,
    /// The sender's friends list is full.
    TooManyFriends = 1_121_002,
    /// The sender has too many open friend requests.
    TooManyRequests = 1_121_003,
    /// The other player's list of friends or requests is full.
    OtherListFull = 1_121_004,
    /// The sender has blocked too many players.
    TooManyBlocked = 1_121_005,
}

/// Reads and changes friendships. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::friends::Friends;
///
/// fn may_visit(friends: &Friends, tx: &mut DbTx, visitor: &Account, owner: &Account) -> Result<bool> {
///     Ok(visitor == owner || friends.are_friends(tx, owner, visitor)?)
/// }
/// ```
#[derive(Clone)]
pub struct Friends {
    common: Arc<Common>,
    profiles: Profiles,
    lists: OrderedMap<(Account, u8), Account, Entry>,
}

/// The key is the list's owner, the [`List`] and the other player.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_friend", id = 0xF100_0020, key = ((Account, u8), Account), durability = "sync")]
struct Entry {
    #[prost(uint64, tag = "1")]
    since_ms: u64,
}

/// The numbers are stored, and the first four are those of [`FriendList`].
#[derive(Clone, Copy)]
enum List {
    Friends = 0,
    Incoming = 1,
    /// A request to a player who has blocked the sender is only in this list.
    Outgoing = 2,
    Blocked = 3,
    /// Never shown. An erasure finds the other players' entries through it.
    BlockedBy = 4,
}

impl List {
    const ALL: [Self; 5] = [Self::Friends, Self::Incoming, Self::Outgoing, Self::Blocked, Self::BlockedBy];

    fn of(self, account: &Account) -> (Account, u8) {
        (account.clone(), self as u8)
    }

    /// Returns the list in which the other player has the same relation.
    fn mirror(self) -> Self {
        match self {
            Self::Friends => Self::Friends,
            Self::Incoming => Self::Outgoing,
            Self::Outgoing => Self::Incoming,
            Self::Blocked => Self::BlockedBy,
            Self::BlockedBy => Self::Blocked,
        }
    }
}

impl Friends {
    /// Returns the handle. Fails without [`Kit::friends`](crate::Kit::friends).
    pub fn open(setup: &Setup) -> Result<Self> {
        let common = Common::open_for(setup, "friends")?;
        Ok(Self { common, profiles: Profiles::open(setup)?, lists: setup.ordered_map()? })
    }

    /// Returns whether two players are friends.
    pub fn are_friends(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<bool> {
        Ok(self.lists.contains(tx, &List::Friends.of(player), other)?)
    }

    /// Returns whether `player` has blocked `other`. Do not reveal the result to `other`.
    pub fn has_blocked(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<bool> {
        Ok(self.profiles.blocks.contains(tx, &(player.clone(), other.clone()))?)
    }

    /// Returns the accounts of all friends.
    pub fn accounts(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Account>> {
        let mut accounts = Vec::new();
        loop {
            let page = self.lists.page(tx, &List::Friends.of(player), accounts.last(), RANGE_ENTRIES_MAX)?;
            accounts.extend(page.entries.into_iter().map(|(account, _)| account));
            if page.next.is_none() {
                return Ok(accounts);
            }
        }
    }

    /// Returns a page of one of a player's lists.
    pub fn list(
        &self,
        tx: &mut DbTx,
        player: &Account,
        list: FriendList,
        page: &Paging,
    ) -> Result<FriendPage> {
        let owner = (player.clone(), list as u8);
        let count = self.common.page_size(page.count)?;
        let page = self.lists.page(tx, &owner, page.after_account()?.as_ref(), count)?;
        let next = page.next.as_ref().map(Account::to_string).unwrap_or_default();
        let accounts: Vec<_> = page.entries.iter().map(|(account, _)| account.clone()).collect();
        let profiles = self.profiles.get_all(tx, &accounts)?;
        let friends = page.into_iter().zip(profiles).map(|((account, entry), profile)| Friend {
            account: account.to_string(),
            name: profile.name.clone(),
            is_online: list == FriendList::Friends && profile.is_online,
            since_ms: entry.since_ms,
        });
        Ok(FriendPage { friends: friends.collect(), next, total: self.lists.len(tx, &owner)? as u32 })
    }

    /// Sends a friend request, or accepts that of `other`. Returns whether the two are now friends.
    pub fn request(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<bool> {
        let is_delivered = self.profiles.reaches(tx, player, other)?;
        if self.lists.contains(tx, &List::Incoming.of(player), other)? {
            self.accept(tx, player, other)?;
        }
        if self.are_friends(tx, player, other)? {
            return Ok(true);
        }
        if self.lists.contains(tx, &List::Outgoing.of(player), other)? {
            return Ok(false);
        }
        self.check_space(tx, List::Friends, player, FriendError::TooManyFriends)?;
        self.check_space(tx, List::Outgoing, player, FriendError::TooManyRequests)?;
        self.check_space(tx, List::Incoming, other, FriendError::OtherListFull)?;
        if is_delivered {
            self.link(tx, List::Outgoing, player, other)?;
            let push = FriendRequested { player: self.profiles.get(tx, player)? };
            self.common.presence.push(tx, other, &push)?;
        } else {
            self.lists.insert(tx, &List::Outgoing.of(player), other, Entry { since_ms: now_ms(tx) })?;
        }
        self.common.action(tx, player, Action::RequestFriend { other }).map(|()| false)
    }

    /// Accepts the request of `other`. It changes nothing if the two are friends.
    pub fn accept(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        if self.are_friends(tx, player, other)? {
            return Ok(());
        }
        let is_delivered = self.profiles.reaches(tx, player, other)?;
        ensure(is_delivered && self.unlink(tx, List::Incoming, player, other)?, FriendError::NoRequest)?;
        self.check_space(tx, List::Friends, player, FriendError::TooManyFriends)?;
        self.check_space(tx, List::Friends, other, FriendError::OtherListFull)?;
        self.link(tx, List::Friends, player, other)?;
        let push = FriendAdded { player: self.profiles.get(tx, player)? };
        self.common.presence.push(tx, other, &push)?;
        self.common.action(tx, player, Action::AddFriend { other })
    }

    /// Removes the request of `other`.
    pub fn decline(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        ensure(self.unlink(tx, List::Incoming, player, other)?, FriendError::NoRequest)?;
        self.common.action(tx, player, Action::DeclineFriend { other })
    }

    /// Ends a friendship or withdraws a request, if there is one.
    pub fn remove(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        if self.unlink(tx, List::Friends, player, other)? || self.unlink(tx, List::Outgoing, player, other)? {
            self.common.action(tx, player, Action::RemoveFriend { other })?;
        }
        Ok(())
    }

    /// Ends a friendship, and silently drops the later requests, invitations and whispers of `other`.
    pub fn block(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        if self.has_blocked(tx, player, other)? {
            return Ok(());
        }
        ensure(player != other, KitError::SamePlayer)?;
        self.profiles.require(tx, player)?;
        self.profiles.require(tx, other)?;
        self.check_space(tx, List::Blocked, player, FriendError::TooManyBlocked)?;
        self.remove(tx, player, other)?;
        // For its sender, the request stays open.
        self.lists.remove(tx, &List::Incoming.of(player), other)?;
        self.link(tx, List::Blocked, player, other)?;
        self.profiles.blocks.put(tx, &(player.clone(), other.clone()), Block {})?;
        self.common.action(tx, player, Action::Block { other })
    }

    /// Ends a block, if there is one. A request that it has hidden counts as declined.
    pub fn unblock(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        if self.remove_block(tx, player, other)? {
            self.common.action(tx, player, Action::Unblock { other })?;
        }
        Ok(())
    }

    fn remove_block(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<bool> {
        let was_blocked = self.unlink(tx, List::Blocked, player, other)?;
        if was_blocked {
            self.lists.remove(tx, &List::Outgoing.of(other), player)?;
            self.profiles.blocks.remove(tx, &(player.clone(), other.clone()))?;
        }
        Ok(was_blocked)
    }

    fn check_space(&self, tx: &mut DbTx, list: List, owner: &Account, error: FriendError) -> Result<()> {
        let limits = &self.common.settings.friends;
        let len_max = match list {
            List::Friends => limits.friends_max,
            List::Incoming | List::Outgoing => limits.requests_max,
            List::Blocked | List::BlockedBy => limits.blocked_max,
        };
        ensure(self.lists.len(tx, &list.of(owner))? < len_max, error)
    }

    fn link(&self, tx: &mut DbTx, list: List, player: &Account, other: &Account) -> Result<()> {
        let entry = Entry { since_ms: now_ms(tx) };
        self.lists.insert(tx, &list.of(player), other, entry.clone())?;
        self.lists.insert(tx, &list.mirror().of(other), player, entry)?;
        Ok(())
    }

    /// Returns whether `other` was in the player's list.
    fn unlink(&self, tx: &mut DbTx, list: List, player: &Account, other: &Account) -> Result<bool> {
        let was_listed = self.lists.remove(tx, &list.of(player), other)?.is_some();
        if was_listed {
            self.lists.remove(tx, &list.mirror().of(other), player)?;
        }
        Ok(was_listed)
    }

    fn export_list(&self, tx: &mut DbTx, list: List, account: &Account) -> Result<Vec<Value>> {
        let mut entries = Vec::new();
        let mut after = None;
        loop {
            let page = self.lists.page(tx, &list.of(account), after.as_ref(), RANGE_ENTRIES_MAX)?;
            for (other, entry) in page.entries {
                entries.push(json!({ "account": other.as_str(), "since_ms": entry.since_ms }));
            }
            after = page.next;
            if after.is_none() {
                return Ok(entries);
            }
        }
    }
}

impl PlayerData for Friends {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!({
            "friends": self.export_list(tx, List::Friends, account)?,
            "incoming": self.export_list(tx, List::Incoming, account)?,
            "outgoing": self.export_list(tx, List::Outgoing, account)?,
            "blocked": self.export_list(tx, List::Blocked, account)?,
        }))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        for list in List::ALL {
            let page = self.lists.page(tx, &list.of(account), None, ERASE_BATCH)?;
            tx.each(&page.entries, |tx, (other, _)| match list {
                List::Blocked => self.remove_block(tx, account, other),
                List::BlockedBy => self.remove_block(tx, other, account),
                _ => self.unlink(tx, list, account, other),
            })?;
            if !page.entries.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
