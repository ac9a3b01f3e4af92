//! Runs openraft's storage conformance suite.

use std::path::Path;
use std::sync::Arc;

use consensus::files::{Folder, MemoryFiles};
use consensus::{Adapter, Log, Owner, Replica, SnapshotStore, Types};
use node::Placement;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use store::{Kind, Memory, Options};
use tempfile::TempDir;

use crate::ledger::Ledger;

type Parts<G> = (G, Log, Adapter);

fn owner() -> Owner {
    Owner { group: "g".into(), node: "n".into() }
}

/// Everything in memory, all in one task.
struct InMemory;

impl StoreBuilder<Types, Log, Adapter, ()> for InMemory {
    async fn build(&self) -> Result<Parts<()>, StorageError<Types>> {
        let log =
            Log::open(Arc::new(Memory::default()), Path::new("/log"), &owner(), Placement::Here).unwrap();
        let snapshots = SnapshotStore::open(Arc::new(MemoryFiles::default()), 1 << 20).unwrap();
        Ok(((), log, Replica::open(Ledger::default(), snapshots, 1, Placement::Here).unwrap().adapter()))
    }
}

/// On the disk, with threads.
struct OnDisk(Kind);

impl StoreBuilder<Types, Log, Adapter, TempDir> for OnDisk {
    async fn build(&self) -> Result<Parts<TempDir>, StorageError<Types>> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let opened = store::open(&path, self.0, &Options::default()).unwrap();
        let log = Log::open(opened.store, &path, &owner(), Placement::Threads).unwrap();
        let folder = Folder::new(dir.path().join("snapshots")).unwrap();
        let snapshots = SnapshotStore::open(Arc::new(folder), 1 << 20).unwrap();
        Ok((dir, log, Replica::open(Ledger::default(), snapshots, 1, Placement::Threads).unwrap().adapter()))
    }
}

#[tokio::test]
async fn memory_passes_openraft_suite() {
    Suite::test_all(InMemory).await.unwrap();
}

#[tokio::test]
async fn sled_passes_openraft_suite() {
    Suite::test_all(OnDisk(Kind::Sled)).await.unwrap();
}

#[tokio::test]
async fn redb_passes_openraft_suite() {
    Suite::test_all(OnDisk(Kind::Redb)).await.unwrap();
}
