//! The requests of one connection that have committed and wait to reply, in commit order. One task resumes them,
//! so a waiting request needs no task and no timer, and its session's next transaction can start meanwhile.

use std::cell::Cell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use base::LinkSid;
use parking_lot::Mutex;

use super::job::Job;
use super::session::Session;

/// What the session of a parked request may do meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parking {
    /// Its next request waits for the reply.
    Blocking,
    /// Its next request may start, if that is a transaction.
    Pipelined,
}

std::thread_local! {
    /// Set by the request that this thread is polling. The poller takes it when the poll returns.
    static REQUESTED: Cell<Option<Parking>> = const { Cell::new(None) };
}

/// Returns whether the request that has just returned `Pending` must be resumed by the queue.
pub(super) fn requested() -> Option<Parking> {
    REQUESTED.take()
}

/// A transaction's place among the replies of its session.
pub(crate) struct ReplyOrder {
    parallel: bool,
    /// Interceptors would see a pipelined request begin before the previous one has ended.
    intercepted: bool,
    /// Once the earlier requests have replied, the connection need not be locked again.
    has_waited: AtomicBool,
}

impl ReplyOrder {
    pub fn new(parallel: bool, intercepted: bool) -> Self {
        Self { parallel, intercepted, has_waited: AtomicBool::new(false) }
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
        let mut request = Some(if self.parallel || self.intercepted { Parking::Blocking } else { parking });
        poll_fn(|_| match request.take() {
            None => Poll::Ready(()),
            request => {
                REQUESTED.set(request);
                Poll::Pending
            }
        })
        .await;
    }
}

pub(super) struct Parked {
    pub sid: LinkSid,
    pub job: Job,
    pub parallel: bool,
    pub parking: Parking,
}

/// Bounded by the limits on in-flight requests.
#[derive(Default)]
pub(super) struct CommitQueue(Mutex<State>);

#[derive(Default)]
struct State {
    parked: VecDeque<Parked>,
    has_task: bool,
}

impl CommitQueue {
    /// Adds a request. Returns true if the caller must start the task that resumes the requests.
    pub fn push(&self, parked: Parked) -> bool {
        let mut state = self.0.lock();
        state.parked.push_back(parked);
        !std::mem::replace(&mut state.has_task, true)
    }

    /// Returns the oldest request. After `None` the task must end.
    pub fn pop(&self) -> Option<Parked> {
        let mut state = self.0.lock();
        state.has_task = !state.parked.is_empty();
        state.parked.pop_front()
    }

    /// Cancels all requests, in place of a task that can no longer run.
    pub fn cancel(&self) {
        let state = std::mem::take(&mut *self.0.lock());
        drop(state);
    }
}
