//! Takes a linkd out of service: readiness off, a wait for load balancers, client ports closed, clients drained.
//! The provider port stays open, so that the remaining clients are served as before. Also puts a linkd into service.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use base::{NodeId, Span};
use net::InOrder;
use node::ops::Readiness;
use node::shutdown::{RequestCounts, StopError};
use node::{Directory, Service, Shutdown};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::Linkd;
use crate::config::{Config, DrainConfig};
use crate::gateway::SERVICE;
use crate::router::Summary;
use crate::router::drain::{DrainCounts, DrainRules};

/// The readiness condition that a drain fails.
const CONDITION: &str = "drain";
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long the service manager may take to list the other linkds. Without a list, they are assumed to exist.
const LIST_TIMEOUT: Duration = Duration::from_millis(300);
/// How long a starting linkd waits for the registered providers, of which some may be dead.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The workers' current task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    Serve,
    /// Serve, and publish the counts.
    Count,
    /// Drain the QUIC clients, and serve the others.
    DrainQuic(DrainRules),
    Drain(DrainRules),
}

/// The drain state that a linkd shares with its workers and listeners.
#[derive(Debug)]
pub(crate) struct SharedDrain {
    pub orders: watch::Sender<Order>,
    pub ports_open: watch::Sender<bool>,
    config: DrainConfig,
    has_quic: bool,
    /// By worker.
    counts: Mutex<Vec<DrainCounts>>,
    readiness: OnceLock<Readiness>,
    /// An operator's drain, while it waits for load balancers.
    waiting: Mutex<Option<JoinHandle<()>>>,
    /// The whole cluster stops.
    is_final: Mutex<bool>,
}

impl SharedDrain {
    pub fn new(config: &Config) -> Self {
        let workers = config.worker_count();
        Self {
            orders: watch::Sender::new(Order::Serve),
            ports_open: watch::Sender::new(true),
            config: config.drain.clone(),
            has_quic: config.quic.enabled,
            counts: Mutex::new(vec![DrainCounts::default(); workers]),
            readiness: OnceLock::new(),
            waiting: Mutex::default(),
            is_final: Mutex::new(false),
        }
    }

    pub fn publish(&self, worker: usize, counts: DrainCounts) {
        if let Some(slot) = self.counts.lock().get_mut(worker) {
            *slot = counts;
        }
    }

    /// Marks this linkd's registration while it admits no clients. Match hosts stop their clocks if all linkds do.
    pub async fn advertise(self: Arc<Self>, directory: Directory, service: Service) {
        let mut orders = self.orders.subscribe();
        let mut drained = service.clone();
        drained.extra.insert("drained".to_owned(), "true".to_owned());

        while orders.wait_for(|order| matches!(order, Order::Drain(_))).in_order().await.is_ok() {
            directory.register(vec![drained.clone()]);
            if orders.wait_for(|order| !matches!(order, Order::Drain(_))).in_order().await.is_ok() {
                directory.register(vec![service.clone()]);
            }
        }
    }

    fn sum(&self, count: impl Fn(&DrainCounts) -> u64) -> u64 {
        self.counts.lock().iter().map(count).sum()
    }

    /// Turns readiness off, and has the workers publish their counts.
    fn announce(&self, why: &str) {
        self.readiness.get().inspect(|readiness| readiness.unmet(CONDITION, why));
        self.count();
    }

    fn count(&self) {
        self.orders.send_if_modified(|order| {
            let is_serving = *order == Order::Serve;
            if is_serving {
                *order = Order::Count;
            }
            is_serving
        });
    }

    fn set_waiting(&self, task: Option<JoinHandle<()>>) {
        if let Some(earlier) = std::mem::replace(&mut *self.waiting.lock(), task) {
            earlier.abort();
        }
    }
}

impl Linkd {
    /// Makes a drain turn this readiness off.
    pub(crate) fn show_drain_in(&self, readiness: Readiness) {
        let _ = self.pool.drain.readiness.set(readiness);
    }

    /// Begins to accept clients once every worker routes to, or has refused, each registered provider, or after 2 s.
    /// Clients that arrive earlier wait instead of getting NO_PROVIDER.
    pub async fn open_when_connected(&self) {
        let connected = async {
            let mut providers = self.directory.nodes().await;
            providers.retain(|node| node.services.iter().any(|service| service.extra.contains_key("module")));
            let is_known = |node: &NodeId| {
                let routes =
                    |worker: &ArcSwap<Summary>| worker.load().modules.values().any(|all| all.contains(node));
                self.shared.summaries.iter().all(routes) || self.pool.refusals().contains_key(node)
            };
            while !providers.iter().all(|provider| is_known(&provider.node)) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        if tokio::time::timeout(CONNECT_TIMEOUT, connected).await.is_err() {
            tracing::info!("not all registered providers have connected yet; accepting clients anyway");
        }
        self.open_ports();
    }

    /// Begins to accept clients, after [`start_closed`](crate::start_closed).
    pub fn open_ports(&self) {
        self.pool.drain.ports_open.send_replace(true);
    }

    /// Waits until `shutdown` is stopped, and performs its stages: closes the client ports, drains the clients and
    /// [stops](Self::stop).
    ///
    /// # Errors
    ///
    /// Reports the stage that timed out; the linkd has stopped regardless.
    pub async fn run_until_stopped(self: &Arc<Self>, shutdown: &Shutdown) -> Result<(), StopError> {
        let (shared, pass) = (self.pool.drain.clone(), shutdown.hold().ok());
        shutdown.count_requests_with(move || {
            RequestCounts::new(shared.sum(|it| it.in_flight), shared.sum(|it| it.rejected))
        });
        shutdown.stopping().cancelled().await;
        self.pool.drain.count();
        let budget = shutdown.budgets().drain;
        let close = || async move {
            self.pool.drain.set_waiting(None);
            self.close_and_drain(budget, false).await;
            if self.connections() > 0 {
                let (linkd, closed) = (self.clone(), shutdown.closed());
                node::task::spawn(closed.run_until_cancelled_owned(async move {
                    linkd.drained(budget.into()).await;
                    drop(pass);
                }));
            } else {
                drop(pass);
            }
        };
        let save = || async {
            self.stop().await;
            Ok(())
        };
        let early = self.drain_quic(budget);
        tokio::join!(early, shutdown.run(close, save)).1
    }

    /// Begins a drain without a stop: turns readiness off, serves for `wait`, closes the client ports, and closes the
    /// last client at most `budget` later.
    pub fn drain(self: &Arc<Self>, wait: Duration, budget: Duration) {
        tracing::info!(?wait, ?budget, "drain: readiness off");
        self.pool.drain.announce("an operator has drained this linkd");
        let linkd = self.clone();
        self.pool.drain.set_waiting(Some(node::task::spawn(async move {
            tokio::join!(linkd.drain_quic(budget.into()), tokio::time::sleep(wait));
            linkd.close_and_drain(budget.into(), true).await;
        })));
    }

    /// Ends a drain and reopens the client ports.
    pub fn undrain(&self) {
        let shared = &self.pool.drain;
        shared.set_waiting(None);
        *shared.is_final.lock() = false;
        shared.orders.send_replace(Order::Serve);
        shared.ports_open.send_replace(true);
        shared.readiness.get().inspect(|readiness| readiness.met(CONDITION));
    }

    /// Closes the client ports for a stop of the whole cluster. The clients stay, and get no hints later.
    pub(crate) fn announce_stop(&self) {
        let shared = &self.pool.drain;
        *shared.is_final.lock() = true;
        shared.announce("the cluster is stopping");
        shared.ports_open.send_replace(false);
        tracing::info!("the cluster is stopping; closed the client ports");
    }

    /// Drains the QUIC clients without a wait for load balancers. Those keep the TCP connections of a linkd that is not
    /// ready, but kube-proxy drops its UDP flows, and a later hint would not arrive.
    async fn drain_quic(&self, budget: Span) {
        let shared = &self.pool.drain;
        if !shared.has_quic || *shared.is_final.lock() || !self.has_peer().await {
            return;
        }

        shared.orders.send_if_modified(|order| {
            let is_waiting = *order == Order::Count;
            if is_waiting {
                *order = Order::DrainQuic(self.drain_rules(budget));
            }
            is_waiting
        });
    }

    async fn close_and_drain(&self, budget: Span, aborts: bool) {
        let shared = &self.pool.drain;
        shared.ports_open.send_replace(false);
        let is_final = *shared.is_final.lock();
        let has_alternative = !is_final && self.connections() > 0 && self.has_peer().await;
        let rules = DrainRules { aborts, has_alternative, ..self.drain_rules(budget) };
        tracing::info!(clients = self.connections(), hints = has_alternative, "drain: client ports closed");
        shared.orders.send_replace(Order::Drain(rules));
    }

    fn drain_rules(&self, budget: Span) -> DrainRules {
        let config = &self.pool.drain.config;
        DrainRules {
            budget,
            aborts: false,
            has_alternative: true,
            per_second: u64::from(config.clients_per_second).div_ceil(self.pool.workers.len() as u64),
            jitter: config.jitter.span(),
            patience: config.patience.span(),
        }
    }

    /// Returns false if this is the only registered linkd.
    async fn has_peer(&self) -> bool {
        let Ok(nodes) = tokio::time::timeout(LIST_TIMEOUT, self.directory.nodes()).await else { return true };
        let mut linkds =
            nodes.iter().filter(|node| node.services.iter().any(|service| service.name == SERVICE));
        self.directory.warming() || linkds.any(|other| other.node != self.node)
    }

    /// Waits until every connection is closed. Late in the budget, unfinished handshakes no longer count.
    async fn drained(&self, budget: Duration) {
        let late = Instant::now() + budget - budget / 8;
        while self.connections() > 0 && (Instant::now() < late || self.pool.drain.sum(|it| it.sessions) > 0) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns `drain` for `/status`; `null` unless the linkd is draining or stopping.
    pub(crate) fn drain_status(&self) -> Value {
        let shared = &self.pool.drain;
        let stage = match *shared.orders.borrow() {
            Order::Serve => return Value::Null,
            Order::Count | Order::DrainQuic(_) => "waiting",
            Order::Drain(_) if self.connections() > 0 => "draining",
            Order::Drain(_) => "drained",
        };
        json!({
            "stage": stage,
            "sessions": self.connections(),
            "in_flight": shared.sum(|it| it.in_flight),
            "hinted": shared.sum(|it| it.hinted),
            "closed": shared.sum(|it| it.closed),
            "rejected": shared.sum(|it| it.rejected),
            "aborted": shared.sum(|it| it.aborted),
        })
    }
}
