//! Deferred tables on database servers: write-back, recovery, scans and exports. The simulator covers the races.

use std::ops::Bound;
use std::sync::Arc;

use ::servers::{Kind, Poll, Server};
use base::{Epoch, Fence, NodeId};
use node::Clock;
use prost::Message;
use tables::backend::{
    Answer, Applied, Batch, Change, Csn, Database, DatabaseSettings, Granted, Over, RECORD_BYTES_MAX,
};
use tables::global_cache_client::embedded::Embedded;
use tables::{Backend, Db, Error, Options, Record, Settings, Table, Tx, commit_log};
use tokio::sync::{Notify, watch};

use crate::backends::game::{PATIENCE, Purse};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "diary", id = 3, key = u64, durability = "sync", write_back = true)]
struct Diary {
    #[prost(string, tag = "1")]
    text: String,
}

/// A connection whose write-backs wait until it is opened.
#[derive(Debug)]
struct Gated {
    database: Database,
    is_open: watch::Sender<bool>,
    reached: Notify,
}

impl Gated {
    async fn connect(url: &str, is_open: bool) -> Arc<Self> {
        let settings = DatabaseSettings { timeout: PATIENCE, connections: 1, ..DatabaseSettings::new(url) };
        let database = Database::open(&settings).await.unwrap();
        Arc::new(Self { database, is_open: watch::Sender::new(is_open), reached: Notify::new() })
    }
}

impl Over for Gated {
    fn over(&self) -> &dyn Backend {
        &self.database
    }

    /// A storage with a batch time starts with a short log, which would fill up behind the closed gate.
    fn batch_time(&self) -> Option<std::time::Duration> {
        None
    }

    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        Box::pin(async move {
            self.reached.notify_one();
            self.is_open.subscribe().wait_for(|is_open| *is_open).await.unwrap();
            self.database.apply_in_background(batch).await
        })
    }
}

struct Provider {
    db: Db,
    diaries: Table<u64, Diary>,
    storage: Arc<Gated>,
    global_cache: Arc<Embedded>,
}

impl Provider {
    fn start(name: &str, storage: Arc<Gated>, global_cache: Arc<Embedded>) -> Self {
        let settings = Settings::new(NodeId::new(name).unwrap());
        let db = Db::beside(settings, storage.clone(), &global_cache, Epoch(1)).unwrap();
        Self { diaries: db.table().unwrap(), db, storage, global_cache }
    }

    /// Returns a provider whose record 1 is "old" in its row and "new" in the log.
    async fn logging(url: &str) -> Self {
        let this = Self::start("game-1", Gated::connect(url, false).await, global_cache(1));
        this.put(1, "old").await;
        Poll::every_ms(5).until("the log is active", async || this.db.commit_log().unwrap().active).await;
        this.put(1, "new").await;
        assert_eq!(this.row(1).await.unwrap(), "old");
        this
    }

    /// Returns another provider after a restart of the whole cluster. It keeps no log itself.
    async fn successor(url: &str) -> Self {
        let this = Self::start("game-2", Gated::connect(url, true).await, global_cache(2));
        this.db.allow_commit_log(false);
        this
    }

    async fn peer(&self, url: &str) -> Self {
        Self::start("game-2", Gated::connect(url, true).await, self.global_cache.clone())
    }

    async fn run<T>(&self, code: impl FnMut(&mut Tx) -> Result<T, Error>) -> T {
        self.db.run_with(Options { timeout: PATIENCE.into(), ..Options::default() }, code).await.unwrap()
    }

    async fn put(&self, key: u64, text: &str) {
        self.run(|tx| self.diaries.put(tx, &key, Diary { text: text.to_owned() })).await;
    }

    async fn get(&self, key: u64) -> Option<String> {
        self.run(|tx| self.diaries.get(tx, &key)).await.map(|diary| diary.text.clone())
    }

    async fn row(&self, key: u64) -> Option<String> {
        let stored = self.storage.database.load(Diary::ID, &key.to_be_bytes()).await.unwrap()?;
        Some(Diary::decode(stored.value).unwrap().text)
    }

    async fn has_log(&self) -> bool {
        !self.storage.database.scan(commit_log::TABLE, Bound::Unbounded, 1).await.unwrap().is_empty()
    }
}

fn global_cache(epoch: u64) -> Arc<Embedded> {
    let clock = Clock::start();
    Embedded::new(Epoch(epoch), Box::new(move || clock.now()))
}

/// Checks the two marks that keep earlier releases out of a SQL database.
fn assert_format(server: &Server, database: &str, format: &str, global_row: &str) {
    if server.mongodb.is_some() {
        return;
    }
    let select =
        format!("select format from linkstead_storage, linkstead_writer where node = '{global_row}'");
    assert_eq!(server.sql(database, &select).unwrap().trim(), format);
}

async fn clean_stop_leaves_no_log(server: &Server) {
    let provider = Provider::logging(&server.create("stop").unwrap()).await;
    assert_format(server, "stop", "2", "*");
    provider.storage.is_open.send_replace(true);
    provider.db.stop().await;
    assert_eq!(provider.row(1).await.unwrap(), "new");
    assert!(!provider.has_log().await);
    assert_format(server, "stop", "1", "");
}

/// The log has a removal, an empty record and one that needs several entries. A table is registered meanwhile.
async fn restart_applies_the_log(server: &Server) {
    let url = server.create("restart").unwrap();
    let dead = Provider::logging(&url).await;
    let large = "x".repeat(RECORD_BYTES_MAX - 4);
    dead.put(2, &large).await;
    dead.put(3, "").await;
    let purses = dead.db.table().unwrap();
    dead.run(|tx| dead.diaries.remove(tx, &1).and_then(|_| purses.put(tx, &1, Purse { coins: 5 }))).await;
    assert!(dead.storage.database.load(Purse::ID, &1_u64.to_be_bytes()).await.unwrap().is_some());
    let next = Provider::successor(&url).await;
    assert_eq!(next.get(1).await, None);
    assert!(next.get(2).await == Some(large));
    assert_eq!(next.get(3).await.unwrap(), "");
    assert!(!next.has_log().await);
    assert_format(server, "restart", "1", "");
}

async fn stalled_applier_revives_no_record(server: &Server) {
    let url = server.create("stalled").unwrap();
    let first = Provider::logging(&url).await;
    let second = first.peer(&url).await;
    let stalled = Gated::connect(&url, false).await;
    let overtake = async {
        stalled.reached.notified().await;
        first.storage.is_open.send_replace(true);
        assert_eq!(second.get(1).await.unwrap(), "new");
        second.run(|tx| second.diaries.remove(tx, &1)).await;
        stalled.is_open.send_replace(true);
    };
    tokio::join!(commit_log::apply_all(&*stalled), overtake).0.unwrap();
    assert_eq!(second.row(1).await, None);
}

async fn logged_record_is_not_evicted(server: &Server) {
    let provider = Provider::logging(&server.create("evict").unwrap()).await;
    (0..3).for_each(|_| provider.db.release_unused(100));
    assert_eq!(provider.get(1).await.unwrap(), "new");
}

async fn scan_sees_the_logs_of_others(server: &Server) {
    let url = server.create("scan").unwrap();
    let first = Provider::logging(&url).await;
    assert_eq!(first.peer(&url).await.diaries.scan(.., 9).await.unwrap()[0].1.text, "new");
    first.storage.is_open.send_replace(true);
    first.db.stop().await;
    assert_eq!(first.db.status().losses, 0);
}

async fn export_includes_the_log(server: &Server) {
    let dead = Provider::logging(&server.create("source").unwrap()).await;
    let mut pairs = Vec::new();
    let exported = dead.storage.database.export(|key, value| {
        pairs.push((key.to_vec(), value.to_vec()));
        Ok::<_, Error>(())
    });
    exported.await.unwrap();
    let url = server.create("target").unwrap();
    let target = Gated::connect(&url, true).await;
    let mut import = target.database.import().await.unwrap();
    for (key, value) in pairs {
        import.put(&key, &value).await.unwrap();
    }
    import.end().await.unwrap();
    assert_format(server, "target", "2", "*");
    assert_eq!(Provider::successor(&url).await.get(1).await.unwrap(), "new");
}

async fn recovery_keeps_a_newer_row(server: &Server) {
    let url = server.create("newer").unwrap();
    let dead = Provider::logging(&url).await;
    dead.put(2, "logged").await;
    let changes = vec![Change {
        table: Diary::ID,
        key: 1_u64.to_be_bytes().to_vec().into(),
        granted: Granted { epoch: Epoch(1), seq: 1_000 },
        version: 2,
        value: Some(Diary { text: "later".to_owned() }.encode_to_vec().into()),
    }];
    let node = NodeId::new("tool").unwrap();
    let batch = Batch { node, fence: Fence::new(Epoch(1), 9), first: Csn(1), last: Csn(1), changes };
    dead.storage.database.apply(batch).await.unwrap();
    let next = Provider::successor(&url).await;
    assert_eq!(next.get(1).await.unwrap(), "later");
    assert_eq!(next.get(2).await.unwrap(), "logged");
}

/// An asynchronous standby takes over without the last commit. The provider must not keep the value.
async fn lost_entry_ends_the_session(server: &Server) {
    let provider = Provider::logging(&server.create("lost").unwrap()).await;
    let undo = "update linkstead_writer set csn = 1 where node = 'game-1'; delete from linkstead_record where tbl > 3";
    server.sql("lost", undo).unwrap();
    provider.db.allow_commit_log(false);
    Poll::every_ms(5).until("the session ends", async || provider.db.status().losses > 1).await;
    assert_eq!(provider.get(1).await.unwrap(), "old");
}

async fn all_cases(kind: Kind) {
    let server = Server::start(kind).unwrap();
    clean_stop_leaves_no_log(&server).await;
    restart_applies_the_log(&server).await;
    stalled_applier_revives_no_record(&server).await;
    logged_record_is_not_evicted(&server).await;
    scan_sees_the_logs_of_others(&server).await;
    export_includes_the_log(&server).await;
    recovery_keeps_a_newer_row(&server).await;
    // A failover of MongoDB loses no acknowledged write.
    if server.mongodb.is_none() {
        lost_entry_ends_the_session(&server).await;
    }
}

#[tokio::test]
async fn postgres_keeps_deferred_commits() {
    all_cases(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_keeps_deferred_commits() {
    all_cases(Kind::Mariadb).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deferred_commits_are_kept_needs_mongodb() {
    all_cases(Kind::SHARDED).await;
}
