//! Write hooks, which derive further writes from an attempt's changes to a table just before it commits.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use arc_swap::Guard;
use storage::TableId;

use super::{Finish, Tx};
use crate::cell::{Held, LockCell};
use crate::error::Error;
use crate::index_spec::IndexSpec;

/// A record that an attempt has written.
pub(crate) struct Write {
    /// Its index in the set.
    pub at: usize,
    pub key: Box<[u8]>,
    pub before: Held,
    pub after: Held,
}

/// The indexes that an attempt maintains. It holds them until it has committed, and a new index waits for that.
pub(crate) type Maintained = Guard<Arc<Vec<&'static IndexSpec>>>;

/// A trait, because the indexes that implement it are themselves stored in tables.
pub(crate) trait WriteHook: std::any::Any + Send + Sync {
    fn table(&self) -> TableId;

    fn maintained(&self) -> Maintained;

    /// An error other than a cache miss prevents the commit.
    fn apply(&self, tx: &mut Tx, specs: &[&'static IndexSpec], writes: &[Write]) -> Result<(), Error>;
}

impl Tx {
    pub(crate) fn add_hook(&mut self, hook: &Arc<dyn WriteHook>) {
        if !self.hooks.iter().any(|known| Arc::ptr_eq(known, hook)) {
            self.hooks.push(hook.clone());
        }
    }

    /// Returns whether the attempt will be repeated, because it lacks a record or a prerequisite.
    #[doc(hidden)]
    pub fn has_missed(&self) -> bool {
        !self.wants.is_empty() || !self.prerequisites.is_empty()
    }

    /// Returns the attempt's writes to a table so far. It omits records that have changed since they were read,
    /// because those prevent the commit anyway.
    pub(crate) fn writes_to(&self, table: TableId) -> Vec<Write> {
        let written = self.set.entries.iter().enumerate().filter(|(_, entry)| entry.changed);
        let writes = written.filter_map(|(at, entry)| {
            let cell = entry.cell.locked();
            let is_wanted = cell.shelf.meta().id == table && cell.stamp == entry.stamp;
            is_wanted.then(|| Write {
                at,
                key: cell.key.clone(),
                before: cell.value.clone(),
                after: entry.value.clone(),
            })
        });
        writes.collect()
    }

    /// Runs every hook on the writes so far, and returns the first error.
    pub(crate) fn apply_hooks(&mut self, held: &mut Vec<Maintained>) -> Result<(), Error> {
        let mut result = Ok(());
        for hook in self.hooks.take() {
            let specs = hook.maintained();
            if !specs.is_empty() {
                let writes = self.writes_to(hook.table());
                // A hook calls functions of the game.
                let applied = catch_unwind(AssertUnwindSafe(|| hook.apply(self, &specs, &writes)));
                let panicked = |_| Err(Error::Panicked("a function of an index".to_owned()));
                result = result.and(applied.unwrap_or_else(panicked));
            }
            held.push(specs);
        }
        result
    }

    /// Runs the hooks of an attempt that has succeeded. Returns its outcome if it cannot commit.
    #[cold]
    pub(super) fn run_hooks(&mut self, held: &mut Vec<Maintained>) -> Option<Finish> {
        let failure = self.apply_hooks(held).err();
        if self.has_missed() {
            return Some(Finish::NotYet);
        }
        let failure = failure?;
        // The failure counts only if the reads that led to it are valid.
        Some(match self.finish_read() {
            // A duplicate rests on the commit that has taken the value.
            Finish::Committed(read) if read.waits => {
                let cache = self.cache.cache().clone();
                self.wait_for(Box::pin(async move { cache.durable(read).await.and(Err(failure)) }));
                Finish::NotYet
            }
            Finish::Committed(_) => Finish::Refused(failure),
            invalid => invalid,
        })
    }
}
