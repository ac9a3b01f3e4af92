//! Registers parties.

use std::sync::Arc;

use linkstead::arena::Match;
use linkstead::prelude::*;

use super::queues::Declared;
use super::{Parties, PartyRequests, PartySessions};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{PartyMembers, Services, handle};

impl Kit {
    /// Enables parties.
    pub fn parties(self) -> Self {
        self.part::<Parties>()
    }

    /// Enables [parties](Self::parties), and lets them enter this matchmaking queue of the match type `M`.
    pub fn party_queue<M: Match>(self, queue: &str) -> Self {
        self.declare(Declared::new::<M>(queue)).parties()
    }
}

handle!(Parties, parties of "parties");

impl Part for Parties {
    const NAME: &str = "parties";
    const MODULES: fn(Kit) -> Kit =
        |kit| kit.module(PartyRequests::open).step(|builder| builder.session_hooks(PartySessions::open));
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[(PartyRequests::INVITE.name, Rate::Invitations)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((20, "parties", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn PartyMembers>(it);
}

impl PartyMembers for Parties {
    fn party_of(&self, tx: &mut DbTx, player: &Account) -> Result<Option<u64>> {
        self.party_of(tx, player)
    }

    fn accounts(&self, tx: &mut DbTx, party: u64) -> Result<Vec<Account>> {
        self.accounts(tx, party)
    }
}
