//! A Raft group of three service managers.

use std::ops::Range;
use std::time::Duration;

use node::config::RaftConfig;
use node::discovery::{Claim, ClaimError, IdsError};
use service_manager::ServiceManagerConfig;
use service_manager::config::StoreKind;

use crate::world::{LIMIT, Node, Server, config, join_at, until};

struct RaftGroup {
    all: Vec<Option<Server>>,
    _dir: tempfile::TempDir,
}

impl RaftGroup {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let free = || net::port::reserve().unwrap();
        let addresses: Vec<_> = (1..=3).map(|number| (format!("directory-{number}"), free())).collect();
        let members: Vec<String> = addresses.iter().map(|(node, at)| format!("{node}={at}")).collect();
        let mut all = Vec::new();
        for (node, at) in addresses {
            let raft =
                RaftConfig { listen: Some(at), data_dir: dir.path().join(&node), members: members.clone() };
            let config =
                ServiceManagerConfig { store: Some(StoreKind::Raft), raft, ..config(Duration::from_secs(2)) };
            all.push(Some(Server::start_as(&node, free(), config).await));
        }
        Self { all, _dir: dir }
    }

    fn join(&self, node: &str) -> Node {
        let all = self.all.iter().flatten().map(|server| server.addr.to_string()).collect();
        join_at(all, node, "hostA", "linkstead")
    }

    /// Kills the leader, as found through the ops ports.
    async fn lose_the_leader(&mut self) {
        let leads = async {
            loop {
                for (at, server) in self.all.iter().enumerate() {
                    let Some(server) = server else { continue };
                    let status = status(server).await;
                    if status["raft"]["part"] == "leader" && status["nodes"] != 0 {
                        return at;
                    }
                }
            }
        };
        let leader = tokio::time::timeout(LIMIT, leads).await.unwrap();
        self.all[leader].take().unwrap().kill().await;
    }
}

async fn status(server: &Server) -> serde_json::Value {
    node::admin::Client::connect(&server.ops.to_string()).await.unwrap().status().await.unwrap()
}

fn ticket(value: &str) -> Claim {
    let ttl = Duration::from_secs(600);
    Claim { key: "ticket/1".to_owned(), value: value.into(), ttl, outlives_node: true }
}

/// Claims the ticket. The response may be lost in any election; repeating the claim is safe.
async fn claim(node: &Node, value: &str) -> Result<(), ClaimError> {
    loop {
        match node.service_manager.claim(ticket(value), LIMIT).await {
            Err(ClaimError::NotNow | ClaimError::Unknown) => tokio::task::yield_now().await,
            decided => return decided,
        }
    }
}

/// Allocates IDs, and returns them with the number of IDs that lost responses may have used up.
async fn allocate(node: &Node, count: u32) -> (Range<u64>, u64) {
    let mut gap_max = 0;
    loop {
        match node.service_manager.allocate_ids("guild", count, LIMIT).await {
            Err(IdsError::NotNow) => tokio::task::yield_now().await,
            Err(IdsError::Unknown) => gap_max += u64::from(count),
            decided => return (decided.unwrap(), gap_max),
        }
    }
}

/// Nodes continue with the next leader, and nothing is issued twice.
///
/// Holds: Z-61, H-09.
#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_state_survives_failover() {
    let mut raft_group = RaftGroup::start().await;
    let (game, linkd) = (raft_group.join("game-1"), raft_group.join("linkd-1"));
    game.offer(&["m/7"]);
    let mut modules = linkd.service_manager.subscribe("m/");
    until(&mut modules, &["m/7@game-1"]).await;
    let epochs = (game.service_manager.epoch().await.unwrap(), linkd.service_manager.epoch().await.unwrap());
    claim(&game, "game-1").await.unwrap();
    let (ids, _) = allocate(&game, 10).await;

    raft_group.lose_the_leader().await;
    let late = raft_group.join("game-2");
    late.offer(&["m/7"]);
    let seen = until(&mut modules, &["m/7@game-1", "m/7@game-2"]).await;
    assert!(
        seen.iter().all(|list| list.contains(&"m/7@game-1".to_owned())),
        "it was there all along: {seen:?}"
    );
    assert!(late.service_manager.epoch().await.unwrap() > epochs.0.max(epochs.1));
    assert_eq!((game.service_manager.current_epoch(), linkd.service_manager.current_epoch()), epochs);
    assert_eq!(claim(&late, "game-2").await, Err(ClaimError::Taken));
    let (next, gap_max) = allocate(&late, 1).await;
    assert!((ids.end..=ids.end + gap_max).contains(&next.start), "{next:?} after {ids:?}");
}

/// Existing nodes keep their epochs.
///
/// Holds: H-15.
#[tokio::test(flavor = "multi_thread")]
async fn minority_admits_no_node() {
    let mut raft_group = RaftGroup::start().await;
    let game = raft_group.join("game-1");
    let epoch = game.service_manager.epoch().await.unwrap();
    raft_group.lose_the_leader().await;
    let last = raft_group.all.iter().position(Option::is_some).unwrap();
    raft_group.all[last].take().unwrap().kill().await;
    let late = raft_group.join("game-2");
    let waited = tokio::time::timeout(Duration::from_secs(3), late.service_manager.epoch()).await;
    assert!(waited.is_err(), "{waited:?}");
    assert_eq!(game.service_manager.current_epoch(), epoch);
}
