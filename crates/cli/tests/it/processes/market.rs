//! The bazaar as processes on one database: two providers, a global cache, a gateway and a service manager.
//! Bots trade across providers, and providers are killed while parcels are in transit.

mod serve;

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::{NodeId, Retry};
use bazaar::audit::{Audit, audit};
use bazaar::messages::{AskParcel, Course, Look, Open, ParcelSent, SendParcel};
use bazaar::rules::{START_COINS, START_ITEMS};
use bazaar::{Bank, Post};
use client::{Client, Error, Options};
use prost::Message;
use servers::mongodb::{Fault, Layout};
use servers::{Kind, Poll, Server};
use tables::Backend;
use tables::backend::{Database, DatabaseSettings};
use tables::outbox::Entry;
use tables::{Key, Record};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use wire::Rpc;

use super::deployment::{Deployment, Node, is_temporary, patience_after};
use crate::process::{PATIENCE, example, output_of};

/// Pairs of accounts that send each other parcels.
const PAIRS: usize = 3;
const KILLS: usize = 6;
/// Parcels of a pair that are on their way at once.
const OPEN: usize = 4;
const APPLE: &str = "apple";

/// The bazaar's processes.
struct Market {
    url: String,
    cluster: Deployment,
    services: [Node; 3],
    games: Vec<Node>,
}

impl Market {
    /// Starts them on a new database of this server.
    fn open(server: &Server, cluster: Deployment) -> Self {
        Self::on(server.create("bazaar").unwrap(), cluster)
    }

    fn on(url: String, cluster: Deployment) -> Self {
        let services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
        let games = (1..=2).map(|number| cluster.provider(number, &url).ready()).collect();
        Self { url, cluster, services, games }
    }

    /// Stops the providers and audits the records.
    async fn close(mut self) -> Audit {
        for game in &mut self.games {
            game.process.signal("TERM");
        }
        for game in &mut self.games {
            assert!(game.process.end().success(), "{:#?}", game.process.seen);
        }
        audit(&self.database().await).await.unwrap()
    }

    async fn database(&self) -> Database {
        Database::open(&DatabaseSettings::new(&self.url)).await.unwrap()
    }

    /// Counts a provider's undelivered outbox entries in storage.
    async fn owed(&self, number: usize) -> usize {
        let node = format!("game-{number}");
        let entries = self.database().await.scan(Entry::ID, Bound::Unbounded, 10_000).await.unwrap();
        let of = entries.iter().map(|(key, _)| <(String, NodeId, u64)>::decode(&mut &key[..]).unwrap());
        of.filter(|(_, sender, _)| sender.as_str() == node).count()
    }
}

async fn bots_trade(kind: Kind) {
    let server = Server::start(kind).unwrap();
    let market = Market::open(&server, Deployment::new());
    let plan = ["--bots", "30", "--seconds", "3", "--json"];
    let bots = example("bazaar", &[&["bots", "--addrs", &market.cluster.players][..], &plan].concat());
    let (code, out, err) = output_of(bots);
    assert_eq!(code, 0, "{out}{err}");
    let summary: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert!(summary["requests"].as_u64().unwrap() > 100 && summary["errors"] == 0, "{summary}");
    let books = market.close().await;
    assert!(books.accounts == 30 && books.wrong.is_empty(), "{books:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bots_trade_over_postgres() {
    bots_trade(Kind::Postgres).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bots_trade_over_mariadb() {
    bots_trade(Kind::Mariadb).await;
}

/// The pairs' progress.
#[derive(Default)]
struct Progress {
    ended: AtomicU64,
    more: Notify,
    stop: AtomicBool,
}

impl Progress {
    async fn wait_for_more(&self, parcels: u64) {
        self.wait_within(parcels, PATIENCE).await;
    }

    async fn wait_within(&self, parcels: u64, limit: Duration) {
        let enough = self.ended.load(Ordering::SeqCst) + parcels;
        let ended = async {
            while self.ended.load(Ordering::SeqCst) < enough {
                self.more.notified().await;
            }
        };
        tokio::time::timeout(limit, ended).await.expect("parcels end no more");
    }
}

/// Returns whether a test expects a refusal.
type MayRetry = fn(&Error) -> bool;

/// Two accounts that send parcels only to each other, so their final balances follow from what was sent.
struct Pair {
    names: [String; 2],
    addrs: String,
    clients: [Option<Client>; 2],
    may_retry: MayRetry,
    first: [u64; 2],
    coins: [u64; 2],
    apples: [u64; 2],
    /// Those that may be on their way, the oldest first.
    open: Vec<(usize, SendParcel, ParcelSent)>,
}

impl Pair {
    async fn new(addrs: &str, index: usize, may_retry: MayRetry) -> Self {
        let names = ["left", "right"].map(|side| format!("{side}-{index}"));
        let (coins, apples) = ([START_COINS; 2], [START_ITEMS; 2]);
        let (addrs, clients, open) = (addrs.to_owned(), [None, None], Vec::new());
        let mut pair = Self { names, addrs, clients, may_retry, first: [0; 2], coins, apples, open };
        for who in [0, 1] {
            pair.first[who] = pair.ask(who, Bank::OPEN, Open {}).await.first_request;
        }
        pair
    }

    /// Retries with the same request id until there is a response, across reconnects and provider crashes.
    async fn ask<Q: Message + Clone, A: Message + Default>(
        &mut self,
        who: usize,
        rpc: Rpc<Q, A>,
        message: Q,
    ) -> A {
        loop {
            if self.clients[who].is_none() {
                let options = Options {
                    reconnect: None,
                    ..Options::new(&self.addrs, &self.names[who]).without_reconnect()
                };
                self.clients[who] =
                    Client::connect(options.token(serve::ticket(&self.names[who]))).await.ok();
            }
            let Some(client) = &self.clients[who] else {
                // Sleep: a closed port gives no time at which it opens.
                tokio::time::sleep(Duration::from_millis(20)).await;
                continue;
            };
            match client.request(rpc, message.clone()).await {
                Ok(answer) => return answer,
                Err(error @ Error::Refused { .. }) => {
                    assert!((self.may_retry)(&error), "{}: {error}", rpc.name);
                    // Sleep: a temporary refusal gives no end time.
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                Err(_) => self.clients[who] = None,
            }
        }
    }

    /// Sends parcels until it is to stop, and waits until all have ended. How many there were.
    async fn play(mut self, progress: Arc<Progress>) -> (Self, u64) {
        let mut count = 0;
        while !progress.stop.load(Ordering::SeqCst) {
            count += 1;
            // Of three parcels one can't be paid, and both sides are paid as often.
            let price = if count % 3 == 0 { 10 * START_COINS } else { 1 };
            let sender = (count % 2) as usize;
            let request = self.first[sender] + count;
            let to = self.names[1 - sender].clone();
            let parcel = SendParcel { request, to, kind: APPLE.to_owned(), count: 1, price };
            let sent = self.ask(sender, Post::SEND, parcel.clone()).await;
            self.open.push((sender, parcel, sent));
            if self.open.len() == OPEN {
                self.end_oldest(&progress).await;
            }
        }
        while !self.open.is_empty() {
            self.end_oldest(&progress).await;
        }
        (self, count)
    }

    /// Waits for the end of the oldest parcel, which has been foreseeable from the beginning.
    async fn end_oldest(&mut self, progress: &Progress) {
        let (sender, parcel, sent) = self.open.remove(0);
        let again = self.ask(sender, Post::SEND, parcel.clone()).await;
        assert_eq!(again, sent, "it was answered before, and is answered so again");
        let ended = loop {
            let asked = AskParcel { number: parcel.request };
            let stands = self.ask(sender, Post::PARCEL, asked).await.course();
            if matches!(stands, Course::Delivered | Course::Returned) {
                break stands;
            }
            // Sleep: parcel notifications are not guaranteed, so poll.
            tokio::time::sleep(Duration::from_millis(10)).await;
        };
        if parcel.price == 1 {
            assert_eq!(ended, Course::Delivered);
            self.coins[sender] += 1;
            self.coins[1 - sender] -= 1;
            self.apples[sender] -= 1;
            self.apples[1 - sender] += 1;
        } else {
            assert_eq!(ended, Course::Returned);
        }
        progress.ended.fetch_add(1, Ordering::SeqCst);
        progress.more.notify_one();
    }

    async fn check(&mut self) {
        for who in [0, 1] {
            let balance = self.ask(who, Bank::BALANCE, Look {}).await;
            let apples = balance.items.get(APPLE).copied().unwrap_or_default();
            let name = &self.names[who];
            assert_eq!((balance.coins, apples), (self.coins[who], self.apples[who]), "{name}");
        }
    }
}

/// Players send each other parcels, which go in steps from provider to provider, while one provider after the other is killed: each
/// parcel that was answered ends as it must, once.
/// Holds: M-23.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parcels_survive_kills_between_their_steps() {
    parcels_survive_kills(Kind::Postgres, Deployment::new()).await;
}

/// The same with transactions over deferred and ordinary tables.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deferred_parcels_survive_kills() {
    let game_environment =
        &[("LINKSTEAD_PROVIDER__RECORDS__WRITE_BACK", r#"["account", "parcel", "_once"]"#)];
    parcels_survive_kills(Kind::Mariadb, Deployment { game_environment, ..Deployment::new() }).await;
}

async fn parcels_survive_kills(kind: Kind, cluster: Deployment) {
    let server = Server::start(kind).unwrap();
    let defers = !cluster.game_environment.is_empty();
    let mut market = Market::open(&server, cluster);
    let progress = Arc::new(Progress::default());
    let playing =
        start_pairs(&market.cluster.players, &progress, |error| error.retry() != Retry::Never).await;
    let mut owed = 0;
    for kill in 0..KILLS {
        // Some more than the time before, so that the kills come at different steps.
        progress.wait_for_more(20 + 7 * kill as u64).await;
        let number = 1 + kill % 2;
        if defers && kill == 0 {
            let has_log = async || {
                let both = format!("{}{}", market.games[0].status().await, market.games[1].status().await);
                both.contains(r#""active":true"#)
            };
            Poll::every_ms(20).until("the commit log is active", has_log).await;
        }
        market.games[number - 1].kill();
        owed += market.owed(number).await;
        market.games[number - 1] = market.cluster.provider(number, &market.url).ready();
    }
    assert!(owed > 0, "no kill came between two steps");
    check_pairs(market, &progress, playing).await;
}

/// The accounts are deferred, so both kinds of batches and the write-backs meet each fault.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parcels_survive_cluster_faults_needs_mongodb() {
    let mut server = Server::start(Kind::Mongodb(Layout::Redundant)).unwrap();
    let game_environment = &[("LINKSTEAD_PROVIDER__RECORDS__WRITE_BACK", r#"["account"]"#)];
    let mut market = Market::open(&server, Deployment { game_environment, ..Deployment::new() });
    let progress = Arc::new(Progress::default());
    let playing = start_pairs(&market.cluster.players, &progress, is_temporary).await;
    progress.wait_for_more(20).await;
    market.games[0].kill();
    market.games[0] = market.cluster.provider(1, &market.url).ready();
    progress.wait_for_more(20).await;
    market.games[1].process.signal("STOP");
    market.services[1].shows("/status", r#""sessions":1"#).await;
    market.games[1].process.signal("CONT");
    let cluster = server.mongodb.as_mut().unwrap();
    for fault in Fault::ALL {
        progress.wait_for_more(20).await;
        println!("{fault:?}");
        cluster.inject(fault, "bazaar").unwrap();
        progress.wait_within(20, patience_after(fault)).await;
        cluster.heal().unwrap();
    }
    check_pairs(market, &progress, playing).await;
}

async fn start_pairs(
    addrs: &str,
    progress: &Arc<Progress>,
    may_retry: MayRetry,
) -> Vec<JoinHandle<(Pair, u64)>> {
    let mut playing = Vec::new();
    for index in 0..PAIRS {
        let pair = Pair::new(addrs, index, may_retry).await;
        playing.push(tokio::spawn(pair.play(progress.clone())));
    }
    playing
}

/// Stops the pairs, and compares their balances with their replies.
async fn check_balances(progress: &Progress, playing: Vec<JoinHandle<(Pair, u64)>>) {
    progress.stop.store(true, Ordering::SeqCst);
    let mut sent = 0;
    for pair in playing {
        let (mut pair, count) = tokio::time::timeout(PATIENCE, pair).await.unwrap().unwrap();
        pair.check().await;
        sent += count;
    }
    assert_eq!(sent, progress.ended.load(Ordering::SeqCst));
}

/// Like [`check_balances`], and audits the storage.
async fn check_pairs(market: Market, progress: &Progress, playing: Vec<JoinHandle<(Pair, u64)>>) {
    check_balances(progress, playing).await;
    let books = market.close().await;
    assert!(books.accounts == 2 * PAIRS as u64 && books.parcels == 0 && books.wrong.is_empty(), "{books:?}");
}
