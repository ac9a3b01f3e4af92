//! Registers friends.

use std::sync::Arc;

use linkstead::prelude::*;

use super::{FriendRequests, Friends};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Friendships, Services, handle};

impl Kit {
    /// Enables friends and blocking.
    pub fn friends(self) -> Self {
        self.part::<Friends>()
    }
}

handle!(Friends, friends of "friends");

impl Part for Friends {
    const NAME: &str = "friends";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(FriendRequests::open);
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[(FriendRequests::REQUEST.name, Rate::Invitations)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((40, "friends", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn Friendships>(it);
}

impl Friendships for Friends {
    fn are_friends(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<bool> {
        self.are_friends(tx, player, other)
    }

    fn accounts(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Account>> {
        self.accounts(tx, player)
    }
}
