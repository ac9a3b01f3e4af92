//! Runs a list of jobs in parallel, with one worker thread per core.

use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Result, bail};

/// Runs `work` on each item and returns the items for which it returned false.
///
/// # Errors
///
/// Returns the first error of `work`. That worker stops; the others finish the list.
pub fn failures<T: Sync>(items: &[T], work: impl Fn(&T) -> Result<bool> + Sync) -> Result<Vec<&T>> {
    let (next, work) = (AtomicUsize::new(0), &work);
    let worker = || -> Result<Vec<&T>> {
        let mut failed = Vec::new();
        while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed)) {
            if !work(item)? {
                failed.push(item);
            }
        }
        Ok(failed)
    };
    let workers = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let running: Vec<_> = (0..workers).map(|_| scope.spawn(worker)).collect();
        let ended =
            running.into_iter().map(|worker| worker.join().unwrap_or_else(|_| bail!("a worker panicked")));
        Ok(ended.collect::<Result<Vec<_>>>()?.concat())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_item_is_done_once_and_failures_are_named() {
        let items: Vec<usize> = (0..100).collect();
        let done = AtomicUsize::new(0);
        let failed = failures(&items, |item| {
            done.fetch_add(*item, Ordering::Relaxed);
            Ok(item % 10 != 0)
        });
        let mut failed: Vec<usize> = failed.unwrap().into_iter().copied().collect();
        failed.sort_unstable();
        assert_eq!((failed, done.into_inner()), ((0..100).step_by(10).collect(), 4_950));
        assert!(failures(&items, |item| if *item == 50 { bail!("no") } else { Ok(true) }).is_err());
    }
}
