//! redb's journal: reads across checkpoints, recovery, damage, and the conversion of a directory.

#![cfg_attr(not(unix), expect(dead_code, unused_imports, reason = "the tests that use them need Unix"))]

use std::ops::{Bound, ControlFlow};
use std::path::Path;

use servers::Rng;
use store::{Batch, Durability, Kind, Options, StoreError};
use tempfile::TempDir;

use crate::contract::{Records, all, copy, everything};

fn open(dir: &Path) -> Result<store::Opened, StoreError> {
    store::open(dir, Kind::Redb, &Options::default())
}

fn format(dir: &Path) -> String {
    std::fs::read_to_string(dir.join("STORE")).unwrap().lines().next().unwrap().to_owned()
}

/// Returns a directory as after a crash, with 5,000 records in its journal and none in redb. Windows would refuse to
/// copy the locked files.
#[cfg(unix)]
fn crashed() -> TempDir {
    let running = tempfile::tempdir().unwrap();
    let store = store::open_redb(running.path(), true, &Options::default()).unwrap().store;
    for first in [0, 2_500_u32] {
        let mut batch = Batch::default();
        for key in first..first + 2_500 {
            batch.put(key.to_be_bytes(), "value");
        }
        store.write(&batch, Durability::Durable).unwrap();
    }
    let dir = tempfile::tempdir().unwrap();
    copy(running.path(), dir.path());
    dir
}

/// A checkpoint starts every few batches, so the keys are spread over both memtables and redb.
#[test]
fn reads_match_a_map_across_checkpoints() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { cache_bytes: 2_048, ..Options::default() };
    let store = store::open_redb(dir.path(), true, &options).unwrap().store;
    let keys: Vec<Vec<u8>> = (0..24).map(|key| vec![key]).collect();
    let mut model = Records::new();
    let mut rng = Rng::new(1);
    for round in 0..200_u8 {
        let mut batch = Batch::default();
        for _ in 0..rng.below(8) {
            let key = vec![rng.below(24) as u8];
            if rng.one_in(3) {
                model.remove(&key);
                batch.remove(key);
            } else {
                model.insert(key.clone(), vec![round]);
                batch.put(key, [round]);
            }
        }
        store.write(&batch, Durability::Durable).unwrap();
        let values: Vec<_> = keys.iter().map(|key| model.get(key).cloned().map(Into::into)).collect();
        assert_eq!(store.get_many(&keys).unwrap(), values, "round {round}");
        assert_eq!(Vec::from_iter(keys.iter().map(|key| store.get(key).unwrap())), values, "round {round}");
        let from = [round % 24];
        assert_eq!(
            all(&*store, Bound::Included(&from), Bound::Unbounded),
            model.clone().split_off(&from[..])
        );
        let mut first = Vec::new();
        let take_one = &mut |key: &[u8], _: &[u8]| {
            first.push(key.to_vec());
            ControlFlow::Break(())
        };
        store.range(Bound::Unbounded, Bound::Unbounded, take_one).unwrap();
        assert!(first.iter().eq(model.keys().take(1)), "round {round}");
    }
    drop(store);
    assert_eq!(everything(&*open(dir.path()).unwrap().store), model);
}

#[test]
fn journal_of_one_hot_record_stays_bounded() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { cache_bytes: 256 << 10, ..Options::default() };
    let store = store::open_redb(dir.path(), true, &options).unwrap().store;
    for _ in 0..40 {
        store.write(Batch::default().put("hot", vec![1; 20_000]), Durability::Durable).unwrap();
    }
    for file in ["JOURNAL-0", "JOURNAL-1"] {
        assert_eq!(dir.path().join(file).metadata().unwrap().len(), 192 << 10, "{file}");
    }
}

/// Earlier releases open only format 1.
#[cfg(unix)]
#[test]
fn format_is_1_only_while_there_is_no_journal() {
    let dir = crashed();
    assert_eq!(format(dir.path()), "linkstead-store 2");
    let mut ids = Vec::new();
    for (added, journal) in [false, true, false].into_iter().enumerate() {
        let opened = store::open_redb(dir.path(), journal, &Options::default()).unwrap();
        assert_eq!(everything(&*opened.store).len(), 5_000 + added);
        opened.store.write(Batch::default().put(added.to_string(), ""), Durability::Durable).unwrap();
        drop(opened);
        ids.push(open(dir.path()).unwrap().id);
        assert_eq!(format(dir.path()), if journal { "linkstead-store 2" } else { "linkstead-store 1" });
        assert_eq!(dir.path().join("JOURNAL-0").exists(), journal);
    }
    assert_eq!(ids, [ids[0]; 3]);
}

#[cfg(unix)]
#[test]
fn missing_file_beside_a_journal_is_detected() {
    for gone in ["STORE", "FLUSHED", "JOURNAL-0", "JOURNAL-1", "records.redb"] {
        let dir = crashed();
        std::fs::remove_file(dir.path().join(gone)).unwrap();
        let opened = open(dir.path()).map(drop);
        assert!(
            matches!(&opened, Err(StoreError::Damaged { path, .. }) if path.ends_with(gone)),
            "{opened:?}"
        );
    }
}

#[cfg(unix)]
#[test]
fn corrupt_journal_is_detected_and_kept() {
    let dir = crashed();
    let path = dir.path().join("JOURNAL-0");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&path, &bytes).unwrap();
    let error = open(dir.path()).unwrap_err().to_string();
    assert!(error.contains("expected 2 batches, found 0"), "{error}");
    assert!(std::fs::read(&path).unwrap() == bytes);
}
