//! Flow control for pushes that can wait, such as the updates of views. It limits how many of them a linkd has yet to
//! write to its clients, and so how many can be in front of a reply. It does not limit their size.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use net::link::Link;
use tokio::sync::{Semaphore, SemaphorePermit};
use wire::link::{self, message};

/// The pushes that the linkd confirms at once.
const BATCH: usize = 32;
/// The batches in flight. The linkd writes one while the provider prepares the next.
const BATCHES_MAX: usize = 2;
/// A batch without a confirmation counts for this long.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

/// The unconfirmed pushes of one connection.
pub(crate) struct Window {
    link: Link,
    free: Arc<Semaphore>,
    sent: AtomicUsize,
}

/// The right to send one push. Dropping it passes the right on.
pub(crate) struct Slot<'a> {
    window: &'a Window,
    permit: SemaphorePermit<'a>,
}

impl Window {
    pub fn new(link: Link) -> Self {
        Self { link, free: Arc::new(Semaphore::new(BATCH * BATCHES_MAX)), sent: AtomicUsize::new(0) }
    }

    pub fn is_full(&self) -> bool {
        self.free.available_permits() == 0
    }

    /// Returns a slot that no caller of [`reserve`](Self::reserve) is waiting for.
    pub fn try_reserve(&self) -> Option<Slot<'_>> {
        Some(Slot { window: self, permit: self.free.try_acquire().ok()? })
    }

    /// Waits for a slot. Callers are served in the order of their arrival.
    pub async fn reserve(&self) -> Slot<'_> {
        Slot { window: self, permit: self.free.acquire().await.expect("the semaphore is never closed") }
    }
}

impl Slot<'_> {
    /// Occupies the slot until the linkd has confirmed the push. Call it after the push is queued.
    pub fn consume(self) {
        let Window { link, free, sent } = self.window;
        self.permit.forget();
        if sent.fetch_add(1, Ordering::AcqRel) % BATCH == BATCH - 1 {
            tokio::spawn(confirm(link.clone(), free.clone()));
        }
    }
}

/// A linkd handles a connection's frames in order, so its reply to an empty Check confirms the pushes before it.
async fn confirm(link: Link, free: Arc<Semaphore>) {
    let check = message::Check::default();
    // A failure frees the slots too. The send buffer's limit still applies, and heartbeats end a dead connection.
    let _ = link.call::<message::CheckResult>(link::CHECK, &check, CONFIRMATION_TIMEOUT).await;
    free.add_permits(BATCH);
}
