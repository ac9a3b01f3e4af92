//! `/readyz` of Raft members, whose peers reach them through proxies.

use servers::cluster::{Member, Role};
use servers::proxy::{Proxy, Way};

use super::deployment::Deployment;
use crate::dev_cluster::get;

const READY: &str = r#""ready":true"#;
const BEHIND: &str = "has not caught up";

async fn ready_only_when_caught_up(cluster: &Deployment, role: Role) {
    let dir = tempfile::tempdir().unwrap();
    let members = Member::several("member", 3);
    let mut founders = members.clone();
    let mut proxies = Vec::new();
    for founder in &mut founders {
        let proxy = Proxy::start(founder.raft_addr.rsplit_once(':').unwrap().1.parse().unwrap()).unwrap();
        founder.raft_addr = format!("127.0.0.1:{}", proxy.port);
        proxies.push(proxy);
    }

    let start = |index: usize| {
        cluster.service(cluster.layout().raft_member(role, &members[index], &founders, dir.path()))
    };
    let first = start(0);
    first.shows("/readyz", "all other members must confirm").await;
    let mut nodes = [first, start(1), start(2)];
    for node in &nodes {
        node.shows("/readyz", READY).await;
    }

    nodes[2].stop();
    proxies[2].set(Way::Broken);
    // The loss of the quorum also forces an election, whose entry the third member then lacks.
    nodes[1].stop();
    nodes[0].shows("/readyz", BEHIND).await;
    nodes[1] = start(1);
    nodes[0].shows("/readyz", READY).await;
    nodes[1].shows("/readyz", READY).await;

    nodes[2] = start(2);
    assert!(get(&nodes[2].ops, "/readyz").await.0.contains("503"));
    nodes[2].shows("/readyz", BEHIND).await;
    proxies[2].set(Way::Open);
    nodes[2].shows("/readyz", READY).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn service_manager_is_ready_only_when_caught_up() {
    ready_only_when_caught_up(&Deployment::new(), Role::ServiceManager).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn global_cache_is_ready_only_when_caught_up() {
    let cluster = Deployment::new();
    let _manager = cluster.service_manager();
    ready_only_when_caught_up(&cluster, Role::GlobalCache).await;
}
