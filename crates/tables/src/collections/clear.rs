//! Clears a tree in constant time. The root's children become an outbox entry, whose delivery removes them and
//! sends an entry for the children of each. The outbox makes this survive a crash.

use std::sync::Arc;

use super::table::Collection;
use super::tree::{Slot, Tree, page};
use crate::error::{Error, OpenError};
use crate::global_cache_client::Mode;
use crate::outbox::Outboxes;
use crate::tx::Tx;

/// Pages that no tree refers to any more.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Detached {
    #[prost(bytes = "vec", tag = "1")]
    owner: Vec<u8>,
    #[prost(uint64, repeated, tag = "2")]
    numbers: Vec<u64>,
}

impl Collection {
    /// Opens the outbox that frees this collection's detached pages.
    pub fn start_freeing(self: &Arc<Self>, outboxes: &Arc<Outboxes>) -> Result<(), OpenError> {
        // The collection owns the outbox, which owns this handler.
        let collection = Arc::downgrade(self);
        let outbox =
            outboxes.within(&format!("_clear_{}", self.meta.id.0), move |tx, _, detached: &Detached| {
                let collection = collection.upgrade().ok_or(Error::Stopping)?;
                Tree::new(&collection, detached.owner.clone()).free(tx, &detached.numbers)
            })?;
        self.detached.get_or_init(|| outbox);
        Ok(())
    }
}

impl Tree<'_> {
    /// Removes all entries. A queue's numbers continue if `keeps_numbering`.
    pub fn clear(&self, tx: &mut Tx, keeps_numbering: bool) -> Result<(), Error> {
        let root = self.root(tx)?;
        let totals = self.totals_slot(tx, Mode::Modify)?;
        let last_number = page(tx, totals).last_number;
        self.detach_children(tx, root)?;
        self.erase(tx, totals)?;
        self.erase(tx, root)?;
        if keeps_numbering && last_number > 0 {
            self.page_mut(tx, root)?.last_number = last_number;
        }
        Ok(())
    }

    fn detach_children(&self, tx: &mut Tx, slot: Slot) -> Result<(), Error> {
        let branch = page(tx, slot);
        if branch.level == 0 {
            return Ok(());
        }
        let numbers = (0..branch.count()).filter_map(|position| branch.child(position)).collect();
        // Only a delivery that begins while the collection is being opened finds no outbox. It is retried.
        let outbox = self.collection.detached.get().ok_or(Error::NotYet)?;
        outbox.send(tx, Detached { owner: self.owner.clone(), numbers }).map(drop)
    }

    fn free(&self, tx: &mut Tx, numbers: &[u64]) -> Result<(), Error> {
        self.collection.admit(tx)?;
        for number in numbers {
            tx.want(self.collection.cell(&self.owner, *number), Mode::Modify);
        }
        tx.all_cached()?;
        for number in numbers {
            let slot = self.read(tx, *number, Mode::Modify)?;
            self.detach_children(tx, slot)?;
            self.erase(tx, slot)?;
        }
        Ok(())
    }
}
