//! The bazaar as processes with two linkds and two providers, and pairs of players that pass coins back and forth.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bazaar::Bank;
use bazaar::messages::{Look, Open, Transfer};
use bazaar::rules::START_COINS;
use client::{Client, Error, Event, Options};
use parking_lot::Mutex;
use serde_json::Value;
use servers::cluster::{Layout, Node, Role, Spec};
use servers::{Kind, Poll, Server};
use tables::backend::{Database, DatabaseSettings};
use tokio::task::JoinHandle;

use super::super::world::game;
use crate::process::{PATIENCE, Process, free_addr, linkstead, output};

pub const MANAGER: &str = "service-manager";
const PAIRS: usize = 6;

pub struct Bazaar {
    pub nodes: BTreeMap<String, Node>,
    specs: BTreeMap<String, Spec>,
    pub clients: [String; 2],
    url: String,
    _server: Server,
}

impl Bazaar {
    /// Each of `settings` names the node that it applies to.
    pub async fn start(settings: &[(&str, &str)]) -> Self {
        let server = Server::start(Kind::Postgres).unwrap();
        let url = server.create("bazaar").unwrap();
        let clients = [free_addr(), free_addr()];

        let layout =
            Layout::insecure(vec![free_addr()]).with(["node.grace=200s", "node.stop.propagation=0s"]);
        let records = ["backend=postgres", &format!("url={url}"), "global_cache=service_manager"]
            .map(|setting| format!("provider.records.{setting}"));
        let order = [
            layout.service_manager(MANAGER),
            layout.global_cache("global-cache").with(["global_cache.grace=0s"]),
            layout.linkd("linkd-1", &clients[0]),
            layout.linkd("linkd-2", &clients[1]),
            layout.provider(1).with(&records),
            layout.provider(2).with(&records),
        ];

        let specs = order.iter().map(|spec| (spec.name.clone(), spec.clone())).collect();
        let mut bazaar = Self { nodes: BTreeMap::new(), specs, clients, url, _server: server };
        for Spec { name, .. } in &order {
            let own: Vec<_> =
                settings.iter().filter(|(of, _)| of == name).map(|(_, setting)| *setting).collect();
            bazaar.launch(name, &own);
        }
        bazaar.connected().await;
        bazaar
    }

    /// Starts a node and waits for its ready line.
    pub fn launch(&mut self, node: &str, settings: &[&str]) {
        let spec = self.specs[node].clone().with(settings);
        let command = match spec.role {
            Role::Provider => Command::new(game("bazaar")),
            role => linkstead(&[role.command()]),
        };
        self.nodes.insert(node.to_owned(), spec.spawn(command).ready());
    }

    pub fn process(&mut self, node: &str) -> &mut Process {
        &mut self.nodes.get_mut(node).unwrap().process
    }

    /// Polls a node's status until it matches.
    pub async fn until(&self, node: &str, matches: impl Fn(&Value) -> bool) {
        let check = async || {
            let status = self.nodes[node].status().await;
            if matches(&status) { Ok(()) } else { Err(status) }
        };
        Poll::every_ms(20).until(&format!("the status of {node} matches"), check).await;
    }

    /// Waits until both linkds route to both providers.
    pub async fn connected(&self) {
        for linkd in ["linkd-1", "linkd-2"] {
            tokio::time::timeout(PATIENCE, self.nodes[linkd].routes("Bank", 2)).await.unwrap().unwrap();
        }
    }

    /// Runs an operator command, and returns its exit code and output.
    pub fn operate(&self, args: &[&str]) -> (i32, String) {
        let (code, out, err) = output(&[args, &["--ops", &self.nodes[MANAGER].ops]].concat());
        (code, out + &err)
    }

    /// Stops the providers, and checks that the database has every coin.
    pub async fn audit(mut self) {
        for node in ["game-1", "game-2"] {
            assert_eq!(self.operate(&["stop", node]).0, 0);
            self.process(node).end();
        }
        let database = Database::open(&DatabaseSettings::new(&self.url)).await.unwrap();
        let audit = bazaar::audit::audit(&database).await.unwrap();
        assert!(audit.holds() && audit.accounts >= 2 * PAIRS as u64, "{audit}");
    }
}

#[derive(Default)]
struct Shared {
    is_over: AtomicBool,
    /// The completed rounds of each pair.
    rounds: [AtomicU64; PAIRS],
    errors: Mutex<Vec<Error>>,
    reports: AtomicU64,
}

/// Players without resume support, which repeat a failed transfer under its request id.
pub struct Traffic {
    shared: Arc<Shared>,
    pairs: Vec<JoinHandle<()>>,
}

impl Traffic {
    pub async fn begin(bazaar: &Bazaar) -> Self {
        let shared = Arc::new(Shared::default());
        let pairs = (0..PAIRS).map(|pair| tokio::spawn(play(shared.clone(), bazaar.clients.join(","), pair)));
        let traffic = Self { pairs: pairs.collect(), shared };
        traffic.flows().await;
        traffic.take_errors();
        traffic
    }

    /// Waits until every pair has completed a round that began after this call.
    pub async fn flows(&self) {
        let began = std::time::Instant::now();
        let before = self.shared.rounds.each_ref().map(|rounds| rounds.load(Ordering::SeqCst));
        while self
            .shared
            .rounds
            .iter()
            .zip(before)
            .any(|(now, before)| now.load(Ordering::SeqCst) < before + 2)
        {
            assert!(
                began.elapsed() < PATIENCE,
                "the traffic has stalled: {:?}",
                self.shared.errors.lock().last()
            );
            // Sleep: polls the players' progress.
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Returns the errors of requests and the number of error reports since the last call.
    pub fn take_errors(&self) -> (Vec<Error>, u64) {
        (std::mem::take(&mut self.shared.errors.lock()), self.shared.reports.swap(0, Ordering::SeqCst))
    }

    pub async fn end(self) {
        self.shared.is_over.store(true, Ordering::SeqCst);
        for pair in self.pairs {
            pair.await.unwrap();
        }
    }
}

struct Player {
    options: Options,
    client: Option<Client>,
    shared: Arc<Shared>,
}

impl Player {
    async fn request<Q: prost::Message + Clone, A: prost::Message + Default>(
        &mut self,
        rpc: wire::Rpc<Q, A>,
        request: Q,
    ) -> A {
        loop {
            if self.client.as_ref().is_none_or(|client| client.closed().is_some()) {
                self.client = Client::connect(self.options.clone()).await.ok();
            }
            if let Some(client) = &self.client {
                let result = client.request(rpc, request.clone()).await;
                let reports = std::iter::from_fn(|| client.events().ready())
                    .filter(|it| matches!(it, Event::Report(_)));
                self.shared.reports.fetch_add(reports.count() as u64, Ordering::SeqCst);
                match result {
                    Ok(reply) => return reply,
                    Err(error) => self.shared.errors.lock().push(error),
                }
            }
            // Sleep: retry backoff.
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Each acknowledged transfer must show in the balances exactly once.
async fn play(shared: Arc<Shared>, addrs: String, pair: usize) {
    let mut players = ["left", "right"].map(|side| Player {
        options: Options::new(&addrs, format!("{side}-{pair}")).without_reconnect(),
        client: None,
        shared: shared.clone(),
    });
    let mut first = [0; 2];
    for (player, first) in players.iter_mut().zip(&mut first) {
        *first = player.request(Bank::OPEN, Open {}).await.first_request;
    }
    while !shared.is_over.load(Ordering::SeqCst) {
        let round = shared.rounds[pair].load(Ordering::SeqCst) + 1;
        for (from, expected) in [(0, START_COINS - 1), (1, START_COINS)] {
            let transfer = Transfer {
                request: first[from] + round,
                to: players[1 - from].options.account.clone(),
                coins: 1,
            };
            assert_eq!(players[from].request(Bank::TRANSFER, transfer).await.coins, expected);
        }
        shared.rounds[pair].store(round, Ordering::SeqCst);
        // Sleep: the players' think time.
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(players[0].request(Bank::BALANCE, Look {}).await.coins, START_COINS);
}
