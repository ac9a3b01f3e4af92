//! Acknowledged writes survive a failover, on real Redis replicas, Sentinels and a PostgreSQL standby.

use control::audit::{AuditLog, Entry, verify};
use control::{Config, StartError, Store};
use control_store::{DatabaseSettings, Error, Update, Write};
use node::config::Time;
use serde_json::{Value, json};
use servers::proxy::Way;
use servers::{Kind, Proxy, Redis, Server};

use crate::http::client::Client;
use crate::http::world::{World, call_path, config, eventually, id, instance};

async fn open_redis(mut registry: Value) -> Result<Store, StartError> {
    registry["store"] = json!("redis");
    let config: Config = serde_json::from_value(json!({ "registry": registry })).unwrap();
    Box::pin(config.open_store()).await
}

async fn put(store: &Store, key: &str) -> Result<(), Error> {
    store.update(key, |_| (Update::Put(1), ())).await
}

async fn has(store: &Store, key: &str) -> bool {
    eventually(async || store.get::<u8>(key).await.ok()).await.is_some()
}

async fn wait_for_replicas(primary: &Redis, count: usize) {
    let online = || primary.cli("info replication").unwrap().matches("state=online").count();
    eventually(async || (online() == count).then_some(())).await;
}

async fn wait_for_readiness(client: &Client, status: u16) {
    eventually(async || (client.page("/readyz").await.status == status).then_some(())).await;
}

/// An approval that the replica lacks does not run, so it runs once after the promotion.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lagging_replica_undoes_no_acknowledged_write() {
    let mut primary = Redis::start(&[]).unwrap();
    let replication = Proxy::start(primary.port).unwrap();
    let replica = Redis::replica_of(replication.port).unwrap();
    wait_for_replicas(&primary, 1).await;
    let endpoint = Proxy::start(primary.port).unwrap();
    let registry = json!({ "url": format!("redis://127.0.0.1:{}", endpoint.port) });
    let store = eventually(async || open_redis(registry.clone()).await.ok()).await;
    eventually(async || put(&store, "first").await.ok()).await;
    let world = World::on(store, |_| {}).await;
    let requester = world.operator("ann", "admin").await;
    let (script, token) = world.admin.token(false).await;
    let wipe =
        requester.post(&call_path("server.wipe", "invoke"), json!({ "reason": "x" })).await.expect(202);
    let approve = format!("/approvals/{}/approve", id(&wipe["approval"]));
    world.admin.send("DELETE", &format!("/tokens/{token}"), Value::Null).await.ok();
    let head = world.admin.get("/audit/verify").await.ok()["head"].as_str().unwrap().to_owned();
    put(&world.store, "last").await.unwrap();

    replication.set(Way::Deaf);
    world.admin.post(&approve, json!({})).await.fails(503, "store_unavailable");
    assert_eq!(world.game.calls("server.wipe").len(), 0);
    primary.kill();
    replica.cli("replicaof no one").unwrap();
    endpoint.lead_to(replica.port);
    let _successor = Redis::replica_of(replica.port).unwrap();
    wait_for_readiness(&world.admin, 200).await;

    script.get("/session").await.fails(401, "unauthenticated");
    world.admin.post(&approve, json!({})).await.ok();
    assert_eq!(world.game.calls("server.wipe").len(), 1);
    assert!(verify(&world.store, Some(&head)).await.unwrap().ok);
}

#[tokio::test]
async fn disconnected_replica_blocks_writes() {
    let mut primary = Redis::start(&[]).unwrap();
    let url = primary.url();
    let open =
        async |replicas: Option<u8>| open_redis(json!({ "url": url, "replicas": replicas })).await.unwrap();
    let store = open(None).await;
    put(&open(Some(1)).await, "refused").await.unwrap_err();
    let mut replica = Redis::replica_of(primary.port).unwrap();
    wait_for_replicas(&primary, 1).await;
    eventually(async || put(&store, "a").await.ok()).await;
    let error = put(&open(Some(2)).await, "refused").await.unwrap_err();
    assert!(error.to_string().contains("1 of the 2 replicas"), "{error}");

    // Neither a restart of Redis nor a new instance forgets the replica.
    replica.kill();
    primary.kill();
    primary.run().unwrap();
    let error = put(&open(None).await, "refused").await.unwrap_err();
    assert!(error.to_string().contains("0 of the 1 replicas"), "{error}");
    assert!(!has(&store, "refused").await);
    put(&open(Some(0)).await, "b").await.unwrap();
    put(&store, "c").await.unwrap();
}

/// Redis has no append-only file by default, so its restart would lose operators and audit entries.
#[tokio::test]
async fn redis_needs_an_append_only_file_or_a_replica() {
    let primary = Redis::start(&["--appendonly", "no"]).unwrap();
    let registry = json!({ "url": primary.url() });
    let error = open_redis(registry.clone()).await.err().unwrap().to_string();
    assert!(error.contains("set appendonly yes"), "{error}");

    let _replica = Redis::replica_of(primary.port).unwrap();
    wait_for_replicas(&primary, 1).await;
    eventually(async || open_redis(registry.clone()).await.ok()).await;
}

/// The connection closes while the write waits, and the resent write finds its first attempt.
#[tokio::test]
async fn resent_redis_write_waits_for_the_replica() {
    let primary = Redis::start(&[]).unwrap();
    let store = open_redis(json!({ "url": primary.url() })).await.unwrap();
    let replication = Proxy::start(primary.port).unwrap();
    let _replica = Redis::replica_of(replication.port).unwrap();
    wait_for_replicas(&primary, 1).await;
    replication.set(Way::Deaf);
    let disconnect = async {
        eventually(async || has(&store, "a").await.then_some(())).await;
        primary.cli("client kill type normal").unwrap();
    };
    tokio::join!(store.commit(Write::put("a", 0, &1)), disconnect).0.unwrap_err();
}

/// The first Sentinel of the URL is down, and the second promotes the replica after the primary has died.
#[tokio::test]
async fn store_follows_a_sentinel_failover() {
    let mut primary = Redis::start(&[]).unwrap();
    let replica = Redis::replica_of(primary.port).unwrap();
    wait_for_replicas(&primary, 1).await;
    let sentinel = primary.sentinel("sentinel failover-timeout main 5000").unwrap();
    let down = net::port::reserve().unwrap().port();
    let registry =
        json!({ "url": format!("redis+sentinel://127.0.0.1:{down},127.0.0.1:{}/main/2", sentinel.port) });
    let store = eventually(async || open_redis(registry.clone()).await.ok()).await;
    eventually(async || put(&store, "before").await.ok()).await;
    eventually(async || sentinel.cli("sentinel replicas main").unwrap().contains("slave").then_some(()))
        .await;

    primary.kill();
    sentinel.cli("sentinel set main down-after-milliseconds 2000").unwrap();
    assert!(has(&store, "before").await);
    put(&store, "after").await.unwrap_err();
    let _successor = Redis::replica_of(replica.port).unwrap();
    eventually(async || put(&store, "after").await.ok()).await;
    assert!(replica.cli("info keyspace").unwrap().contains("db2:"));
}

#[tokio::test]
async fn sentinel_login_and_name_are_checked() {
    let primary = Redis::start(&["--requirepass", "data"]).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "other\n").unwrap();
    let cases = [
        ("", "main", "", None),
        ("", "mian", "", Some("no master of this name")),
        ("requirepass data", "main", "", None),
        ("requirepass other", "main", "", Some("rejected the login")),
        ("requirepass other", "main", file.path().to_str().unwrap(), None),
    ];
    for (lines, name, file, problem) in cases {
        let sentinel = primary.sentinel(lines).unwrap();
        let url = format!("redis+sentinel://:data@127.0.0.1:{}/{name}", sentinel.port);
        let opened = open_redis(json!({ "url": url, "replicas": 0, "sentinel_password_file": file })).await;
        let error = opened.err().map(|error| error.to_string());
        assert_eq!(error.is_some(), problem.is_some(), "{error:?}");
        assert!(error.unwrap_or_default().contains(problem.unwrap_or_default()));
    }
}

#[tokio::test]
async fn full_or_read_only_store_is_not_ready() {
    let redis = Redis::start(&[]).unwrap();
    let mut config = config();
    config.cluster.heartbeat = Time::millis(200);
    let instance = instance(&config, "a", &open_redis(json!({ "url": redis.url() })).await.unwrap()).await;
    let client = Client::new(instance.http_addr());
    let demote = format!("replicaof 127.0.0.1 {}", net::port::reserve().unwrap().port());
    for (fault, repair) in
        [("config set maxmemory 1", "config set maxmemory 0"), (&demote, "replicaof no one")]
    {
        redis.cli(fault).unwrap();
        wait_for_readiness(&client, 503).await;
        redis.cli(repair).unwrap();
        wait_for_readiness(&client, 200).await;
    }
}

/// A commit whose connection is terminated while it waits for the standby is visible on the primary.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn terminated_commit_waits_for_the_standby() {
    let mut primary = Server::start(Kind::Postgres).unwrap();
    let store = Store::database(&DatabaseSettings::new(&primary.create("control").unwrap())).await.unwrap();
    let mut standby = primary.standby().unwrap();
    let is_synchronous =
        || primary.sql("postgres", "select sync_state from pg_stat_replication").unwrap().trim() == "sync";
    eventually(async || is_synchronous().then_some(())).await;
    put(&store, "first").await.unwrap();
    standby.kill();
    let log = AuditLog::start(store.clone(), "a");
    let writing = tokio::spawn({
        let log = log.clone();
        async move {
            put(&store, "a").await.unwrap_err();
            log.record(Entry::new("ann", "test")).await.unwrap_err();
        }
    });
    let terminate = "select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'";
    eventually(async || primary.sql("postgres", terminate).ok().filter(|_| writing.is_finished())).await;
    writing.await.unwrap();

    standby.run().unwrap();
    eventually(async || log.flush().await.ok()).await;
    primary.kill();
    standby.promote().unwrap();
    let promoted = Store::database(&DatabaseSettings::new(&standby.url("control"))).await.unwrap();
    let verified = verify(&promoted, None).await.unwrap();
    assert_eq!((verified.ok, verified.entries), (true, 1));
}
