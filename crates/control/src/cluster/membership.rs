//! The live instances. Each one renews a row in the store, and any instance removes a row that has not changed for
//! its lease.

use std::collections::BTreeMap;
use std::time::Duration;

use control_store::{Error, Row, Store, Update, Write};
use serde::{Deserialize, Serialize};

use super::staleness::Staleness;
use super::{Cluster, millis};

const PREFIX: &str = "instance/";
const EPOCH_KEY: &str = "instance-epoch";

/// The lease of an instance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    pub id: String,
    pub epoch: u64,
    /// The advertised mesh address. Empty without a mesh.
    pub address: String,
    pub version: String,
    pub lease_ms: u64,
}

/// Returns an epoch above all earlier ones. The wall clock only keeps it rising after the store is restored from a
/// backup.
pub(super) async fn next_epoch(store: &Store) -> Result<u64, Error> {
    let next = |last: Option<u64>| {
        let epoch = (last.unwrap_or(0) + 1).max(node::clock::unix_micros());
        (Update::Put(epoch), epoch)
    };
    store.update(EPOCH_KEY, next).await
}

pub(super) fn report_key(instance: &str) -> String {
    format!("report/{instance}")
}

impl Cluster {
    /// Writes this instance's lease, unless a later start with the same id has taken it.
    pub(super) async fn renew_lease(&self) -> Result<(), Error> {
        let own = &self.0.member;
        let renew = |found: Option<Member>| match found {
            Some(found) if found.epoch > own.epoch => (Update::Keep, false),
            _ => (Update::Put(own.clone()), true),
        };
        if !self.0.store.update(&format!("{PREFIX}{}", own.id), renew).await?
            && !self.0.superseded.is_cancelled()
        {
            tracing::error!(instance = own.id, "another control instance has started with this id; stopping");
            self.0.superseded.cancel();
        }
        Ok(())
    }

    /// Returns the error of the last renewal. A store that is full or lacks its replicas still serves reads.
    pub(crate) fn lease_error(&self) -> Option<Error> {
        self.0.lease_error.lock().clone()
    }

    pub(super) async fn release_lease(&self) -> Result<(), Error> {
        match self.0.store.get::<Member>(&format!("{PREFIX}{}", self.instance())).await? {
            Some(row) if row.value.epoch == self.0.member.epoch => self.remove_member(&row).await.map(drop),
            _ => Ok(()),
        }
    }

    /// Reads the members, and removes those whose leases have ended.
    pub(super) async fn poll_members(&self, staleness: &mut Staleness) -> Result<(), Error> {
        let mut members = Vec::new();
        for (row, unchanged) in staleness.scan::<Member>(&self.0.store, PREFIX).await? {
            let expired =
                unchanged >= Duration::from_millis(row.value.lease_ms) && row.value != self.0.member;
            if expired && self.remove_member(&row).await? {
                tracing::warn!(
                    instance = row.value.id,
                    "the lease of a control instance has expired; removed it"
                );
            } else {
                members.push(row.value);
            }
        }
        self.set_members(members);
        Ok(())
    }

    pub(super) async fn refresh_members(&self) -> Result<(), Error> {
        let rows = self.0.store.scan_all::<Member>(PREFIX).await?;
        self.set_members(rows.into_iter().map(|row| row.value).collect());
        Ok(())
    }

    /// Returns whether this start of an instance held its lease at the last poll.
    pub(super) fn is_member(&self, instance: &str, epoch: u64) -> bool {
        self.0.members.lock().get(instance).is_some_and(|member| member.epoch == epoch)
    }

    fn set_members(&self, members: Vec<Member>) {
        let members: BTreeMap<_, _> = members.into_iter().map(|member| (member.id.clone(), member)).collect();
        metrics::gauge!("linkstead_control_instances").set(members.len() as f64);
        let mut known = self.0.members.lock();
        if *known != members {
            (self.0.peers.assign)(&members);
            *known = members;
        }
    }

    async fn remove_member(&self, row: &Row<Member>) -> Result<bool, Error> {
        self.0.store.commit(Write::delete(&row.key, row.version).and_delete(&report_key(&row.value.id))).await
    }
}

impl Member {
    pub fn new(id: &str, epoch: u64, address: String, lease: Duration) -> Self {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Self { id: id.to_owned(), epoch, address, version, lease_ms: millis(lease) }
    }
}
