//! Backups of stores that are being written, compared with a model.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use servers::Rng;
use store::backup::{self, BACKLOG_BYTES_MAX, BackupError, Part, Receiver, Tracked};
use store::{Batch, Durability, Kind, Memory, Options, Store, StoreId, dump};

type Model = BTreeMap<Vec<u8>, Vec<u8>>;

const ID: StoreId = StoreId(7);
const KEYS: u64 = 400;

/// Returns redb, redb with its journal, and sled. The small cache makes the journal take checkpoints.
fn engines(dir: &Path) -> [Arc<Tracked>; 3] {
    let options = Options { cache_bytes: 1 << 20, ..Options::default() };
    let redb = store::open_redb(&dir.join("redb"), false, &options);
    let journal = store::open_redb(&dir.join("journal"), true, &options);
    let sled = store::open(&dir.join("sled"), Kind::Sled, &options);
    [redb, journal, sled].map(|opened| Tracked::new(opened.unwrap().store))
}

fn write_random(store: &Tracked, model: &mut Model, rng: &mut Rng, changes: u64) {
    let mut batch = Batch::default();
    for _ in 0..changes {
        let key = rng.below(KEYS).to_be_bytes().to_vec();
        if rng.one_in(4) {
            model.remove(&key);
            batch.remove(key);
        } else {
            let value = rng.draw().to_le_bytes().repeat(rng.below(2_000) as usize);
            model.insert(key.clone(), value.clone());
            batch.put(key, value);
        }
    }
    store.write(&batch, Durability::Durable).unwrap();
}

fn receive(receiver: &mut Receiver, part: Part, store: &Arc<Tracked>) {
    store.backup(ID, "sled").for_each(|chunk| receiver.add(part, &chunk.unwrap()).unwrap());
}

fn read_file(file: &Path) -> Model {
    let mut found = Model::new();
    let insert = |key: &[u8], value: &[u8]| {
        assert!(found.insert(key.to_vec(), value.to_vec()).is_none(), "{key:?} is in the file twice");
        Ok(())
    };
    dump::read(file, insert).unwrap();
    found
}

fn read_dir(dir: &Path, kind: Kind) -> Model {
    let mut found = Model::new();
    let opened = store::open(dir, kind, &Options::default()).unwrap();
    let mut insert = |key: &[u8], value: &[u8]| {
        found.insert(key.to_vec(), value.to_vec());
        ControlFlow::Continue(())
    };
    opened.store.range(Bound::Unbounded, Bound::Unbounded, &mut insert).unwrap();
    found
}

fn filled(seed: u64) -> (Arc<Tracked>, Model) {
    let store = Tracked::new(Arc::new(Memory::default()));
    let mut model = Model::new();
    write_random(&store, &mut model, &mut Rng::new(seed), 20);
    (store, model)
}

/// Keys are created, changed and removed on both sides of the scan's position.
#[test]
fn backup_equals_the_store_at_its_last_chunk() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    for (seed, store) in (1..).zip(engines(dir.path())) {
        let mut rng = Rng::new(seed);
        let mut model = Model::new();
        write_random(&store, &mut model, &mut rng, KEYS);
        let mut receiver = Receiver::new(&file).unwrap();
        let mut expected = Vec::new();
        for chunk in store.backup(ID, "redb") {
            receiver.add(Part::Main, &chunk.unwrap()).unwrap();
            expected.push(model.clone());
            write_random(&store, &mut model, &mut rng, 40);
        }
        receiver.finish().unwrap();
        assert!(expected.len() > 4 && expected.last() == Some(&read_file(&file)), "seed {seed}");
    }
}

/// Each batch gives the same value to keys in different pages.
#[test]
fn backup_has_no_part_of_a_concurrent_batch() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    let marked = [0, KEYS / 2, KEYS].map(|key| [&key.to_be_bytes()[..], b"!"].concat());
    for store in engines(dir.path()) {
        write_random(&store, &mut Model::new(), &mut Rng::new(1), KEYS / 2);
        let is_done = AtomicBool::new(false);
        let write = || {
            for round in (0_u64..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                let mut batch = Batch::default();
                marked.iter().for_each(|key| _ = batch.put(key.clone(), round.to_le_bytes()));
                store.write(&batch, Durability::Durable).unwrap();
            }
        };
        let back_up = || {
            let mut receiver = Receiver::new(&file).unwrap();
            receive(&mut receiver, Part::Main, &store);
            receiver.finish().unwrap();
            let mut found = read_file(&file);
            marked.each_ref().map(|key| found.remove(key))
        };
        let copies = std::thread::scope(|scope| {
            scope.spawn(write);
            let copies = scope.spawn(|| [(); 5].map(|()| back_up())).join();
            is_done.store(true, Ordering::Relaxed);
            copies.unwrap()
        });
        assert!(copies.iter().all(|[first, middle, last]| first == middle && middle == last), "{copies:?}");
    }
}

#[test]
fn slow_backup_fails_and_frees_its_place() {
    let (store, _) = filled(1);
    let mut slow = store.backup(ID, "redb");
    slow.next().unwrap().unwrap();
    assert!(matches!(store.backup(ID, "redb").next(), Some(Err(BackupError::Running))));
    for _ in 0..BACKLOG_BYTES_MAX >> 20 {
        store.write(Batch::default().put("key", vec![0; 1 << 20]), Durability::Durable).unwrap();
    }
    assert!(store.backup(ID, "redb").all(|chunk| chunk.is_ok()));
    assert!(matches!(slow.next(), Some(Err(BackupError::TooSlow))) && slow.next().is_none());
}

#[test]
fn unfinished_backup_keeps_the_previous_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    std::fs::write(&file, "previous").unwrap();
    let (store, _) = filled(1);
    let mut source = store.backup(ID, "redb");
    let mut receiver = Receiver::new(&file).unwrap();
    assert!(matches!(Receiver::new(&file), Err(BackupError::FileInUse(_))));
    receiver.add(Part::Main, &source.next().unwrap().unwrap()).unwrap();
    drop(store);
    assert!(matches!(source.next(), Some(Err(BackupError::Closed))));
    assert!(matches!(receiver.finish(), Err(BackupError::Malformed)));
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "previous");
    assert_eq!(dir.path().read_dir().unwrap().count(), 1);
}

#[test]
fn restore_creates_both_stores_or_neither() {
    let dir = tempfile::tempdir().unwrap();
    let [file, cut, main, other, apart] =
        ["backup", "cut", "main", "other", "apart"].map(|name| dir.path().join(name));
    let (records, records_model) = filled(1);
    let (control, control_model) = filled(2);
    let mut receiver = Receiver::new(&file).unwrap();
    receive(&mut receiver, Part::Main, &records);
    receive(&mut receiver, Part::Control, &control);
    receiver.finish().unwrap();
    let contents = backup::inspect(&file).unwrap();
    assert_eq!((contents.id, contents.kind), (ID, Some(Kind::Sled)));
    let mode = platform::files::mode(&file.metadata().unwrap());
    assert_eq!(mode.map(|mode| mode & 0o777), cfg!(unix).then_some(0o600));

    let bytes = std::fs::read(&file).unwrap();
    std::fs::write(&cut, &bytes[..bytes.len() - 1]).unwrap();
    assert!(backup::restore(&cut, Some((&main, Kind::Sled)), None).is_err() && !main.exists());
    backup::restore(&file, Some((&main, Kind::Sled)), None).unwrap();
    assert!(read_dir(&main, Kind::Sled) == records_model);
    assert!(read_dir(&main.join("control"), Kind::Redb) == control_model);

    assert!(backup::restore(&file, Some((&main, Kind::Redb)), Some(&apart)).is_err() && !apart.exists());
    backup::restore(&file, Some((&other, Kind::Redb)), Some(&apart)).unwrap();
    assert!(read_dir(&apart, Kind::Redb) == control_model && !other.join("control").exists());
}
