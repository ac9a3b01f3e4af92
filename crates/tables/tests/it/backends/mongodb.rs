//! The behaviour that is particular to MongoDB: placement, stalled transactions, reads during a commit, and logins.

use std::ops::Bound;
use std::time::Duration;

use ::servers::Poll;
use ::servers::mongodb::{Layout, Member, Mongodb, command};
use base::Retry;
use serde_json::Value;
use tables::backend::{
    Batch, Change, ConditionalWrite, Database, DatabaseSettings, RecordWrite, VALUE_BYTES_MAX,
};
use tables::{Backend, BackendError};

use crate::backends::contract::{ROLES, batch, fence, node, put, value};
use crate::backends::tls::Authority;

const FAIL_POINTS: &str = "--setParameter enableTestCommands=1";

async fn open(url: &str) -> Result<Database, BackendError> {
    Database::open(&DatabaseSettings { timeout: Duration::from_secs(20), ..DatabaseSettings::new(url) }).await
}

async fn refusal(url: &str) -> String {
    let error = Database::open(&DatabaseSettings::new(url)).await.unwrap_err();
    assert!(error.retry() == Retry::Never && !error.to_string().contains("plum"), "{error}");
    error.to_string()
}

fn numbered(count: u32, text: &str) -> Vec<Change> {
    (0..count).map(|number| put(ROLES, &format!("{number:05}"), 1, text)).collect()
}

fn set_fail_point(member: &Member, name: &str, mode: &str, data: &str) -> Value {
    member
        .command(
            "admin",
            &format!(r#"{{"configureFailPoint": "{name}", "mode": {mode}, "data": {{{data}}}}}"#),
        )
        .unwrap()
}

#[tokio::test]
async fn sequential_keys_spread_and_scan_needs_mongodb() {
    let cluster = Mongodb::start(Layout::Sharded(2), "").unwrap();
    let backend = open(&cluster.url("game")).await.unwrap();
    let mut changes = numbered(5_000, "1");
    // More than fits into one command or reply.
    changes[..20].iter_mut().for_each(|change| change.value = Some(vec![7; VALUE_BYTES_MAX].into()));
    backend.apply(batch(1, 1, 1, changes.clone())).await.unwrap();
    let found = backend.scan(ROLES, Bound::Unbounded, 9_999).await.unwrap();
    let written = changes.into_iter().map(|change| (change.key, change.value.unwrap()));
    assert!(found.into_iter().map(|(key, stored)| (key, stored.value)).eq(written));
    let statistics = cluster.entry().command("game", r#"{"collStats": "linkstead_record"}"#).unwrap();
    assert!((2_300..2_700).contains(&statistics["shards"]["shard-0"]["count"].as_u64().unwrap()));
    assert_eq!(backend.warnings().await, Ok(Vec::new()));
}

/// Starts a write whose commit never reaches the server, and waits until its transaction is open.
async fn stall(entry: &Member, url: &str, write: impl FnOnce(&Database)) -> (Database, ::servers::Proxy) {
    let proxy = ::servers::Proxy::start(entry.port).unwrap();
    let backend = open(&url.replace(&entry.port.to_string(), &proxy.port.to_string())).await.unwrap();
    proxy.rewrite("commitTransaction", "unknownCommandXyz");
    write(&backend);
    Poll::every_ms(5).until("the commit is lost", async || proxy.rewrites() > 0).await;
    (backend, proxy)
}

/// MongoDB would keep each transaction for longer than the timeout.
async fn stalled_transactions_are_aborted(entry: &Member, url: &str) {
    let backend = open(url).await.unwrap();
    let _frozen = stall(entry, url, |frozen| drop(frozen.apply(batch(1, 1, 1, numbered(20, "late"))))).await;
    backend.raise_fence(Some(node("game-1")), fence(2)).await.unwrap();
    assert_eq!(value(&backend, ROLES, "00000").await, None);
    backend.apply(Batch { node: node("game-2"), ..batch(2, 1, 1, numbered(20, "new")) }).await.unwrap();

    let claim =
        |owner| vec![ConditionalWrite::new(RecordWrite::put(ROLES, "match", owner), 0, 1, Vec::new())];
    let _frozen = stall(entry, url, |frozen| drop(frozen.apply_conditional(claim("late")))).await;
    assert_eq!(backend.apply_conditional(claim("new")).await, Ok(vec![true]));
}

#[tokio::test]
async fn least_privileges_suffice_needs_mongodb() {
    let key = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&key, "theKeyOfTheMembers").unwrap();
    for layout in [Layout::ReplicaSet, Layout::Sharded(2)] {
        let cluster = Mongodb::start(layout, &format!("--keyFile {}", key.path().display())).unwrap();
        let entry = cluster.entry();
        entry.command("admin", r#"{"createUser": "root", "pwd": "root", "roles": ["root"]}"#).unwrap();
        let as_root = |database, json| {
            command(&format!("mongodb://root:root@{}", entry.address()), database, json).unwrap()
        };
        as_root("game", r#"{"createUser": "ann", "pwd": "p@ss/plum", "roles": ["readWrite"]}"#);
        let url = format!("mongodb://ann:p@ss/plum@{}/game?directConnection=true", entry.address());
        assert!(refusal(&url.replace("p@ss", "wrong")).await.contains("check the user"));
        assert!(refusal(&cluster.url("game")).await.contains("readWrite"));
        if layout != Layout::ReplicaSet {
            assert!(
                refusal(&url)
                    .await
                    .contains(r#"sh.shardCollection("game.linkstead_record", {_id: "hashed"})"#)
            );
            as_root("admin", r#"{"shardCollection": "game.linkstead_record", "key": {"_id": "hashed"}}"#);
            as_root("admin", r#"{"shardCollection": "game.linkstead_writer", "key": {"node": "hashed"}}"#);
            assert!(open(&url).await.unwrap().warnings().await.unwrap()[0].contains("clusterMonitor"));
            as_root(
                "game",
                r#"{"grantRolesToUser": "ann", "roles": [{"role": "clusterMonitor", "db": "admin"}]}"#,
            );
            as_root("own", r#"{"createUser": "bob", "pwd": "b", "roles": ["readWrite", "enableSharding"]}"#);
            open(&format!("mongodb://bob:b@{}/own", entry.address())).await.unwrap();
        }
        stalled_transactions_are_aborted(entry, &url).await;
    }
}

/// The shards hold back the second phase of a commit. An ordinary read then returns the old value.
#[tokio::test]
async fn reads_wait_for_a_prepared_commit_needs_mongodb() {
    let cluster = Mongodb::start(Layout::Redundant, FAIL_POINTS).unwrap();
    let through = async |router: usize| {
        open(&format!("mongodb://{}/game", cluster.routers[router].address())).await.unwrap()
    };
    let writer = through(0).await;
    let reader = through(1).await;
    writer.apply(batch(1, 1, 1, numbered(20, "old"))).await.unwrap();
    assert_eq!(reader.scan(ROLES, Bound::Unbounded, 99).await.unwrap().len(), 20);
    let members = || cluster.shards.iter().flatten();
    let hold =
        |mode| members().for_each(|member| drop(set_fail_point(member, "hangBeforeSendingCommit", mode, "")));
    hold(r#""alwaysOn""#);
    let writing = writer.apply(batch(1, 2, 2, numbered(20, "new")));
    let is_decided = |member: &Member| {
        let find = r#"{"find": "transaction_coordinators", "filter": {"decision.decision": "commit"}}"#;
        let status = member.command("admin", r#"{"serverStatus": 1}"#).unwrap();
        status["transactions"]["currentPrepared"] == 1
            && member.command("config", find).is_ok_and(|found| found["cursor"]["firstBatch"][0].is_object())
    };
    Poll::every_ms(20).blocking_until("the commit is decided", || members().any(is_decided));
    let count_old = r#"{"count": "linkstead_record", "query": {"value": {"$binary": {"base64": "b2xk", "subType": "00"}}}}"#;
    assert_eq!(cluster.routers[1].command("game", count_old).unwrap()["n"], 20);

    let mut raising = reader.raise_fence(Some(node("game-1")), fence(2));
    let scanning = reader.scan(ROLES, Bound::Unbounded, 99);
    let loading = reader.load(ROLES, b"00007");
    assert!(tokio::time::timeout(Duration::from_secs(2), &mut raising).await.is_err());
    hold(r#""off""#);
    assert_eq!(loading.await.unwrap().unwrap().value, "new");
    assert_eq!(scanning.await.unwrap().iter().filter(|(_, stored)| stored.value == "new").count(), 20);
    raising.await.unwrap();
    writing.await.unwrap();
}

/// The codes are NoSuchTransaction, which is transient, and a timeout of replication, which leaves the outcome unknown.
#[tokio::test]
async fn failed_commits_are_repeated_needs_mongodb() {
    let cluster = Mongodb::start(Layout::ReplicaSet, FAIL_POINTS).unwrap();
    let backend = open(&cluster.url("game")).await.unwrap();
    let errors = [r#""errorCode": 251"#, r#""writeConcernError": {"code": 64, "errmsg": "late"}"#];
    for (version, error) in (0..).zip(errors) {
        let data = format!(r#""failCommands": ["commitTransaction"], {error}"#);
        set_fail_point(cluster.entry(), "failCommand", r#"{"times": 3}"#, &data);
        let write = ConditionalWrite::new(RecordWrite::put(ROLES, "a", ""), version, version + 1, Vec::new());
        assert_eq!(backend.apply_conditional(vec![write]).await, Ok(vec![true]));
    }
    assert_eq!(set_fail_point(cluster.entry(), "failCommand", r#""off""#, "")["count"], 6);
}

/// The codes are Atlas's refusal, CommandNotFound, and a timeout, which is no refusal.
#[tokio::test]
async fn refused_kill_causes_a_warning_needs_mongodb() {
    let cluster = Mongodb::start(Layout::ReplicaSet, FAIL_POINTS).unwrap();
    let backend = open(&cluster.url("game")).await.unwrap();
    assert_eq!(backend.warnings().await, Ok(Vec::new()));
    assert!(backend.standby_warning().await.unwrap().unwrap().contains("three members"));

    for (code, is_refusal) in [(8_000, true), (59, true), (50, false)] {
        let data = format!(r#""failCommands": ["killSessions"], "errorCode": {code}"#);
        set_fail_point(cluster.entry(), "failCommand", r#""alwaysOn""#, &data);
        let warnings = backend.warnings().await.unwrap().concat();
        assert_eq!(warnings.contains("refuses killSessions"), is_refusal, "{code}: {warnings}");
    }
}

#[tokio::test]
async fn tls_verifies_the_server_needs_mongodb() {
    let authority = Authority::new();
    let (certificate, key) = authority.sign([127, 0, 0, 1]);
    let dir = tempfile::tempdir().unwrap();
    let [ca, pair] = ["ca", "pair"].map(|name| dir.path().join(name).display().to_string());
    std::fs::write(&ca, &authority.pem).unwrap();
    std::fs::write(&pair, certificate + &key).unwrap();
    let arguments = format!(
        "--tlsMode allowTLS --tlsCertificateKeyFile {pair} --tlsCAFile {ca} --tlsAllowConnectionsWithoutCertificates"
    );
    let cluster = Mongodb::start(Layout::ReplicaSet, &arguments).unwrap();
    let url = cluster.url("game");
    open(&format!("{url}?tlsCAFile={ca}&tlsCertificateKeyFile={pair}")).await.unwrap();
    assert!(refusal(&format!("{url}?tls=true")).await.contains("ca_file"));
    // No parameter weakens `ca_file`.
    let weak = DatabaseSettings::new(&format!("{url}?tls=false&tlsInsecure=true"));
    let trusting =
        async |pem: String| Database::open(&DatabaseSettings { ca: Some(pem.into()), ..weak.clone() }).await;
    trusting(authority.pem).await.unwrap();
    assert_eq!(trusting(Authority::new().pem).await.unwrap_err().retry(), Retry::Never);
}

#[tokio::test]
async fn standalone_server_is_refused_needs_mongodb() {
    let server = Member::mongod("").unwrap();
    server.wait().unwrap();
    assert!(refusal(&format!("mongodb://{}/game", server.address())).await.contains("--replSet"));
}

#[tokio::test]
async fn next_format_is_refused_needs_mongodb() {
    let cluster = Mongodb::start(Layout::ReplicaSet, "").unwrap();
    open(&cluster.url("game")).await.unwrap();
    let raise = r#"{"update": "linkstead_storage", "updates": [{"q": {"_id": "storage"}, "u": {"$inc": {"format": 1}}}]}"#;
    cluster.entry().command("game", raise).unwrap();
    assert!(refusal(&cluster.url("game")).await.contains("newer release (format 2, supported: 1)"));
}
