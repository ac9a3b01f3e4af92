//! The level of the running request, which its redirect calls inherit.

use std::future::Future;
use std::pin::Pin;

use wire::Level;

tokio::task_local! {
    static LEVEL: Level;
}

/// Makes `level` the current level while `work` is polled. Normal work is not wrapped.
pub(crate) fn scoped<T: 'static>(
    level: Level,
    work: Pin<Box<dyn Future<Output = T> + Send>>,
) -> Pin<Box<dyn Future<Output = T> + Send>> {
    if level == Level::Normal { work } else { Box::pin(LEVEL.scope(level, work)) }
}

/// Returns the level for a call that is made now. A call after a commit is not `awaited`, and is at least
/// normal, because no client retries it.
pub(crate) fn of_call(awaited: bool) -> Level {
    let level = LEVEL.try_with(|level| *level).unwrap_or_default();
    if awaited { level } else { level.min(Level::Normal) }
}
