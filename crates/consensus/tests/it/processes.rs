//! Whole processes: `kill -9` in the middle of writing, and disks that are full.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use consensus::{Commands, Config, DiskSpace, Error, Log, Owner, Storage};
use node::Placement;
use openraft::impls::leader_id_adv::LeaderId;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{EntryPayload, RaftLogReader, Vote};
use servers::process::{Process, own_test};
use store::{Kind, Options, StoreError};

use crate::cluster::{leader, members, propose, setups, start_in};
use crate::ledger::{Ledger, add};
use crate::{Entry, Id};

/// The child's data directory. Without it the child test does nothing.
const DIR: &str = "LINKSTEAD_RAFT_TEST_DIR";
/// Overrides the number of rounds (50 for the kill test).
const ROUNDS: &str = "LINKSTEAD_KILL_ROUNDS";

fn rounds(usual: u64) -> u64 {
    std::env::var(ROUNDS).ok().and_then(|rounds| rounds.parse().ok()).unwrap_or(usual)
}

fn open(dir: &Path) -> Log {
    let opened = store::open(dir, Kind::Sled, &Options::default()).unwrap();
    let owner = Owner { group: "g".into(), node: "n".into() };
    Log::open(opened.store, dir, &owner, Placement::Threads).unwrap()
}

fn entry(index: u64) -> Entry {
    // Some entries span several chunks.
    let bytes = if index.is_multiple_of(16) { 20_000 } else { 50 };
    let commands = Commands { elapsed_ms: index, commands: vec![vec![index as u8; bytes].into()] };
    let log_id = Id::new(LeaderId { term: 1, node_id: 7 }, index);
    Entry { log_id, payload: EntryPayload::Normal(commands) }
}

/// The log's purge point, end and voted term.
async fn found(log: &mut Log) -> (u64, u64, u64) {
    let state = log.get_log_state().await.unwrap();
    let next = |id: Option<Id>| id.map_or(0, |id| id.index + 1);
    let vote = log.read_vote().await.unwrap().map_or(0, |vote| vote.leader_id.term);
    (next(state.last_purged_log_id), next(state.last_log_id), vote)
}

/// The child process that the next test kills.
#[tokio::test]
async fn child() {
    let Ok(dir) = std::env::var(DIR) else { return };
    let mut log = open(dir.as_ref());
    let (_, mut next, _) = found(&mut log).await;
    let mut out = std::io::stdout();
    loop {
        log.clone().blocking_append([entry(next), entry(next + 1)]).await.unwrap();
        next += 2;
        let vote = if next % 6 == 0 { next } else { 0 };
        if vote > 0 {
            log.save_vote(&Vote::new(vote, 7)).await.unwrap();
        }
        let purged = if next % 10 == 0 { next - 5 } else { 0 };
        if purged > 0 {
            log.purge(entry(purged - 1).log_id).await.unwrap();
        }
        // Its parent may be gone.
        let said = writeln!(out, "acknowledged {next} {vote} {purged}");
        if said.and_then(|()| out.flush()).is_err() {
            return;
        }
    }
}

/// The maximum of each acknowledged number.
fn max_acknowledged(lines: impl Iterator<Item = String>, mut most: [u64; 3]) -> [u64; 3] {
    for line in lines {
        let Some((_, numbers)) = line.split_once("acknowledged ") else { continue };
        // The last line may be cut off in the middle of a number.
        let numbers: Vec<u64> = numbers.split(' ').filter_map(|number| number.parse().ok()).collect();
        for (most, number) in most.iter_mut().zip(numbers) {
            *most = number.max(*most);
        }
    }
    most
}

/// Acknowledged entries, votes and purges survive each kill, and no entry is partial.
/// Holds: Z-62.
#[tokio::test]
async fn acknowledged_entries_survive_kill_9() {
    let dir = tempfile::tempdir().unwrap();
    let mut most = [0; 3];
    for round in 0..rounds(50) {
        let mut command = own_test("processes::child");
        command.env(DIR, dir.path());
        let mut child = Process::spawn(command);
        // A different moment each round.
        let first = child
            .lines(Duration::MAX)
            .filter(|line| line.contains("acknowledged "))
            .take(3 + round as usize % 17);
        most = max_acknowledged(first, most);
        child.kill();
        most = max_acknowledged(child.lines(Duration::MAX), most);
        let mut log = open(dir.path());
        let (purged, next, vote) = found(&mut log).await;
        assert!(
            next >= most[0] && vote >= most[1] && purged >= most[2],
            "round {round}: {most:?}, and {next} {vote} {purged}"
        );
        let entries = log.try_get_log_entries(..).await.unwrap();
        assert!(entries.into_iter().eq((purged..next).map(entry)), "round {round}");
    }
    assert!(most[0] > 100, "the rounds wrote nothing");
}

/// A small tmpfs, unmounted on drop.
struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    fn new(size: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"]).arg(dir.path());
        assert!(mount.status().unwrap().success(), "mounting a tmpfs needs the mount privilege");
        Self(dir)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn fill(&self, leave: usize) {
        let mut filler = File::options().create(true).append(true).open(self.path().join("filler")).unwrap();
        let piece = [7; 4096];
        while filler.write_all(&piece).is_ok() {}
        let len = filler.metadata().unwrap().len();
        filler.set_len(len.saturating_sub(leave as u64)).unwrap();
    }

    fn make_room(&self) {
        fs::remove_file(self.path().join("filler")).unwrap();
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let unmounted = Command::new("umount").arg("-l").arg(self.0.path()).status();
        assert!(unmounted.unwrap().success() || std::thread::panicking());
    }
}

/// Commands are rejected while space is low and accepted again afterwards, without a restart.
#[tokio::test]
async fn a_disk_that_fills_up_refuses_commands_and_takes_them_again_needs_mount() {
    let disk = SmallDisk::new("48m");
    let dir = tempfile::tempdir().unwrap();
    let mut setups = setups(&dir, &["a"]);
    setups[0].dir = disk.path().join("a");
    fs::create_dir_all(&setups[0].dir).unwrap();
    let config = Config { snapshot_after: 200, kept_after_snapshot: 20, ..Config::new("g") };
    let room = DiskSpace::of(disk.path(), 8 << 20);
    let group = start_in(&setups[0], &members(&setups), config, room).await.unwrap();
    let groups = [group];
    let mut done = 0;
    for round in 0..rounds(20) {
        disk.fill(1 << 20);
        let refused = leader(&groups).await.propose(add("x")).await.unwrap_err();
        assert!(matches!(refused, Error::NoRoom(_)), "round {round}: {refused}");
        disk.make_room();
        for _ in 0..5 {
            done += 1;
            assert_eq!(propose(&groups, &add("x")).await.sum, done, "round {round}");
        }
    }
    groups[0].stop().await;
}

/// A completely full disk stops the member. With space freed, it restarts with every acknowledged command.
#[tokio::test]
async fn a_full_disk_ends_a_member_which_loses_nothing_that_it_answered_needs_mount() {
    // Larger than the free space that opening requires.
    let disk = SmallDisk::new("64m");
    let dir = tempfile::tempdir().unwrap();
    let mut setups = setups(&dir, &["a"]);
    setups[0].dir = disk.path().join("a");
    fs::create_dir_all(&setups[0].dir).unwrap();
    let mut answered = 0;
    for round in 0..rounds(5) {
        let config = Config { snapshot_after: 200, kept_after_snapshot: 20, ..Config::new("g") };
        let group =
            start_in(&setups[0], &members(&setups), config.clone(), DiskSpace::endless()).await.unwrap();
        let group = leader(&[group]).await;
        let before = group.read(|ledger: &Ledger| ledger.count).await.unwrap();
        assert!(before >= answered, "round {round}: {answered} were acknowledged, but {before} are stored");
        answered = before;
        disk.fill(0);
        let error = loop {
            let mut command = add("x").to_vec();
            command.resize(20_000, b'x');
            match group.propose(command.into()).await {
                Ok(_) => answered += 1,
                Err(error) => break error,
            }
        };
        assert!(matches!(error, Error::Stopped(_)), "round {round}: {error}");
        assert!(matches!(group.propose(add("x")).await, Err(Error::Stopped(_))));
        group.stop().await;
        drop(group);
        // Opening fails before anything is modified.
        let refused = Storage::open(&setups[0].dir, Kind::Sled, &Options::default()).unwrap_err();
        assert!(matches!(refused, StoreError::Full { .. }), "round {round}: {refused}");
        disk.make_room();
    }
    assert!(answered > 0, "nothing was acknowledged");
}
