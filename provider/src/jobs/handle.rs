//! Starts, reads, awaits and cancels the jobs of one kind.

use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, Weak};
use std::time::Duration;

use prost::Message;
use tables::Tx;
use wire::code;

use super::kinds::{Kinds, RawJob};
use super::record::{JobKey, StoredJob, StoredJobs, encode_state};
use super::runner::{Handler, RunStep, Signals, Waiter};
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};

const KEY_BYTES_MAX: usize = 448;
/// The time between two reads of a job that is awaited.
const WAIT_INTERVAL: Duration = Duration::from_millis(250);
/// A wait ends when a step has failed this often.
const WAIT_FAILURES_MAX: u32 = 3;

/// A kind of resumable job, with states of type `S`. Create it with [`Setup::job`](crate::Setup::job). A key names
/// each job of the kind, and operators see it. Cheap to clone.
pub struct Job<S> {
    name: &'static str,
    node: String,
    table: StoredJobs,
    signals: Arc<Signals>,
    /// Weak, because the database may own a handler that holds this handle.
    common: Weak<Common>,
    run_step: Weak<RunStep>,
    /// The handles own the handler of a binding, since the provider has it only while it runs.
    raw: Option<Handler>,
    state: PhantomData<fn(S) -> S>,
}

impl<S> Clone for Job<S> {
    fn clone(&self) -> Self {
        Self {
            name: self.name,
            node: self.node.clone(),
            table: self.table.clone(),
            signals: self.signals.clone(),
            common: self.common.clone(),
            run_step: self.run_step.clone(),
            raw: self.raw.clone(),
            state: PhantomData,
        }
    }
}

impl<S> fmt::Debug for Job<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Job").field(&self.name).finish()
    }
}

impl<S: Message + Default> Job<S> {
    pub(crate) fn new(
        name: &'static str,
        table: StoredJobs,
        signals: Arc<Signals>,
        common: &Arc<Common>,
        handler: &Handler,
    ) -> Self {
        let node = common.identity.node.to_string();
        Self {
            name,
            node,
            table,
            signals,
            common: Arc::downgrade(common),
            run_step: Arc::downgrade(handler),
            raw: None,
            state: PhantomData,
        }
    }

    pub(crate) fn owning(self, handler: Handler) -> Self {
        Self { raw: Some(handler), ..self }
    }

    /// Returns a kind of [`Setup::raw_job`](crate::Setup::raw_job) in the form that activates it.
    #[doc(hidden)]
    pub fn raw(&self) -> RawJob {
        RawJob { name: self.name, handler: self.raw.clone() }
    }

    /// Starts a job, if the transaction commits. Returns false and changes nothing if one with this key is running.
    ///
    /// # Errors
    ///
    /// `LIMIT` for a key above 448 bytes or a state above 64 KiB, and the errors of table operations.
    pub fn start(&self, tx: &mut Tx, key: &str, state: &S) -> Result<bool> {
        // The table is `grouped` only for the steps, which a crash may repeat.
        tx.raise_durability(tables::Durability::Sync);

        let key = self.key(key)?;
        self.table.prefetch_mut(tx, std::slice::from_ref(&key))?;
        if self.table.contains(tx, &key)? {
            return Ok(false);
        }

        let job = StoredJob { state: encode_state(state)?, node: self.node.clone(), ..StoredJob::default() };
        self.table.put(tx, &key, job)?;
        let signals = self.signals.clone();
        tx.on_commit(move || signals.started.notify_one());
        Ok(true)
    }

    /// Returns the state of a running job.
    ///
    /// # Errors
    ///
    /// Those of table operations.
    pub fn state(&self, tx: &mut Tx, key: &str) -> Result<Option<S>> {
        self.table.get(tx, &self.key(key)?)?.map(|job| job.decode_state()).transpose()
    }

    /// Ends a job, if the transaction commits. Its earlier steps stay. Returns false if it was not running.
    ///
    /// # Errors
    ///
    /// Those of table operations.
    pub fn cancel(&self, tx: &mut Tx, key: &str) -> Result<bool> {
        tx.raise_durability(tables::Durability::Sync);
        Ok(self.table.remove(tx, &self.key(key)?)?)
    }

    /// Waits until no job with this key is running. While the provider starts or drains, the call runs the job itself.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE` if the job's current step has failed three times, two of them during the wait, and the errors of
    /// transactions. The job continues.
    pub async fn wait(&self, key: &str) -> Result<()> {
        let key = self.key(key)?;
        let (common, handler) =
            self.common.upgrade().zip(self.run_step.upgrade()).ok_or(tables::Error::Stopping)?;
        let db = common.db.get().cloned().ok_or(tables::Error::Stopping)?;
        let kinds = Arc::new(Kinds::default());
        kinds.add(self.name, handler);
        let mut waiter = Waiter::new(common, db.clone(), self.table.clone(), self.signals.clone(), kinds);

        let mut earlier_failures = u32::MAX;
        loop {
            let ended = self.signals.ended.notified();
            let Some(job) = db.run(|tx| self.table.get(tx, &key)).await? else { return Ok(()) };
            // The cause of earlier failures may be gone. Of two new ones, the second is of an attempt that began later.
            earlier_failures = earlier_failures.min(job.failures);
            if job.failures >= WAIT_FAILURES_MAX.max(earlier_failures.saturating_add(2)) {
                let text = format!("the job {} keeps failing and is being retried: {}", self.name, job.error);
                return Err(Error::framework(&code::UNAVAILABLE, text));
            }
            Box::pin(waiter.run_if_due(&key, job)).await;
            // A job that ends at another provider sends no notification.
            let _ = tokio::time::timeout(WAIT_INTERVAL, ended).await;
        }
    }

    fn key(&self, key: &str) -> Result<JobKey> {
        if key.len() > KEY_BYTES_MAX {
            let text = format!("job {} needs a key of at most {KEY_BYTES_MAX} bytes", self.name);
            return Err(Error::framework(&code::LIMIT, text));
        }
        Ok((self.name.to_owned(), key.to_owned()))
    }
}
