//! Opens a table with indexes, and keeps its indexes equal to those that it declares. Those of a raw table change while it
//! is in use. The module `build` does the work for each.
//!
//! | change | order | reason |
//! |---|---|---|
//! | addition | maintain, wait for earlier attempts, declare | a build begins once all providers declare the index |
//! | removal | withdraw, remove, stop maintaining | another provider may build it again while this one declares it |

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt;
use net::InOrder;
use node::lock::Mutex;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::{IndexJob, Indexes, Phase};
use crate::error::Error;
use crate::index_spec::IndexSpec;
use crate::intern;
use crate::jobs::{Failure, Guard, JobState, Jobs};
use crate::schema::declarations::name_of;
use crate::schema::registration::Registration;
use crate::table::catalog::CatalogEntry;
use crate::tx::Tx;

/// The time between two checks for the attempts that are committing with the earlier indexes.
const COMMIT_POLL: Duration = Duration::from_millis(1);
/// The first pause after a failure. It is short, because a removal may only have preceded the end of its activation.
const RETRY_MIN: Duration = Duration::from_millis(2);
const STATES_PER_PAGE: usize = 100;

/// See [`Db::check_activations`](crate::Db::check_activations).
pub(crate) type ActivationCheck = Arc<OnceLock<Box<dyn Fn(&mut Tx) -> Result<bool, Error> + Send + Sync>>>;

/// The indexes that a table should have.
#[derive(Clone)]
pub(crate) struct Wanted {
    /// Each has another name.
    pub specs: Vec<&'static IndexSpec>,
    /// The names of former indexes. They are removed before the table opens.
    pub removed: Vec<&'static str>,
    pub undeclared: Undeclared,
}

/// The handling of an index that the storage requires before the table opens, and that is neither wanted nor removed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Undeclared {
    /// The registration or the survey closes the table.
    Refused,
    /// The table stays closed, since the cluster's current version may need the index.
    Awaited,
    Removed,
}

/// Changes the indexes of one table.
pub(crate) struct Following {
    pub wanted: watch::Sender<Wanted>,
    /// The table is closed because of an [awaited](Undeclared::Awaited) index.
    is_awaiting: Arc<AtomicBool>,
    running: Running,
}

/// The jobs of the declared indexes, in the order of their starts.
type Running = Arc<Mutex<Vec<(Arc<IndexJob>, AbortHandle)>>>;

struct Follower {
    jobs: Arc<Jobs>,
    table: Arc<CatalogEntry>,
    indexes: Arc<Indexes>,
    is_awaiting: Arc<AtomicBool>,
    running: Running,
    activation_check: ActivationCheck,
    has_resumed_removals: bool,
}

impl Following {
    /// `indexes` and the survey must have the wanted ones already. The table opens after `registration`.
    pub fn start(
        jobs: &Arc<Jobs>,
        table: Arc<CatalogEntry>,
        indexes: Arc<Indexes>,
        wanted: Wanted,
        registration: Arc<Registration>,
        activation_check: ActivationCheck,
    ) -> Self {
        let running = Running::default();
        let is_awaiting = Arc::<AtomicBool>::default();
        let follower = Follower {
            jobs: jobs.clone(),
            table,
            indexes,
            is_awaiting: is_awaiting.clone(),
            running: running.clone(),
            activation_check,
            has_resumed_removals: false,
        };
        for spec in &wanted.specs {
            follower.start_job(spec);
        }

        let (wanted, changes) = watch::channel(wanted);
        jobs.spawn(follower.run(changes, registration).boxed());
        Self { wanted, is_awaiting, running }
    }

    /// Returns whether an index cannot become ready before the activation of its version.
    pub fn needs_activation(&self, spec: &IndexSpec) -> bool {
        let is_namesake =
            |other: &&IndexSpec| other.name == spec.name && other.declaration != spec.declaration;
        self.is_awaiting.load(Ordering::Relaxed) || self.wanted.borrow().specs.iter().any(is_namesake)
    }

    pub fn jobs(&self) -> Vec<Arc<IndexJob>> {
        self.running.lock().iter().map(|(job, _)| job.clone()).collect()
    }
}

impl Follower {
    async fn run(mut self, mut changes: watch::Receiver<Wanted>, registration: Arc<Registration>) {
        let gate = self.indexes.gate.clone();
        if let Err(error) = registration.wait().await {
            return gate.complete(Err(error));
        }

        let mut pause = RETRY_MIN;
        while gate.rejection().is_none() {
            let wanted = changes.borrow_and_update().clone();
            match self.follow(&wanted, &changes).await {
                Ok(()) => pause = RETRY_MIN,
                Err(Failure::Db(Error::Stopping)) => return gate.close(Error::Stopping),
                Err(failure) => {
                    // Outages of the storage and of the global cache have their own warnings.
                    let table = self.indexes.table;
                    tracing::debug!(table, %failure, "failed to change the indexes of a table; retrying");
                    tokio::time::sleep(pause).await;
                    pause = self.jobs.poll_interval().min(2 * pause);
                    continue;
                }
            }

            let changed = changes.changed().in_order();
            if !gate.is_open() {
                // Another provider may remove the awaited index.
                let _ = tokio::time::timeout(self.jobs.poll_interval(), changed).await;
            } else if changed.await.is_err() {
                return;
            }
        }
    }

    async fn follow(&mut self, wanted: &Wanted, changes: &watch::Receiver<Wanted>) -> Result<(), Failure> {
        // A later version may need the index. An activation sends its indexes before it passes the check.
        let check = self.activation_check.get().filter(|_| wanted.undeclared != Undeclared::Refused);
        let may_remove = |tx: &mut Tx| match check {
            Some(check) => Ok(check(tx)? && !changes.has_changed().unwrap_or_default()),
            None => Ok(true),
        };
        self.apply(wanted, &may_remove).await?;

        if wanted.undeclared == Undeclared::Removed && !self.has_resumed_removals {
            self.resume_removals().await?;
            self.has_resumed_removals = true;
        }
        Ok(())
    }

    async fn apply(&self, wanted: &Wanted, may_remove: Guard<'_>) -> Result<(), Failure> {
        let maintained = self.indexes.specs.load_full().to_vec();
        for spec in maintained {
            if !has(&wanted.specs, spec) {
                self.remove(spec, may_remove).await?;
            }
        }

        self.maintain(wanted.specs.clone()).await;
        let survey = &self.jobs.cache.survey;
        for spec in &wanted.specs {
            survey.declare(self.indexes.id, spec.declaration);
            // The job of an index that another provider or an operator has removed would not build it again.
            let running =
                self.running.lock().iter().find(|(job, _)| job.name == spec.name).map(|(job, _)| job.clone());
            if running.is_none_or(|index| {
                matches!(index.job.status.lock().state, JobState::Removing | JobState::Removed)
            }) {
                self.start_job(spec);
            }
        }

        if self.indexes.gate.is_open() {
            survey.end_removals(self.indexes.id);
            return Ok(());
        }
        self.open(wanted, may_remove).await
    }

    async fn remove(&self, spec: &'static IndexSpec, may_remove: Guard<'_>) -> Result<(), Failure> {
        let id = self.indexes.id;
        self.jobs.cache.survey.begin_removal(id, spec.declaration);
        self.stop_job(spec.name);

        // Otherwise it is removed already or was never built, and its name may belong to another index.
        let (_, schema) = self.jobs.read_schema().await?;
        let listed = (id, spec.declaration.to_owned());
        let former = self.former(spec.name);
        if schema.added.contains(&listed) || schema.required().contains(&listed) {
            former.remove_if(may_remove).await?;
        }
        former.spawn();
        Ok(())
    }

    /// Returns once every further commit maintains these indexes.
    async fn maintain(&self, specs: Vec<&'static IndexSpec>) {
        let mut earlier = self.indexes.specs.swap(Arc::new(specs));
        while Arc::get_mut(&mut earlier).is_none() {
            tokio::time::sleep(COMMIT_POLL).await;
        }
    }

    /// Opens the table once the storage requires no other indexes than the wanted ones.
    async fn open(&self, wanted: &Wanted, may_remove: Guard<'_>) -> Result<(), Failure> {
        let id = self.indexes.id;
        let survey = &self.jobs.cache.survey;
        let mut former = BTreeSet::from_iter(wanted.removed.iter().copied());
        loop {
            let last_read = survey.last_read();
            let (_, schema) = self.jobs.read_schema().await?;
            let mut required = schema.required();
            required.retain(|(table, _)| *table == id);

            for (_, declaration) in &required {
                if wanted.specs.iter().any(|spec| spec.declaration == declaration) {
                    continue;
                }

                let name = intern::text(name_of(declaration));
                if wanted.removed.contains(&name) || wanted.undeclared == Undeclared::Removed {
                    self.former(name).remove_if(may_remove).await?;
                    former.insert(name);
                } else if wanted.undeclared == Undeclared::Awaited {
                    self.is_awaiting.store(true, Ordering::Relaxed);
                    return Ok(());
                }
            }

            let original = required.difference(&schema.added).map(|(_, one)| name_of(one).to_owned());
            self.indexes.set_original(original.collect());
            if survey.open_table(id, last_read) {
                break;
            }
        }

        survey.end_removals(id);
        self.is_awaiting.store(false, Ordering::Relaxed);
        self.indexes.gate.complete(Ok(()));
        // Also for those that were removed earlier, since a provider may have stopped while it freed their entries.
        for name in former {
            self.former(name).spawn();
        }
        Ok(())
    }

    /// Frees the entries that a stopped provider has left. No declaration of a raw table names their index.
    async fn resume_removals(&self) -> Result<(), Failure> {
        let states = &self.indexes.stored.states;
        let mut after = None;
        loop {
            let page = states.scan_prefix(&(self.indexes.id.0,), after.as_ref(), STATES_PER_PAGE).await?;
            for ((_, name), _) in page.iter().filter(|(_, state)| state.phase() == Phase::Removing) {
                self.former(intern::text(name)).spawn();
            }

            let Some((last, _)) = page.last() else { return Ok(()) };
            after = Some(last.clone());
        }
    }

    fn start_job(&self, spec: &'static IndexSpec) {
        self.stop_job(spec.name);
        let job = IndexJob::new(&self.jobs, &self.table, &self.indexes, spec.name, Some(spec));
        let task = job.spawn();
        self.running.lock().push((job, task));
    }

    fn stop_job(&self, name: &str) {
        let stopped = self.running.lock().extract_if(.., |(job, _)| job.name == name).next();
        if let Some((_, task)) = stopped {
            task.abort();
        }
    }

    fn former(&self, name: &'static str) -> Arc<IndexJob> {
        IndexJob::new(&self.jobs, &self.table, &self.indexes, name, None)
    }
}

/// A wider or optional field keeps the declaration, and with it the entries.
fn has(specs: &[&'static IndexSpec], spec: &IndexSpec) -> bool {
    specs.iter().any(|other| other.declaration == spec.declaration)
}
