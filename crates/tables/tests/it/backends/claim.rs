//! The claim of one process on a database: standbys, clusters, lost replies and a holder that returns too late.

use std::sync::Arc;
use std::time::Duration;

use base::{Fence, Span};
use servers::proxy::Way;
use servers::{Kind, Poll, Proxy, Server};
use tables::backend::owner::{OwnerError, Standalone};
use tables::backend::{
    Batch, Claim, ClaimError, ConditionalWrite, Database, DatabaseSettings, Purpose, RecordWrite,
};
use tables::{Backend, BackendError, Db, Options, Record, Settings, TableId};
use tokio::sync::Notify;

use super::contract::{batch, fence, node, put, value};

const TABLE: TableId = TableId(7);

async fn open(url: &str, purpose: Purpose) -> Result<Arc<Database>, BackendError> {
    Database::open_for(&DatabaseSettings::new(url), purpose).await.map(Arc::new)
}

fn own() -> Standalone {
    Standalone { game: "game".to_owned(), cluster: "linkstead".to_owned() }
}

struct Holder {
    database: Arc<Database>,
    claim: Arc<Claim>,
}

impl Holder {
    async fn take(url: &str, on_wait: &(dyn Fn(&str) + Sync)) -> Self {
        let database = open(url, Purpose::Claim).await.unwrap();
        Self { claim: Claim::take(database.clone(), &own(), "a holder", on_wait).await.unwrap(), database }
    }

    async fn start(url: &str) -> Self {
        let holder = Self::take(url, &|_| {}).await;
        holder.claim.exclude_others(&own()).await.unwrap();
        holder
    }

    async fn insert(&self, key: &'static str) -> bool {
        let write = ConditionalWrite::new(RecordWrite::put(TABLE, key, "x"), 0, 1, Vec::new());
        self.database.apply_conditional(vec![write]).await.unwrap()[0]
    }

    async fn commit(&self, csn: u64) -> Result<(), BackendError> {
        let fence = Fence::new(self.claim.epoch(), 1);
        self.database.apply(Batch { fence, ..batch(1, csn, csn, Vec::new()) }).await.map(drop)
    }
}

async fn assert_closed_to_clusters(url: &str) {
    let refusal = open(url, Purpose::Share).await.unwrap_err().to_string();
    assert!(refusal.contains("`serve` process has claimed it"), "{refusal}");
}

/// The first holder keeps its connections, as a frozen process does.
async fn takeover_fences_every_write(url: &str) {
    let old = Holder::start(url).await;
    assert!(old.insert("early").await && old.commit(1).await.is_ok());

    let waits = Notify::new();
    let on_wait = |_: &str| waits.notify_one();
    let report = async {
        waits.notified().await;
        Claim::report_exit(&open(url, Purpose::Claim).await.unwrap(), old.claim.token()).await.unwrap();
    };
    let (new, ()) = tokio::join!(Holder::take(url, &on_wait), report);
    new.claim.exclude_others(&own()).await.unwrap();

    assert!(!old.insert("late").await);
    assert!(matches!(old.commit(2).await, Err(BackendError::Fenced { .. })));
    assert!(matches!(old.claim.release().await, Err(ClaimError::Lost(_))));
    assert_closed_to_clusters(url).await;

    Claim::report_exit(&new.database, old.claim.token()).await.unwrap();
    assert!(new.insert("late").await && new.commit(1).await.is_ok());
    new.claim.release().await.unwrap();
}

async fn cluster_and_holder_exclude_each_other(url: &str) {
    let provider = open(url, Purpose::Share).await.unwrap();
    provider.apply(batch(1, 1, 1, vec![put(TABLE, "a", 1, "cluster")])).await.unwrap();

    let refused = Holder::take(url, &|_| {}).await;
    let probe = async {
        let mut ticks = tokio::time::interval(Duration::from_secs(1));
        while provider.durable(node("idle")).await.is_ok() {
            ticks.tick().await;
        }
    };
    let standalone = own();
    tokio::select! {
        excluded = refused.claim.exclude_others(&standalone) => assert!(matches!(excluded, Err(ClaimError::InUse(_))), "{excluded:?}"),
        () = probe => panic!("the provider has lost its database"),
    }
    refused.claim.release().await.unwrap();
    provider.apply(batch(1, 2, 2, Vec::new())).await.unwrap();
    drop(provider);

    let holder = Holder::start(url).await;
    assert_closed_to_clusters(url).await;
    let reader = open(url, Purpose::Read).await.unwrap();
    assert_eq!(value(&*reader, TABLE, "a").await.unwrap(), "cluster");
    assert_eq!(reader.tables().await.unwrap(), [TABLE]);
    holder.claim.release().await.unwrap();

    // This one connects during a restart of the holder.
    let provider = open(url, Purpose::Share).await.unwrap();
    let restarted = Holder::take(url, &|_| {}).await;
    let is_found = restarted.claim.exclude_others(&own()).await.is_err();
    assert_eq!(is_found, url.starts_with("postgres"));
    assert_eq!(provider.raise_fence(Some(node("late")), fence(2)).await.is_ok(), is_found);
}

/// A control instance makes only conditional writes, so it never raises a fence. Its connections are older than the claim.
#[tokio::test]
async fn overlooked_cluster_node_stops_writing_on_mariadb() {
    let server = Server::start(Kind::Mariadb).unwrap();
    let url = server.create("game").unwrap();
    Holder::start(&url).await.claim.release().await.unwrap();
    let control = open(&url, Purpose::Share).await.unwrap();
    let write = async || {
        let write = ConditionalWrite::new(RecordWrite::put(TABLE, "lease", "x"), 0, 1, Vec::new());
        control.apply_conditional(vec![write]).await
    };
    write().await.unwrap();

    let _holder = Holder::start(&url).await;
    let refusal = Poll::every_ms(200).until("a refusal", async || write().await.err()).await;
    assert!(refusal.to_string().contains("`serve` process has claimed it"), "{refusal}");
}

/// The holder's renewals get no further, as behind a statement without a reply.
#[tokio::test]
async fn standby_outwaits_a_long_timeout_on_postgres() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("game").unwrap();
    let proxy = Proxy::start(server.port).unwrap();
    let _holder = Holder::start(&server.url_at(proxy.port, "game")).await;
    proxy.set(Way::Partitioned);

    let settings = DatabaseSettings { timeout: Duration::from_secs(30), ..DatabaseSettings::new(&url) };
    let standby = Arc::new(Database::open_for(&settings, Purpose::Claim).await.unwrap());
    let own = own();
    let taken =
        tokio::time::timeout(Duration::from_secs(10), Claim::take(standby, &own, "a standby", &|_| {}));
    assert!(taken.await.is_err());
}

async fn claim_is_exclusive(kind: Kind) {
    let server = Server::start(kind).unwrap();
    takeover_fences_every_write(&server.create("takeover").unwrap()).await;
    cluster_and_holder_exclude_each_other(&server.create("moved").unwrap()).await;
}

#[tokio::test]
async fn claim_is_exclusive_on_postgres() {
    claim_is_exclusive(Kind::Postgres).await;
}

#[tokio::test]
async fn claim_is_exclusive_on_mariadb() {
    claim_is_exclusive(Kind::Mariadb).await;
}

#[tokio::test]
async fn claim_is_exclusive_needs_mongodb() {
    claim_is_exclusive(Kind::REPLICA_SET).await;
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "counter", id = 1, key = u64, durability = "grouped")]
struct Counter {
    #[prost(uint64, tag = "1")]
    count: u64,
}

/// A renewal is applied but not acknowledged. The cached record needs no database, so only the lease stops its commit.
#[tokio::test]
async fn commits_pause_without_renewals_on_postgres() {
    let server = Server::start(Kind::Postgres).unwrap();
    server.create("game").unwrap();
    let proxy = Proxy::start(server.port).unwrap();
    let holder = Holder::start(&server.url_at(proxy.port, "game")).await;
    let db =
        Db::embedded(Settings::new(node("game-1")), holder.database.clone(), holder.claim.epoch()).unwrap();
    db.follow_claim(&holder.claim, &*holder.database);
    let counters = db.table::<u64, Counter>().unwrap();
    let count = async || {
        let options = Options { timeout: Span::millis(200), ..Options::default() };
        db.run_with(options, |tx| counters.get_or_default(tx, &1).map(|counter| counter.count += 1)).await
    };
    Poll::every_ms(20).until("the first commit", count).await;
    Poll::every_ms(20).until("its flush", async || db.unsaved().pending == 0).await;

    proxy.set(Way::Deaf);
    Poll::every_ms(20).until("the lease ends", async || !db.status().leased).await;
    assert!(count().await.is_err());

    // Each new connection is then denied, as after a change of the password.
    server.sql("game", "alter table linkstead_storage rename to hidden").unwrap();
    proxy.set(Way::Open);
    proxy.break_all();
    assert!(tokio::time::timeout(Duration::from_secs(2), holder.claim.lost()).await.is_err());

    server.sql("game", "alter table hidden rename to linkstead_storage").unwrap();
    Poll::every_ms(20).until("commits continue", count).await;
    assert_eq!(db.status().losses, 0);
}

#[tokio::test]
async fn holder_notices_lost_commits_on_postgres() {
    let server = Server::start(Kind::Postgres).unwrap();
    let holder = Holder::start(&server.create("game").unwrap()).await;

    server.sql("game", "update linkstead_record set version = 1").unwrap();
    assert!(holder.claim.lost().await.to_string().contains("has lost commits"));
}

#[tokio::test]
async fn only_a_live_cluster_keeps_another_out_on_postgres() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("game").unwrap();
    let provider = async |cluster| open(&url, Purpose::provider_of(cluster)).await;

    let production = [provider("production").await.unwrap(), provider("production").await.unwrap()];
    let refusal = provider("staging").await.unwrap_err().to_string();
    assert!(refusal.contains("another node.cluster"), "{refusal}");

    // Tools, earlier releases and other databases are not affected.
    let _tool = open(&url, Purpose::Share).await.unwrap();
    open(&server.create("copy").unwrap(), Purpose::provider_of("staging")).await.unwrap();

    drop(production);
    provider("renamed").await.unwrap();
}

/// A provider of release 1859de7 neither writes nor reads the mark, so it may also run beside the mark of `dev`.
async fn dev_refuses_a_live_provider(kind: Kind) {
    let server = Server::start(kind).unwrap();
    let url = server.create("game").unwrap();
    let dev = open(&url, Purpose::Read).await.unwrap();

    // The first round has no mark, and ends with that of `dev`.
    for csn in 1..=2 {
        let provider = open(&url, Purpose::Share).await.unwrap();
        provider.apply(batch(1, csn, csn, Vec::new())).await.unwrap();
        let probe = async {
            let mut ticks = tokio::time::interval(Duration::from_secs(1));
            while provider.durable(node("idle")).await.is_ok() {
                ticks.tick().await;
            }
        };
        tokio::select! {
            taken = dev.take_for_dev() => assert!(matches!(taken, Err(OwnerError::Running(_))), "{taken:?}"),
            () = probe => panic!("the provider has lost its database"),
        }

        drop(provider);
        dev.take_for_dev().await.unwrap();
    }
}

#[tokio::test]
async fn dev_refuses_a_live_provider_on_postgres() {
    dev_refuses_a_live_provider(Kind::Postgres).await;
}

#[tokio::test]
async fn dev_refuses_a_live_provider_needs_mongodb() {
    dev_refuses_a_live_provider(Kind::REPLICA_SET).await;
}
