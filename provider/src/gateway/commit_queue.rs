//! The requests of one connection that have committed and wait to reply, in commit order. A waiting request needs no
//! task and no timer, and its session's next transaction can start meanwhile. `commit_replies` serves the queue.

use std::cell::Cell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use base::{LinkSid, Mono};
use node::lock::Mutex;
use tables::tx::Committed;
use tokio::sync::Notify;
use wire::frame::PAYLOAD_BYTES_CEILING;

use super::job::Work;
use super::reply::Answer;
use super::send::HEAD_BYTES_MAX;
use super::session::Session;
use crate::shared::lock_order;

/// What the session of a parked request may do meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parking {
    /// Its next request waits for the reply.
    Blocking,
    /// Its next request may start, if that is a transaction.
    Pipelined,
}

/// All that remains of a request with no game code left to run. It replaces the request's future, which is many
/// times larger and would have left the CPU's cache by the time of the reply.
pub(crate) struct EncodedReply {
    pub committed: Committed,
    pub body: Vec<u8>,
    /// Sends the transaction's pushes and broadcasts.
    pub pushes: Option<Box<dyn FnOnce() + Send>>,
}

impl EncodedReply {
    /// A larger reply is an error, which the request's own future reports.
    pub const BYTES_MAX: usize = PAYLOAD_BYTES_CEILING as usize - HEAD_BYTES_MAX;
}

std::thread_local! {
    /// Both are set by the request that this thread is polling. The poller takes them when the poll returns.
    static REQUESTED: Cell<Option<Parking>> = const { Cell::new(None) };
    static ENCODED: Cell<Option<EncodedReply>> = const { Cell::new(None) };
}

/// Returns whether the request that was just polled continues in the queue, and its reply if it has ended.
pub(super) fn requested() -> Option<(Parking, Option<EncodedReply>)> {
    Some((REQUESTED.take()?, ENCODED.take()))
}

/// A transaction's place among the replies of its session.
pub(crate) struct ReplyOrder {
    parallel: bool,
    /// Interceptors would see a pipelined request begin before the previous one has ended.
    intercepted: bool,
    expects_reply: bool,
    /// Once the earlier requests have replied, the connection need not be locked again.
    has_waited: AtomicBool,
    is_encoded: AtomicBool,
}

impl ReplyOrder {
    pub fn new(answer: Answer, parallel: bool, intercepted: bool) -> Self {
        Self {
            parallel,
            intercepted,
            expects_reply: answer.request.is_some(),
            has_waited: AtomicBool::new(false),
            is_encoded: AtomicBool::new(false),
        }
    }

    /// Waits until the session's earlier requests have replied.
    pub async fn wait(&self, session: &Session) {
        if !self.parallel
            && !self.has_waited.swap(true, Ordering::Relaxed)
            && session.conn.sessions().is_committing(session.sid)
        {
            self.park(Parking::Blocking).await;
        }
    }

    /// Waits until the requests that were parked earlier on this connection have replied.
    pub async fn park(&self, parking: Parking) {
        self.has_waited.store(true, Ordering::Relaxed);
        let mut request = Some(self.allowed(parking));
        poll_fn(|_| match request.take() {
            None => Poll::Ready(()),
            request => {
                REQUESTED.set(request);
                Poll::Pending
            }
        })
        .await;
    }

    /// Returns whether the request's future may end before its commit is durable. Interceptors, a sampled span and the
    /// move of a session with a one-way message all wait for that end.
    pub fn may_encode(&self) -> bool {
        self.expects_reply && !self.intercepted && node::trace::Context::current().is_none()
    }

    /// Leaves the reply to the queue. The request's future must end in this poll, without replying.
    pub fn park_encoded(&self, reply: EncodedReply) {
        self.is_encoded.store(true, Ordering::Relaxed);
        REQUESTED.set(Some(self.allowed(Parking::Pipelined)));
        ENCODED.set(Some(reply));
    }

    pub fn is_encoded(&self) -> bool {
        self.is_encoded.load(Ordering::Relaxed)
    }

    fn allowed(&self, parking: Parking) -> Parking {
        if self.parallel || self.intercepted { Parking::Blocking } else { parking }
    }
}

/// A request in the queue.
#[derive(Clone, Copy)]
pub(super) struct Parked {
    pub sid: LinkSid,
    pub answer: Answer,
    pub parallel: bool,
    pub parking: Parking,
    pub since: Mono,
}

/// The work that a parked request has left.
pub(super) enum Remainder {
    Future(Work),
    Reply(EncodedReply),
}

/// The one consumer that serves the queue until it is empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Consumer {
    /// The connection's I/O worker. It sends only encoded replies.
    IoWorker,
    Pool,
}

/// A consumer's next step.
pub(super) enum Step {
    /// Send this reply, or the error of its commit.
    Reply(Parked, Result<EncodedReply, tables::Error>),
    Pause(Pause),
}

/// Why no reply can be sent now.
pub(super) enum Pause {
    /// The oldest commit is not durable yet.
    Storage { committed: Committed, since: Mono },
    /// The pool must finish this request. It is the consumer from now on.
    Resume(Parked, Work),
    /// The queue is empty, or has another consumer.
    Idle,
}

/// Bounded by the limits on in-flight requests.
#[derive(Default)]
pub(super) struct CommitQueue {
    state: Mutex<State, { lock_order::COMMIT_QUEUE }>,
    /// Notified when the I/O worker becomes the consumer.
    pub wakeup: Notify,
}

#[derive(Default)]
struct State {
    parked: VecDeque<(Parked, Remainder)>,
    consumer: Option<Consumer>,
    has_io_worker: bool,
}

impl CommitQueue {
    /// Adds a request. Returns the consumer that the caller must start, if the queue had none.
    pub fn push(&self, parked: Parked, remainder: Remainder) -> Option<Consumer> {
        let mut state = self.state.lock();
        let suits_io_worker = state.has_io_worker && matches!(remainder, Remainder::Reply(_));
        state.parked.push_back((parked, remainder));
        if state.consumer.is_some() {
            return None;
        }

        state.consumer = Some(if suits_io_worker { Consumer::IoWorker } else { Consumer::Pool });
        state.consumer
    }

    /// Returns the unfinished rest of the request that the consumer has just taken.
    pub fn put_back(&self, parked: Parked, work: Work) {
        self.state.lock().parked.push_front((parked, Remainder::Future(work)));
    }

    /// Takes the oldest request, unless `outcome` has none for its commit and the time at which it was parked.
    pub fn next(
        &self,
        consumer: Consumer,
        outcome: impl FnOnce(Committed, Mono) -> Option<Result<(), tables::Error>>,
    ) -> Step {
        let mut state = self.state.lock();
        if state.consumer != Some(consumer) {
            return Step::Pause(Pause::Idle);
        }

        match state.parked.pop_front() {
            None => {
                state.consumer = None;
                Step::Pause(Pause::Idle)
            }
            Some((parked, Remainder::Future(work))) => {
                state.consumer = Some(Consumer::Pool);
                Step::Pause(Pause::Resume(parked, work))
            }
            Some((parked, Remainder::Reply(reply))) => {
                let committed = reply.committed;
                let Some(written) = outcome(committed, parked.since) else {
                    state.parked.push_front((parked, Remainder::Reply(reply)));
                    return Step::Pause(Pause::Storage { committed, since: parked.since });
                };
                drop(state);
                Step::Reply(parked, written.map(|()| reply))
            }
        }
    }

    pub fn attach_io_worker(&self) {
        self.state.lock().has_io_worker = true;
    }

    /// Returns true if the caller must start the pool's task, because the I/O worker was the consumer.
    pub fn detach_io_worker(&self) -> bool {
        let mut state = self.state.lock();
        state.has_io_worker = false;
        let was_consumer = state.consumer == Some(Consumer::IoWorker);
        state.consumer = state.consumer.and(Some(Consumer::Pool));
        was_consumer
    }

    /// Cancels all requests, in place of a task that can no longer run.
    pub fn cancel(&self) {
        let state = std::mem::take(&mut *self.state.lock());
        drop(state);
    }
}
