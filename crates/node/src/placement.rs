//! Task placement: dedicated threads in production, or the caller's thread for a simulated network.

use std::future::Future;
use std::io;

use tokio::runtime::Builder;
use tokio::task::LocalSet;

use crate::watchdog::{self, Runs};

/// Where a service's tasks run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    /// On dedicated threads, each with its own runtime.
    Threads,
    /// In the caller's `LocalSet` and current-thread runtime. No thread is started, so a simulated run is
    /// deterministic.
    Here,
}

impl Placement {
    /// Returns `Here` on a [simulated machine](net::machine), and otherwise `Threads`.
    pub fn current() -> Self {
        if net::machine::simulator().is_some() { Self::Here } else { Self::Threads }
    }

    /// Runs `work` to completion in a `LocalSet`, then calls `after`, outside the runtime if that was a
    /// dedicated one. A panic in `work` drops `after`. `name` names the thread.
    ///
    /// # Errors
    ///
    /// Fails if the thread or its runtime cannot be created.
    pub fn run<F: Future<Output = T> + 'static, T: 'static>(
        self,
        name: &str,
        work: impl FnOnce() -> F + Send + 'static,
        after: impl FnOnce(T) + Send + 'static,
    ) -> io::Result<()> {
        if self == Placement::Here {
            tokio::task::spawn_local(async move { after(work().await) });
            return Ok(());
        }

        platform::own::request_precise_timers();
        let runtime = Builder::new_current_thread().enable_all().build()?;
        std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let done = LocalSet::new().block_on(&runtime, async move { work().await });
            drop(runtime);
            after(done);
        })?;
        Ok(())
    }

    /// Like [`run`](Self::run), for a thread that the [watchdog] checks.
    ///
    /// # Errors
    ///
    /// As for `run`.
    pub fn run_watched<F: Future<Output = T> + 'static, T: 'static>(
        self,
        name: &str,
        runs: Runs,
        work: impl FnOnce() -> F + Send + 'static,
        after: impl FnOnce(T) + Send + 'static,
    ) -> io::Result<()> {
        let thread = name.to_owned();
        self.run(name, move || watchdog::watch_thread(&thread, runs, work()), after)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    /// `work` runs on the chosen thread, and `after` receives its result.
    #[tokio::test]
    async fn work_runs_here_or_on_a_thread_of_its_own() {
        let here = || std::thread::current().name().map(str::to_owned);
        let tasks = LocalSet::new();
        let ran = |placement: Placement| async move {
            let (done, wait) = oneshot::channel();
            let work = move || async move { tokio::task::spawn_local(async move { here() }).await.unwrap() };
            placement.run("elsewhere", work, |name| done.send(name).unwrap()).unwrap();
            wait.await.unwrap()
        };
        let names =
            tasks.run_until(async { (ran(Placement::Here).await, ran(Placement::Threads).await) }).await;
        assert_eq!(names, (here(), Some("elsewhere".to_owned())));
    }
}
