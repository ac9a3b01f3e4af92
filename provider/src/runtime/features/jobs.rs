//! Setup of resumable jobs.

use std::sync::Arc;

use wire::code;

use crate::jobs::runner::Handler;
use crate::jobs::{Job, Step, Stepped};
use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};

const NAME_BYTES_MAX: usize = 64;

impl Setup {
    /// Declares a kind of resumable job. `run_step` is called until a step commits
    /// [`Progress::done`](crate::jobs::Progress::done). If it returns an error or panics, it is retried with backoff.
    ///
    /// ```
    /// use linkstead::jobs::{Job, Progress, Step};
    /// use linkstead::prelude::*;
    ///
    /// #[derive(Clone, PartialEq, prost::Message, Record)]
    /// #[record(table = "purse", id = 1, key = String)]
    /// struct Purse { #[prost(uint64, tag = "1")] coins: u64 }
    ///
    /// /// The state is the number of coins for each purse.
    /// fn gifts(setup: &Setup) -> Result<Job<u64>> {
    ///     let purses = setup.table::<String, Purse>()?;
    ///     setup.job("gift", move |mut step: Step<u64>| {
    ///         let purses = purses.clone();
    ///         async move {
    ///             let owners: Vec<_> = step.scan(&purses, .., 100).await?.into_iter().map(|it| it.0).collect();
    ///             let commit = step.commit(|tx, coins| {
    ///                 purses.prefetch_mut(tx, &owners)?;
    ///                 for owner in &owners {
    ///                     purses.get_mut(tx, owner)?.into_iter().for_each(|purse| purse.coins += *coins);
    ///                 }
    ///                 Ok(if owners.is_empty() { Progress::done() } else { Progress::more(owners.len()) })
    ///             });
    ///             commit.await
    ///         }
    ///     })
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened, or the name is taken or not 1 to 64 bytes long.
    pub fn job<S, F>(
        &self,
        name: &'static str,
        run_step: impl Fn(Step<S>) -> F + Send + Sync + 'static,
    ) -> Result<Job<S>>
    where
        S: prost::Message + Default + 'static,
        F: Future<Output = Result<Stepped>> + Send + 'static,
    {
        let jobs = &self.parts.jobs;
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            let text = format!("the name of job {name:?} must have 1 to {NAME_BYTES_MAX} bytes");
            return Err(Error::framework(&code::EXCEPTION, text));
        }
        if jobs.handlers.lock().contains_key(name) {
            let text = format!("job {name:?} is declared twice; clone the first handle");
            return Err(Error::framework(&code::EXCEPTION, text));
        }

        let table = self.table()?;
        let table = jobs.table.get_or_init(|| table).clone();
        let run_step = Arc::new(run_step);
        let handler: Handler = Arc::new(move |claim| {
            let run_step = run_step.clone();
            Box::pin(async move {
                let step = Step::new(claim)?;
                run_step(step).await
            })
        });
        let job = Job::new(name, table, jobs.signals.clone(), &self.parts.common, &handler);
        jobs.handlers.lock().insert(name, handler);
        Ok(job)
    }
}
