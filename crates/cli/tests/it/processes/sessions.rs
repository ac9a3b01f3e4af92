//! The tavern's sessions on PostgreSQL, while linkds and providers are killed or frozen.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use base::Account;
use client::{Client, Event, Options, code};
use parking_lot::Mutex;
use servers::Poll;
use servers::{Kind, Server};
use tables::backend::{Database, DatabaseSettings};
use tables::{Backend, Key, TableId};
use tavern::messages::{Enter, Left, Whisper, Whispered, Who};
use tavern::{Guests, Rooms};
use tokio::task::{JoinHandle, spawn_blocking};

use super::deployment::{Deployment, Node};
use crate::process::{PATIENCE, free_addr};

const POLL: Poll = Poll::every_ms(50);
const ROOM: &str = "attic";
const SESSIONS_TABLE: TableId = TableId(0xF000_0030);

struct Tavern {
    linkds: Vec<(String, Node)>,
    games: Vec<Node>,
    _services: [Node; 2],
    url: String,
    _server: Server,
}

impl Tavern {
    fn open(linkds: usize, games: usize) -> Self {
        let server = Server::start(Kind::Postgres).unwrap();
        let (url, mut cluster) = (server.create("tavern").unwrap(), Deployment::new());
        cluster.game = "tavern";
        let manager =
            cluster.service_manager_with(&["service_manager.heartbeat=1s", "service_manager.ttl=4s"]);
        let leases = ["self_release=3s", "flush=1s", "eviction=7s"].map(|set| format!("global_cache.{set}"));
        let _services = [manager, cluster.global_cache(&leases.each_ref().map(String::as_str))];
        let linkd = |number| {
            let addr = free_addr();
            (addr.clone(), cluster.linkd_at(number, &addr))
        };
        let sets = [
            "provider.records.backend=postgres",
            &format!("provider.records.url={url}"),
            "provider.records.global_cache=service_manager",
            "provider.sessions.link_grace=1s",
            "provider.sessions.reliable_max=4096",
        ];
        let linkds = (1..=linkds).map(linkd).collect();
        let games: Vec<_> = (1..=games).map(|number| cluster.provider_with(number, &sets)).collect();
        Self { linkds, games: games.into_iter().map(Node::ready).collect(), _services, url, _server: server }
    }

    /// Sums a session event over the providers with these indexes.
    async fn count(&self, event: &str, games: impl IntoIterator<Item = usize>) -> u64 {
        let (name, mut sum) = (format!("linkstead_session_events_total{{event=\"{event}\"}}"), 0);
        for index in games {
            sum += self.games[index].counter(&name).await;
        }
        sum
    }

    /// Logs in a guest, with one of these prefix's names, whose home is this provider.
    async fn guest_on(&self, home: usize, prefix: &str, options: impl Fn(Options) -> Options) -> Client {
        for number in 0..100 {
            let before = self.count("login", [home]).await;
            let client = guest(options(
                Options::new(&self.linkds[0].0, format!("{prefix}{number}")).without_reconnect(),
            ))
            .await;
            if self.count("login", [home]).await > before {
                return client;
            }
            client.close().await;
        }
        panic!("no account has its home on provider {home}");
    }

    /// Waits until only these clients have a session in the database, and a seat in the room.
    async fn expect_only(&self, clients: &[&Client]) {
        let expected: BTreeSet<_> = clients.iter().map(|client| client.account().to_owned()).collect();
        let database = Database::open(&DatabaseSettings::new(&self.url)).await.unwrap();
        POLL.until("the other sessions have ended", async || {
            let rows = database.scan(SESSIONS_TABLE, Bound::Unbounded, 1_000).await.unwrap();
            let stored = rows.iter().map(|(key, _)| Account::decode(&mut &key[..]).unwrap().to_string());
            (stored.collect::<BTreeSet<_>>() == expected).then_some(())
        })
        .await;
        let who = async || clients[0].request(Rooms::WHO, Who { room: ROOM.into() }).await.ok();
        let members = POLL.until("the room is listed", who).await.members;
        assert_eq!(BTreeSet::from_iter(members), expected, "a logout hook did not run");
    }
}

/// Logs in and enters the room.
async fn guest(options: Options) -> Client {
    let client = POLL.until("a login succeeds", async || Client::connect(options.clone()).await.ok()).await;
    let enter = async || client.request(Rooms::ENTER, Enter { room: ROOM.into() }).await.ok();
    POLL.until("the guest has entered", enter).await;
    client
}

/// Numbered whispers to one guest, sent until the test ends them.
struct Whispers {
    /// The numbers with a successful reply. Others may have been committed too.
    confirmed: Arc<Mutex<Vec<u32>>>,
    sender: JoinHandle<()>,
}

impl Whispers {
    fn start(from: &Client, to: &Client) -> Self {
        let confirmed = Arc::<Mutex<Vec<u32>>>::default();
        let (from, to, sent) = (from.clone(), to.account().to_owned(), confirmed.clone());
        let sender = tokio::spawn(async move {
            for number in 0..u32::MAX {
                let whisper = Whisper { to: to.clone(), text: number.to_string() };
                if from.request(Guests::WHISPER, whisper).await.is_ok() {
                    sent.lock().push(number);
                }
                // Sleep: paces the load.
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        });
        Self { confirmed, sender }
    }

    async fn await_more(&self) {
        let wanted = self.confirmed.lock().len() + 5;
        POLL.until("whispers succeed", async || self.confirmed.lock().len() >= wanted).await;
    }

    /// Checks that each confirmed whisper has arrived once and in order, in one session. Returns the resumes.
    async fn check(self, to: &Client) -> usize {
        self.await_more().await;
        self.sender.abort();
        let (confirmed, mut received, mut resumes) = (self.confirmed.lock().clone(), Vec::<u32>::new(), 0);
        while received.last() != confirmed.last() {
            match tokio::time::timeout(PATIENCE, to.events().next()).await.expect("a whisper is lost") {
                Some(Event::Push(push)) => received
                    .extend(push.decode::<Whispered>().map(|it| it.unwrap().text.parse::<u32>().unwrap())),
                Some(Event::Resumed { .. }) => resumes += 1,
                Some(Event::Lost(_) | Event::Report(_)) => {}
                other => panic!("the session did not continue: {other:?}"),
            }
        }
        assert_eq!(
            BTreeSet::from_iter(&received).len(),
            received.len(),
            "a whisper is repeated: {received:?}"
        );
        received.retain(|number| confirmed.contains(number));
        assert_eq!(received, confirmed);
        resumes
    }
}

/// Holds: G-20, G-21.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_survive_killed_and_frozen_linkds() {
    let mut tavern = Tavern::open(3, 2);
    let addrs: Vec<_> = tavern.linkds.iter().map(|(addr, _)| addr.clone()).collect();
    let bob = guest(Options::new(&addrs[2], "bob").resumable()).await;
    let ann = guest(Options::new(&addrs[..2].join(","), "ann").resumable()).await;
    let first = addrs.iter().position(|addr| Some(addr) == ann.addr().as_ref()).unwrap();
    let whispers = Whispers::start(&bob, &ann);

    let _gone = guest(Options::new(&addrs[first], "killed").without_reconnect()).await;
    whispers.await_more().await;
    tavern.linkds[first].1.kill();
    tavern.expect_only(&[&bob, &ann]).await;

    POLL.until("ann has resumed", async || ann.addr().as_ref() == Some(&addrs[1 - first])).await;
    let frozen = guest(Options::new(&addrs[1 - first], "frozen").without_reconnect()).await;
    tavern.linkds[1 - first].1.process.signal("STOP");
    tavern.expect_only(&[&bob, &ann]).await;
    whispers.await_more().await;
    tavern.linkds[1 - first].1.process.signal("CONT");
    POLL.until("the connection without a session is closed", async || frozen.closed()).await;
    assert!(whispers.check(&ann).await >= 1);
    tavern.expect_only(&[&bob, &ann]).await;
}

/// A guest closes its connection while its home cannot notice, so only another provider can end its session.
/// Holds: G-20, G-21.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_survive_killed_and_frozen_providers() {
    let mut tavern = Tavern::open(1, 3);
    let bob = tavern.guest_on(2, "bob", Options::resumable).await;
    let ann = tavern.guest_on(0, "ann", Options::resumable).await;
    let whispers = Whispers::start(&bob, &ann);
    for (home, signal) in [(0, "STOP"), (1, "KILL")] {
        let cid = tavern.guest_on(home, &format!("cid{home}-"), Options::resumable).await;
        let gone = tavern.guest_on(home, "gone", |options| options).await;
        tavern.expect_only(&[&bob, &ann, &cid, &gone]).await;
        let (others, to_cid) = ([1 - home, 2], Whispers::start(&bob, &cid));
        let logouts = tavern.count("logout", others).await;
        to_cid.await_more().await;
        tavern.games[home].process.signal("STOP");
        gone.close().await;
        if signal == "KILL" {
            tavern.games[home].kill();
        }
        tavern.expect_only(&[&bob, &ann, &cid]).await;
        assert_eq!(tavern.count("logout", others).await, logouts + 1, "{signal}");
        if signal == "STOP" {
            tavern.games[home].process.signal("CONT");
        }
        to_cid.check(&cid).await;
        POLL.until("cid is served", async || cid.request(Rooms::WHO, Who::default()).await.ok()).await;
        tavern.expect_only(&[&bob, &ann, &cid]).await;
        cid.close().await;
    }
    whispers.check(&ann).await;
}

/// The old client's runtime is not polled, so its socket stays open and unread.
/// Holds: G-23.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_login_replaces_a_half_open_client() {
    let tavern = Tavern::open(2, 2);
    let bob = guest(Options::new(&tavern.linkds[1].0, "bob").without_reconnect()).await;
    let options = Options::new(&tavern.linkds[0].0, "ann").resumable();
    let (thaw, frozen) = std::sync::mpsc::sync_channel(1);
    let (entered, has_entered) = tokio::sync::oneshot::channel();
    let old = spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let old = runtime.block_on(guest(options));
        entered.send(()).unwrap();
        frozen.recv().unwrap_or(());
        runtime.block_on(POLL.until("the old client is closed", async || old.closed()))
    });
    has_entered.await.unwrap();
    let new = guest(Options::new(&tavern.linkds[1].0, "ann").resumable()).await;
    POLL.until("bob sees the old session leave", async || match bob.events().ready()? {
        Event::Push(push) => push.decode::<Left>(),
        _ => None,
    })
    .await
    .unwrap();
    thaw.send(()).unwrap();
    assert_eq!(old.await.unwrap().code(), Some(&code::SESSION_REPLACED));
    assert_eq!(Whispers::start(&bob, &new).check(&new).await, 0);
    tavern.expect_only(&[&bob, &new]).await;
}
