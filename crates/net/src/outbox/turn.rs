//! Writing once for what many tasks of one thread push in one turn. The drive task of the connection is on another thread,
//! and would have written the first of it before the second is there: a system call for each.

use std::cell::RefCell;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;

use super::{Outbox, Shared};

/// A task that has had nothing to write for so long ends.
const IDLE: Duration = Duration::from_secs(60);

/// What writes to one connection for this thread.
struct Turn {
    outbox: Weak<Shared>,
    wake: Weak<Notify>,
}

thread_local! {
    /// Few: one for each connection that this thread calls on.
    static TURNS: RefCell<Vec<Turn>> = const { RefCell::new(Vec::new()) };
}

/// See [`Outbox::flush_after_turn`].
pub(super) fn flush_after(outbox: &Outbox) {
    let woken = TURNS.try_with(|turns| {
        let mut turns = turns.try_borrow_mut().ok()?;
        let found = turns.iter().position(|turn| std::ptr::eq(turn.outbox.as_ptr(), Arc::as_ptr(&outbox.0)));
        if let Some(wake) = found.and_then(|at| turns[at].wake.upgrade()) {
            wake.notify_one();
            return Some(());
        }
        let runtime = Handle::try_current().ok()?;
        turns.retain(|turn| turn.wake.strong_count() > 0 && turn.outbox.strong_count() > 0);
        let wake = Arc::new(Notify::new());
        wake.notify_one();
        turns.push(Turn { outbox: Arc::downgrade(&outbox.0), wake: Arc::downgrade(&wake) });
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
        // Those that are ready now go first.
        tokio::task::yield_now().await;
        outbox.flush();
    }
    // Who has found this one just before its end has its bytes written all the same.
    drop(wake);
    outbox.wake();
}
