//! The control thread: follows the list of linkds, measures and reports load, and carries out a stop. It runs no
//! handler, so it goes on when the workers are swamped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use node::{Directory, Pass, Shutdown};
use tokio::sync::{mpsc, watch};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::dial::Target;
use super::parts::Parts;
use crate::gateway::dial_plan::{self, Key, Linkd, Linkds};
use crate::gateway::load::{self, Load};
use crate::gateway::request_queue::Event;
use crate::gateway::state::Gateways;
use crate::gateway::{disable, kick_sender, kick_tracker};

/// Between two looks at the load.
const LOOK: Duration = Duration::from_millis(200);
/// Looks between two probes of the pool.
const LOOKS_PER_PROBE: u32 = 5;
/// How long a linkd has to answer a Disable.
const DISABLE: Duration = Duration::from_millis(500);

/// What the control thread holds.
pub(crate) struct Control {
    pub parts: Arc<Parts>,
    pub linkds: watch::Receiver<Arc<Vec<Linkd>>>,
    pub workers: Vec<mpsc::Sender<Target>>,
    pub ended: mpsc::Receiver<Key>,
    pub wanted: watch::Sender<BTreeSet<Key>>,
    pub shutdown: Shutdown,
    /// Held while requests are served, so that the drain waits for them.
    pub pass: Pass,
    pub directory: Option<Directory>,
    /// How long a stop waits for hooks and for what was cut off, and then for what is committed to be written.
    pub settle: Duration,
    /// Cancelled from outside: stop without waits.
    pub cancel: CancellationToken,
}

/// Until the provider has stopped.
pub(crate) async fn control(control: Control) -> Result<(), node::shutdown::StopError> {
    let Control { parts, linkds, workers, ended, wanted, shutdown, pass, directory, settle, cancel } =
        control;
    let stop_dialling = CancellationToken::new();
    let following = tokio::task::spawn_local(follow(
        parts.gateways.clone(),
        linkds,
        workers,
        ended,
        wanted,
        stop_dialling.clone(),
    ));
    let measuring = tokio::task::spawn_local(measure(parts.clone(), directory.clone()));
    let hurrying = tokio::task::spawn_local(hurry(shutdown.clone(), cancel));
    let ending = tokio::task::spawn_local(end_when_outlived(
        parts.gateways.clone(),
        directory.clone(),
        shutdown.clone(),
    ));
    let disabling = tokio::task::spawn_local(shut(parts.gateways.clone(), shutdown.stopping()));
    let close = || async {
        // In a short stop nothing else waits for linkds to know; in a long one they have known for a while.
        let _ = disabling.await;
        if let Some(directory) = &directory {
            // The ring gives its groups to others, while it still does what it was asked before.
            directory.register(Vec::new());
        }
        drain(&parts.gateways);
        // Who has nothing to wait for cuts nobody off, however short the stop is.
        if !is_idle(&parts) {
            tokio::task::spawn_local(hold_until_idle(parts.clone(), pass));
        }
    };
    let save = || async {
        measuring.abort();
        stop_dialling.cancel();
        parts.gateways.goodbye.cancel();
        // Ends when the last connection has.
        let _ = following.await;
        // Sessions that ended with their connections still have their hooks to run. What the drain has cut off never
        // ends by itself, and the directory must hear of us in any case.
        if tokio::time::timeout(settle, parts.common.settled()).await.is_err() {
            tracing::warn!(in_flight = parts.gateways.in_flight(), "handlers are cut off");
        }
        #[cfg(feature = "cluster")]
        if let Some(mesh) = parts.offered.mesh() {
            mesh.stop().await;
        }
        if let Some(records) = parts.records.get()
            && tokio::time::timeout(settle, records.end()).await.is_err()
        {
            tracing::error!(records = %records.json(), "committed records could not be written in time and are lost");
        }
        if let Some(directory) = &directory {
            directory.leave().await;
        }
        Ok(())
    };
    let stopped = shutdown.run(close, save).await;
    hurrying.abort();
    ending.abort();
    stopped
}

/// Stops the provider when another start of its node was admitted: linkds refuse this one's epoch, so dialling on would
/// never end and serve nobody.
async fn end_when_outlived(gateways: Arc<Gateways>, directory: Option<Directory>, shutdown: Shutdown) {
    let told = async {
        match &directory {
            Some(directory) => directory.outlived().await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        () = gateways.outlived.cancelled() => {}
        () = told => {}
    }
    gateways.outlived.cancel();
    let node = &gateways.common.identity.node;
    tracing::error!(%node, "another start of this node was admitted since; this one stops, start it again");
    shutdown.stop();
}

/// Keeps a connection to each worker of each linkd. After `stop` it only waits for the last of them to end.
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
            changed = linkds.changed(), if listing => match changed {
                Ok(()) => Some(dial_plan::Event::Listed(linkds.borrow_and_update().to_vec())),
                Err(_) => {
                    // Whoever listed them is gone: what is known stays.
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

/// Looks at the load a few times a second and tells linkds when it is time, and the directory for whoever observes.
async fn measure(parts: Arc<Parts>, directory: Option<Directory>) {
    let mut load = Load::new(&parts.common.config);
    let mut ticks = tokio::time::interval(LOOK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for look in 0u32.. {
        ticks.tick().await;
        let now = parts.common.clock.now();
        kick_sender::step(&parts.gateways, kick_tracker::Event::Tick);
        if look % LOOKS_PER_PROBE == 0 && parts.common.gauge.probe(now) {
            let probed = parts.common.clone();
            parts.common.pool().spawn(async move { probed.gauge.probed(probed.clock.now()) });
        }
        let conns = parts.gateways.conns.all();
        let sessions: usize = conns.iter().map(|conn| conn.session_count()).sum();
        parts.common.meters.sessions.set(sessions as f64);
        if let Some(records) = parts.records.get() {
            records.look();
        }
        let sample = load::Sample {
            online: u32::try_from(sessions).unwrap_or(u32::MAX),
            logins: parts.common.meters.logins.get(),
            overload: parts.common.gauge.look(now, parts.gateways.in_flight()) as u32,
        };
        let mut actions = Vec::new();
        load.step(now, load::Event::Look(sample), &mut actions);
        for load::Action::Report(report) in actions {
            parts.gateways.report.send_replace(report);
            if let Some(directory) = &directory {
                directory.report_load(parts.common.config.load(&report));
            }
            conns.iter().filter(|conn| conn.is_introduced()).for_each(|conn| conn.report(&report));
        }
    }
}

async fn hurry(shutdown: Shutdown, cancel: CancellationToken) {
    cancel.cancelled().await;
    shutdown.hurry();
}

/// From the first moment of a stop on no linkd chooses this provider for anything new.
async fn shut(gateways: Arc<Gateways>, stopping: CancellationToken) {
    stopping.cancelled().await;
    gateways.stopping.store(true, Ordering::SeqCst);
    let mut calls = tokio::task::JoinSet::new();
    for conn in gateways.conns.announced() {
        calls.spawn_local(async move {
            if let Err(error) = disable::tell(&conn, DISABLE).await {
                tracing::warn!(linkd = %conn.link.peer.node, %error, "the linkd was not told that this provider stops");
            }
        });
    }
    while calls.join_next().await.is_some() {}
}

/// Nothing new begins from here on.
fn drain(gateways: &Arc<Gateways>) {
    gateways.common.draining.store(true, Ordering::Release);
    for conn in gateways.conns.all() {
        conn.step(Event::Drain);
    }
}

/// No request runs, and no call of another provider.
fn is_idle(parts: &Parts) -> bool {
    parts.gateways.in_flight() == 0 && parts.redirects.office.len() == 0
}

async fn hold_until_idle(parts: Arc<Parts>, pass: Pass) {
    loop {
        let idle = parts.gateways.idle.notified();
        tokio::pin!(idle);
        idle.as_mut().enable();
        if is_idle(&parts) {
            break;
        }
        tokio::select! {
            biased;
            () = idle => {}
            // A connection that breaks takes its requests out of the sum without a word, and so do calls that end.
            () = tokio::time::sleep(LOOK) => {}
        }
    }
    drop(pass);
}
