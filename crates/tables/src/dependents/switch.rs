//! The switch of a table to dependent records. It happens once, when no provider is left that would cache them under
//! grants of their own, and the schema keeps such providers out from then on.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt;

use crate::error::Error;
use crate::jobs::walk::{Keys, Pass, Progress};
use crate::jobs::{Failure, Job, JobState, Next};
use crate::schema::declarations::DEPENDENTS;
use crate::tx::Tx;

/// Updates the parent of a record from before the switch, given the record's key and stored value.
pub(crate) type Backfill = Box<dyn Fn(&mut Tx, &[u8], &[u8]) -> Result<(), Error> + Send + Sync>;

pub(crate) struct Switch {
    /// Once it is set, transactions no longer read the record of the switch.
    is_on: AtomicBool,
    /// `None` for a table that has never had ordinary records.
    job: Option<Job>,
}

impl Switch {
    pub fn always_on() -> Arc<Self> {
        Arc::new(Self { is_on: AtomicBool::new(true), job: None })
    }

    pub fn start(job: Job, backfill: Option<Backfill>) -> Arc<Self> {
        let jobs = job.jobs.clone();
        let switch = Arc::new(Self { is_on: AtomicBool::new(false), job: Some(job) });

        let driven = switch.clone();
        let drive = async move {
            let Some(job) = &driven.job else { return };
            job.repeat(|| driven.step(job, backfill.as_ref()).boxed()).await;
        };
        jobs.spawn(drive.boxed());
        switch
    }

    /// An attempt that gets `false` conflicts with the switch.
    pub fn is_on(self: &Arc<Self>, tx: &mut Tx) -> Result<bool, Error> {
        let Some(job) = self.job.as_ref().filter(|_| !self.is_on.load(Ordering::Acquire)) else {
            return Ok(true);
        };
        if !is_stored(job, tx)? {
            return Ok(false);
        }

        let switch = self.clone();
        Err(tx.wait_for(Box::pin(async move { switch.follow().await })))
    }

    /// Takes over a stored switch once it is durable. This provider's earlier commits are flushed first, because one
    /// batch must not have a record in both forms.
    async fn follow(&self) -> Result<(), Error> {
        if let Some(job) = &self.job
            && job.transaction(|tx| is_stored(job, tx)).await?
        {
            job.jobs.cache.settled().await;
            self.is_on.store(true, Ordering::Release);
        }
        Ok(())
    }

    async fn step(&self, job: &Job, backfill: Option<&Backfill>) -> Result<Next, Failure> {
        let is_due = |tx: &mut Tx| {
            job.table.check_open(tx)?;
            Ok(!is_stored(job, tx)?)
        };
        if !job.transaction(is_due).await? {
            self.follow().await?;
            job.set_state(JobState::Done);
            return Ok(Next::Never);
        }

        job.set_state(JobState::Waiting);
        let listed = (job.table.info.id, DEPENDENTS.to_owned());
        let (_, schema) = job.jobs.read_schema().await?;
        let is_original = schema.required().contains(&listed) && !schema.added.contains(&listed);
        if !is_original && !job.require(&is_due, DEPENDENTS).await? {
            return Ok(Next::Now);
        }

        if let Some(backfill) = backfill.filter(|_| !is_original) {
            let pass = Pass {
                keys: Keys { table: job.table.info.id, prefix: &[] },
                state: JobState::Running,
                guard: &is_due,
                declaration: None,
                visit: &|tx, key, stored| Ok(backfill(tx, key, &stored.value).map(|()| true)?),
            };
            if !job.walk(&pass).await? {
                return Ok(Next::Now);
            }
        }

        let done = Progress { is_done: true, ..Progress::default() };
        job.transaction(|tx| job.jobs.progress.put(tx, &stored_key(job), done.clone())).await?;
        Ok(Next::Now)
    }
}

/// The record differs from the job's progress, whose every change would conflict with all transactions on the table.
fn stored_key(job: &Job) -> (u32, String) {
    (job.key.0, format!("end of {}", job.key.1))
}

fn is_stored(job: &Job, tx: &mut Tx) -> Result<bool, Error> {
    job.jobs.progress.contains(tx, &stored_key(job))
}
