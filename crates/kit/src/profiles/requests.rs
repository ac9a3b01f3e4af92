//! The client requests of profiles.

use std::sync::Arc;

use linkstead::prelude::*;

use super::Profiles;
use crate::common::account;
use crate::common::error::KitError;
use crate::common::part::Constructors;
use crate::common::services::Services;
use crate::messages::{DisplayName, Empty, NameSearch, OwnProfile, PlayerId, Profile, ProfilePage};

/// The module `Profiles`.
pub struct ProfileRequests {
    profiles: Profiles,
    /// Keeps the parts and the game's hooks alive for as long as the provider's modules.
    _services: Arc<Services>,
}

impl ProfileRequests {
    pub(crate) fn open(setup: &Setup, constructors: &Constructors) -> Result<Self> {
        Ok(Self { profiles: Profiles::open(setup)?, _services: Services::open(setup, constructors)? })
    }
}

#[module(id = 11200, name = "Profiles", choice = "hash_account", movable, errors(KitError))]
impl ProfileRequests {
    /// The player's own profile.
    #[view]
    fn mine(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<OwnProfile> {
        self.profiles.own(tx, player.account())
    }

    /// Any player's public profile.
    #[view]
    fn get(&self, tx: &mut DbTx, other: PlayerId) -> Result<Profile> {
        Ok(self.profiles.get(tx, &account(&other.account)?)?.ok_or(KitError::NoSuchPlayer)?)
    }

    /// Returns the profile with this display name.
    #[handler]
    async fn find(&self, tx: &mut Tx, request: DisplayName) -> Result<Profile> {
        Ok(self.profiles.find(tx, &request.name)?.ok_or(KitError::NoSuchPlayer)?)
    }

    /// Finds players by the beginning of their display names.
    #[handler(level = "sheddable")]
    async fn search(&self, _cx: &Cx, search: NameSearch) -> Result<ProfilePage> {
        self.profiles.search(&search).await
    }

    /// Changes the player's display name.
    #[handler]
    async fn rename(&self, tx: &mut Tx, request: DisplayName) -> Result<Profile> {
        let player = tx.account().clone();
        self.profiles.rename(tx, &player, &request.name)
    }
}
