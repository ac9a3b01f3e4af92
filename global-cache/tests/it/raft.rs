//! A Raft group of three global cache nodes, in virtual time: on the real clock, a stall deposes the leader.

use std::time::Duration;

use base::{Epoch, NodeId};
use global_cache::Config;
use global_cache::config::{Grants, Mode};
use global_cache::server::{self, Env, Server};
use net::Security;
use node::config::RaftConfig;
use servers::paused;
use wire::cache::{self, message, mode};

use crate::world::{Provider, Received, config, within};

const REDIAL_DELAY: Duration = Duration::from_millis(10);

struct RaftGroup {
    all: Vec<Option<Server>>,
    _dir: tempfile::TempDir,
}

impl RaftGroup {
    async fn start(grants: Grants) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let free = || net::port::reserve().unwrap();
        let addresses: Vec<_> = (1..=3).map(|number| (format!("arbiter-{number}"), free())).collect();
        let members: Vec<String> = addresses.iter().map(|(node, at)| format!("{node}={at}")).collect();
        let mut all = Vec::new();
        for (node, at) in addresses {
            let raft =
                RaftConfig { listen: Some(at), data_dir: dir.path().join(&node), members: members.clone() };
            let config = Config { mode: Mode::Raft, grants, raft, ..config() };
            let node = NodeId::new(&node).unwrap();
            let env = Env { cluster: "test".into(), node, epoch: Epoch(7), security: Security::Insecure };
            all.push(Some(server::start(&config, env).await.unwrap()));
        }
        Self { all, _dir: dir }
    }

    /// Tries each node in turn until the login succeeds, and returns that node's index.
    async fn join(&self, node: &str) -> (usize, Provider, message::Welcome) {
        let trying = async {
            for at in (0..self.all.len()).cycle() {
                let Some(global_cache) = &self.all[at] else { continue };
                let provider = Provider::dial(global_cache, node, 1).await;
                if let Ok(welcome) = provider.login(Vec::new()).await {
                    return (at, provider, welcome);
                }
                // Sleep: lets virtual time advance.
                tokio::time::sleep(REDIAL_DELAY).await;
            }
            unreachable!("it goes round for ever")
        };
        tokio::time::timeout(Duration::from_secs(30), trying).await.expect("no leader was elected")
    }

    async fn lose(&mut self, at: usize) {
        self.all[at].take().unwrap().stop().await;
    }
}

/// Holds: Z-62.
#[test]
fn replicated_grants_survive_failover() {
    paused(async {
        let mut raft_group = RaftGroup::start(Grants::Replicated).await;
        let (leader, mut a, before) = raft_group.join("game-1").await;
        let held = a.modify(1, b"role/1").await;
        raft_group.lose(leader).await;
        let (next, mut a, after) = raft_group.join("game-1").await;
        assert_ne!(next, leader);
        assert_eq!((after.fresh, after.epoch, after.session), (false, before.epoch, before.session));
        let (_, mut b, _) = raft_group.join("game-2").await;
        b.ask(9, mode::SHARE, 0, b"role/1");
        let Received::Reduce(reduce) = a.recv().await else { panic!("expected a Reduce") };
        assert_eq!(reduce.seq, held.seq);
        a.reduced(b"role/1", reduce.seq, mode::SHARE, 40);
        let granted = b.granted().await;
        assert!(granted.seq > held.seq && granted.version_min == 40, "{granted:?}");
    });
}

#[test]
fn reclaim_mode_skips_the_grace_period() {
    paused(async {
        let mut raft_group = RaftGroup::start(Grants::Reclaim).await;
        let (leader, mut a, before) = raft_group.join("game-1").await;
        a.modify(1, b"role/1").await;
        raft_group.lose(leader).await;
        let (_, mut a, after) = raft_group.join("game-1").await;
        assert!(after.fresh && after.epoch > before.epoch);
        let held = cache::Held { record: cache::record(b"role/1"), mode: mode::MODIFY, seq: 0 };
        a.link.notice(cache::REASSERT, &[], &held.encode()).unwrap();
        let Received::Held(held) = a.recv().await else { panic!("expected a reassert response") };
        assert!(held.seq > 0);
        a.link.notice(cache::REASSERT, &[], &[]).unwrap();
        // This follows the empty REASSERT on the same connection, so it is granted at once.
        assert_eq!(a.modify(2, b"role/2").await.mode, mode::MODIFY);
    });
}

#[test]
fn followers_send_providers_to_the_leader() {
    paused(async {
        let raft_group = RaftGroup::start(Grants::Replicated).await;
        let (leader, ..) = raft_group.join("game-1").await;
        let address = raft_group.all[leader].as_ref().unwrap().addr.to_string();
        for follower in (0..3).filter(|at| *at != leader) {
            let follower = raft_group.all[follower].as_ref().unwrap();
            // The follower may learn the leader slightly later.
            let redirected = async {
                loop {
                    let sent_on = Provider::dial(follower, "game-2", 1).await;
                    let why = sent_on.ended.await.unwrap();
                    if why.contains(&address) {
                        return;
                    }
                    assert!(why.contains("NOT_LEADER"), "{why}");
                    // Sleep: lets virtual time advance.
                    tokio::time::sleep(REDIAL_DELAY).await;
                }
            };
            within(redirected).await;
        }
    });
}

#[test]
fn leader_relays_a_passed_value() {
    paused(async {
        let raft_group = RaftGroup::start(Grants::Replicated).await;
        let (_, mut a, _) = raft_group.join("game-1").await;
        let (_, mut b, _) = raft_group.join("game-2").await;
        let held = a.modify(1, b"role/1").await;
        b.ask(9, mode::MODIFY, 0, b"role/1");
        assert!(matches!(a.recv().await, Received::Reduce(_)));
        a.pass(b"role/1", held.seq, b"value");
        assert_eq!(b.granted_value().await, b"value");
    });
}
