//! Passes queued reads to idle connections. It runs no statement itself.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use tokio::sync::{Notify, mpsc, oneshot};

use super::Request;

/// Maximum number of records loaded by one query.
const LOADS_MAX: usize = 256;

/// A stack of idle connections. The most recently used one is reused first, since its caches are warm.
#[derive(Default)]
pub(super) struct Idle {
    free: RefCell<Vec<oneshot::Sender<Vec<Request>>>>,
    /// Notified when a connection becomes idle.
    wakeup: Notify,
    /// Set once no more requests can arrive.
    closed: Cell<bool>,
}

impl Idle {
    async fn take(&self) -> oneshot::Sender<Vec<Request>> {
        loop {
            let free = self.free.borrow_mut().pop();
            match free {
                Some(free) => return free,
                None => self.wakeup.notified().await,
            }
        }
    }

    /// Waits for the next requests. Returns `None` on shutdown.
    pub async fn wait(&self) -> Option<Vec<Request>> {
        if self.closed.get() {
            return None;
        }
        let (give, given) = oneshot::channel();
        self.free.borrow_mut().push(give);
        self.wakeup.notify_one();
        given.await.ok()
    }
}

/// Dispatches queued requests to idle connections, batching consecutive loads.
pub(super) async fn dispatch(mut asked: mpsc::Receiver<Request>, idle: Rc<Idle>) {
    while let Some(first) = asked.recv().await {
        let free = idle.take().await;
        let mut waiting = vec![first];
        while waiting.len() < LOADS_MAX
            && matches!(waiting.last(), Some(Request::Load { .. }))
            && let Ok(next) = asked.try_recv()
        {
            waiting.push(next);
        }
        // The idle connection is waiting on this channel.
        drop(free.send(waiting));
    }
    idle.closed.set(true);
    idle.free.borrow_mut().clear();
}
