//! The supervisor thread: follows the list of linkds, measures and reports load, and performs the shutdown. It
//! runs no handlers, so it keeps working when the workers are overloaded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::Mono;
use net::InOrder;
use node::watchdog::essential;
use node::{Directory, Pass, Service, Shutdown};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::dial::Target;
use super::handle::Status;
use super::leave;
use super::unsaved;
use crate::dispatch::table::Lifecycle;
use crate::gateway::dial_plan::{self, Key, Linkd, Linkds};
use crate::gateway::load::{self, Load};
use crate::gateway::state::Gateways;
use crate::gateway::{disable, kick_sender, kick_tracker};
use crate::runtime::building::parts::Parts;
use crate::runtime::health;
use crate::runtime::operators::functions::connection::Connection;
use crate::runtime::startup::lifecycle;

/// Interval between load samples.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Interval between probes of the pool.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How long a linkd has to acknowledge a Disable.
const DISABLE: Duration = Duration::from_millis(500);

/// The state of the supervisor thread.
pub(crate) struct Supervisor {
    pub status: Status,
    /// Set if the provider connects to the control plane.
    pub scope: Option<agent::protocol::Scope>,
    /// The provider's entries at the service manager.
    pub services: Vec<Service>,
    pub linkds: watch::Receiver<Arc<Vec<Linkd>>>,
    pub workers: Vec<mpsc::Sender<Target>>,
    pub ended: mpsc::Receiver<Key>,
    pub wanted: watch::Sender<BTreeSet<Key>>,
    /// Held while requests are served, so that the drain waits for them.
    pub pass: Pass,
    pub service_manager: Option<Directory>,
    /// How long a shutdown waits for hooks and overdue handlers, and then again for commits to be written.
    pub settle: Duration,
    /// Cancelled from outside to stop immediately.
    pub cancel: CancellationToken,
}

/// Runs until the provider has stopped.
pub(crate) async fn run(supervisor: Supervisor) -> Result<(), node::shutdown::StopError> {
    let Supervisor {
        status,
        scope,
        services,
        linkds,
        workers,
        ended,
        wanted,
        pass,
        service_manager,
        settle,
        cancel,
    } = supervisor;
    let Status { parts, table, shutdown } = status.clone();
    let agent = scope.map(|scope| Connection::start(status, scope));
    parts.matches.start();
    let stop_dialling = CancellationToken::new();
    let following = follow(parts.gateways.clone(), linkds, workers, ended, wanted, stop_dialling.clone());
    let following = spawn_loop("the dialler of linkds", following);
    let measuring = spawn_loop("the load report", measure(parts.clone(), service_manager.clone()));
    let leaving = spawn_loop("the drain", leave::watch(parts.clone(), services.clone(), shutdown.clone()));
    // Both end when the shutdown begins.
    spawn_loop("the waking of match hosts", wake_hosts(parts.clone(), shutdown.stopping()));
    spawn_loop("the health check", health::watch(parts.clone(), services, shutdown.clone()));
    let hurrying = node::task::spawn_local(hurry(shutdown.clone(), cancel));
    let ending = node::task::spawn_local(stop_when_superseded(parts.clone(), shutdown.clone()));
    let disabling = node::task::spawn_local(shut(parts.gateways.clone(), shutdown.stopping()));
    let close = || async {
        // In a short shutdown nothing else waits for the linkds' acknowledgements; in a long one they are
        // already in.
        let _ = disabling.await;
        // Matches move while their players' connections still lead here. The save stage takes the rest.
        parts.matches.suspend(Duration::from(shutdown.budgets().close) / 3).await;
        leaving.abort();
        leave::close(&parts, shutdown.budgets(), pass).await;
    };
    let save = || async {
        let began = Instant::now();
        measuring.abort();
        // The agent has stayed until now, so that the console shows the drain.
        let disconnect = async {
            if let Some(agent) = &agent {
                agent.stop(settle / 2).await;
            }
        };
        let requests = leave::end_requests(&parts, &shutdown, settle / 2);
        tokio::join!(parts.matches.stop(settle / 2), disconnect, requests);
        stop_dialling.cancel();
        parts.gateways.goodbye.cancel();
        // Ends when the last connection has.
        let _ = following.await;
        close_parts(&parts, &table.lifecycles, service_manager.as_ref(), settle, began).await
    };
    let lost_before = async {
        shutdown.stopping().cancelled().await;
        unsaved::lost_commits(&parts)
    };
    let (lost_before, stopped) = tokio::join!(lost_before, shutdown.run(close, save));
    parts.matches.halt();
    // Here, since the save stage may be cut off before it reaches the records.
    unsaved::report(&parts, lost_before);
    hurrying.abort();
    ending.abort();
    stopped
}

fn spawn_loop(name: &'static str, work: impl Future<Output = ()> + 'static) -> JoinHandle<()> {
    node::task::spawn_local(essential(name, work))
}

/// Waits for the last handlers, runs the `#[on_stop]` hooks, closes the mesh and the records, and leaves the
/// service manager. `began` is the start of the save stage. Returns the failure of a hook.
async fn close_parts(
    parts: &Parts,
    modules: &[Lifecycle],
    service_manager: Option<&Directory>,
    settle: Duration,
    began: Instant,
) -> Result<(), String> {
    // Handlers and hooks share one budget with the earlier steps, so that none takes the time for writing commits.
    let left = settle.saturating_sub(began.elapsed()).max(settle / 2);
    let deadline = Instant::now() + left;
    let for_handlers = if modules.iter().any(|module| module.on_stop.is_some()) { left / 2 } else { left };
    // Sessions that ended with their connections still have hooks to run. Handlers that outlasted the
    // drain may never end, and the service manager must be notified in any case.
    if tokio::time::timeout(for_handlers, parts.common.settled()).await.is_err() {
        tracing::warn!(
            in_flight = parts.gateways.in_flight(),
            "timed out waiting for handlers at shutdown; aborting them"
        );
    }
    let stopped = lifecycle::stop(parts, modules, deadline).await;
    #[cfg(feature = "cluster")]
    if let Some(mesh) = parts.offered.mesh() {
        mesh.stop().await;
    }
    if let Some(records) = parts.records.get()
        && tokio::time::timeout(settle, records.end()).await.is_err()
    {
        tracing::warn!(
            "timed out closing the records at shutdown; other providers get them when the lease expires"
        );
    }
    if let Some(service_manager) = service_manager {
        service_manager.leave().await;
    }
    stopped
}

/// Stops the provider once a newer incarnation of its node is admitted. Linkds and the global cache reject the old
/// epoch, so redialling would never succeed.
async fn stop_when_superseded(parts: Arc<Parts>, shutdown: Shutdown) {
    let gateways = &parts.gateways;
    let outlived = async {
        match &parts.common.service_manager {
            Some(service_manager) => service_manager.outlived().await,
            None => std::future::pending().await,
        }
    };
    let rejected = async {
        match parts.records.get() {
            Some(records) => records.outlived().await,
            None => std::future::pending().await,
        }
    };

    tokio::select! {
        biased;
        () = gateways.superseded.cancelled() => {}
        () = outlived => {}
        () = rejected => {}
    }
    gateways.superseded.cancel();
    let node = &gateways.common.identity.node;
    tracing::error!(%node, "a newer process with this node id was admitted; stopping, restart this provider to rejoin");
    shutdown.stop();
}

/// Maintains a connection to each worker of each linkd. After `stop`, only waits for them to end.
async fn follow(
    gateways: Arc<Gateways>,
    mut linkds: watch::Receiver<Arc<Vec<Linkd>>>,
    workers: Vec<mpsc::Sender<Target>>,
    mut ended: mpsc::Receiver<Key>,
    wanted: watch::Sender<BTreeSet<Key>>,
    stop: CancellationToken,
) {
    let mut core = Linkds::default();
    let mut redials: BTreeMap<Key, CancellationToken> = BTreeMap::new();
    let mut next = 0;
    let mut event = Some(dial_plan::Event::Listed(linkds.borrow_and_update().to_vec()));
    let mut listing = true;
    while !stop.is_cancelled() {
        let mut actions = Vec::new();
        if let Some(event) = event.take() {
            if let dial_plan::Event::Listed(linkds) = &event {
                kick_sender::step(&gateways, kick_tracker::Event::Listed(linkds));
            }
            core.step(event, &mut actions);
        }
        for action in actions {
            match action {
                dial_plan::Action::Dial { key, address } => {
                    let redial = stop.child_token();
                    redials.insert(key.clone(), redial.clone());
                    next = (next + 1) % workers.len();
                    // A worker ends only after this function has dropped its sender.
                    let _ = workers[next].send(Target { key, address, redial }).await;
                }
                dial_plan::Action::Forget { key } => {
                    if let Some(redial) = redials.remove(&key) {
                        redial.cancel();
                    }
                }
            }
        }
        wanted.send_replace(core.wanted());
        gateways.connections_changed();
        event = tokio::select! {
            biased;
            () = stop.cancelled() => None,
            changed = linkds.changed().in_order(), if listing => match changed {
                Ok(()) => Some(dial_plan::Event::Listed(linkds.borrow_and_update().to_vec())),
                Err(_) => {
                    // The list's sender is gone: keep the last list.
                    listing = false;
                    None
                }
            },
            Some(key) = ended.recv() => Some(dial_plan::Event::Ended(key)),
        };
    }
    drop(workers);
    while ended.recv().await.is_some() {}
}

/// Samples the load a few times a second and reports it, when due, to linkds and to the service manager.
async fn measure(parts: Arc<Parts>, service_manager: Option<Directory>) {
    let mut load = Load::new(&parts.common.config);
    let clock = parts.common.clock;
    let idle_time_max = parts.common.config.load_report_max.0;
    let mut probe_due = Mono::ZERO;
    loop {
        let now = clock.now();
        kick_sender::step(&parts.gateways, kick_tracker::Event::Tick);
        if now >= probe_due && parts.common.gauge.probe(now) {
            probe_due = now + clock.until_multiple(PROBE_INTERVAL).into();
            let probed = parts.common.clone();
            parts.common.pool().spawn(async move { probed.gauge.probed(probed.clock.now()) });
        }
        let conns = parts.gateways.conns.all();
        let sessions: usize = conns.iter().map(|conn| conn.session_count()).sum();
        parts.common.metrics.sessions.set(sessions as f64);
        if let Some(records) = parts.records.get() {
            records.update();
        }
        let sample = load::Sample {
            online: u32::try_from(sessions).unwrap_or(u32::MAX),
            logins: parts.common.metrics.logins.get(),
            overload: parts.common.sample_overload(now, parts.gateways.in_flight()) as u32,
        };
        let mut actions = Vec::new();
        load.step(now, load::Event::Look(sample), &mut actions);
        for load::Action::Report(report) in actions {
            parts.gateways.report.send_replace(report);
            if let Some(service_manager) = &service_manager {
                service_manager.report_load(parts.common.config.load(&report));
            }
            conns.iter().filter(|conn| conn.is_introduced()).for_each(|conn| conn.report(&report));
        }

        let is_idle = sample.overload == 0 && parts.gateways.in_flight() == 0 && load.is_settled(sample);
        let idle_time =
            if is_idle { parts.common.until_idle_tick().min(idle_time_max) } else { Duration::ZERO };
        parts.gateways.load_ticker.tick(POLL_INTERVAL, idle_time).await;
        if is_idle {
            load.resume(clock.now());
        }
    }
}

/// Wakes the match hosts when this provider's condition or the list of nodes changes.
async fn wake_hosts(parts: Arc<Parts>, stopping: CancellationToken) {
    let mut conditions = parts.gateways.changed.subscribe();
    while !stopping.is_cancelled() {
        let relisted = async {
            match &parts.common.service_manager {
                Some(service_manager) => service_manager.next_change().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = stopping.cancelled() => {}
            _ = conditions.changed().in_order() => {}
            () = relisted => {}
        }
        parts.matches.hosts().iter().for_each(arena::host::Host::wake);
    }
}

async fn hurry(shutdown: Shutdown, cancel: CancellationToken) {
    cancel.cancelled().await;
    shutdown.hurry();
}

/// Disables this provider on all linkds as soon as a shutdown begins.
async fn shut(gateways: Arc<Gateways>, stopping: CancellationToken) {
    stopping.cancelled().await;
    gateways.stopping.store(true, Ordering::SeqCst);
    let mut calls = tokio::task::JoinSet::new();
    for conn in gateways.conns.announced() {
        calls.spawn_local(async move {
            if let Err(error) = disable::sync_state(&conn, DISABLE).await {
                tracing::warn!(linkd = %conn.link.peer.node, %error, "failed to notify the linkd of the shutdown; continuing");
            }
        });
    }
    while calls.join_next().await.is_some() {}
}
