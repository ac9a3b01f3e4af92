//! The lifecycle of a connection to a linkd: preface, TLS, hello, registration, requests, goodbye, reconnect.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use net::calls::CallError;
use net::dial::Backoff;
use net::hello::{self, HelloError};
use net::inbox::SharedScratch;
use net::link::{Closed, Link};
use net::machine::Stream;
use net::tls::Secured;
use net::{Network, Peer, preface};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use wire::Code;
use wire::hello::HelloOptions;
use wire::link::{self, message};
use wire::node::Kind;
use wire::session::message::AnnounceResult;

use crate::dispatch::inputs;
use crate::dispatch::reader::RequestReader;
use crate::dispatch::table::Table;
use crate::gateway::backpressure::ReadThrottle;
use crate::gateway::connection::Conn;
use crate::gateway::dial_plan::Key;
use crate::gateway::state::Gateways;
use crate::gateway::{disable, released};
use crate::shared::common::Common;

/// Timeout of each registration step.
const STEP: Duration = Duration::from_secs(5);
/// Backoff after a rejected step.
const REFUSED_FIRST: Duration = Duration::from_millis(250);
const REFUSED_MAX: Duration = Duration::from_secs(8);
/// How long a linkd has to stop forwarding and to close.
const GOODBYE_TIMEOUT: Duration = Duration::from_secs(1);

/// Backoff while connections keep stalling. One that lasts for `STABLE` ends the series.
const STALLED_FIRST: Duration = Duration::from_secs(4);
const STALLED_MAX: Duration = Duration::from_secs(30);
const STABLE: Duration = Duration::from_secs(60);

/// A linkd worker and its address.
pub(crate) struct Target {
    pub key: Key,
    pub address: String,
    /// Cancelled to stop redialling. An open connection is left alone.
    pub redial: CancellationToken,
}

/// Maintains a connection until the target is removed and its last connection has ended.
pub(crate) async fn keep(
    target: Target,
    gateways: Arc<Gateways>,
    table: Arc<Table>,
    scratch: SharedScratch,
    backoff: Backoff,
) {
    let (address, redial) = (target.address.clone(), target.redial.clone());
    if let Err(error) = gateways.common.security.may_dial(&address) {
        tracing::error!(linkd = %target.key.node, %address, %error, "linkd address is not allowed; not connecting to it");
        return redial.cancelled().await;
    }
    let (target, stalls) = (&target, &RefCell::new(None));
    net::dial::keep(Network::machine(), address, backoff, redial, |stream, redial| {
        let (gateways, table, scratch) = (gateways.clone(), table.clone(), scratch.clone());
        async move {
            let began = Instant::now();
            let closed = connection(stream, target, gateways, table, scratch).await;
            let stalled = matches!(closed, Some(Closed::Silent)) && began.elapsed() < STABLE;
            let wait = after_stall(&mut stalls.borrow_mut(), stalled, target);
            if let Some(wait) = wait {
                redial.run_until_cancelled(tokio::time::sleep(wait)).await;
            }
        }
    })
    .await;
}

/// Returns the additional delay before the next dial, from the second stalled connection in a row on.
fn after_stall(stalls: &mut Option<Backoff>, stalled: bool, target: &Target) -> Option<Duration> {
    let Some(backoff) = stalls.as_mut().filter(|_| stalled) else {
        *stalls = stalled.then(|| Backoff::new(STALLED_FIRST, STALLED_MAX, target.key.worker.into()));
        return None;
    };
    let wait = backoff.wait();
    tracing::warn!(
        linkd = %target.key.node, address = %target.address, ?wait,
        "connections to the linkd keep stalling after the handshake; backing off; check whether the network drops \
         large packets (MTU)"
    );
    Some(wait)
}

/// Runs one connection. Returns why it ended, or `None` if the handshake failed.
async fn connection(
    stream: Stream,
    target: &Target,
    gateways: Arc<Gateways>,
    table: Arc<Table>,
    mut scratch: SharedScratch,
) -> Option<Closed> {
    let Key { node, epoch, worker } = &target.key;
    let offered = handshake(stream, target, &gateways.common).await;
    let (stream, peer) = match offered {
        Ok((stream, peer)) if peer.node == *node && peer.epoch == *epoch => (stream, peer),
        Ok((_, peer)) => {
            let address = &target.address;
            tracing::warn!(%address, %node, %epoch, found = %peer.node, found_epoch = %peer.epoch, "a different node or epoch answered at the linkd's address; retrying");
            return None;
        }
        Err(error) => {
            tracing::warn!(linkd = %node, address = %target.address, %error, "failed to connect to the linkd; retrying");
            return None;
        }
    };
    let (read, write) = tokio::io::split(stream);
    let link = Link::new(peer, gateways.common.next_generation(), write);
    link.probe_path();
    let conn = Conn::new(link.clone(), *worker, gateways.clone(), table.clone());
    if let Some(shortcuts) = &gateways.common.game.shortcuts
        && let Some(shortcut) = inputs::shortcut(&conn, &table)
    {
        shortcuts.offer(conn.local_node(), (*worker).into(), shortcut);
    }

    let opened = Instant::now();
    let introduction = node::task::spawn_local(introduce(conn.clone(), table.clone()));
    let replies = node::task::spawn_local(conn.clone().serve_commits());
    gateways.conns.insert(conn.clone());
    gateways.common.metrics.links.increment(1.0);
    let mut read = ReadThrottle::new(read, link.outbox.clone(), gateways.common.clone());
    let mut intake = RequestReader::new(conn.clone(), table);
    let closed = tokio::select! {
        biased;
        closed = net::link::run(&link, &mut read, &mut scratch, &mut intake) => closed,
        closed = writing(&conn) => closed,
        closed = until_goodbye(&conn) => closed,
    };
    introduction.abort();
    replies.abort();
    gateways.conns.remove(&conn);
    link.calls.close();
    conn.close();
    gateways.common.metrics.links.decrement(1.0);
    if matches!(&closed, Closed::Goodbye(refusal) if refusal.code == wire::code::STALE_EPOCH.number) {
        gateways.superseded.cancel();
    }
    tracing::info!(linkd = %node, %worker, why = %closed, "connection to the linkd closed");
    // A connection that never completed its registration has stalled too, whichever side noticed first.
    let stalled = !conn.is_announced() && opened.elapsed() >= STEP;
    Some(if stalled { Closed::Silent } else { closed })
}

/// Sends the worker index, then the hello. Everything after the preface is inside TLS.
async fn handshake<S>(
    mut stream: S,
    target: &Target,
    common: &Common,
) -> Result<(Secured<S>, Peer), HelloError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let worker = target.key.worker;
    preface::send(&mut stream, worker.into()).await?;

    let ours = common.ours(worker);
    let options = HelloOptions { peer_epoch: target.key.epoch.0, ..HelloOptions::default() };
    let role = hello::Role::Linkd;
    let (stream, peer) =
        hello::introduce_with_options(stream, &common.security, &target.address, &ours, role, &options)
            .await?;
    if let Some(service_manager) = &common.service_manager {
        service_manager.met(peer.epoch);
    }
    Ok((stream, peer))
}

/// Writes the send buffer. Returns only on a write error; the reader detects an orderly close.
async fn writing(conn: &Arc<Conn>) -> Closed {
    match net::outbox::drive(conn.link.outbox.clone()).await {
        Err(error) => Closed::Broken(error),
        Ok(()) => std::future::pending().await,
    }
}

/// Sends a goodbye at shutdown, and returns once the linkd has had time to close.
async fn until_goodbye(conn: &Arc<Conn>) -> Closed {
    conn.gateways.goodbye.cancelled().await;
    let deadline = Instant::now() + GOODBYE_TIMEOUT;
    // After this Move the linkd forwards nothing, so no request crosses the goodbye.
    if conn.session_count() > 0
        && conn.move_request().is_some()
        && let Err(error) = disable::sync_state(conn, GOODBYE_TIMEOUT / 2).await
    {
        tracing::debug!(linkd = %conn.link.peer.node, %error, "failed to announce the goodbye; sending it anyway");
    }
    conn.link.goodbye(&wire::code::SHUTTING_DOWN, "the provider is shutting down");
    tokio::time::sleep_until(deadline).await;
    Closed::ByPeer
}

/// Sends Announce, Bind and Subscribe, each after the previous reply. Nothing is routed here until all
/// succeed. It then follows the releases of scripts.
async fn introduce(conn: Arc<Conn>, table: Arc<Table>) {
    let gateways = conn.gateways.clone();
    let described = table.modules.iter().map(|module| gateways.common.describe(module));
    let in_rust: Vec<_> = described.collect();
    let mut backoff = Backoff::new(REFUSED_FIRST, REFUSED_MAX, conn.link.generation.0);
    let announced = Cell::new(false);
    let announce = || {
        announced.set(gateways.is_disabled());
        gateways.announce(announced.get())
    };
    let accepted = call_until_accepted(&conn, &mut backoff, "Announce", link::ANNOUNCE, announce).await;
    let Some(AnnounceResult { sessions, moves, broadcast_bytes_max }) = accepted else { return };
    if table.presence.is_some() && !sessions {
        return tracing::error!(
            linkd = %conn.link.peer.node,
            "failed to register with the linkd: its release has no cluster-wide sessions; upgrade the linkds first"
        );
    }
    conn.moves.is_supported.store(moves, std::sync::atomic::Ordering::SeqCst);
    conn.broadcast_bytes_max.store(broadcast_bytes_max, std::sync::atomic::Ordering::Relaxed);
    *conn.acked_disabled.lock().await = Some(announced.get());
    conn.set_announced();
    // A change of the disabled state in the meantime skipped this connection.
    if let Err(error) = disable::sync_state(&conn, STEP).await {
        tracing::error!(linkd = %conn.link.peer.node, %error, "failed to send the disabled state to the linkd; reconnecting");
        conn.link.outbox.close();
        return;
    }
    // Before the modules, so that no player is routed here while the records are unavailable.
    let report = *gateways.report.borrow();
    conn.report(&report);
    let Some(of_scripts) = send_modules(&conn, &mut backoff, &in_rust).await else { return };
    let report = *gateways.report.borrow();
    conn.report(&report);
    conn.set_introduced();
    tracing::info!(linkd = %conn.link.peer.node, worker = conn.key().worker, "registered with the linkd");
    released::follow(&conn, of_scripts).await;
}

/// Sends Bind and Subscribe. Returns the modules of the scripts among those that were accepted.
async fn send_modules(
    conn: &Arc<Conn>,
    backoff: &mut Backoff,
    in_rust: &[message::Module],
) -> Option<Vec<message::Module>> {
    let of_scripts = RefCell::new(Vec::<message::Module>::new());
    // Each attempt has the latest ones, since a release may be the cause of a refusal.
    let modules = |is_dynamic: bool| {
        let mut sent = of_scripts.borrow_mut();
        sent.retain(|module| module.dynamic != is_dynamic);
        let released = conn.gateways.released.borrow();
        sent.extend(released.list.iter().filter(|module| module.dynamic == is_dynamic).cloned());
        in_rust
            .iter()
            .chain(&*sent)
            .filter(|module| module.dynamic == is_dynamic)
            .cloned()
            .collect::<Vec<_>>()
    };

    let bind = || message::Bind { modules: modules(false), link_sids: Vec::new() };
    call_until_accepted::<_, ()>(conn, backoff, "Bind", link::BIND, bind).await?;
    if !modules(true).is_empty() {
        let subscribe = || message::Subscribe { modules: modules(true) };
        call_until_accepted::<_, ()>(conn, backoff, "Subscribe", link::SUBSCRIBE, subscribe).await?;
    }
    Some(of_scripts.take())
}

/// Retries a call until it is accepted. Returns `None` if the connection is closed or its state is unknown.
async fn call_until_accepted<M: prost::Message, R: prost::Message + Default>(
    conn: &Arc<Conn>,
    backoff: &mut Backoff,
    what: &str,
    kind: Kind,
    message: impl Fn() -> M,
) -> Option<R> {
    loop {
        let linkd = &conn.link.peer.node;
        match conn.link.call::<R>(kind, &message(), STEP).await {
            Ok(reply) => return Some(reply),
            Err(CallError::Refused(refusal)) => {
                let code = Code::find(refusal.code).map_or("UNKNOWN", |code| code.name);
                tracing::error!(%linkd, step = what, code, "the linkd rejected a registration step: {}; retrying", refusal.text);
            }
            Err(CallError::Busy) => {
                tracing::warn!(%linkd, step = what, "failed to send a registration step: too many pending calls to the linkd; retrying")
            }
            Err(CallError::Broken) => return None,
            Err(error) => {
                tracing::error!(%linkd, step = what, %error, "no response to a registration step; reconnecting");
                conn.link.outbox.close();
                return None;
            }
        }
        tokio::time::sleep(backoff.wait()).await;
    }
}
