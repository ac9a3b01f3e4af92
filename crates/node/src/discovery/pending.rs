//! Requests to the service manager that are waiting for a reply.

use std::collections::{BTreeMap, VecDeque};

use tokio::sync::oneshot;

/// Maximum number of pending requests. The service manager's send queue per session holds more replies than
/// this.
pub const WAITING_MAX: usize = 1_024;

/// The reason a request was not queued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NotQueued {
    /// There is no session with a service manager.
    Closed,
    /// The limit of pending requests is reached.
    Full,
}

#[derive(Debug)]
pub(super) struct PendingRequests<Q, A> {
    /// A session is admitted and will send.
    open: bool,
    seq: u64,
    /// Not sent yet.
    queue: VecDeque<u64>,
    waiting: BTreeMap<u64, (Q, oneshot::Sender<A>)>,
}

impl<Q, A> Default for PendingRequests<Q, A> {
    fn default() -> Self {
        Self { open: false, seq: 0, queue: VecDeque::new(), waiting: BTreeMap::new() }
    }
}

impl<Q, A> PendingRequests<Q, A> {
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    pub fn ask(&mut self, question: Q) -> Result<oneshot::Receiver<A>, NotQueued> {
        if !self.open {
            return Err(NotQueued::Closed);
        }
        if self.waiting.len() >= WAITING_MAX {
            return Err(NotQueued::Full);
        }
        self.seq += 1;
        let (sender, receiver) = oneshot::channel();
        self.queue.push_back(self.seq);
        self.waiting.insert(self.seq, (question, sender));
        Ok(receiver)
    }

    /// A session begins.
    pub fn open(&mut self) {
        self.open = true;
    }

    /// Ends the session and fails all pending requests.
    pub fn close(&mut self, unanswered: impl Fn() -> A) {
        self.open = false;
        self.queue.clear();
        for (_, (_, answer)) in std::mem::take(&mut self.waiting) {
            // The caller may have timed out.
            let _ = answer.send(unanswered());
        }
    }

    /// Returns the next request to send, with its number.
    pub fn next(&mut self) -> Option<(u64, &Q)> {
        let seq = loop {
            let seq = self.queue.pop_front()?;
            if self.waiting.contains_key(&seq) {
                break seq;
            }
        };
        self.waiting.get(&seq).map(|(question, _)| (seq, question))
    }

    /// Removes the request that a reply belongs to, even if its caller has timed out.
    pub fn answered(&mut self, seq: u64) -> Option<(Q, oneshot::Sender<A>)> {
        self.waiting.remove(&seq)
    }
}
