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
        let handler = erase(run_step);
        let job = self.job_handle(name, &handler)?;
        if !self.parts.jobs.kinds.add(name, handler) {
            let text = format!("job {name:?} is declared twice; clone the first handle");
            return Err(Error::framework(&code::EXCEPTION, text));
        }

        self.parts.jobs.kinds_changed(&self.parts.common);
        Ok(job)
    }

    /// Like [`job`](Self::job), for a binding; it is opened as a [`raw_timer`](Self::raw_timer) is.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened, or the name is not 1 to 64 bytes long.
    pub fn raw_job<S, F>(
        &self,
        name: &str,
        run_step: impl Fn(Step<S>) -> F + Send + Sync + 'static,
    ) -> Result<Option<Job<S>>>
    where
        S: prost::Message + Default + 'static,
        F: Future<Output = Result<Stepped>> + Send + 'static,
    {
        let name = tables::intern::text(name);
        let Some(handler) = self.parts.jobs.kinds.open_raw(name, erase(run_step)) else { return Ok(None) };
        Ok(Some(self.job_handle(name, &handler)?.owning(handler)))
    }

    fn job_handle<S: prost::Message + Default>(
        &self,
        name: &'static str,
        handler: &Handler,
    ) -> Result<Job<S>> {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            let text = format!("the name of job {name:?} must have 1 to {NAME_BYTES_MAX} bytes");
            return Err(Error::framework(&code::EXCEPTION, text));
        }

        let jobs = &self.parts.jobs;
        let table = self.table()?;
        let table = jobs.table.get_or_init(|| table).clone();
        Ok(Job::new(name, table, jobs.signals.clone(), &self.parts.common, handler))
    }
}

fn erase<S, F>(run_step: impl Fn(Step<S>) -> F + Send + Sync + 'static) -> Handler
where
    S: prost::Message + Default + 'static,
    F: Future<Output = Result<Stepped>> + Send + 'static,
{
    let run_step = Arc::new(run_step);
    Arc::new(move |claim| {
        let run_step = run_step.clone();
        Box::pin(async move {
            let step = Step::new(claim)?;
            run_step(step).await
        })
    })
}
