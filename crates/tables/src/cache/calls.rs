//! Commit and abort callbacks. Each runs once, in commit order and outside all locks.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use base::fault::panic_text;
use node::lock::Mutex;

use crate::rare_vec::RareVec;

/// A callback.
pub type Call = Box<dyn FnOnce() + Send>;

/// The callbacks of one attempt.
#[derive(Default)]
pub(crate) struct Registered {
    commit: RareVec<Call>,
    abort: RareVec<Call>,
    /// Abort callbacks of rolled-back savepoints, which run regardless of the outcome.
    always: RareVec<Call>,
}

impl Registered {
    pub fn on_commit(&mut self, call: Call) {
        self.commit.push(call);
    }

    pub fn on_abort(&mut self, call: Call) {
        self.abort.push(call);
    }

    pub fn mark(&self) -> (usize, usize) {
        (self.commit.len(), self.abort.len())
    }

    pub fn back(&mut self, (commit, abort): (usize, usize)) {
        self.commit.truncate(commit);
        let kept = abort.min(self.abort.len());
        self.always.extend(self.abort.drain(kept..));
    }

    /// Whether a commit would run no callbacks.
    pub fn is_quiet(&self) -> bool {
        self.commit.is_empty() && self.always.is_empty()
    }

    /// Takes the callbacks for a commit.
    pub fn committed(&mut self) -> impl Iterator<Item = Call> + '_ {
        self.abort.clear();
        self.always.drain(..).chain(self.commit.drain(..))
    }

    /// Takes the callbacks for an abort.
    pub fn aborted(&mut self) -> Vec<Call> {
        self.commit.clear();
        self.always.drain(..).chain(self.abort.drain(..)).collect()
    }
}

/// The serial callback queue of all transactions.
#[derive(Default)]
pub struct Calls {
    queue: Mutex<VecDeque<Call>>,
    /// The queue length, for a lock-free check.
    waiting: AtomicUsize,
    running: AtomicBool,
}

impl Calls {
    /// Queues callbacks. The caller still holds its record locks, which preserves commit order.
    pub(crate) fn push(&self, calls: impl IntoIterator<Item = Call>) {
        let mut queue = self.queue.lock();
        queue.extend(calls);
        self.waiting.store(queue.len(), Ordering::Release);
    }

    /// Runs the queued callbacks, unless another thread is doing so and will run them. Call it without locks.
    pub(crate) fn run(&self) {
        while self.waiting.load(Ordering::Acquire) > 0 {
            if self.running.swap(true, Ordering::Acquire) {
                return;
            }
            loop {
                let Some(call) = self.next() else { break };
                self.call(call);
            }
            self.running.store(false, Ordering::Release);
        }
    }

    fn next(&self) -> Option<Call> {
        let mut queue = self.queue.lock();
        let call = queue.pop_front();
        self.waiting.store(queue.len(), Ordering::Release);
        call
    }

    pub(crate) fn call(&self, call: Call) {
        let _marked = node::watchdog::Activity::GameCode.begin();
        if let Err(panic) = catch_unwind(AssertUnwindSafe(call)) {
            let text = panic_text(&*panic).unwrap_or("no message");
            tracing::error!(text, "transaction callback panicked; the transaction's outcome is unchanged");
        }
    }
}
