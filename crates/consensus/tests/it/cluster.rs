//! Helpers that run members as in production: threads, loopback sockets and sled.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use bytes::Bytes;
use consensus::files::Folder;
use consensus::{Config, DiskSpace, Env, Error, Group, LogError, Member, StartError, Storage};
use net::hello::Role;
use net::{Network, Security};
use node::Placement;
use servers::Poll;
use store::{Kind, Options};
use tempfile::TempDir;

use crate::ledger::Ledger;

pub const SOON: Duration = Duration::from_secs(20);

/// A member's identity, data directory and address.
pub struct MemberSetup {
    pub member: Member,
    pub dir: PathBuf,
    pub listen: SocketAddr,
}

/// Allocates a directory and a free port for each name.
pub fn setups(dir: &TempDir, names: &[&str]) -> Vec<MemberSetup> {
    let setup = |name: &&str| {
        let listen = net::port::reserve().unwrap();
        let member = Member { node: (*name).to_owned(), address: listen.to_string() };
        MemberSetup { member, dir: dir.path().join(name), listen }
    };
    names.iter().map(setup).collect()
}

pub fn members(setups: &[MemberSetup]) -> Vec<Member> {
    setups.iter().map(|setup| setup.member.clone()).collect()
}

fn storage(dir: &Path, room: DiskSpace) -> Result<Storage, LogError> {
    let opened = store::open(&dir.join("log"), Kind::Sled, &Options::default())?;
    let files = Arc::new(Folder::new(dir.join("snapshots")).unwrap());
    Ok(Storage { store: opened.store, files, room, path: dir.to_owned() })
}

pub async fn start(
    setup: &MemberSetup,
    founders: &[Member],
    config: Config,
) -> Result<Group<Ledger>, StartError> {
    start_in(setup, founders, config, DiskSpace::endless()).await
}

pub async fn start_in(
    setup: &MemberSetup,
    founders: &[Member],
    config: Config,
    room: DiskSpace,
) -> Result<Group<Ledger>, StartError> {
    start_on(setup, founders, config, storage(&setup.dir, room)?).await
}

pub async fn start_on(
    setup: &MemberSetup,
    founders: &[Member],
    config: Config,
    storage: Storage,
) -> Result<Group<Ledger>, StartError> {
    let env = Env {
        net: Network::tcp(),
        home: Placement::Threads,
        cluster: "c".into(),
        node: NodeId::new(&setup.member.node).unwrap(),
        role: Role::Arbiter,
        security: Security::Insecure,
        listen: setup.listen,
        founders: founders.to_vec(),
        storage,
    };
    Group::start(config, env, Ledger::default()).await
}

/// Waits for a leader.
pub async fn leader(groups: &[Group<Ledger>]) -> Group<Ledger> {
    loop {
        let seen = groups[0].wait(SOON, |status| status.leader.is_some()).await.unwrap();
        let leader = &seen.leader.as_ref().unwrap().node;
        let group = groups.iter().find(|group| group.status().node == *leader).unwrap();

        // The leader may learn of its election later than the followers. A restarted follower at first names the
        // leader of its stored vote, which need not win again.
        tokio::select! {
            Ok(_) = group.wait(SOON, |status| status.leader == seen.leader) => return group.clone(),
            Ok(_) = groups[0].wait(SOON, |status| status.leader != seen.leader) => {}
            else => panic!("{leader} does not lead: {:?}", group.status()),
        }
    }
}

/// An acknowledged command.
pub struct Proposed {
    pub sum: u64,
    /// Earlier attempts with an unknown outcome, each of which may have been applied too.
    pub unknown: u64,
}

/// Proposes until a leader acknowledges the command.
pub async fn propose(groups: &[Group<Ledger>], command: &Bytes) -> Proposed {
    let mut unknown = 0;
    loop {
        let group = leader(groups).await;
        match group.propose(command.clone()).await {
            Ok(sum) => return Proposed { sum, unknown },
            Err(Error::Unknown) => unknown += 1,
            Err(error) => assert!(is_transient(&error), "{error}"),
        }

        // Wait for its status to change.
        let known = group.status();
        drop(group.wait(Duration::from_millis(500), |status| *status != known).await);
    }
}

/// Repeats an idempotent operation on the current leader until it succeeds. On the real clock, a stall of the
/// machine can depose a leader at any time.
pub async fn on_leader<T>(
    groups: &[Group<Ledger>],
    operation: impl AsyncFn(&Group<Ledger>) -> Result<T, Error>,
) -> T {
    let attempt = async || {
        let group = leader(groups).await;
        Box::pin(operation(&group)).await.inspect_err(|error| assert!(is_transient(error), "{error}"))
    };
    Poll::every_ms(10).until("a leader completes the operation", attempt).await
}

/// Returns whether an election or a slow member can cause this error.
pub fn is_transient(error: &Error) -> bool {
    let slow_member =
        ["failed to reach", "has not caught up", "too far behind", "failed to start an election"];
    match error {
        Error::NotLeader { .. } | Error::NoQuorum | Error::Busy | Error::Unknown => true,
        Error::Refused(why) => slow_member.iter().any(|text| why.contains(*text)),
        _ => false,
    }
}
