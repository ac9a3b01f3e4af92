//! `/readyz` of Raft members, whose peers reach them through proxies.

use servers::proxy::{Proxy, Way};

use super::deployment::Deployment;
use crate::process::{free_addr, linkstead};
use crate::up::get;

const READY: &str = r#""ready":true"#;
const BEHIND: &str = "has not caught up";

async fn ready_only_when_caught_up(cluster: &Deployment, role: &str, mode: &str) {
    let dir = tempfile::tempdir().unwrap();
    let section = role.replace('-', "_");
    let addresses = [free_addr(), free_addr(), free_addr()];
    let proxies = addresses
        .each_ref()
        .map(|address| Proxy::start(address.rsplit_once(':').unwrap().1.parse().unwrap()).unwrap());
    let members = [0, 1, 2].map(|index| format!("member-{index}=127.0.0.1:{}", proxies[index].port));
    let start = |index: usize| {
        let own = [
            format!("node.id=member-{index}"),
            format!("{section}.listen={}", free_addr()),
            format!("{section}.raft.listen={}", addresses[index]),
            format!("{section}.raft.data_dir={}/{index}", dir.path().display()),
            format!("{section}.raft.members={members:?}"),
        ];
        cluster.spawn(linkstead(&[role]), &own, &[mode]).ready()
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
    ready_only_when_caught_up(&Deployment::new(), "service-manager", "service_manager.store=raft").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn global_cache_is_ready_only_when_caught_up() {
    let cluster = Deployment::new();
    let _manager = cluster.service_manager();
    ready_only_when_caught_up(&cluster, "global-cache", "global_cache.mode=raft").await;
}
