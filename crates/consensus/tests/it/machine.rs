//! Tests of a replica and its snapshot files.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use base::{Mono, Span};
use consensus::files::Folder;
use consensus::{Commands, Replica, SnapshotError, SnapshotFile, SnapshotStore, Types};
use node::Placement;
use openraft::impls::leader_id_adv::LeaderId;
use openraft::storage::RaftStateMachine;
use openraft::type_config::alias::SnapshotOf;
use openraft::{EntryPayload, RaftSnapshotBuilder};

use crate::ledger::{Ledger, add};
use crate::{Entry, Id};

const BYTES_MAX: u64 = 1 << 20;

pub fn snapshots(dir: &Path) -> Result<SnapshotStore, SnapshotError> {
    SnapshotStore::open(Arc::new(Folder::new(dir).unwrap()), BYTES_MAX)
}

fn open(dir: &Path) -> Result<Replica<Ledger>, SnapshotError> {
    Replica::open(Ledger::default(), snapshots(dir)?, 1, Placement::Threads)
}

fn entry(index: u64, commands: &[&str]) -> Entry {
    let commands = commands.iter().map(|account| add(account)).collect();
    let log_id = Id::new(LeaderId { term: 2, node_id: 7 }, index);
    Entry { log_id, payload: EntryPayload::Normal(Commands { elapsed_ms: 5, commands }) }
}

pub async fn apply(replica: &Replica<Ledger>, entries: impl IntoIterator<Item = Entry>) {
    let entries: Vec<_> = entries.into_iter().map(|entry| Ok((entry, None))).collect();
    replica.adapter().apply(tokio_stream::iter(entries)).await.unwrap();
}

pub async fn snapshot(replica: &Replica<Ledger>) -> SnapshotOf<Types, SnapshotFile> {
    replica.adapter().get_snapshot_builder().await.build_snapshot().await.unwrap()
}

fn names(dir: &Path) -> Vec<String> {
    let name = |entry: std::io::Result<fs::DirEntry>| entry.unwrap().file_name().into_string().unwrap();
    let mut names: Vec<_> = fs::read_dir(dir).unwrap().map(name).collect();
    names.sort();
    names
}

#[tokio::test]
async fn start_uses_newest_snapshot_and_removes_older() {
    let dir = tempfile::tempdir().unwrap();
    let replica = open(dir.path()).unwrap();
    apply(&replica, [entry(0, &["a", "b"]), entry(1, &["a"])]).await;
    snapshot(&replica).await;
    apply(&replica, [entry(2, &["c"])]).await;
    let taken = snapshot(&replica).await;
    assert_eq!(names(dir.path()).len(), 1);
    let again = open(dir.path()).unwrap();
    assert_eq!(again.adapter().applied_state().await.unwrap().0, taken.meta.last_log_id);
    assert_eq!(again.look(Ledger::clone), replica.look(Ledger::clone));
    assert_eq!((again.now(), again.look(|ledger| ledger.sums["a"])), (Mono::ZERO + Span::millis(15), 2));
}

/// Entries applied while a snapshot is written are not in it.
#[tokio::test]
async fn snapshot_is_point_in_time() {
    let dir = tempfile::tempdir().unwrap();
    let replica = open(dir.path()).unwrap();
    apply(&replica, [entry(0, &["a"])]).await;
    let mut builder = replica.adapter().get_snapshot_builder().await;
    apply(&replica, [entry(1, &["a"])]).await;
    assert_eq!(builder.build_snapshot().await.unwrap().meta.last_log_id.unwrap().index, 0);
    assert_eq!(open(dir.path()).unwrap().look(|ledger| ledger.sums["a"]), 1);
    assert_eq!(replica.look(|ledger| ledger.sums["a"]), 2);
}

/// One that is finished late does not replace a newer one.
#[tokio::test]
async fn the_newest_snapshot_stays_the_newest() {
    let dir = tempfile::tempdir().unwrap();
    let replica = open(dir.path()).unwrap();
    apply(&replica, [entry(0, &["a"])]).await;
    let mut slow = replica.adapter().get_snapshot_builder().await;
    apply(&replica, [entry(1, &["a"])]).await;
    let newest = snapshot(&replica).await.meta;
    assert_eq!(slow.build_snapshot().await.unwrap().meta, newest);
    assert_eq!((names(dir.path()).len(), open(dir.path()).unwrap().look(|ledger| ledger.sums["a"])), (1, 2));
}

#[tokio::test]
async fn damaged_snapshot_fails_start_with_offset() {
    let dir = tempfile::tempdir().unwrap();
    let replica = open(dir.path()).unwrap();
    apply(&replica, [entry(0, &["a", "b"])]).await;
    snapshot(&replica).await;
    let path = dir.path().join(&names(dir.path())[0]);
    let whole = fs::read(&path).unwrap();
    for byte in [0, 20, whole.len() / 2, whole.len() - 1] {
        let mut damaged = whole.clone();
        damaged[byte] ^= 1;
        fs::write(&path, damaged).unwrap();
        match open(dir.path()) {
            Err(SnapshotError::Damaged { path: named, damage }) => {
                assert!(named == path && damage.offset <= byte as u64, "{damage}");
            }
            other => panic!("byte {byte}: {other:?}"),
        }
        // The file is retained for inspection.
        assert_eq!(names(dir.path()).len(), 1);
    }
    fs::write(&path, &whole[..whole.len() - 1]).unwrap();
    assert!(open(dir.path()).unwrap_err().to_string().contains("unexpected end of file"));
    fs::write(&path, &whole).unwrap();
    open(dir.path()).unwrap();
}

/// Holds: BI-099.
#[tokio::test]
async fn bad_snapshot_leaves_old_state_and_no_file() {
    let (near, far) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let leader = open(far.path()).unwrap();
    apply(&leader, [entry(0, &["x"]), entry(1, &["x"])]).await;
    let meta = snapshot(&leader).await.meta;
    let whole = fs::read(far.path().join(&names(far.path())[0])).unwrap();
    let store = snapshots(near.path()).unwrap();
    let replica = Replica::open(Ledger::default(), store.clone(), 1, Placement::Threads).unwrap();
    apply(&replica, [entry(0, &["a"])]).await;
    let old = replica.look(Ledger::clone);
    let mut flipped = whole.clone();
    flipped[whole.len() - 10] ^= 1;
    for bad in
        [&whole[..whole.len() / 2], &whole[..whole.len() - 1], &flipped, &[whole.clone(), vec![0]].concat()]
    {
        let mut draft = store.draft().unwrap();
        draft.write_all(bad).unwrap();
        assert_eq!(names(near.path()).len(), 1);
        replica.adapter().install_snapshot(&meta, draft).await.unwrap_err();
        assert_eq!((replica.look(Ledger::clone), names(near.path())), (old.clone(), vec![]));
    }
    // An endless snapshot is rejected at the size limit.
    let mut draft = store.draft().unwrap();
    let piece = vec![0; 64 * 1024];
    let refused = loop {
        if let Err(error) = draft.write_all(&piece) {
            break error;
        }
    };
    assert!(refused.to_string().contains("1048576 bytes"), "{refused}");
    drop(draft);
    assert_eq!(names(near.path()), Vec::<String>::new());
    let mut draft = store.draft().unwrap();
    draft.write_all(&whole).unwrap();
    replica.adapter().install_snapshot(&meta, draft).await.unwrap();
    assert_eq!((replica.look(Ledger::clone), names(near.path()).len()), (leader.look(Ledger::clone), 1));
    // Its metadata must match the announcement.
    let mut draft = store.draft().unwrap();
    draft.write_all(&whole).unwrap();
    let other = openraft::SnapshotMeta { last_log_id: Some(entry(7, &[]).log_id), ..meta };
    replica.adapter().install_snapshot(&other, draft).await.unwrap_err();
}

#[tokio::test]
async fn leftover_drafts_are_removed_at_start() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("draft-3.part"), b"half").unwrap();
    open(dir.path()).unwrap();
    assert_eq!(names(dir.path()), Vec::<String>::new());
}
