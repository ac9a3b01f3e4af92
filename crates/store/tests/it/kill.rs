//! After `kill -9`, power loss or a full disk, acknowledged batches survive and no batch is partial.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use servers::process::{Process, own_test};
use store::{Batch, Durability, Options};

/// The directory that the child process writes to. Without it, `child` does nothing.
const DIR: &str = "LINKSTEAD_STORE_TEST_DIR";
const KIND: &str = "LINKSTEAD_STORE_TEST_KIND";
const JOURNAL: &str = "redb-journal";
/// Overrides the default of 8 rounds, for the long test run.
const ROUNDS: &str = "LINKSTEAD_KILL_ROUNDS";
/// Records of one batch, all with the batch's number.
const WIDTH: u8 = 16;

/// Entry point of the child process that the tests kill.
#[test]
fn child() {
    let (Ok(dir), Ok(kind)) = (std::env::var(DIR), std::env::var(KIND)) else { return };
    let opened = open(dir.as_ref(), &kind);
    let mut number = last(&*opened.store) + 1;
    let mut out = std::io::stdout();
    loop {
        opened.store.write(&numbered(number), Durability::Durable).unwrap();
        // Its parent may be gone.
        if writeln!(out, "acknowledged {number}").and_then(|()| out.flush()).is_err() {
            return;
        }
        number += 1;
    }
}

/// Opens a store by the name of its kind. With the journal, a checkpoint starts about every ten batches.
fn open(dir: &Path, kind: &str) -> store::Opened {
    match kind {
        JOURNAL => store::open_redb(dir, true, &Options { cache_bytes: 1 << 20, ..Options::default() }),
        _ => store::open(dir, kind.parse().unwrap(), &Options::default()),
    }
    .unwrap()
}

fn numbered(number: u64) -> Batch {
    let mut batch = Batch::default();
    for key in 0..WIDTH {
        batch.put([key], number.to_be_bytes());
    }
    batch.put([&[255][..], &number.to_be_bytes()].concat(), vec![0; 100]);
    // Large enough to wrap the journal, reuse space, and make sled store some values in separate files.
    let times = if number.is_multiple_of(9) { 20_000 } else { 2_500 };
    batch.put([254, number as u8 % 32], number.to_be_bytes().repeat(times));
    batch
}

/// Returns the number of the last batch. Panics if it is partial.
fn last(store: &dyn store::Store) -> u64 {
    let values: Vec<u64> = (0..WIDTH)
        .map(|key| store.get(&[key]).unwrap().map_or(0, |v| u64::from_be_bytes(v[..].try_into().unwrap())))
        .collect();
    assert!(values.iter().all(|value| *value == values[0]), "partial batch: {values:?}");
    let mut logged = 0;
    store::range_prefix(store, &[255], |key, _| {
        logged += 1;
        assert_eq!(key, u64::to_be_bytes(logged), "a batch is missing");
    })
    .unwrap();
    assert_eq!(logged, values[0]);
    let mut large = 0;
    store::range_prefix(store, &[254], |_, value| {
        large += 1;
        assert!(u64::from_be_bytes(*value.first_chunk().unwrap()) + 32 > logged, "a large value is old");
    })
    .unwrap();
    assert_eq!(large, logged.min(32));
    values[0]
}

fn rounds() -> usize {
    std::env::var(ROUNDS).map_or(8, |rounds| rounds.parse().unwrap())
}

/// `after` runs each time the writer has been killed.
fn killed(kind: &str, dir: &Path, after: impl Fn()) {
    let mut total = 0;
    for round in 0..rounds() {
        let mut command = own_test("kill::child");
        command.env(DIR, dir).env(KIND, kind);
        let mut child = Process::spawn(command);
        let number =
            |line: String| line.rsplit_once("acknowledged ").and_then(|(_, n)| n.parse::<u64>().ok());
        // A different moment each round.
        let mut acknowledged =
            child.lines(Duration::MAX).filter_map(number).nth(3 + 17 * round % 127).unwrap();
        child.kill();
        acknowledged = child.lines(Duration::MAX).filter_map(number).last().unwrap_or(acknowledged);
        after();
        let opened = open(dir, kind);
        let found = last(&*opened.store);
        assert!(found >= acknowledged, "round {round}: batch {acknowledged} was acknowledged, found {found}");
        assert!(found > total, "round {round} wrote nothing");
        total = found;
    }
}

/// A loop-mounted ext4 file system, or a tmpfs. Needs root.
struct Disk(tempfile::TempDir);

impl Disk {
    /// Mounts without periodic commits, on a new device each time: another test's mount namespace may still
    /// hold the previous one.
    const MOUNT: &str = "device=$(/sbin/losetup --find --show image) && mount -o commit=600 $device mounted \
                         && /sbin/losetup --detach $device";

    fn new() -> Self {
        let disk = Self(tempfile::tempdir().unwrap());
        disk.run("truncate -s 2G image && /sbin/mkfs.ext4 -q -E lazy_journal_init image && mkdir mounted");
        disk.run(Self::MOUNT);
        disk
    }

    fn in_memory() -> Self {
        let disk = Self(tempfile::tempdir().unwrap());
        disk.run("mkdir mounted && mount -t tmpfs -o size=32m tmpfs mounted");
        disk
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("mounted/data")
    }

    /// The file system stops without writing its caches or its journal, and recovers.
    fn lose_power(&self) {
        self.run("/usr/sbin/xfs_io -x -c shutdown mounted");
        // A store of this process that was dropped may hold its file a moment longer.
        self.run("timeout 20 sh -c 'until umount mounted; do :; done'");
        self.run(Self::MOUNT);
    }

    fn run(&self, script: &str) {
        let ran = Command::new("sh").args(["-c", script]).current_dir(self.0.path()).output().unwrap();
        assert!(ran.status.success() || std::thread::panicking(), "{script}: {ran:?}");
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.run("umount -l mounted");
    }
}

#[test]
fn sled_survives_kill_9() {
    killed("sled", tempfile::tempdir().unwrap().path(), || {});
}

#[test]
fn sled_survives_power_loss_needs_mount() {
    let disk = Disk::new();
    killed("sled", &disk.path(), || disk.lose_power());
}

#[test]
fn redb_survives_kill_9() {
    killed("redb", tempfile::tempdir().unwrap().path(), || {});
}

#[test]
fn redb_survives_power_loss_needs_mount() {
    let disk = Disk::new();
    killed("redb", &disk.path(), || disk.lose_power());
}

#[test]
fn journal_survives_kill_9() {
    killed(JOURNAL, tempfile::tempdir().unwrap().path(), || {});
}

#[test]
fn journal_survives_power_loss_needs_mount() {
    let disk = Disk::new();
    killed(JOURNAL, &disk.path(), || disk.lose_power());
}

/// With little free space an append fails, and with more a checkpoint does.
#[test]
fn journal_survives_a_disk_that_fills_up_needs_mount() {
    for round in 0..rounds() {
        let disk = Disk::in_memory();
        let store = open(&disk.path(), JOURNAL).store;
        let free_kib = round * 277 % 2_000;
        disk.run(&format!("cat /dev/zero > mounted/filler; truncate -s -{free_kib}K mounted/filler"));
        let write =
            |number| store.write(&numbered(number), Durability::Durable).err().map(|error| (number, error));
        let (failed, error) = (1..100_000).find_map(write).unwrap();
        assert!(error.to_string().contains("is full"), "round {round}: {error}");
        disk.run("rm mounted/filler");
        assert!(write(failed).is_some() && store.get(&[0]).is_err(), "a failed store stays failed");
        drop(store);
        let found = last(&*open(&disk.path(), JOURNAL).store);
        assert!(found >= failed - 1, "round {round}: batch {failed} failed, found {found}");
    }
}

/// Each amount of free space fails another step of the creation.
#[test]
fn creation_on_a_full_disk_can_be_repeated_needs_mount() {
    let disk = Disk::in_memory();
    disk.run("cat /dev/zero > mounted/filler; true");
    for free_kib in (0..100).step_by(4) {
        disk.run(&format!(
            "rm -rf mounted/data; cat /dev/zero >> mounted/filler; truncate -s -{free_kib}K mounted/filler"
        ));
        let failed = store::open_redb(&disk.path(), true, &Options::default()).err();
        assert!(failed.is_some() || free_kib > 0);
        assert!(
            failed.iter().all(|error| error.to_string().contains("is full")),
            "{free_kib} KiB: {failed:?}"
        );
        assert!(!disk.path().join("records.redb.new").exists());

        disk.run("truncate -s -8M mounted/filler");
        open(&disk.path(), JOURNAL).store.write(&numbered(1), Durability::Durable).unwrap();
    }
}

#[test]
fn creation_after_a_crash_starts_over() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("records.redb.new"), [0; 4096]).unwrap();
    assert!(open(dir.path(), "redb").fresh);
    assert!(!dir.path().join("records.redb.new").exists());
}
