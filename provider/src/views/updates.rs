//! Sends the values of one subscription as deltas. It queues none: a slow client or linkd makes the subscription
//! wait before it takes the next value.

use std::sync::Arc;

use base::{ProtocolId, TypeId};
use bytes::Bytes;
use net::InOrder;
use net::outbox::NotQueued;
use prost::Message;
use tokio::sync::watch;
use wire::Level;
use wire::payload::Head;
use wire::view::{self, Ended, Piece, Update, delta};

use super::view::View;
use crate::gateway::backpressure::{self, PAUSE_BYTES};
use crate::gateway::connection::Conn;
use crate::gateway::send::{self, Body};
use crate::gateway::session::Session;
use crate::gateway::window::Slot;
use crate::shared::error::Error;
use crate::shared::metrics::Drop;

/// An acknowledgement is requested after this many updates or bytes. At most two requests are open at a time.
const WINDOW_UPDATES: u64 = 32;
const WINDOW_BYTES: usize = 32 * 1024;
/// Updates wait while this much is queued for the linkd, so that they leave space for replies.
const LINK_QUEUED_BYTES_MAX: usize = PAUSE_BYTES / 4;

/// An encoded value, and its delta from the one before it.
#[derive(Default)]
pub(super) struct Value {
    pub bytes: Bytes,
    previous: Bytes,
    pieces: Vec<Piece>,
}

impl Value {
    pub fn after(previous: &Bytes, bytes: Bytes) -> Self {
        Self { pieces: delta::encode(previous, &bytes), previous: previous.clone(), bytes }
    }
}

/// See [`Updates::step`].
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Step {
    subscription: u64,
    sequence: u64,
    /// `None` if it is the value before the new one.
    sent: Option<Bytes>,
}

/// The sending side of one subscription.
pub(super) struct Updates {
    session: Arc<Session>,
    view: Arc<View>,
    subscription: u64,
    sequence: u64,
    /// The value of the last update.
    sent: Bytes,
    /// The last two updates that requested an acknowledgement, the older one first.
    requested: [u64; 2],
    bytes_since_request: usize,
    acknowledged: watch::Receiver<u64>,
}

impl Updates {
    pub fn new(
        session: Arc<Session>,
        view: Arc<View>,
        subscription: u64,
        acknowledged: watch::Receiver<u64>,
    ) -> Self {
        let sent = Bytes::new();
        Self {
            session,
            view,
            subscription,
            sequence: 0,
            sent,
            requested: [0; 2],
            bytes_since_request: 0,
            acknowledged,
        }
    }

    /// Waits until the client can take another update.
    pub async fn ready(&mut self) {
        let required = self.requested[0];
        if *self.acknowledged.borrow() < required {
            self.view.metrics.stalls.increment(1);
            // The sender is gone only while the subscription's task is being aborted.
            let _ = self.acknowledged.wait_for(|acknowledged| *acknowledged >= required).in_order().await;
        }
    }

    pub fn is_ready(&self) -> bool {
        *self.acknowledged.borrow() >= self.requested[0]
    }

    pub fn has_ended(&self) -> bool {
        self.acknowledged.has_changed().is_err()
    }

    pub async fn reserve<'a>(&self, conn: &'a Conn) -> Slot<'a> {
        reserve(conn, &self.view).await
    }

    /// Returns a key that subscriptions share if their updates to `value` are equal, apart from the request for an
    /// acknowledgement.
    pub fn step(&self, value: &Value) -> Step {
        let sent = (!is_same(&self.sent, &value.previous)).then(|| self.sent.clone());
        Step { subscription: self.subscription, sequence: self.sequence, sent }
    }

    /// Returns whether the client lacks this value.
    pub fn is_new(&self, bytes: &Bytes) -> bool {
        self.sequence == 0 || !is_same(&self.sent, bytes) && self.sent != *bytes
    }

    pub async fn send_shared(&mut self, value: &Value) {
        self.send_update(value.bytes.clone(), self.next_update(self.pieces_for(value))).await;
    }

    pub async fn send(&mut self, bytes: Bytes) {
        let update = self.next_update(delta::encode(&self.sent, &bytes));
        self.send_update(bytes, update).await;
    }

    /// The delta of a feed's value fits unless this client has skipped a value.
    fn pieces_for(&self, value: &Value) -> Vec<Piece> {
        match is_same(&self.sent, &value.previous) {
            true => value.pieces.clone(),
            false => delta::encode(&self.sent, &value.bytes),
        }
    }

    fn next_update(&self, pieces: Vec<Piece>) -> Update {
        Update { subscription: self.subscription, sequence: self.sequence + 1, pieces, acknowledge: false }
    }

    async fn send_update(&mut self, bytes: Bytes, mut update: Update) {
        update.acknowledge = self.advance(bytes, update.encoded_len());

        let conn = &self.session.conn;
        let push = || push(&self.session, &self.view, view::UPDATE, &update);
        if backpressure::retry(&conn.link.outbox, push).await.is_err() {
            conn.metrics().dropped(Drop::PushNoLink);
        }
    }

    /// Counts an update of this size as sent, and returns whether it requests an acknowledgement.
    fn advance(&mut self, bytes: Bytes, size: usize) -> bool {
        self.sent = bytes;
        self.sequence += 1;
        self.bytes_since_request += size;
        self.view.metrics.updates.increment(1);
        self.view.metrics.update_bytes.increment(size as u64);

        let is_due =
            self.bytes_since_request >= WINDOW_BYTES || self.sequence - self.requested[1] >= WINDOW_UPDATES;
        if is_due {
            self.requested = [self.requested[1], self.sequence];
            self.bytes_since_request = 0;
        }
        is_due
    }
}

/// Sends a value to subscriptions of one connection that have the same [`Step`].
pub(super) async fn send_in_step(all: Vec<&mut Updates>, value: &Value) {
    let Some(first) = all.first() else { return };
    let conn = first.session.conn.clone();
    let type_id = TypeId::new(first.view.module, ProtocolId(view::UPDATE));
    let mut update = first.next_update(first.pieces_for(value));

    let size = update.encoded_len();
    let mut sids = [Vec::new(), Vec::new()];
    for updates in all {
        sids[usize::from(updates.advance(value.bytes.clone(), size))].push(updates.session.sid);
    }

    for (acknowledge, sids) in [false, true].into_iter().zip(sids).filter(|(_, sids)| !sids.is_empty()) {
        update.acknowledge = acknowledge;
        let frame = send::whole(type_id, &update);
        let push = || send::to_chunk(&conn, &sids, Level::Critical, &frame);
        if backpressure::retry(&conn.link.outbox, push).await.is_err() {
            conn.metrics().dropped(Drop::PushNoLink);
        }
    }
    conn.pushed();
}

/// Waits until the linkd can take another update.
pub(super) async fn reserve<'a>(conn: &'a Conn, view: &View) -> Slot<'a> {
    let outbox = &conn.link.outbox;
    let is_congested = || outbox.queued() >= LINK_QUEUED_BYTES_MAX;
    if conn.window.is_full() || is_congested() {
        view.metrics.stalls.increment(1);
    }
    let slot = conn.window.reserve().await;
    if is_congested() {
        outbox.wake();
        outbox.below(LINK_QUEUED_BYTES_MAX).await;
    }
    slot
}

/// Sends Ended. It never waits: if the send buffer is full, a pool task retries.
pub(super) fn send_end(session: &Arc<Session>, view: &Arc<View>, subscription: u64, error: &Error) {
    let (code, name) = session.conn.error_codes().resolve(view.module, view.codes, error);
    let name = name.or_else(|| session.conn.mistake_for_client(error));
    let ended = Ended { subscription, code, name: name.unwrap_or_default().to_owned() };
    // If the connection is closed, the linkd reports that to the client.
    if let Err(NotQueued::Full { .. }) = push(session, view, view::ENDED, &ended) {
        let session = session.clone();
        let view = view.clone();
        session.conn.clone().spawn(async move {
            backpressure::retry(&session.conn.link.outbox, || push(&session, &view, view::ENDED, &ended))
                .await
        });
    }
}

/// The push is critical, because a client would not notice that the linkd has shed the last one.
fn push(session: &Session, view: &View, protocol: i32, message: &impl Message) -> Result<(), NotQueued> {
    let type_id = TypeId::new(view.module, ProtocolId(protocol));
    send::to_one(&session.conn, session.sid, type_id, Head::PROTOCOL, Level::Critical, Body::Message(message))
}

/// Returns whether both are the same memory, without comparing their contents.
fn is_same(one: &[u8], other: &[u8]) -> bool {
    std::ptr::eq(one, other) || one.is_empty() && other.is_empty()
}
