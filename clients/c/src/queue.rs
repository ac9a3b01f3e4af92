//! The path from the network thread to the game's thread.

use std::sync::Arc;

use bytes::Bytes;
use client::arena::message::{MatchResult, Ticket};
use client::arena::{InputReply, MatchClient, MatchState, ReceivedPacket, Visit, ZoneClient};
use client::{Client, Numbered, Push, Queued};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use crate::failure::Failure;
use crate::raw::Raw;

/// While this many events wait for a poll, their senders wait too. The Rust client then fills its own queue, and
/// stops reading the connection.
const EVENTS_MAX: usize = 256;

/// The owned content of a `linkstead_event`.
pub(crate) enum Notice {
    Connected { client: Client, address: String, is_first: bool, is_resumed: bool },
    Queued(Queued),
    TokenNeeded(Option<oneshot::Sender<String>>),
    SaveLogin(String),
    Push(Push),
    Report(Failure),
    Lost(Failure),
    Resync,
    Closed(Failure),
    Reply(Bytes),
    Failed(Failure),
    Numbered(Arc<Numbered<Raw>>),
    Value(Bytes),
    Ticket(Ticket),
    Joined(MatchClient),
    Visit { visit: Visit, world: Arc<ZoneClient> },
    State(Arc<MatchState>),
    Applied(InputReply<Raw>),
    Ended(MatchResult),
    Packet(ReceivedPacket),
    Gap(Option<u32>),
    Throttled(u64),
}

impl Notice {
    /// Returns whether its operation has no further event.
    pub fn is_last(&self) -> bool {
        matches!(self, Self::Reply(_) | Self::Failed(_) | Self::Ticket(_) | Self::Applied(_) | Self::Ended(_))
    }
}

pub(crate) struct Delivery {
    /// The operation, or 0 for an event of the client itself.
    pub id: u64,
    pub notice: Notice,
    /// Lets a subscription or a match queue another event once this one is dropped.
    _credit: Option<OwnedSemaphorePermit>,
}

impl Delivery {
    pub fn new(id: u64, notice: Notice) -> Self {
        Self { id, notice, _credit: None }
    }
}

/// The events whose senders cannot wait. Each replaces the previous one of its kind.
#[derive(Default)]
pub(crate) struct Latest {
    pub login: Option<String>,
    pub queued: Option<Queued>,
}

/// Sends the events of one operation, or of the client itself.
#[derive(Clone)]
pub(crate) struct Sender {
    id: u64,
    events: mpsc::Sender<Delivery>,
    pub latest: Arc<Mutex<Latest>>,
}

impl Sender {
    pub fn for_operation(&self, id: u64) -> Self {
        Self { id, ..self.clone() }
    }

    pub async fn send(&self, notice: Notice) {
        self.send_with(notice, None).await;
    }

    pub async fn send_with(&self, notice: Notice, credit: Option<OwnedSemaphorePermit>) {
        // This fails only after the game has freed the client.
        let _ = self.events.send(Delivery { id: self.id, notice, _credit: credit }).await;
    }
}

pub(crate) struct Receiver {
    events: mpsc::Receiver<Delivery>,
    /// The event that waits behind those in `latest`.
    next: Option<Delivery>,
    latest: Arc<Mutex<Latest>>,
}

impl Receiver {
    pub fn next(&mut self) -> Option<Delivery> {
        // The queue is read first, so that a saved login precedes the event that followed it.
        let next = self.next.take().or_else(|| self.events.try_recv().ok());
        let mut latest = self.latest.lock();
        let queued = latest.queued.take().map(Notice::Queued);
        let Some(notice) = queued.or_else(|| latest.login.take().map(Notice::SaveLogin)) else { return next };
        self.next = next;
        Some(Delivery::new(0, notice))
    }

    /// Releases the senders that wait.
    pub fn close(&mut self) {
        self.events.close();
    }
}

pub(crate) fn channel() -> (Sender, Receiver) {
    let (sender, receiver) = mpsc::channel(EVENTS_MAX);
    let latest = Arc::new(Mutex::default());
    (
        Sender { id: 0, events: sender, latest: latest.clone() },
        Receiver { events: receiver, next: None, latest },
    )
}
