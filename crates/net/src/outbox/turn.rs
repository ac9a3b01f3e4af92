//! Coalesces the frames that one thread's tasks push in one scheduler turn into one write. The drive task
//! runs on another thread and would write each frame with its own system call.

use std::cell::RefCell;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;

use super::{Outbox, Shared};

/// A writer task ends after being idle for this long.
const IDLE: Duration = Duration::from_secs(60);

/// This thread's writer task for one connection.
struct ThreadWriter {
    outbox: Weak<Shared>,
    wake: Weak<Notify>,
}

thread_local! {
    /// Few: one for each connection that this thread calls on.
    static WRITERS: RefCell<Vec<ThreadWriter>> = const { RefCell::new(Vec::new()) };
}

/// See [`Outbox::flush_after_turn`].
pub(super) fn flush_after(outbox: &Outbox) {
    let woken = WRITERS.try_with(|writers| {
        let mut writers = writers.try_borrow_mut().ok()?;
        let found =
            writers.iter().position(|writer| std::ptr::eq(writer.outbox.as_ptr(), Arc::as_ptr(&outbox.0)));
        if let Some(wake) = found.and_then(|at| writers[at].wake.upgrade()) {
            wake.notify_one();
            return Some(());
        }
        let runtime = Handle::try_current().ok()?;
        writers.retain(|writer| writer.wake.strong_count() > 0 && writer.outbox.strong_count() > 0);
        let wake = Arc::new(Notify::new());
        wake.notify_one();
        writers.push(ThreadWriter { outbox: Arc::downgrade(&outbox.0), wake: Arc::downgrade(&wake) });
        runtime.spawn(write(outbox.clone(), wake));
        Some(())
    });
    if !matches!(woken, Ok(Some(()))) {
        outbox.wake();
    }
}

/// Writes after each turn, until the connection is over or idle.
async fn write(outbox: Outbox, wake: Arc<Notify>) {
    while tokio::time::timeout(IDLE, wake.notified()).await.is_ok() && !outbox.is_closing() {
        // Let the other ready tasks push first.
        tokio::task::yield_now().await;
        outbox.flush();
    }
    // A task that found this writer just before it ended still gets its bytes written.
    drop(wake);
    outbox.wake();
}
