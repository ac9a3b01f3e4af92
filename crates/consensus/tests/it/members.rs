//! Tests of a real group: restarts, membership changes and incomplete storage.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{NodeId, Retry};
use consensus::files::MemoryFiles;
use consensus::{Config, DiskSpace, Error, Group, RaftRole, StartError, Storage, member_id};
use node::admin::Change;
use servers::Poll;

use crate::cluster::{
    Proposed, SOON, is_transient, leader, members, on_leader, propose, setups, start, start_in, start_on,
};
use crate::disk::{Disk, DiskMode};
use crate::ledger::{Ledger, add};
use crate::sim::eager;

fn node(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

async fn same(groups: &[Group<Ledger>], last: u64) {
    for group in groups {
        group.wait(SOON, |status| status.applied >= Some(last)).await.unwrap();
    }
    let states: Vec<Ledger> = groups.iter().map(|group| group.look(Ledger::clone)).collect();
    assert!(states.iter().all(|state| *state == states[0]), "members hold different states");
}

/// Returns the leader's last log index, which covers every acknowledged command.
async fn last_entry(groups: &[Group<Ledger>]) -> u64 {
    on_leader(groups, async |group| group.read(|_| ()).await.map(|()| group.status().last_entry.unwrap()))
        .await
}

/// Adds to an account whose sum is `before`, and returns the new sum.
async fn increment(groups: &[Group<Ledger>], account: &str, before: u64) -> u64 {
    let Proposed { sum, unknown } = propose(groups, &add(account)).await;
    assert!((before + 1..=before + 1 + unknown).contains(&sum), "{sum} after {before}, {unknown} unknown");
    sum
}

/// Removes a member, unless an attempt with an unknown outcome has done so.
async fn ensure_removed(group: &Group<Ledger>, name: &str) -> Result<(), Error> {
    match group.remove(&node(name)).await {
        Err(Error::Refused(why)) if why.contains("is not a member") => Ok(()),
        outcome => outcome,
    }
}

async fn follower_names_the_leader(groups: &[Group<Ledger>]) {
    let redirected = async || {
        let name = leader(groups).await.status().node;
        let follower = groups.iter().find(|group| group.status().node != name).unwrap();
        match follower.propose(add("x")).await {
            Err(Error::NotLeader { leader: Some(named) }) if named.node == name => Ok(()),
            other => Err(other),
        }
    };
    Poll::every_ms(10).until("a follower names the leader", redirected).await;
}

/// Acknowledged commands reach all members and survive a full restart.
#[tokio::test]
async fn group_survives_restarts_and_member_changes() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a", "b", "c", "d"]);
    let founders = members(&setups[..3]);
    let config = Config::new("g");
    let mut groups = Vec::new();
    for setup in &setups[..3] {
        groups.push(start(setup, &founders, config.clone()).await.unwrap());
    }
    propose(&groups, &add("first")).await;
    let before = groups[0].status().last_entry.unwrap();

    // Concurrent proposals are batched.
    let propose_one = |n: u64| {
        let groups = groups.clone();
        tokio::spawn(async move { propose(&groups, &add(&format!("account-{}", n % 10))).await })
    };
    let mut answers = Vec::new();
    for task in (0..500).map(propose_one).collect::<Vec<_>>() {
        answers.push(task.await.unwrap());
    }
    let sum_max = 50 + answers.iter().map(|answer| answer.unknown).sum::<u64>();
    assert!(answers.iter().all(|answer| (1..=sum_max).contains(&answer.sum)));
    let entries = last_entry(&groups).await - before;
    assert!(entries < 100, "500 commands took {entries} entries");

    let sum = on_leader(&groups, async |group| group.read(|ledger| ledger.sums["account-3"]).await).await;
    assert!((50..=sum_max).contains(&sum), "{sum} is not in 50..={sum_max}");
    same(&groups, before + entries).await;
    follower_names_the_leader(&groups).await;

    // Restart all members.
    for group in groups.drain(..) {
        group.stop().await;
        assert_eq!(group.status().part, RaftRole::Stopped);
    }
    for setup in &setups[..3] {
        groups.push(start(setup, &founders, config.clone()).await.unwrap());
    }
    let sum = increment(&groups, "account-3", sum).await;

    // Add a member, transfer leadership to it, and remove another. The new one goes first, because `leader`
    // queries the first member.
    groups.push(start(&setups[3], &[], config.clone()).await.unwrap());
    on_leader(&groups, async |group| group.add(setups[3].member.clone()).await).await;
    groups.reverse();
    let added = &groups[0];
    on_leader(&groups, async |group| {
        group.transfer(&node("d")).await?;
        ensure_removed(added, "a").await
    })
    .await;
    assert!(matches!(added.remove(&node("a")).await, Err(Error::Refused(_))));

    increment(&groups, "account-3", sum).await;
    assert_eq!(added.status().members.len(), 3);
    same(&groups[..3], last_entry(&groups).await).await;
    for group in groups {
        group.stop().await;
    }
}

/// A purged log is unusable without its snapshot.
#[tokio::test]
async fn missing_or_damaged_snapshot_fails_start() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a"]);
    let founders = members(&setups);
    let config = eager(Config::new("g"));
    let group = start(&setups[0], &founders, config.clone()).await.unwrap();
    let group = leader(&[group]).await;
    for n in 0..100 {
        group.propose(add(&n.to_string())).await.unwrap();
    }
    group.wait(SOON, |status| status.purged > Some(10)).await.unwrap();
    group.stop().await;
    drop(group);
    let snapshots = setups[0].dir.join("snapshots");
    let path = fs::read_dir(&snapshots).unwrap().next().unwrap().unwrap().path();
    let whole = fs::read(&path).unwrap();
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    fs::write(&path, damaged).unwrap();
    let refused = start(&setups[0], &founders, config.clone()).await.unwrap_err();
    assert!(
        matches!(refused, StartError::Snapshot(_)) && refused.to_string().contains("at byte"),
        "{refused}"
    );
    fs::remove_file(&path).unwrap();
    let refused = start(&setups[0], &founders, config.clone()).await.unwrap_err();
    assert!(matches!(refused, StartError::Hole { .. }), "{refused}");
    fs::write(&path, whole).unwrap();
    let group = start(&setups[0], &founders, config).await.unwrap();
    let group = leader(&[group]).await;
    assert_eq!(group.propose(add("5")).await.unwrap(), 2);
    group.stop().await;
}

#[tokio::test]
async fn low_disk_space_rejects_commands_until_freed() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a"]);
    let free = Arc::new(AtomicU64::new(1_000));
    let reported = free.clone();
    let room = DiskSpace::told(move || Some(reported.load(Ordering::Relaxed)), 500);
    let group = start_in(&setups[0], &members(&setups), Config::new("g"), room).await.unwrap();
    let group = leader(&[group]).await;
    assert_eq!(group.propose(add("x")).await.unwrap(), 1);
    free.store(499, Ordering::Relaxed);
    let refused = group.propose(add("x")).await.unwrap_err();
    assert!(matches!((&refused, refused.retry()), (Error::NoRoom(_), Retry::After(_))), "{refused}");
    free.store(500, Ordering::Relaxed);
    assert_eq!(group.propose(add("x")).await.unwrap(), 2);
    let large = group.propose(vec![0; 600 * 1024].into()).await;
    assert!(matches!(large, Err(Error::TooLarge { .. })), "{large:?}");
    group.stop().await;
}

#[tokio::test]
async fn invalid_founders_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a", "b"]);
    let refused = start(&setups[0], &members(&setups[1..]), Config::new("g")).await.unwrap_err();
    assert!(refused.to_string().contains("a is not among the members"), "{refused}");
    let twice = [setups[0].member.clone(), setups[0].member.clone()];
    let refused = start(&setups[0], &twice, Config::new("g")).await.unwrap_err();
    assert!(refused.to_string().contains("hash to the same member ID"), "{refused}");
}

/// The learner's disk is full, so `add` would wait ten minutes.
#[tokio::test]
async fn lagging_learner_blocks_no_other_change() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a", "full", "c"]);
    let first = leader(&[start(&setups[0], &members(&setups[..1]), Config::new("g")).await.unwrap()]).await;
    first.propose(add("x")).await.unwrap();
    let _full = start_in(&setups[1], &[], Config::new("g"), DiskSpace::told(|| Some(0), 500)).await.unwrap();
    let voters = [first.clone(), start(&setups[2], &[], Config::new("g")).await.unwrap()];
    let term = first.status().term;
    let meanwhile = async {
        first.wait(SOON, |status| status.members.len() == 2).await.unwrap();
        on_leader(&voters, async |group| group.add(setups[2].member.clone()).await).await;
        on_leader(&voters, async |group| ensure_removed(group, "full").await).await;
    };
    let both = async { tokio::join!(first.add(setups[1].member.clone()), meanwhile) };
    let (added, ()) = tokio::time::timeout(SOON, Box::pin(both)).await.unwrap();

    let status = leader(&voters).await.status();
    match added.unwrap_err() {
        Error::Refused(why) if why.contains("was removed") => {}
        // An election also ends the wait.
        error => assert!(status.term > term && is_transient(&error), "{error}"),
    }
    assert_eq!(status.members.iter().map(|seen| seen.voter).collect::<Vec<_>>(), [true, true]);
}

/// A directory blocks the snapshot's path, which has the effect of a crash before publishing.
#[tokio::test]
async fn log_is_not_purged_before_snapshot_is_durable() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a", "b"]);
    let config = Config { kept_after_snapshot: 0, ..Config::new("g") };
    let first = leader(&[start(&setups[0], &members(&setups[..1]), config.clone()).await.unwrap()]).await;
    first.propose(add("x")).await.unwrap();
    first.snapshot().await.unwrap();
    first.wait(SOON, |status| status.purged.is_some()).await.unwrap();
    let second = start(&setups[1], &[], config.clone()).await.unwrap();
    let name = fs::read_dir(setups[0].dir.join("snapshots")).unwrap().next().unwrap().unwrap().file_name();
    let obstacle = setups[1].dir.join("snapshots").join(name);
    fs::create_dir(&obstacle).unwrap();
    tokio::select! {
        biased;
        stopped = second.wait(SOON, |status| status.part == RaftRole::Stopped) => drop(stopped.unwrap()),
        added = first.add(setups[1].member.clone()) => panic!("{added:?}"),
    }
    second.stop().await;
    drop(second);
    fs::remove_dir(obstacle).unwrap();
    let second = start(&setups[1], &[], config).await.unwrap();
    second.wait(SOON, |status| status.applied >= first.status().last_entry).await.unwrap();
}

#[tokio::test]
async fn new_member_receives_a_snapshot_of_several_chunks() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a", "b"]);
    let config = Config { kept_after_snapshot: 0, ..Config::new("g") };
    let groups = [start(&setups[0], &members(&setups[..1]), config.clone()).await.unwrap()];
    for account in ["x", "y", "z"] {
        propose(&groups, &add(&account.repeat(400_000))).await;
    }
    groups[0].snapshot().await.unwrap();
    let purged = groups[0].wait(SOON, |status| status.purged.is_some()).await.unwrap().purged;

    let newcomer = start(&setups[1], &[], config).await.unwrap();
    on_leader(&groups, async |leader| leader.add(setups[1].member.clone()).await).await;
    newcomer.wait(SOON, |status| status.snapshot >= purged).await.unwrap();
    assert!(newcomer.look(Ledger::clone) == groups[0].look(Ledger::clone));
}

/// A second one would remove the file that an operator is about to copy.
#[tokio::test]
async fn operator_gets_the_same_snapshot_if_nothing_changed() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a"]);
    let groups = [start(&setups[0], &members(&setups), Config::new("g")).await.unwrap()];
    propose(&groups, &add("x")).await;
    groups[0].wait(SOON, |status| status.applied == status.last_entry).await.unwrap();
    let file = async || groups[0].operate(Change::Snapshot).await.unwrap()["snapshot_file"].to_string();
    let first = file().await;
    assert_eq!(file().await, first);

    // Each snapshot that is built gets a number, which is the end of its ID.
    propose(&groups, &add("x")).await;
    let applied = groups[0].wait(SOON, |status| status.applied == status.last_entry).await.unwrap().applied;
    let id = format!("{}-{:x}-1", applied.unwrap(), member_id(&node("a")));
    assert!(file().await.contains(&base::hash::bytes(id.as_bytes()).to_string()));
}

/// The followers commit without it, so only its replacement shows that the group has lost a member.
#[tokio::test]
async fn leader_with_a_hung_disk_is_replaced_and_reported() {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a", "b", "c"]);
    let disk = Disk::new(DiskMode::Healthy);
    let storage = Storage {
        store: disk.clone(),
        files: Arc::new(MemoryFiles::default()),
        room: DiskSpace::endless(),
        path: "/a".into(),
    };
    let mut groups = vec![start_on(&setups[0], &members(&setups), Config::new("g"), storage).await.unwrap()];
    for setup in &setups[1..] {
        groups.push(start(setup, &members(&setups), Config::new("g")).await.unwrap());
    }
    on_leader(&groups, async |leader| leader.transfer(&node("a")).await).await;
    propose(&groups, &add("x")).await;

    disk.set(DiskMode::Stuck);
    let committed = tokio::time::timeout(SOON, propose(&groups, &add("y"))).await;
    let is_reported = || groups[1..].iter().any(|group| group.health().silent == ["a"]);
    let reported =
        tokio::time::timeout(SOON, Poll::every_ms(50).until("a is silent", async || is_reported())).await;

    disk.set(DiskMode::Healthy);
    committed.unwrap();
    reported.unwrap();
    propose(&groups, &add("z")).await;
}
