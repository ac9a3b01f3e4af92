//! The parts of a transaction, and savepoints for partial rollback. Creating one takes constant time.

use super::Tx;
use crate::record::Durability;

/// A point to roll back to. Pass it to [`Tx::rollback`] or [`Tx::keep`], innermost first.
#[derive(Debug)]
#[must_use = "a savepoint stays open until it is kept or rolled back"]
pub struct Savepoint {
    mark: (usize, usize),
    calls: (usize, usize),
    effects: usize,
}

impl Tx {
    /// Creates a savepoint.
    pub fn savepoint(&mut self) -> Savepoint {
        Savepoint { mark: self.set.mark(), calls: self.calls.mark(), effects: self.effects.len() }
    }

    /// Undoes the writes, effects and commit callbacks since the savepoint. Reads stay in the read set, and
    /// abort callbacks registered since then run when the transaction ends.
    pub fn rollback(&mut self, to: Savepoint) {
        self.set.back(to.mark);
        self.calls.back(to.calls);
        self.effects.truncate(to.effects);
    }

    /// Releases the savepoint. Its changes become part of the enclosing scope.
    pub fn keep(&mut self, from: Savepoint) {
        self.set.keep(from.mark);
    }

    /// Runs `part` on each item, and stops at the first error. Unlike a loop with `?`, it continues after a cache miss,
    /// so that the records of all items are fetched together and the transaction runs only a few times.
    pub fn each<I, T, E>(
        &mut self,
        items: impl IntoIterator<Item = I>,
        mut part: impl FnMut(&mut Self, I) -> Result<T, E>,
    ) -> Result<Vec<T>, E> {
        let mut results = Ok(Vec::new());
        for item in items {
            match (part(self, item), &mut results) {
                (Ok(result), Ok(all)) => all.push(result),
                (Err(error), _) if !self.has_missed() => return Err(error),
                (Err(error), Ok(_)) => results = Err(error),
                (_, Err(_)) => {}
            }
        }
        results
    }

    /// Runs `part`, whose writes are [`Grouped`](Durability::Grouped) even in `sync` tables: unless the rest of the
    /// transaction waits for the storage, a crash may lose the whole transaction. Readers of those records still wait.
    pub fn grouped<T>(&mut self, part: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.durability;
        let result = part(self);
        self.durability = before.max(self.required).max(self.durability.min(Durability::Grouped));
        result
    }

    /// Runs `part`, whose changes are kept if it succeeds and undone if it fails.
    pub fn nested<T, E>(&mut self, part: impl FnOnce(&mut Self) -> Result<T, E>) -> Result<T, E> {
        let savepoint = self.savepoint();
        let result = part(self);
        match result {
            Ok(_) => self.keep(savepoint),
            Err(_) => self.rollback(savepoint),
        }
        result
    }
}
