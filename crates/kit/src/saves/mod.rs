//! Cloud saves: named slots of bytes with a version check. The kit neither interprets nor merges their data.

mod part;
mod personal;
mod records;
mod requests;
mod support;

use std::sync::Arc;

use linkstead::prelude::*;

use self::records::{Content, SlotList};
pub use self::requests::SaveRequests;
use crate::common::error::ensure;
use crate::common::services::Friendships;
use crate::common::{Common, known, now_ms, refresh_at};
use crate::hooks::Action;
use crate::messages::{Save, SaveSlot, SaveVisibility, WriteSave};
use crate::profiles::Profiles;

const NAME_BYTES_MAX: usize = 64;

/// The errors of the module `Saves`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum SaveError {
    /// The slot has another version; read it, and then merge or choose.
    SaveConflict = 1_127_301,
    /// Only the server can change this slot.
    SaveReadOnly = 1_127_302,
    /// The data is larger than the game allows.
    SaveTooLarge = 1_127_303,
    /// The player has too many slots.
    TooManySaves = 1_127_304,
    /// A slot's name has 1 to 64 ASCII letters, digits, underscores and hyphens.
    InvalidSaveName = 1_127_305,
    /// The player has no slot of this name.
    NoSuchSave = 1_127_306,
}

/// Reads and changes players' slots. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::saves::Saves;
///
/// fn certify(saves: &Saves, tx: &mut DbTx, player: &Account, replay: &[u8]) -> Result<()> {
///     saves.force_write(tx, player, "best-run", replay)?;
///     saves.set_read_only(tx, player, "best-run", true)
/// }
/// ```
#[derive(Clone)]
pub struct Saves {
    common: Arc<Common>,
    profiles: Profiles,
    lists: Table<Account, SlotList>,
    contents: Table<(Account, String), Content>,
}

impl Saves {
    /// Returns the handle. Fails without [`Kit::saves`](crate::Kit::saves).
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open_for(setup, "saves")?,
            profiles: Profiles::open(setup)?,
            lists: setup.table()?,
            contents: setup.table()?,
        })
    }

    /// Returns the slots of `owner` that `reader` may read, ordered by name. The owner may read all.
    pub fn list(&self, tx: &mut DbTx, reader: &Account, owner: &Account) -> Result<Vec<SaveSlot>> {
        let list = self.slots(tx, owner)?;
        if reader == owner {
            return Ok(list.slots.clone());
        }

        let shared = self.shared_with(tx, reader, owner)?;
        Ok(list.slots.iter().filter(|slot| shared.contains(&slot.visibility())).cloned().collect())
    }

    /// Returns a slot with its data. The result is empty if the slot does not exist, or `reader` may not read it.
    pub fn read(&self, tx: &mut DbTx, reader: &Account, owner: &Account, name: &str) -> Result<Save> {
        check_name(name)?;
        let Some(slot) = self.list(tx, reader, owner)?.into_iter().find(|slot| slot.name == name) else {
            return Ok(Save::default());
        };

        let content = self.contents.get(tx, &(owner.clone(), name.to_owned()))?.unwrap_or_default();
        Ok(Save { slot: Some(slot), data: content.data.clone() })
    }

    /// Writes a slot as its owner's client does. It ignores `request_id`.
    pub fn write(&self, tx: &mut DbTx, owner: &Account, request: &WriteSave) -> Result<SaveSlot> {
        let WriteSave { name, data, .. } = request;
        check_name(name)?;
        check_change(self.slots(tx, owner)?.find(name), request.version)?;

        let slot = self.store(tx, owner, name, data, self.common.settings.saves.slots_max)?;
        if let Some(visibility) = request.visibility {
            slot.set_visibility(known(visibility)?);
        }
        let slot = slot.clone();

        self.common.action(tx, owner, Action::WriteSave { slot: &slot, data })?;
        Ok(slot)
    }

    /// Removes a slot as its owner's client does. It changes nothing if the slot does not exist.
    pub fn remove(&self, tx: &mut DbTx, owner: &Account, name: &str, version: u64) -> Result<()> {
        check_name(name)?;
        let list = self.slots(tx, owner)?;
        let Some(slot) = list.find(name) else { return Ok(()) };
        check_change(Some(slot), version)?;

        self.force_remove(tx, owner, name)?;
        self.common.action(tx, owner, Action::RemoveSave { name })
    }

    /// Writes a slot whatever its version, even if it is read-only or its owner is banned. It runs no hook. An existing
    /// slot keeps its visibility and its read-only mark.
    pub fn force_write(&self, tx: &mut DbTx, owner: &Account, name: &str, data: &[u8]) -> Result<SaveSlot> {
        check_name(name)?;
        self.profiles.require(tx, owner)?;
        // A client that uses all of its slots must not make the game's writes fail.
        self.store(tx, owner, name, data, 2 * self.common.settings.saves.slots_max).cloned()
    }

    /// Removes a slot without checks or a hook, and returns whether it existed.
    pub fn force_remove(&self, tx: &mut DbTx, owner: &Account, name: &str) -> Result<bool> {
        if self.slots(tx, owner)?.find(name).is_none() {
            return Ok(false);
        }

        self.lists.get_or_default(tx, owner)?.slots.retain(|slot| slot.name != name);
        Ok(self.contents.remove(tx, &(owner.clone(), name.to_owned()))?)
    }

    /// Sets whether clients are refused when they write or remove a slot. Its version stays.
    pub fn set_read_only(
        &self,
        tx: &mut DbTx,
        owner: &Account,
        name: &str,
        is_read_only: bool,
    ) -> Result<()> {
        self.slot_mut(tx, owner, name)?.is_read_only = is_read_only;
        Ok(())
    }

    /// Sets the players who can read a slot. Its version stays.
    pub fn set_visibility(
        &self,
        tx: &mut DbTx,
        owner: &Account,
        name: &str,
        visibility: SaveVisibility,
    ) -> Result<()> {
        self.slot_mut(tx, owner, name)?.set_visibility(visibility);
        Ok(())
    }

    fn slots(&self, tx: &mut DbTx, owner: &Account) -> Result<Arc<SlotList>> {
        // Both cache misses are fetched together.
        let list = self.lists.get(tx, owner);
        self.profiles.require(tx, owner)?;
        Ok(list?.unwrap_or_default())
    }

    /// Returns the visibilities of the slots that another player may read.
    fn shared_with(&self, tx: &mut DbTx, reader: &Account, owner: &Account) -> Result<&[SaveVisibility]> {
        if let Some(ban) = self.profiles.ban(tx, owner)? {
            refresh_at(tx, ban.until_ms.unwrap_or(0));
            return Ok(&[]);
        }
        if self.profiles.blocks.contains(tx, &(owner.clone(), reader.clone()))? {
            return Ok(&[]);
        }

        if let Some(friends) = self.common.service::<dyn Friendships>()?
            && friends.are_friends(tx, reader, owner)?
        {
            return Ok(&[SaveVisibility::OwnerAndFriends, SaveVisibility::AllPlayers]);
        }
        Ok(&[SaveVisibility::AllPlayers])
    }

    fn store<'t>(
        &self,
        tx: &'t mut DbTx,
        owner: &Account,
        name: &str,
        data: &[u8],
        slots_max: usize,
    ) -> Result<&'t mut SaveSlot> {
        let bytes_max = self.common.settings.saves.bytes_max;
        if data.len() > bytes_max {
            let sizes = format!("{} bytes, the limit is {bytes_max}", data.len());
            return Err(Error::detailed(&SaveError::SaveTooLarge, sizes));
        }
        let list = self.lists.get(tx, owner)?.unwrap_or_default();
        ensure(list.slots.len() < slots_max || list.find(name).is_some(), SaveError::TooManySaves)?;

        self.contents.put(tx, &(owner.clone(), name.to_owned()), Content { data: data.to_vec() })?;
        let now = now_ms(tx);
        let slot = self.lists.get_or_default(tx, owner)?.next_version(name);
        slot.size_bytes = data.len() as u32;
        slot.written_ms = now;
        Ok(slot)
    }

    fn slot_mut<'t>(&self, tx: &'t mut DbTx, owner: &Account, name: &str) -> Result<&'t mut SaveSlot> {
        self.profiles.require(tx, owner)?;
        let list = self.lists.get_mut(tx, owner)?.ok_or(SaveError::NoSuchSave)?;
        Ok(list.slots.iter_mut().find(|slot| slot.name == name).ok_or(SaveError::NoSuchSave)?)
    }
}

fn check_name(name: &str) -> Result<()> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    ensure(
        (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed),
        SaveError::InvalidSaveName,
    )
}

/// Checks that a client which has seen `version` may change the slot.
fn check_change(slot: Option<&SaveSlot>, version: u64) -> Result<()> {
    ensure(!slot.is_some_and(|slot| slot.is_read_only), SaveError::SaveReadOnly)?;
    ensure(slot.map_or(0, |slot| slot.version) == version, SaveError::SaveConflict)
}
