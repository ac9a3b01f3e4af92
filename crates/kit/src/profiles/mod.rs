//! Profiles with unique display names. An account gets one at its first login, by any method of authentication.

pub(crate) mod former_names;
mod part;
pub(crate) mod records;
mod requests;

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use linkstead::players::{ActiveBan, LogoutReason, SessionHooks, SessionInfo};
use linkstead::prelude::*;
use ring::digest::{SHA256, digest};

use self::former_names::FormerName;
use self::records::{Block, ProfileRecord, is_active};
pub use self::requests::ProfileRequests;
use crate::common::error::{KitError, continue_after_miss, ensure};
use crate::common::names::Names;
use crate::common::{Common, millis, now_ms, text};
use crate::hooks::{Action, TextKind};
use crate::messages::{NameSearch, OwnProfile, Profile, ProfilePage};

/// Reads and changes profiles. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::profiles::Profiles;
///
/// fn choose_avatar(profiles: &Profiles, tx: &mut DbTx, player: &Account, avatar: u32) -> Result<()> {
///     profiles.set_data(tx, player, &format!(r#"{{"avatar":{avatar}}}"#))
/// }
/// ```
#[derive(Clone)]
pub struct Profiles {
    common: Arc<Common>,
    pub(crate) table: Table<Account, ProfileRecord>,
    pub(crate) blocks: Table<(Account, Account), Block>,
    pub(crate) names: Names<ProfileRecord>,
    pub(crate) former: Table<(Account, u32), FormerName>,
}

impl Profiles {
    /// Returns the handle. Fails unless the provider has the [`Kit`](crate::Kit).
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open(setup)?,
            table: setup.table()?,
            blocks: setup.table()?,
            names: Names::open(setup)?,
            former: setup.table()?,
        })
    }

    /// Returns a player's profile, or `None` if the account has never logged in or is erased.
    pub fn get(&self, tx: &mut DbTx, account: &Account) -> Result<Option<Profile>> {
        Ok(self.table.get(tx, account)?.filter(|it| is_active(it)).map(|it| it.public(account)))
    }

    /// Returns a profile with the details that only its owner sees.
    pub fn own(&self, tx: &mut DbTx, account: &Account) -> Result<OwnProfile> {
        let record = self.require(tx, account)?;
        let erasure = record.erasure.and_then(|timer| timer.due().duration_since(UNIX_EPOCH).ok());
        Ok(OwnProfile {
            account: account.to_string(),
            name: record.name.clone(),
            data: record.data.clone(),
            created_ms: record.created_ms,
            erasure_ms: erasure.map_or(0, millis),
        })
    }

    /// Finds the player with this display name, in any of its spellings.
    pub fn find(&self, tx: &mut DbTx, name: &str) -> Result<Option<Profile>> {
        let Ok(name) = text::name(name, &(1..=text::NAME_MAX)) else { return Ok(None) };
        Ok(self.names.find(tx, &name)?.map(|(account, it)| it.public(&account)))
    }

    /// Returns a page of the players whose names begin with a text.
    pub async fn search(&self, search: &NameSearch) -> Result<ProfilePage> {
        let page = self.names.search(search).await?;
        let profiles = page.records.iter().map(|(account, record)| record.public(account)).collect();
        Ok(ProfilePage { profiles, next: page.next })
    }

    /// Sets a display name, and frees the former one. Fails with `NAME_LOCKED` if support staff have locked it.
    pub fn rename(&self, tx: &mut DbTx, account: &Account, name: &str) -> Result<Profile> {
        ensure(!self.require_mut(tx, account)?.is_name_locked, KitError::NameLocked)?;
        let name = self.common.name(tx, account, TextKind::DisplayName, name)?;
        let profile = self.set_name(tx, account, &name)?;
        self.common.action(tx, account, Action::Rename { name: &name })?;
        Ok(profile)
    }

    /// Renames a player without the game's hooks, which might charge for it.
    pub(crate) fn set_name(&self, tx: &mut DbTx, account: &Account, name: &str) -> Result<Profile> {
        let name = text::name(name, &(self.common.settings.name_min..=self.common.settings.name_max))?;
        let old = self.require(tx, account)?;
        if old.name == name {
            return Ok(old.public(account));
        }

        // Both are tried before an error is returned, so that their cache misses are fetched together.
        let former = FormerName { name: old.name.clone(), until_ms: now_ms(tx), next_name: name.clone() };
        let kept = self.former.put(tx, &(account.clone(), old.renames % former_names::KEPT), former);
        self.names.claim(tx, account, &old.name, &name)?;
        kept?;

        let record = self.require_mut(tx, account)?;
        record.name = name;
        record.renames = record.renames.wrapping_add(1);
        Ok(record.public(account))
    }

    /// Sets the game's data in a profile. All players can read it, and no client request changes it.
    pub fn set_data(&self, tx: &mut DbTx, account: &Account, data: &str) -> Result<()> {
        self.common.check_data(data)?;
        data.clone_into(&mut self.require_mut(tx, account)?.data);
        Ok(())
    }

    /// Creates a profile with a generated name, unless the account has one, and returns whether it is new. A login
    /// does this; call it for the existing players of a game that adopts the kit.
    pub fn create(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        if let Some(record) = self.table.get(tx, account)? {
            return ensure(is_active(&record), KitError::BeingErased).map(|()| false);
        }
        let mut name = generated_name(account.as_str());
        self.names.prefetch_mut(tx, &name)?;
        while continue_after_miss(self.table.find(tx, ProfileRecord::BY_NAME, &name))?.is_some() {
            name = generated_name(&format!("{name}{account}"));
        }
        self.table.put(tx, account, ProfileRecord { name, created_ms: now_ms(tx), ..Default::default() })?;
        self.common.action(tx, account, Action::SignUp).map(|()| true)
    }

    /// Returns the ban that applies to an account now.
    pub fn ban(&self, tx: &mut DbTx, account: &Account) -> Result<Option<ActiveBan>> {
        self.common.framework.ban(tx, account)
    }

    /// Fails with `PLAYER_BANNED` while a ban applies to the account.
    pub fn require_not_banned(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        self.common.require_not_banned(tx, account)
    }

    /// Every transaction that stores data of an account calls this, and so conflicts with the start of its erasure.
    pub(crate) fn require(&self, tx: &mut DbTx, account: &Account) -> Result<Arc<ProfileRecord>> {
        let record = self.table.get(tx, account)?.filter(|it| is_active(it));
        record.ok_or_else(|| Error::detailed(&KitError::NoSuchPlayer, account))
    }

    pub(crate) fn require_mut<'t>(
        &self,
        tx: &'t mut DbTx,
        account: &Account,
    ) -> Result<&'t mut ProfileRecord> {
        let record = self.table.get_mut(tx, account)?.filter(|it| is_active(it));
        record.ok_or_else(|| Error::detailed(&KitError::NoSuchPlayer, account))
    }

    /// Reads profiles in one batch. That of an erased player is empty.
    pub(crate) fn get_all(&self, tx: &mut DbTx, accounts: &[Account]) -> Result<Vec<Arc<ProfileRecord>>> {
        self.table.prefetch(tx, accounts)?;
        accounts.iter().map(|account| Ok(self.table.get(tx, account)?.unwrap_or_default())).collect()
    }

    /// Validates both players of a request, an invitation or a whisper, and returns whether it may be delivered. If
    /// not, the sender must see the same results as otherwise.
    pub(crate) fn reaches(&self, tx: &mut DbTx, sender: &Account, recipient: &Account) -> Result<bool> {
        ensure(sender != recipient, KitError::SamePlayer)?;
        self.require(tx, sender)?;
        let keys = [(sender.clone(), recipient.clone()), (recipient.clone(), sender.clone())];
        let fetched = self.blocks.prefetch(tx, &keys);
        let bans = self.require_not_banned(tx, sender).and(self.require_not_banned(tx, recipient));
        self.require(tx, recipient)?;
        fetched?;
        bans?;
        ensure(!self.blocks.contains(tx, &keys[0])?, KitError::PlayerBlocked)?;
        Ok(!self.blocks.contains(tx, &keys[1])?)
    }
}

/// A hash, because an account ID from another login service may be an email address.
fn generated_name(seed: &str) -> String {
    let hash = digest(&SHA256, seed.as_bytes());
    let number = hash.as_ref().iter().take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    format!("Player{:09}", number % 1_000_000_000)
}

/// Creates profiles, and keeps their online status.
pub(crate) struct ProfileSessions(Profiles);

impl ProfileSessions {
    pub fn open(setup: &Setup) -> Result<Self> {
        Profiles::open(setup).map(Self)
    }

    fn update(&self, tx: &mut DbTx, session: &SessionInfo, is_connected: bool) -> Result<()> {
        let sessions = self.0.common.presence.sessions(tx, &session.account)?;
        let has_other = sessions.iter().any(|other| other.id != session.id && other.link.is_some());
        let now = now_ms(tx);

        // The status is as durable as the session, so that `sync_logins` decides whether a login waits.
        tx.grouped(|tx| {
            if let Some(record) = self.0.table.get_mut(tx, &session.account)?.filter(|it| is_active(it)) {
                // The connection of a protected or orphaned session has ended earlier, possibly before a downtime.
                if is_connected || record.is_online && !session.is_orphaned {
                    record.seen_ms = now;
                }
                record.is_online = is_connected || has_other;
            }
            Ok(())
        })
    }
}

impl SessionHooks for ProfileSessions {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.0.table.prefetch_mut(tx, std::slice::from_ref(&session.account))?;
        self.0.create(tx, &session.account)?;
        self.update(tx, session, true)
    }

    /// The session may be older than the game's use of the kit.
    fn reconnect(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.login(tx, session)
    }

    fn disconnect(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.update(tx, session, false)
    }

    fn logout(&self, tx: &mut DbTx, session: &SessionInfo, _: LogoutReason) -> Result<()> {
        self.update(tx, session, false)
    }
}
