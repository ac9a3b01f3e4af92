//! The bytes of a log and a snapshot, as release 0.1.3 wrote them with openraft 0.9. Members also send these
//! entries, votes and snapshot files to each other, so the bytes must never change.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::Arc;

use base::{Mono, Span};
use consensus::{Commands, Log, Member, Owner, Replica};
use node::Placement;
use openraft::impls::leader_id_adv::LeaderId;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::{EntryPayload, Membership, RaftLogReader, StoredMembership, Vote};

use crate::disk::{Disk, DiskMode};
use crate::ledger::{Ledger, add};
use crate::machine::{apply, snapshot, snapshots};
use crate::{Entry, Id};

const RECORDS: [(&[u8], &str); 8] = [
    (b"raft/c", "9e44d72c3a76e882080210071802"),
    (b"raft/i", "8f050f70d2115a8a6e6f646520226e372220696e2067726f757020226722"),
    (b"raft/l\0\0\0\0\0\0\0\x01\0\0", "e1c4ac5d9992523901000a06080210071801"),
    (
        b"raft/l\0\0\0\0\0\0\0\x02\0\0",
        "fe43c00f5934df1e01000a060802100718021a320a040a0207080a030a0107120b080712026e371a03683a37120b0808\
         12026e381a03683a38120b080912026e391a03683a39",
    ),
    (b"raft/l\0\0\0\0\0\0\0\x03\0\0", "f1a6575e780eab9401000a060802100718031209080512016112026263"),
    (b"raft/p", "4a47da66b350485d08021007"),
    (b"raft/s", "40d2735f8c2add391801"),
    (b"raft/v", "ff6b2b0167cd4756080310081801"),
];
const SNAPSHOT_NAME: &str = "00000000000000000003-17066849721062553000.snapshot";
const SNAPSHOT: &str = "4c535241465430314d000000a3d53395b16f097c04a4e07aab451b750a05332d372d3012060802100718031a320a040a\
     0207080a030a0107120b080712026e371a03683a37120b080812026e381a03683a38120b080912026e391a03683a3922\
     0608021007180228051f0000005cd66ad753bdb1c2e1a0c02d96610ed531303533363631393235383639343738363739\
     20320a3120610a312062630a000000002fb94a77d0b2c4686d390899c1a2d57f";

fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

fn records() -> Vec<(Vec<u8>, Vec<u8>)> {
    RECORDS.iter().map(|(key, value)| (key.to_vec(), unhex(value))).collect()
}

fn id(index: u64) -> Id {
    Id::new(LeaderId { term: 2, node_id: 7 }, index)
}

/// A joint configuration with a learner.
fn membership() -> Membership<u64, Member> {
    let member = |id: u64| (id, Member { node: format!("n{id}"), address: format!("h:{id}") });
    let configs = vec![BTreeSet::from([7, 8]), BTreeSet::from([7])];
    Membership::new(configs, BTreeMap::from([7, 8, 9].map(member))).unwrap()
}

fn entries() -> Vec<Entry> {
    let payloads = [
        EntryPayload::Blank,
        EntryPayload::Blank,
        EntryPayload::Membership(membership()),
        EntryPayload::Normal(Commands { elapsed_ms: 5, commands: vec![add("a"), add("bc")] }),
    ];
    (0..).zip(payloads).map(|(index, payload)| Entry { log_id: id(index), payload }).collect()
}

fn open_log(disk: Arc<Disk>) -> Log {
    let owner = Owner { group: "g".into(), node: "n7".into() };
    Log::open(disk, Path::new("/log"), &owner, Placement::Threads).unwrap()
}

fn open_replica(dir: &Path) -> Replica<Ledger> {
    Replica::open(Ledger::default(), snapshots(dir).unwrap(), 7, Placement::Threads).unwrap()
}

#[tokio::test]
async fn log_is_written_with_the_frozen_bytes() {
    let disk = Disk::new(DiskMode::Healthy);
    let mut log = open_log(disk.clone());
    log.blocking_append(entries()).await.unwrap();
    log.save_committed(Some(id(2))).await.unwrap();
    log.save_vote(&Vote::new_committed(3, 8)).await.unwrap();
    log.purge(id(0)).await.unwrap();
    assert_eq!(disk.records(), records());
}

#[tokio::test]
async fn frozen_log_opens() {
    let mut log = open_log(Disk::with(&records()));
    assert_eq!(log.try_get_log_entries(..).await.unwrap(), entries()[1..]);
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new_committed(3, 8)));
    assert_eq!(log.read_committed().await.unwrap(), Some(id(2)));
    assert_eq!(log.get_log_state().await.unwrap().last_purged_log_id, Some(id(0)));
}

#[tokio::test]
async fn snapshot_is_written_with_the_frozen_bytes() {
    let dir = tempfile::tempdir().unwrap();
    let replica = open_replica(dir.path());
    apply(&replica, entries()).await;
    snapshot(&replica).await;
    assert_eq!(fs::read(dir.path().join(SNAPSHOT_NAME)).unwrap(), unhex(SNAPSHOT));
}

#[tokio::test]
async fn frozen_snapshot_opens() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join(SNAPSHOT_NAME), unhex(SNAPSHOT)).unwrap();
    let replica = open_replica(dir.path());

    let members = StoredMembership::new(Some(id(2)), membership());
    assert_eq!(replica.adapter().applied_state().await.unwrap(), (Some(id(3)), members));
    assert_eq!(replica.now(), Mono::ZERO + Span::millis(5));
    assert_eq!(replica.look(|ledger| ledger.sums.clone()), [("a".into(), 1), ("bc".into(), 1)].into());
}
