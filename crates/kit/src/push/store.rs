//! The records of push notifications. One per player has the tokens and the unsent texts, so an erasure finds them all.

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use linkstead::players::OnlineHandle;
use linkstead::prelude::*;
use linkstead::scheduling::TimerId;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use super::{Notification, Push};
use crate::common::{Common, PlayerData, account, millis, now_ms};
use crate::profiles::Profiles;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_push", id = 0xF100_0110, key = Account, durability = "sync")]
pub(super) struct PushRecord {
    /// The latest registration is last.
    #[prost(message, repeated, tag = "1")]
    pub devices: Vec<Device>,
    /// By due time.
    #[prost(message, repeated, tag = "2")]
    pub pending: Vec<Pending>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(super) struct Device {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub token: String,
    #[prost(uint64, tag = "3")]
    pub registered_ms: u64,
}

/// A notification that some device may still get.
#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(super) struct Pending {
    #[prost(string, tag = "1")]
    pub key: String,
    #[prost(message, required, tag = "2")]
    pub notification: Notification,
    /// Its first timer, which identifies it and has its due time.
    #[prost(message, required, tag = "3")]
    pub id: TimerId,
    /// The timer of its next attempt.
    #[prost(message, required, tag = "4")]
    pub timer: TimerId,
    #[prost(uint32, tag = "5")]
    pub attempts: u32,
    /// An attempt is in the outbox.
    #[prost(bool, tag = "6")]
    pub is_queued: bool,
    /// After a failed attempt: the names of the devices to try again, and the earliest time.
    #[prost(string, repeated, tag = "7")]
    pub failed_devices: Vec<String>,
    #[prost(uint64, tag = "8")]
    pub retry_ms: u64,
}

/// The one player of a token, by the token's hash.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_push_token", id = 0xF100_0111, key = String, durability = "sync")]
struct Owner {
    #[prost(string, tag = "1")]
    account: String,
}

#[derive(Clone)]
pub(crate) struct Store {
    pub(super) common: Arc<Common>,
    pub(super) profiles: Profiles,
    pub(super) players: Table<Account, PushRecord>,
    owners: Table<String, Owner>,
    online: OnlineHandle,
}

impl Store {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open_for(setup, "push")?,
            profiles: Profiles::open(setup)?,
            players: setup.table()?,
            owners: setup.table()?,
            online: setup.online(),
        })
    }

    pub(super) fn get(&self, tx: &mut DbTx, player: &Account) -> Result<Arc<PushRecord>> {
        Ok(self.players.get(tx, player)?.unwrap_or_default())
    }

    pub(super) fn add_device(&self, tx: &mut DbTx, player: &Account, name: &str, token: &str) -> Result<()> {
        // A phone that changes its account must not show the notifications of the earlier one.
        let key = hash(token);
        if let Some(owner) = self.owners.get(tx, &key)? {
            self.remove_devices(tx, &account(&owner.account)?, &|it| it.token == token)?;
        }
        self.remove_devices(tx, player, &|it| it.name == name)?;

        let devices = &self.get(tx, player)?.devices;
        let oldest = &devices[..devices.len().saturating_sub(self.common.settings.push.devices_max - 1)];
        self.remove_devices(tx, player, &|it| oldest.contains(it))?;

        let device = Device { name: name.to_owned(), token: token.to_owned(), registered_ms: now_ms(tx) };
        self.players.get_or_default(tx, player)?.devices.push(device);
        Ok(self.owners.put(tx, &key, Owner { account: player.to_string() })?)
    }

    /// Returns whether any device was selected.
    pub(super) fn remove_devices(
        &self,
        tx: &mut DbTx,
        player: &Account,
        is_selected: &dyn Fn(&Device) -> bool,
    ) -> Result<bool> {
        let record = self.get(tx, player)?;
        let selected = record.devices.iter().filter(|it| is_selected(it));
        if tx.each(selected, |tx, it| self.owners.remove(tx, &hash(&it.token)))?.is_empty() {
            return Ok(false);
        }

        self.players.get_or_default(tx, player)?.devices.retain(|it| !is_selected(it));
        Ok(true)
    }

    pub fn remove_all_devices(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        self.remove_devices(tx, player, &|_| true).map(drop)
    }

    pub(super) fn pending_mut<'t>(
        &self,
        tx: &'t mut DbTx,
        player: &Account,
        id: TimerId,
    ) -> Result<Option<&'t mut Pending>> {
        Ok(self
            .players
            .get_mut(tx, player)?
            .and_then(|record| record.pending.iter_mut().find(|it| it.id == id)))
    }

    pub(super) fn remove_pending(&self, tx: &mut DbTx, player: &Account, id: TimerId) -> Result<()> {
        if let Some(record) = self.players.get_mut(tx, player)? {
            record.pending.retain(|it| it.id != id);
        }
        Ok(())
    }

    /// Returns why a player gets no notification now, as the label of the metric.
    pub(super) fn skip_cause(&self, tx: &mut DbTx, player: &Account) -> Result<Option<&'static str>> {
        if self.get(tx, player)?.devices.is_empty() || self.profiles.get(tx, player)?.is_none() {
            return Ok(Some("no_device"));
        }
        // A session's record outlives a restart, so it proves nothing unless its connection is open here.
        let connections = self.connections(tx, player)?;
        if self.online.account(player).is_some_and(|link| connections.contains(&link)) {
            return Ok(Some("online"));
        }
        Ok(self.common.is_banned(tx, player)?.then_some("banned"))
    }

    /// Returns the connections that the player's sessions have on record.
    pub(super) fn connections(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<LinkRef>> {
        Ok(self.common.presence.sessions(tx, player)?.into_iter().filter_map(|it| it.link).collect())
    }
}

impl PlayerData for Push {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let record = self.store.get(tx, account)?;
        let describe = |it: &Pending| {
            let due_ms = millis(it.id.due().duration_since(UNIX_EPOCH).unwrap_or_default());
            json!({ "key": it.key, "due_ms": due_ms, "notification": it.notification })
        };
        let devices =
            record.devices.iter().map(|it| json!({ "device": it.name, "registered_ms": it.registered_ms }));
        Ok(
            json!({ "devices": Vec::from_iter(devices), "pending": Vec::from_iter(record.pending.iter().map(describe)) }),
        )
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        let record = self.store.get(tx, account)?;
        tx.each(&record.pending, |tx, it| self.timer.cancel(tx, it.timer))?;
        self.store.remove_all_devices(tx, account)?;
        self.store.players.remove(tx, account)?;
        Ok(true)
    }
}

/// Returns 64 hexadecimal digits.
pub(super) fn hash(text: &str) -> String {
    hex::encode(digest(&SHA256, text.as_bytes()))
}
