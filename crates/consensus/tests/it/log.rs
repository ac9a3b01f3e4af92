//! The log over a disk that waits, fails, fills up, forgets and is damaged.

use std::path::Path;
use std::sync::Arc;

use consensus::log::READ_BYTES_MAX;
use consensus::{Commands, Log, LogError, Owner, Types};
use node::Home;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId, RaftLogReader, Vote};
use store::{Batch, Durability, Kind, Options};

use crate::disk::{Disk, Mood};

fn owner() -> Owner {
    Owner { group: "g".into(), node: "n".into() }
}

fn open(disk: &Arc<Disk>) -> Result<Log, LogError> {
    Log::open(disk.clone(), Path::new("/log"), &owner(), Home::Threads)
}

fn id(index: u64) -> LogId<u64> {
    LogId::new(CommittedLeaderId::new(2, 7), index)
}

fn entry(index: u64, bytes: usize) -> Entry<Types> {
    let commands = Commands { elapsed_ms: 1, commands: vec![vec![index as u8; bytes].into()] };
    Entry { log_id: id(index), payload: EntryPayload::Normal(commands) }
}

async fn append(log: &Log, indexes: std::ops::Range<u64>) -> Result<(), openraft::StorageError<u64>> {
    log.clone().blocking_append(indexes.map(|index| entry(index, 10))).await
}

async fn state(log: &mut Log) -> (Option<LogId<u64>>, Option<LogId<u64>>) {
    let state = log.get_log_state().await.unwrap();
    (state.last_purged_log_id, state.last_log_id)
}

async fn indexes(log: &mut Log) -> Vec<u64> {
    log.try_get_log_entries(..).await.unwrap().iter().map(|entry| entry.log_id.index).collect()
}

/// Holds: A67.
#[tokio::test]
async fn what_is_said_to_be_written_survives_a_power_cut() {
    let disk = Disk::new(Mood::Well);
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

/// While the disk is busy, what comes waits, and goes out with one write, in order. A vote is one of them.
#[tokio::test]
async fn what_waits_is_written_at_once_and_told_in_order() {
    let disk = Disk::new(Mood::Well);
    let log = open(&disk).unwrap();
    let before = disk.durable().len();
    disk.set(Mood::Stuck);
    let (told, mut tell) = tokio::sync::mpsc::channel(10);
    for n in 0..5 {
        let (mut log, told) = (log.clone(), told.clone());
        tokio::spawn(async move {
            match n {
                4 => log.save_vote(&Vote::new(3, 9)).await.unwrap(),
                n => append(&log, n..n + 1).await.unwrap(),
            }
            told.send(n).await.unwrap();
        });
        // Its turn to be queued.
        tokio::task::yield_now().await;
    }
    let early = tell.try_recv();
    disk.set(Mood::Well);
    assert!(early.is_err(), "told before it was written");
    for n in 0..5 {
        assert_eq!(tell.recv().await, Some(n));
    }
    let writes = disk.durable().split_off(before);
    assert_eq!(writes.iter().sum::<usize>(), 5);
    // The first may have begun alone.
    assert!(writes.len() <= 2, "{writes:?}");
}

#[tokio::test]
async fn entries_can_be_read_before_they_are_durable() {
    let disk = Disk::new(Mood::Well);
    let mut log = open(&disk).unwrap();
    disk.set(Mood::Stuck);
    let writing = tokio::spawn({
        let log = log.clone();
        async move { append(&log, 0..2).await }
    });
    tokio::task::yield_now().await;
    assert_eq!(indexes(&mut log).await, [0, 1]);
    disk.set(Mood::Well);
    writing.await.unwrap().unwrap();
}

/// After an error of the disk nothing more is acknowledged, also when the disk is well again; what was acknowledged before is
/// there at the next start.
#[tokio::test]
async fn after_an_error_nothing_is_acknowledged_until_it_is_opened_again() {
    for (mood, full) in [(Mood::Broken, false), (Mood::Full, true)] {
        let disk = Disk::new(Mood::Well);
        let mut log = open(&disk).unwrap();
        append(&log, 0..2).await.unwrap();
        disk.set(mood);
        append(&log, 2..3).await.unwrap_err();
        assert_eq!(matches!(log.failed(), Some(LogError::Full { .. })), full);
        disk.set(Mood::Well);
        append(&log, 3..4).await.unwrap_err();
        log.save_vote(&Vote::new(3, 9)).await.unwrap_err();
        log.purge(id(0)).await.unwrap_err();
        drop(log);
        let mut log = open(&disk).unwrap();
        assert_eq!((indexes(&mut log).await, log.read_vote().await.unwrap()), (vec![0, 1], None));
        append(&log, 2..3).await.unwrap();
    }
}

/// Holds: D57.
#[tokio::test]
async fn a_flipped_byte_or_a_missing_record_refuses_to_open_and_is_named() {
    let disk = Disk::new(Mood::Well);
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

/// From memory and from the disk: a read for a follower ends at half a megabyte, and gives one entry at least.
#[tokio::test]
async fn reads_end_by_bytes() {
    let disk = Disk::new(Mood::Well);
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
async fn a_tail_is_replaced_also_by_shorter_entries() {
    let disk = Disk::new(Mood::Well);
    let mut log = open(&disk).unwrap();
    append(&log, 0..2).await.unwrap();
    log.clone().blocking_append([entry(2, 30_000), entry(3, 30_000)]).await.unwrap();
    log.truncate(id(2)).await.unwrap();
    assert_eq!(state(&mut log).await, (None, Some(id(1))));
    append(&log, 2..4).await.unwrap();
    drop(log);
    let mut log = open(&disk).unwrap();
    // The entry before is known from the disk alone.
    log.truncate(id(3)).await.unwrap();
    assert_eq!(state(&mut log).await, (None, Some(id(2))));
    append(&log, 3..4).await.unwrap();
    assert_eq!(log.try_get_log_entries(..).await.unwrap(), [0, 1, 2, 3].map(|index| entry(index, 10)));
    log.truncate(id(0)).await.unwrap();
    assert_eq!(state(&mut log).await, (None, None));
}

/// Compacted, killed and started again a hundred times, it knows what it has given up and goes on behind it.
#[tokio::test]
async fn what_was_purged_is_known_after_every_restart() {
    let disk = Disk::new(Mood::Well);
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

/// A crash between what says that entries are gone and their going leaves records that the next start removes.
#[tokio::test]
async fn what_a_crash_leaves_of_a_purge_is_removed() {
    let disk = Disk::new(Mood::Well);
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
async fn what_is_committed_is_written_with_the_next_entry() {
    let disk = Disk::new(Mood::Well);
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

#[tokio::test]
async fn another_nodes_log_and_a_gap_are_refused() {
    let disk = Disk::new(Mood::Well);
    let log = open(&disk).unwrap();
    append(&log, 0..1).await.unwrap();
    let gap = log.clone().blocking_append([entry(2, 1)]).await.unwrap_err();
    assert!(gap.to_string().contains("entry 2 was to be written where 1 belongs"), "{gap}");
    let other = Owner { node: "m".into(), ..owner() };
    let refused = Log::open(disk.clone(), Path::new("/log"), &other, Home::Threads).unwrap_err();
    assert!(matches!(refused, LogError::Other { .. }), "{refused}");
}

/// On a real store the log opens again with what it holds, and one byte that rots is found.
#[tokio::test]
async fn on_sled_it_is_found_again() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let opened = store::open(dir.path(), Kind::Sled, &Options::default()).unwrap();
        Log::open(opened.store, dir.path(), &owner(), Home::Threads)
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
