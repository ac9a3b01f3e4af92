//! The fast path: a synchronous first attempt, which completes nearly every transaction.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::{CacheHandle, Committed, Finish, Options, Tx};
use crate::cache::Cache;
use crate::error::Error;

/// Runs the abort callbacks.
pub(super) fn abort(cache: &Cache, tx: &mut Tx) {
    cache.calls.push(tx.calls.aborted());
    cache.calls.run();
}

/// The outcome of a first attempt.
pub enum First<T, E> {
    /// The transaction has finished.
    Over(Result<T, E>),
    /// The result must wait until its commit, or one that it has read, is durable.
    Waits(Committed, Result<T, E>),
    /// The attempt had no effect and must be retried.
    Retry,
}

/// Runs `code` once, synchronously.
pub fn first<T, E: From<Error>>(
    cache_handle: CacheHandle,
    options: Options,
    code: &mut impl FnMut(&mut Tx) -> Result<T, E>,
) -> First<T, E> {
    if !cache_handle.may_begin_now() {
        return First::Retry;
    }
    let mut tx = Tx::new(cache_handle, options.level);
    tx.require(options.durability);
    let Ok(result) = catch_unwind(AssertUnwindSafe(|| code(&mut tx))) else { return First::Retry };
    match tx.finish(result.is_ok()) {
        Finish::Committed(committed) => {
            tx.cache.calls.run();
            if committed.waits { First::Waits(committed, result) } else { First::Over(result) }
        }
        Finish::Aborted(read) => {
            let cache = tx.cache.clone();
            abort(&cache, &mut tx);
            if read.waits { First::Waits(read, result) } else { First::Over(result) }
        }
        _ => First::Retry,
    }
}
