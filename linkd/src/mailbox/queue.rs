//! The mailbox. Its primitives come from `parts`, so that `tests/loom` can check every interleaving of the
//! same code.

use super::parts::{Arc, AtomicBool, Notify, Ordering, Queue, fence};

/// Both ends of the queue. Clones share it.
#[derive(Debug)]
pub struct Mailbox<T>(Arc<Inner<T>>);

#[derive(Debug)]
struct Inner<T> {
    queue: Queue<T>,
    notify: Notify,
    /// Set when the worker has exited.
    closed: AtomicBool,
}

impl<T> Clone for Mailbox<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Mailbox<T> {
    /// Creates a mailbox that holds at most `capacity` messages.
    pub fn new(capacity: usize) -> Self {
        Self(Arc::new(Inner {
            queue: Queue::new(capacity),
            notify: Notify::new(),
            closed: AtomicBool::new(false),
        }))
    }

    /// Queues a message. Returns it if the mailbox is full or closed; the caller reports the failure.
    pub fn post(&self, message: T) -> Result<(), T> {
        if self.0.closed.load(Ordering::Acquire) {
            return Err(message);
        }
        self.0.queue.push(message)?;
        self.0.notify.notify_one();
        // The mailbox may have been closed since the check above.
        self.discard_if_closed();
        Ok(())
    }

    /// Closes the mailbox and drops the queued messages, which wakes senders waiting for a reply.
    pub fn close(&self) {
        self.0.closed.store(true, Ordering::Release);
        self.discard_if_closed();
    }

    /// The fence guarantees that at least one of `post` and `close` sees the other's write.
    fn discard_if_closed(&self) {
        fence(Ordering::SeqCst);
        if self.0.closed.load(Ordering::Acquire) {
            // Terminates: senders that see the mailbox closed add nothing.
            std::iter::from_fn(|| self.0.queue.pop()).for_each(drop);
        }
    }

    /// Receives the next message. Single consumer only. Cancel-safe.
    pub async fn next(&self) -> T {
        loop {
            if let Some(message) = self.0.queue.pop() {
                return message;
            }
            self.0.notify.notified().await;
        }
    }
}
