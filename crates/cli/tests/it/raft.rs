//! Operator commands on a Raft group of service manager processes.

use std::path::Path;

use node::config::NodeConfig;
use node::config::Time;
use serde_json::Value;
use servers::Poll;
use servers::cluster::{Layout, Member, Node, Role, get};

use crate::process::{PATIENCE, free_addr, linkstead, output};

const POLL: Poll = Poll::every_ms(10);

/// One service manager.
struct Manager {
    member: Member,
    node: Node,
}

impl Manager {
    fn start(dir: &Path, member: &Member, founders: &[Member]) -> Self {
        let spec = Layout::insecure(Vec::new()).raft_member(Role::ServiceManager, member, founders, dir);
        let node = spec.spawn(linkstead(&["service-manager", "--profile", "dev"])).ready();
        Self { member: member.clone(), node }
    }

    fn name(&self) -> &str {
        &self.member.name
    }

    fn ops(&self) -> &str {
        &self.node.ops
    }
}

fn raft(args: &[&str]) -> (i32, Value, String) {
    let (code, out, err) = output(&[&["raft"], args, &["--json"]].concat());
    (code, serde_json::from_str(&out).unwrap_or_default(), err)
}

/// Polls the members and returns the leader's index.
fn leader(members: &[Manager]) -> usize {
    let leads = |member: &Manager| {
        let (_, status, _) = raft(&["status", "--ops", member.ops()]);
        status["part"] == "leader" && status["leader"] == member.name()
    };
    POLL.blocking_until("a leader is elected", || members.iter().position(leads))
}

/// Repeats a change on the current leader until it succeeds, and returns that member's status. A stall of the
/// machine can depose a leader at any time, which may leave the outcome unknown.
fn change(members: &[Manager], args: &[&str]) -> Value {
    let mut maybe_done = false;
    POLL.blocking_until(&format!("{args:?} succeeds"), || {
        let ops = members[leader(members)].ops();
        let (code, status, err) = raft(&[args, &["--ops", ops]].concat());
        if code == 0 {
            return Ok(status);
        }
        if maybe_done && err.contains("is not a member") {
            return Ok(raft(&["status", "--ops", ops]).1);
        }

        assert_eq!(code, 3, "{err}");
        maybe_done |= err.contains("the outcome is unknown");
        Err(err)
    })
}

/// Checks that a follower refuses a command and names the leader, which it cannot do during an election.
fn follower_refuses(members: &[Manager], args: &[&str]) {
    POLL.blocking_until(&format!("a follower refuses {args:?}"), || {
        let at = leader(members);
        let follower = &members[(at + 1) % members.len()];
        let (code, _, err) = output(&[args, &["--ops", follower.ops()]].concat());
        if code == 3 && err.contains(members[at].name()) { Ok(()) } else { Err((code, err)) }
    });
}

/// A node that joins by any of these, and leaves again: its epoch.
async fn epoch_by(members: &[Manager]) -> u64 {
    let config = node::config::NodeConfig::default();
    let cancel = tokio_util::sync::CancellationToken::new();
    let node_config = NodeConfig {
        cluster: config.cluster.clone(),
        host: "here".to_owned(),
        service_manager: members.iter().map(|manager| manager.member.addr.clone()).collect(),
        ..NodeConfig::default()
    };
    let reconnect = net::dial::Backoff::new(Time::millis(10).0, Time::millis(200).0, 1);
    let join = node::Join {
        reconnect,
        ..node::Join::new(
            &node_config,
            base::NodeId::new("game-1").unwrap(),
            "provider",
            String::new(),
            net::Security::Insecure,
        )
    };
    let service_manager = node::discovery::join(join, cancel);
    let epoch = tokio::time::timeout(PATIENCE, service_manager.epoch())
        .await
        .expect("the node was not admitted")
        .unwrap();
    service_manager.leave().await;
    epoch.0
}

/// Transfers leadership, replaces a lost member, and restores a new group from the last survivor.
#[tokio::test(flavor = "multi_thread")]
async fn raft_commands_maintain_a_service_manager_group() {
    let dir = tempfile::tempdir().unwrap();
    let founders = Member::several("directory", 3);
    let mut members: Vec<Manager> =
        founders.iter().map(|member| Manager::start(dir.path(), member, &founders)).collect();
    let first = leader(&members);
    let epoch = epoch_by(&members).await;

    // Only the leader accepts changes; a follower names the leader.
    let next = (first + 1) % 3;
    let transfer = ["raft", "transfer", members[next].name()];
    follower_refuses(&members, &transfer);
    follower_refuses(&members, &["topology"]);
    assert_eq!(change(&members, &transfer[1..])["leader"], members[next].name());

    // A machine is lost and another one takes its place.
    let lost = members.remove(first);
    let name = lost.name().to_owned();
    drop(lost);
    let exported = async || {
        let (_, metrics) = get(members[leader(&members)].ops(), "/metrics").await.unwrap();
        metrics.contains("linkstead_raft_members_silent{group=\"directory\"} 1")
    };
    POLL.until("the leader counts a silent member", exported).await;
    POLL.blocking_until("only the lost member is silent", || {
        let (_, out, _) = output(&["raft", "status", "--ops", members[leader(&members)].ops()]);
        let silent: Vec<&str> = out.lines().filter(|line| line.contains("SILENT")).collect();
        if matches!(silent[..], [line] if line.starts_with(&name)) { Ok(()) } else { Err(out) }
    });

    members.push(Manager::start(dir.path(), &Member::new("directory-4", free_addr(), free_addr()), &[]));
    let member_entry = members[2].member.entry();
    let status = change(&members, &["add", &member_entry]);
    assert_eq!(status["members"].as_array().map(Vec::len), Some(4), "{status}");
    let status = change(&members, &["remove", &name]);
    assert_eq!(status["members"].as_array().map(Vec::len), Some(3), "{status}");
    let listed = status["members"].as_array().unwrap().iter().map(|member| member["node"].as_str());
    assert!(listed.is_sorted(), "{status}");
    let second = epoch_by(&members).await;
    assert!(second > epoch);

    // Two members are lost at once. A new group starts from the survivor's data directory or from a snapshot.
    let copy = dir.path().join("copy");
    let at = leader(&members);
    let (code, written, err) = raft(&["snapshot", copy.to_str().unwrap(), "--ops", members[at].ops()]);
    assert!(code == 0 && written["file"] == copy.to_str().unwrap(), "{err}");
    let left = members.remove(0);
    let old = dir.path().join(left.name());
    members.clear();
    left.node.shows("/metrics", "linkstead_raft_leaderless{group=\"directory\"} 1").await;
    let (_, out, _) = output(&["raft", "status", "--ops", left.ops()]);
    assert!(out.contains("no leader"), "{out}");
    drop(left);
    for (from, name) in [(old, "directory-5"), (copy, "directory-6")] {
        let member = Member::new(name, free_addr(), free_addr());
        let (to, member_entry) = (dir.path().join(name), member.entry());
        let restore = ["restore", from.to_str().unwrap(), to.to_str().unwrap(), "--member", &member_entry];
        let (code, _, err) = raft(&restore);
        assert_eq!(code, 0, "{err}");
        let (code, _, err) = raft(&restore);
        assert!(code == 2 && err.contains("is not empty"), "{err}");
        let alone = [Manager::start(dir.path(), &member, &[])];
        assert_eq!(leader(&alone), 0);
        assert!(epoch_by(&alone).await > second);
    }
}
