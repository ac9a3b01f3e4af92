//! Hands a provider's work to the others before it stops: its sessions, its redirect groups and its records.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use net::InOrder;
use node::lifecycle::Budgets;
use node::shutdown::RequestCounts;
use node::{Pass, Service, Shutdown};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::discovery::{EXTRA_UNAVAILABLE, WITH_RECORDS, WITHOUT_RECORDS};
use crate::gateway::disable;
use crate::gateway::moves::{Progress, Scope};
use crate::gateway::request_queue::Event;
use crate::gateway::state::Gateways;
use crate::runtime::building::parts::Parts;

/// Interval between two Moves while sessions move, and between two batches of released records.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Interval between two Moves while the remaining sessions cannot move. Each makes the linkd scan its sessions.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long a linkd has to reply to a Move.
const MOVE_TIMEOUT: Duration = Duration::from_millis(500);
/// Records examined per batch.
const RECORDS_PER_BATCH: usize = 2_048;

/// Follows a drain with moves, and the first stage of a stop, until it is aborted. `services` are the provider's entries at the service
/// manager.
pub(crate) async fn watch(parts: Arc<Parts>, services: Vec<Service>, shutdown: Shutdown) {
    let counted = Arc::downgrade(&parts);
    shutdown.count_requests_with(move || counted.upgrade().map(|it| counts(&it)).unwrap_or_default());
    let (gateways, stopping) = (&parts.gateways, shutdown.stopping());
    let (mut scopes, mut services) = (gateways.moves.scope.subscribe(), Some(services));
    loop {
        let scope = *scopes.borrow_and_update();
        let is_stopping = stopping.is_cancelled();
        if is_stopping {
            gateways.stopping.store(true, Ordering::SeqCst);
        }
        let pause = match scope {
            Scope::None if !is_stopping => None,
            _ => {
                let Progress { moving, staying } = poll(gateways).await;
                // Other providers would take the remaining cluster-wide sessions for orphans.
                if is_stopping && (moving + staying == 0 || gateways.presence.get().is_none()) {
                    release_groups(&parts, services.take());
                }
                if moving + staying == 0 {
                    release_records(&parts);
                }
                Some(if moving == 0 && staying > 0 { RETRY_INTERVAL } else { POLL_INTERVAL })
            }
        };
        tokio::select! {
            biased;
            _ = scopes.changed().in_order() => {}
            () = stopping.cancelled(), if !is_stopping => {}
            () = tokio::time::sleep(pause.unwrap_or_default()), if pause.is_some() => {}
        }
    }
}

/// Performs the close stage: moves the remaining sessions, and then refuses new requests. Moves that take longer
/// continue in the drain stage, which lasts while `pass` is held.
pub(crate) async fn close(parts: &Arc<Parts>, budgets: Budgets, pass: Pass) {
    if let Some(service_manager) = &parts.common.service_manager {
        // The hash ring moves this provider's groups to others while it finishes the calls it has accepted.
        parts.listing.register(service_manager, Vec::new());
    }
    let has_moved = move_all(&parts.gateways, Duration::from(budgets.close) / 2).await;
    if has_moved {
        drain(&parts.gateways);
        // An idle provider must not report a drain timeout, however short the budget is.
        if is_idle(parts) {
            return;
        }
    }
    let parts = parts.clone();
    node::task::spawn_local(async move {
        if !has_moved {
            // The other half is for the requests of sessions that have not moved.
            move_all(&parts.gateways, Duration::from(budgets.drain) / 2).await;
            drain(&parts.gateways);
        }
        until_idle(&parts).await;
        drop(pass);
    });
}

/// Gives the requests that have outlasted the drain `limit` more, while their replies can still be sent. The rest are
/// aborted, so that none commits after its player was sent PROVIDER_BROKEN.
pub(crate) async fn end_requests(parts: &Parts, shutdown: &Shutdown, limit: Duration) {
    // A stop without waits has skipped the close stage.
    drain(&parts.gateways);

    let ended = async {
        until_idle(parts).await;
        // These are HTTP routes and game-master calls.
        while shutdown.entered() > 0 {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    if tokio::time::timeout(limit, ended).await.is_ok() {
        return shutdown.report_aborted(0);
    }

    // Counted first, since the flag makes requests end.
    let in_flight = counts(parts).in_flight + shutdown.entered();
    parts.gateways.is_cut_off.store(true, Ordering::Release);
    shutdown.report_aborted(in_flight);
    tracing::warn!(
        in_flight,
        "timed out waiting for requests at shutdown; aborting them; shorten them, or raise node.stop.drain together \
         with node.grace and the supervisor's timeout; under `serve`, also set node.stop.save = \"20s\""
    );
}

/// Stops accepting new requests.
fn drain(gateways: &Arc<Gateways>) {
    gateways.common.draining.store(true, Ordering::Release);
    for conn in gateways.conns.all() {
        conn.step(Event::Drain);
    }
}

/// Returns whether no request and no redirect call is running.
fn is_idle(parts: &Parts) -> bool {
    parts.gateways.in_flight() == 0 && parts.redirects.executor.len() == 0
}

async fn until_idle(parts: &Parts) {
    loop {
        let idle = parts.gateways.idle.notified();
        tokio::pin!(idle);
        idle.as_mut().enable();
        if is_idle(parts) {
            return;
        }
        tokio::select! {
            biased;
            () = idle => {}
            // Closed connections and finished calls lower the count without a notification.
            () = tokio::time::sleep(POLL_INTERVAL) => {}
        }
    }
}

/// Has the linkds move every session that another provider can take. Returns whether that ended within `limit`.
async fn move_all(gateways: &Arc<Gateways>, limit: Duration) -> bool {
    gateways.moves.scope.send_replace(Scope::All);
    // A linkd that is slow to reply must not count with its reply to a narrower Move.
    gateways.conns.all().iter().for_each(|conn| *conn.moves.progress.lock() = None);
    let until = Instant::now() + limit;
    while poll(gateways).await.moving > 0 {
        if Instant::now() >= until {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}

/// Repeats the Move at every linkd that knows it. One that does not reply keeps its earlier progress.
async fn poll(gateways: &Arc<Gateways>) -> Progress {
    let mut calls = JoinSet::new();
    for conn in gateways.conns.announced().into_iter().filter(|conn| conn.move_request().is_some()) {
        calls.spawn_local(async move {
            if let Err(error) = disable::sync_state(&conn, MOVE_TIMEOUT).await {
                tracing::debug!(linkd = %conn.link.peer.node, %error, "failed to request session moves; retrying");
            }
        });
    }
    while calls.join_next().await.is_some() {}
    gateways.move_progress()
}

/// Gives this provider's redirect groups to the others, if there are any. Calls by server id still arrive.
fn release_groups(parts: &Parts, services: Option<Vec<Service>>) {
    if let (Some(service_manager), Some(mut services)) = (&parts.common.service_manager, services) {
        let has_records = parts.gateways.records_unavailable.borrow().is_none();
        let value = if has_records { WITH_RECORDS } else { WITHOUT_RECORDS };
        for service in &mut services {
            // Every release avoids such a provider, so old and new providers compute the same owners.
            service.extra.insert(EXTRA_UNAVAILABLE.to_owned(), value.to_owned());
        }
        parts.listing.register(service_manager, services);
    }
}

/// Releases unused records, so that other providers acquire them without this one, even if it is killed.
fn release_records(parts: &Parts) {
    if let Some(records) = parts.records.get().filter(|records| records.is_shared()) {
        records.db().release_unused(RECORDS_PER_BATCH);
    }
}

fn counts(parts: &Parts) -> RequestCounts {
    let rejected = parts.common.metrics.json()["refused"][wire::code::SHUTTING_DOWN.name].as_u64();
    RequestCounts::new(
        (parts.gateways.in_flight() + parts.redirects.executor.len()) as u64,
        rejected.unwrap_or(0),
    )
}

/// Returns `drain` for `/status`; `null` while the provider takes new sessions.
pub(crate) fn status(Parts { gateways, matches, .. }: &Parts) -> Value {
    if !gateways.is_disabled() {
        return Value::Null;
    }
    let Progress { moving, staying } = gateways.move_progress();
    let mut status =
        json!({ "sessions": moving + staying, "moving": moving, "in_flight": gateways.in_flight() });
    if !matches.hosts().is_empty() {
        status["matches"] = matches.hosted().into();
    }
    status
}
