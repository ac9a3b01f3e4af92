//! Tests of the log on a disk that blocks, fails, fills up, loses writes or is corrupt.

use std::path::Path;
use std::sync::Arc;

use consensus::{Commands, Log, LogError, Owner, READ_BYTES_MAX, Types};
use node::Placement;
use openraft::impls::leader_id_adv::LeaderId;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{EntryPayload, RaftLogReader, Vote};
use store::{Batch, Durability, Kind, Options};

use crate::disk::{Disk, DiskMode};
use crate::{Entry, Id};

fn owner() -> Owner {
    Owner { group: "g".into(), node: "n".into() }
}

fn open(disk: &Arc<Disk>) -> Result<Log, LogError> {
    Log::open(disk.clone(), Path::new("/log"), &owner(), Placement::Threads)
}

fn id(index: u64) -> Id {
    Id::new(LeaderId { term: 2, node_id: 7 }, index)
}

fn entry(index: u64, bytes: usize) -> Entry {
    let commands = Commands { elapsed_ms: 1, commands: vec![vec![index as u8; bytes].into()] };
    Entry { log_id: id(index), payload: EntryPayload::Normal(commands) }
}

async fn append(log: &Log, indexes: std::ops::Range<u64>) -> Result<(), openraft::StorageError<Types>> {
    log.clone().blocking_append(indexes.map(|index| entry(index, 10))).await
}

async fn state(log: &mut Log) -> (Option<Id>, Option<Id>) {
    let state = log.get_log_state().await.unwrap();
    (state.last_purged_log_id, state.last_log_id)
}

async fn indexes(log: &mut Log) -> Vec<u64> {
    log.try_get_log_entries(..).await.unwrap().iter().map(|entry| entry.log_id.index).collect()
}

#[tokio::test]
async fn acknowledged_writes_survive_power_loss() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open(&disk).unwrap();
    append(&log, 0..3).await.unwrap();
    log.save_vote(&Vote::new(3, 9)).await.unwrap();
    drop(log);
    disk.memory.crash();
    let mut log = open(&disk).unwrap();
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(3, 9)));
    assert_eq!(state(&mut log).await, (None, Some(id(2))));
    assert_eq!(log.try_get_log_entries(1..).await.unwrap(), [entry(1, 10), entry(2, 10)]);
}

/// Entries and votes queued while the disk is busy share one write.
#[tokio::test]
async fn queued_writes_are_batched_and_acked_in_order() {
    let disk = Disk::new(DiskMode::Healthy);
    let log = open(&disk).unwrap();
    let before = disk.durable().len();
    disk.set(DiskMode::Stuck);
    let (sender, mut receiver) = tokio::sync::mpsc::channel(10);
    for n in 0..5 {
        let (mut log, sender) = (log.clone(), sender.clone());
        tokio::spawn(async move {
            match n {
                4 => log.save_vote(&Vote::new(3, 9)).await.unwrap(),
                n => append(&log, n..n + 1).await.unwrap(),
            }
            sender.send(n).await.unwrap();
        });
        // Let the task queue its write.
        tokio::task::yield_now().await;
    }
    let early = receiver.try_recv();
    disk.set(DiskMode::Healthy);
    assert!(early.is_err(), "acknowledged before it was written");
    for n in 0..5 {
        assert_eq!(receiver.recv().await, Some(n));
    }
    let writes = disk.durable().split_off(before);
    assert_eq!(writes.iter().sum::<usize>(), 5);
    // The first may have begun alone.
    assert!(writes.len() <= 2, "{writes:?}");
}

#[tokio::test]
async fn entries_can_be_read_before_they_are_durable() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open(&disk).unwrap();
    disk.set(DiskMode::Stuck);
    let writing = tokio::spawn({
        let log = log.clone();
        async move { append(&log, 0..2).await }
    });
    tokio::task::yield_now().await;
    assert_eq!(indexes(&mut log).await, [0, 1]);
    disk.set(DiskMode::Healthy);
    writing.await.unwrap().unwrap();
}

/// This holds even if the disk recovers. Earlier acknowledged writes survive.
#[tokio::test]
async fn write_error_fails_the_log_until_reopened() {
    for (mode, full) in [(DiskMode::Broken, false), (DiskMode::Full, true)] {
        let disk = Disk::new(DiskMode::Healthy);
        let mut log = open(&disk).unwrap();
        append(&log, 0..2).await.unwrap();
        disk.set(mode);
        append(&log, 2..3).await.unwrap_err();
        assert_eq!(matches!(log.failed(), Some(LogError::Full { .. })), full);
        disk.set(DiskMode::Healthy);
        append(&log, 3..4).await.unwrap_err();
        log.save_vote(&Vote::new(3, 9)).await.unwrap_err();
        log.purge(id(0)).await.unwrap_err();
        drop(log);
        let mut log = open(&disk).unwrap();
        assert_eq!((indexes(&mut log).await, log.read_vote().await.unwrap()), (vec![0, 1], None));
        append(&log, 2..3).await.unwrap();
    }
}

#[tokio::test]
async fn corrupt_or_missing_record_fails_open() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open(&disk).unwrap();
    append(&log, 0..3).await.unwrap();
    log.clone().blocking_append([entry(3, 20_000)]).await.unwrap();
    append(&log, 4..6).await.unwrap();
    log.save_vote(&Vote::new(3, 9)).await.unwrap();
    log.purge(id(0)).await.unwrap();
    log.save_committed(Some(id(5))).await.unwrap();
    // Goes out with the next write.
    append(&log, 6..7).await.unwrap();
    drop(log);
    let records = disk.records();
    assert_eq!(records.iter().filter(|(key, _)| key.starts_with(b"raft/l")).count(), 8);
    let refused = |records: &[(Vec<u8>, Vec<u8>)], key: &[u8]| match open(&Disk::with(records)) {
        Err(LogError::Damaged { key: named, .. }) => assert_eq!(named, key.escape_ascii().to_string()),
        other => panic!("{}: {other:?}", key.escape_ascii()),
    };
    for at in 0..records.len() {
        for byte in [0, records[at].1.len() / 2, records[at].1.len() - 1] {
            let mut damaged = records.clone();
            damaged[at].1[byte] ^= 0x10;
            refused(&damaged, &records[at].0);
        }
    }
    let last = records.iter().rposition(|(key, _)| key.starts_with(b"raft/l")).unwrap();
    for at in (0..last).filter(|at| records[*at].0.starts_with(b"raft/l")) {
        let mut holed = records.clone();
        holed.remove(at);
        refused(&holed, &records[at].0);
    }
    // The tail is gone, and it was committed.
    let short: Vec<_> = records
        .iter()
        .filter(|(key, _)| !key.starts_with(b"raft/l") || key < &records[last - 1].0)
        .cloned()
        .collect();
    refused(&short, b"raft/c");
    assert!(open(&Disk::with(&records)).is_ok());
}

/// Cached or not, a read for a follower stops at 512 KiB but returns at least one entry.
#[tokio::test]
async fn reads_are_limited_by_bytes() {
    let disk = Disk::new(DiskMode::Healthy);
    let log = open(&disk).unwrap();
    log.clone().blocking_append((0..20).map(|index| entry(index, 100_000))).await.unwrap();
    log.clone().blocking_append([entry(20, 2 * READ_BYTES_MAX), entry(21, 1)]).await.unwrap();
    for mut log in [log, open(&disk).unwrap()] {
        let read = |log: Log, start| async move {
            let entries = log.clone().limited_get_log_entries(start, 22).await.unwrap();
            entries.iter().map(|entry| entry.log_id.index).collect::<Vec<_>>()
        };
        assert_eq!(read(log.clone(), 3).await, [3, 4, 5, 6, 7, 8]);
        assert_eq!(read(log.clone(), 20).await, [20]);
        assert_eq!(read(log.clone(), 21).await, [21]);
        assert_eq!(indexes(&mut log).await.len(), 22);
    }
}

#[tokio::test]
async fn truncated_tail_is_replaced_by_shorter_entries() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open(&disk).unwrap();
    append(&log, 0..2).await.unwrap();
    log.clone().blocking_append([entry(2, 30_000), entry(3, 30_000)]).await.unwrap();
    log.truncate_after(Some(id(1))).await.unwrap();
    assert_eq!(state(&mut log).await, (None, Some(id(1))));
    append(&log, 2..4).await.unwrap();
    drop(log);
    let mut log = open(&disk).unwrap();
    // The previous entry is only on disk.
    log.truncate_after(Some(id(2))).await.unwrap();
    assert_eq!(state(&mut log).await, (None, Some(id(2))));
    append(&log, 3..4).await.unwrap();
    assert_eq!(log.try_get_log_entries(..).await.unwrap(), [0, 1, 2, 3].map(|index| entry(index, 10)));
    log.truncate_after(None).await.unwrap();
    assert_eq!(state(&mut log).await, (None, None));
}

#[tokio::test]
async fn purge_point_survives_restarts() {
    let disk = Disk::new(DiskMode::Healthy);
    for round in 0..100 {
        let mut log = open(&disk).unwrap();
        let next = round * 3;
        let before = (next > 0).then(|| id(next - 1));
        let purged = (next > 0).then(|| id(next - 2));
        assert_eq!(state(&mut log).await, (purged, before), "round {round}");
        append(&log, next..next + 3).await.unwrap();
        log.purge(id(next + 1)).await.unwrap();
        assert_eq!(indexes(&mut log).await, [next + 2]);
        assert!(log.limited_get_log_entries(next, next + 3).await.unwrap().is_empty());
        drop(log);
        disk.memory.crash();
    }
}

/// The crash falls between persisting the purge point and removing the entries.
#[tokio::test]
async fn interrupted_purge_is_finished_on_open() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open(&disk).unwrap();
    append(&log, 0..5).await.unwrap();
    let before = disk.records();
    log.purge(id(3)).await.unwrap();
    drop(log);
    let mut records = disk.records();
    records.extend(before.into_iter().filter(|(key, _)| key.starts_with(b"raft/l")));
    let disk = Disk::with(&records);
    let mut log = open(&disk).unwrap();
    assert_eq!((state(&mut log).await, indexes(&mut log).await), ((Some(id(3)), Some(id(4))), vec![4]));
    assert_eq!(disk.records().iter().filter(|(key, _)| key.starts_with(b"raft/l")).count(), 1);
}

#[tokio::test]
async fn commit_index_is_written_with_next_entry() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open(&disk).unwrap();
    append(&log, 0..3).await.unwrap();
    log.save_committed(Some(id(1))).await.unwrap();
    assert_eq!(log.read_committed().await.unwrap(), Some(id(1)));
    append(&log, 3..4).await.unwrap();
    log.save_committed(Some(id(3))).await.unwrap();
    drop(log);
    disk.memory.crash();
    assert_eq!(open(&disk).unwrap().read_committed().await.unwrap(), Some(id(1)));
}

/// The other members can commit an entry that is not durable here. A stored commit index beyond the log's end
/// would make the log count as damaged.
#[tokio::test]
async fn commit_index_waits_for_its_entry() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open(&disk).unwrap();
    log.save_committed(Some(id(3))).await.unwrap();
    append(&log, 0..3).await.unwrap();
    log.save_vote(&Vote::new(3, 9)).await.unwrap();
    assert_eq!(open(&Disk::with(&disk.records())).unwrap().read_committed().await.unwrap(), None);

    append(&log, 3..4).await.unwrap();
    assert_eq!(open(&Disk::with(&disk.records())).unwrap().read_committed().await.unwrap(), Some(id(3)));
}

#[tokio::test]
async fn another_nodes_log_and_a_gap_are_refused() {
    let disk = Disk::new(DiskMode::Healthy);
    let log = open(&disk).unwrap();
    append(&log, 0..1).await.unwrap();
    let gap = log.clone().blocking_append([entry(2, 1)]).await.unwrap_err();
    assert!(gap.to_string().contains("failed to append entry 2: expected entry 1"), "{gap}");
    let other = Owner { node: "m".into(), ..owner() };
    let refused = Log::open(disk.clone(), Path::new("/log"), &other, Placement::Threads).unwrap_err();
    assert!(matches!(refused, LogError::Other { .. }), "{refused}");
}

#[tokio::test]
async fn sled_log_reopens_and_detects_corruption() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let opened = store::open(dir.path(), Kind::Sled, &Options::default()).unwrap();
        Log::open(opened.store, dir.path(), &owner(), Placement::Threads)
    };
    let log = open().unwrap();
    append(&log, 0..50).await.unwrap();
    drop(log);
    let mut log = open().unwrap();
    assert_eq!(indexes(&mut log).await.len(), 50);
    drop(log);
    let opened = store::open(dir.path(), Kind::Sled, &Options::default()).unwrap();
    let mut key = b"raft/l".to_vec();
    key.extend_from_slice(&[0, 0, 0, 0, 0, 0, 0, 17, 0, 0]);
    let mut value = opened.store.get(&key).unwrap().unwrap().to_vec();
    value[12] ^= 1;
    let mut batch = Batch::default();
    batch.put(key, value);
    opened.store.write(&batch, Durability::Durable).unwrap();
    drop(opened);
    let refused = open().unwrap_err().to_string();
    assert!(
        refused.contains("raft/l") && refused.contains("x11") && refused.contains("checksum"),
        "{refused}"
    );
}
