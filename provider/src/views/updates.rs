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

    /// Returns whether the client lacks this value.
    pub fn is_new(&self, bytes: &Bytes) -> bool {
        self.sequence == 0 || !is_same(&self.sent, bytes) && self.sent != *bytes
    }

    /// Sends a value of a feed. Its delta fits unless this client has skipped a value.
    pub async fn send_shared(&mut self, value: &Value) {
        if is_same(&self.sent, &value.previous) {
            self.send_pieces(value.bytes.clone(), value.pieces.clone()).await;
        } else {
            self.send(value.bytes.clone()).await;
        }
    }

    pub async fn send(&mut self, bytes: Bytes) {
        let pieces = delta::encode(&self.sent, &bytes);
        self.send_pieces(bytes, pieces).await;
    }

    async fn send_pieces(&mut self, bytes: Bytes, pieces: Vec<Piece>) {
        self.sent = bytes;
        self.sequence += 1;
        let mut update =
            Update { subscription: self.subscription, sequence: self.sequence, pieces, acknowledge: false };
        let size = update.encoded_len();
        self.bytes_since_request += size;
        if self.bytes_since_request >= WINDOW_BYTES || self.sequence - self.requested[1] >= WINDOW_UPDATES {
            update.acknowledge = true;
            self.requested = [self.requested[1], self.sequence];
            self.bytes_since_request = 0;
        }
        self.view.metrics.updates.increment(1);
        self.view.metrics.update_bytes.increment(size as u64);
        let conn = &self.session.conn;
        let push = || push(&self.session, &self.view, view::UPDATE, &update);
        if backpressure::retry(&conn.link.outbox, push).await.is_err() {
            conn.metrics().dropped(Drop::PushNoLink);
        }
    }
}

/// Waits until the session's linkd can take another update.
pub(super) async fn reserve<'a>(session: &'a Session, view: &View) -> Slot<'a> {
    let outbox = &session.conn.link.outbox;
    let is_congested = || outbox.queued() >= LINK_QUEUED_BYTES_MAX;
    if session.conn.window.is_full() || is_congested() {
        view.metrics.stalls.increment(1);
    }
    let slot = session.conn.window.reserve().await;
    if is_congested() {
        outbox.wake();
        outbox.below(LINK_QUEUED_BYTES_MAX).await;
    }
    slot
}

/// Sends Ended. It never waits: if the send buffer is full, a pool task retries.
pub(super) fn send_end(session: &Arc<Session>, view: &Arc<View>, subscription: u64, error: &Error) {
    let (code, name) = session.conn.error_codes().resolve(view.module, view.codes, error);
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
