//! Restored data: copies of the database, and a service manager that has lost its epochs.

use bazaar::Bank;
use bazaar::messages::Open;
use servers::cluster::Member;
use servers::proxy::Proxy;
use servers::{Kind, Server};
use tables::Backend;
use tables::backend::{BackendError, Database, DatabaseSettings};

use super::deployment::{Deployment, Node, open_with_retry};
use crate::clock::with_clock_offset;
use crate::process::linkstead;

/// Copies a database with its storage ID, as a backup and restore would, and returns the copy's URL.
async fn copy(from: &str, server: &Server, name: &str) -> String {
    let (from, url) =
        (Database::open(&DatabaseSettings::new(from)).await.unwrap(), server.create(name).unwrap());
    let mut entries = Vec::new();
    let collect = |key: &[u8], value: &[u8]| {
        entries.push((key.to_vec(), value.to_vec()));
        Ok::<_, BackendError>(())
    };
    from.export(collect).await.unwrap();
    let to = Database::open(&DatabaseSettings::new(&url)).await.unwrap();
    let mut import = to.import().await.unwrap();
    for (key, value) in &entries {
        import.put(key, value).await.unwrap();
    }
    import.end().await.unwrap();
    let id = format!("{:032x}", from.id().unwrap().0);
    let update = match server.kind {
        Kind::Postgres => format!("update linkstead_storage set id = '\\x{id}'"),
        Kind::Mariadb => format!("update linkstead_storage set id = x'{id}'"),
        Kind::Mongodb(_) => {
            let set =
                serde_json::json!({ "q": { "_id": "storage" }, "u": { "$set": { "id": { "$uuid": id } } } });
            format!(r#"{{"update": "linkstead_storage", "updates": [{set}]}}"#)
        }
    };
    server.sql(name, &update).unwrap();
    url
}

fn assert_rejected(mut provider: Node, evidence: &str) {
    let code = provider.process.end().code();
    let log = provider.process.seen.join("\n");
    assert!(code == Some(2) && log.contains("diverged copy") && log.contains(evidence), "{code:?}: {log}");
}

/// The copy is identical when the second provider starts, so no comparison of earlier writes could detect it.
async fn copy_beside_a_running_provider(kind: Kind) {
    let (server, cluster) = (Server::start(kind).unwrap(), Deployment::new());
    let real = server.create("bazaar").unwrap();
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let _first = cluster.provider(1, &real).ready();
    assert!(cluster.open("ann").await);
    let copy = copy(&real, &server, "restored").await;
    let records = || match &server.mongodb {
        Some(cluster) => {
            cluster.entry().command("restored", r#"{"count": "linkstead_record"}"#).unwrap()["n"].to_string()
        }
        None => server.sql("restored", "select count(*) from linkstead_record").unwrap(),
    };
    let before: u64 = records().trim().parse().unwrap();

    let on_copy = cluster.provider(2, &copy);
    for index in 0..20 {
        assert!(cluster.open(&format!("player-{index}")).await);
    }
    assert_rejected(on_copy, "provider game-1 does not see");
    assert_eq!(records().trim(), (before + 1).to_string(), "only the mark of the owner is new");

    let _second = cluster.provider(2, &real).ready();
    for index in 0..20 {
        assert!(!cluster.open(&format!("player-{index}")).await, "an account was granted twice");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn provider_on_a_postgres_copy_exits() {
    copy_beside_a_running_provider(Kind::Postgres).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn provider_on_a_mariadb_copy_exits() {
    copy_beside_a_running_provider(Kind::Mariadb).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn provider_on_a_copy_exits_needs_mongodb() {
    copy_beside_a_running_provider(Kind::SHARDED).await;
    reconnect_to_a_copy(Kind::REPLICA_SET).await;
}

/// No provider is running, so only the global cache knows of the later write.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn older_copy_needs_a_global_cache_restart() {
    let (server, cluster) = (Server::start(Kind::Postgres).unwrap(), Deployment::new());
    let real = server.create("bazaar").unwrap();
    let (_manager, mut cache, _linkd) =
        (cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd());
    let mut provider = cluster.provider(1, &real).ready();
    assert!(cluster.open("before").await);
    let copy = copy(&real, &server, "restored").await;
    assert!(cluster.open("after").await);
    provider.stop();
    assert_rejected(cluster.provider(1, &copy), "lacks writes");

    cache.stop();
    let _cache = cluster.global_cache(&[]);
    let _provider = cluster.provider(1, &copy).ready();
    assert_eq!((cluster.open("before").await, cluster.open("after").await), (false, true));
}

/// The database's address leads to a copy after a reconnect, while another provider stays on the original.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn provider_that_reconnects_to_a_copy_exits() {
    reconnect_to_a_copy(Kind::Postgres).await;
}

async fn reconnect_to_a_copy(kind: Kind) {
    let [server, other] = [kind; 2].map(|kind| Server::start(kind).unwrap());
    let (real, cluster) = (server.create("bazaar").unwrap(), Deployment::new());
    let proxy = Proxy::start(server.port).unwrap();
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let moved = cluster.provider(1, &server.url_at(proxy.port, "bazaar")).ready();
    let client = cluster.login("ann").await;
    client.request(Bank::OPEN, Open {}).await.unwrap();
    let _witness = cluster.provider(2, &real).ready();

    copy(&real, &other, "bazaar").await;
    proxy.lead_to(other.port);
    proxy.break_all();
    let written = client.request(Bank::OPEN, Open {}).await;
    assert!(written.is_err(), "a write to the copy was acknowledged");
    assert_rejected(moved, "provider game-2 does not see");
}

/// Starts a cluster and writes, then does the same with a new service manager whose clock is an hour behind.
/// `records` starts the global caches and providers.
async fn survives_lower_epochs(records: impl Fn(&Deployment) -> Vec<Node>) {
    let cluster = Deployment::new();
    for (offset, is_first) in [("+0", true), ("-1h", false), ("-2h", false)] {
        let _manager =
            cluster.service_manager_from(with_clock_offset(linkstead(&["service-manager"]), offset));
        let (_linkd, mut nodes) = (cluster.linkd(), records(&cluster));
        assert_eq!(cluster.open("ann").await, is_first, "{offset}");
        assert!(cluster.open(&format!("player{offset}")).await);
        nodes.last_mut().unwrap().stop();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn global_cache_raises_an_epoch_below_the_fence() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    survives_lower_epochs(|cluster| vec![cluster.global_cache(&[]), cluster.provider(1, &url).ready()]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_raft_group_raises_an_epoch_below_the_fence() {
    let (server, dir) = (Server::start(Kind::Postgres).unwrap(), tempfile::tempdir().unwrap());
    let url = server.create("bazaar").unwrap();
    survives_lower_epochs(|cluster| {
        let empty = tempfile::tempdir_in(&dir).unwrap().keep();
        let mut nodes = cluster.global_caches(&empty, &Member::several("gc", 1), &[]);
        nodes.push(cluster.provider(1, &url).ready());
        nodes
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn embedded_global_cache_starts_above_the_fence() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = format!("provider.records.data_dir={}/records", dir.path().display());
    let sets = ["provider.records.backend=redb", &data_dir];
    survives_lower_epochs(|cluster| vec![cluster.provider_with(1, &sets).ready()]).await;
}

/// Each restart of the global cache gets a low epoch again, while the provider keeps running.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn running_provider_raises_a_restarted_global_cache() {
    let (server, cluster) = (Server::start(Kind::Postgres).unwrap(), Deployment::new());
    let url = server.create("bazaar").unwrap();
    let earlier = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    cluster.provider(1, &url).ready().stop();
    drop(earlier);
    let _manager = cluster.service_manager_from(with_clock_offset(linkstead(&["service-manager"]), "-1h"));
    let (mut cache, _linkd) = (cluster.global_cache(&[]), cluster.linkd());
    let _provider = cluster.provider(1, &url).ready();
    assert!(cluster.open("ann").await);
    cache.stop();
    let mut cache = cluster.global_cache(&[]);
    // The provider may connect before or after the ready line.
    let raised = "restarting with a higher epoch";
    if !cache.process.seen.iter().any(|line| line.contains(raised)) {
        cache.process.wait_for(raised);
    }
    open_with_retry(&cluster.login("bob").await).await;
    assert!(!cluster.open("ann").await);
}
