//! Operator commands on a Raft group of service manager processes.

use std::path::Path;

use node::config::NodeConfig;
use node::config::Time;
use serde_json::Value;

use crate::process::{PATIENCE, Process, free_addr, linkstead, output};

/// One service manager.
struct Member {
    name: String,
    /// Its service, Raft and ops addresses.
    at: [String; 3],
    process: Process,
}

impl Member {
    fn start(dir: &Path, name: &str, at: [String; 3], members: &str) -> Self {
        let [listen, raft, ops] = &at;
        let data_dir = dir.join(name);
        let sets = [
            format!("node.id={name}"),
            format!("node.ops={ops}"),
            "node.insecure=true".to_owned(),
            format!("service_manager.listen={listen}"),
            "service_manager.store=raft".to_owned(),
            format!("service_manager.raft.listen={raft}"),
            format!("service_manager.raft.data_dir={}", data_dir.display()),
            format!("service_manager.raft.members=[{members}]"),
        ];
        let mut args = vec!["service-manager", "--profile", "dev"];
        sets.iter().for_each(|set| args.extend(["--set", set]));
        let mut process = Process::spawn(linkstead(&args));
        process.wait_for("service-manager ready");
        Self { name: name.to_owned(), at, process }
    }

    fn member_entry(&self) -> String {
        format!("{}={}", self.name, self.at[1])
    }

    fn ops(&self) -> &str {
        &self.at[2]
    }

    fn kill(mut self) {
        self.process.signal("KILL");
        self.process.end();
    }
}

fn addresses() -> [String; 3] {
    [free_addr(), free_addr(), free_addr()]
}

fn raft(args: &[&str]) -> (i32, Value, String) {
    let (code, out, err) = output(&[&["raft"], args, &["--json"]].concat());
    (code, serde_json::from_str(&out).unwrap_or_default(), err)
}

/// Polls the members and returns the leader's index.
async fn leader(members: &[Member]) -> usize {
    let leads = async {
        loop {
            for (at, member) in members.iter().enumerate() {
                let (_, status, _) = raft(&["status", "--ops", member.ops()]);
                if status["part"] == "leader" && status["leader"] == member.name.as_str() {
                    return at;
                }
            }
        }
    };
    tokio::time::timeout(PATIENCE, leads).await.expect("no leader was elected")
}

/// Asks a member for its metrics until they have this line.
async fn shows(member: &Member, line: &str) {
    let shown = async { while !super::up::get(member.ops(), "/metrics").await.1.contains(line) {} };
    tokio::time::timeout(PATIENCE, shown)
        .await
        .unwrap_or_else(|_| panic!("{} never reported {line}", member.name));
}

/// A node that joins by any of these, and leaves again: its epoch.
async fn epoch_by(members: &[Member]) -> u64 {
    let config = node::config::NodeConfig::default();
    let cancel = tokio_util::sync::CancellationToken::new();
    let node_config = NodeConfig {
        cluster: config.cluster.clone(),
        host: "here".to_owned(),
        directory: members.iter().map(|member| member.at[0].clone()).collect(),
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
    let names = ["directory-1", "directory-2", "directory-3"];
    let addresses = names.map(|_| addresses());
    let all: Vec<String> =
        names.iter().zip(&addresses).map(|(name, at)| format!("\"{name}={}\"", at[1])).collect();
    let all = all.join(",");
    let mut members: Vec<Member> = names
        .into_iter()
        .zip(addresses)
        .map(|(name, at)| Member::start(dir.path(), name, at, &all))
        .collect();
    let first = leader(&members).await;
    let epoch = epoch_by(&members).await;

    // Only the leader accepts changes; a follower names the leader.
    let next = (first + 1) % 3;
    let (code, _, err) = raft(&["transfer", &members[next].name, "--ops", members[next].ops()]);
    assert!(code == 3 && err.contains(&members[first].name), "{err}");
    let (code, _, err) = output(&["topology", "--ops", members[next].ops()]);
    assert!(code == 3 && err.contains(&members[first].name), "an empty list would be a lie: {err}");
    let (code, _, err) = raft(&["transfer", &members[next].name, "--ops", members[first].ops()]);
    assert_eq!(code, 0, "{err}");
    assert_eq!(leader(&members).await, next);

    // A machine is lost and another one takes its place.
    let lost = members.remove(first);
    let name = lost.name.clone();
    lost.kill();
    let at = leader(&members).await;
    shows(&members[at], "linkstead_raft_members_silent{group=\"directory\"} 1").await;
    let (_, out, _) = output(&["raft", "status", "--ops", members[at].ops()]);
    let silent: Vec<&str> = out.lines().filter(|line| line.contains("SILENT")).collect();
    assert!(matches!(silent[..], [line] if line.starts_with(&name)), "{out}");
    members.push(Member::start(dir.path(), "directory-4", self::addresses(), ""));
    let member_entry = members[2].member_entry();
    let (code, status, err) = raft(&["add", &member_entry, "--ops", members[at].ops()]);
    assert_eq!((code, status["members"].as_array().map(Vec::len)), (0, Some(4)), "{err}");
    let (code, status, err) = raft(&["remove", &name, "--ops", members[at].ops()]);
    assert_eq!((code, status["members"].as_array().map(Vec::len)), (0, Some(3)), "{err}");
    let listed = status["members"].as_array().unwrap().iter().map(|member| member["node"].as_str());
    assert!(listed.is_sorted(), "{status}");
    let second = epoch_by(&members).await;
    assert!(second > epoch);

    // Two members are lost at once. A new group starts from the survivor's data directory or from a snapshot.
    let copy = dir.path().join("copy");
    let at = leader(&members).await;
    let (code, written, err) = raft(&["snapshot", copy.to_str().unwrap(), "--ops", members[at].ops()]);
    assert!(code == 0 && written["file"] == copy.to_str().unwrap(), "{err}");
    let left = members.remove(0);
    let old = dir.path().join(&left.name);
    members.drain(..).for_each(Member::kill);
    shows(&left, "linkstead_raft_leaderless{group=\"directory\"} 1").await;
    let (_, out, _) = output(&["raft", "status", "--ops", left.ops()]);
    assert!(out.contains("no leader"), "{out}");
    left.kill();
    for (from, name) in [(old, "directory-5"), (copy, "directory-6")] {
        let at = self::addresses();
        let (to, member_entry) = (dir.path().join(name), format!("{name}={}", at[1]));
        let restore = ["restore", from.to_str().unwrap(), to.to_str().unwrap(), "--member", &member_entry];
        let (code, _, err) = raft(&restore);
        assert_eq!(code, 0, "{err}");
        let (code, _, err) = raft(&restore);
        assert!(code == 2 && err.contains("is not empty"), "{err}");
        let alone = [Member::start(dir.path(), name, at, "")];
        assert_eq!(leader(&alone).await, 0);
        assert!(epoch_by(&alone).await > second);
    }
}
