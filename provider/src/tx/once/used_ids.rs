//! The parent of an account's slots. It proves that a request is new, which saves the load of its slot, and that a
//! request without a result may have run.

use tables::{Db, Error, OpenError, Record, Table, Tx};

use super::BLOCK_SLOTS;
use crate::shared::stored_result::{Block, Done, Results, SlotKey, Unstored, UsedIds};

/// The ids that may follow before the parent's row is written again. After a provider has loaded the parent, as many
/// requests load their slots.
const RESERVED_IDS: u64 = 16;

/// One block of one parent.
pub(super) struct BlockKey {
    pub parent: String,
    pub index: usize,
}

/// Opens the tables of stored results.
pub(crate) fn open(db: &Db, write_back: &[String]) -> Result<Results, OpenError> {
    if !db.has_dependents() {
        db.set_write_back(write_back);
        return Ok(Results { slots: db.table()?.into(), used: None });
    }

    let parents = write_back.iter().any(|name| name == Done::TABLE).then(|| UsedIds::TABLE.to_owned());
    db.set_write_back(&[write_back, parents.as_slice()].concat());

    let used: Table<String, UsedIds> = db.table()?;
    let backfill = {
        let used = used.clone();
        move |tx: &mut Tx, slot: &SlotKey, done: &Done| {
            let Some(block) = BlockKey::of(slot) else { return Ok(()) };
            // Another provider's copy may have a lower id in memory, which a provider of release 0.1.2 has since passed.
            used.get_unstored_mut(tx, &block.parent)?;
            block.note_used(&used, tx, done.request)
        }
    };
    let slots = db.dependents_with_backfill(&used, |slot| Some(BlockKey::of(slot)?.parent), backfill)?;
    Ok(Results { slots, used: Some(used) })
}

impl Block {
    /// Returns an id above which none has been used.
    pub(super) fn highest_possible(self) -> u64 {
        self.highest.0.unwrap_or(self.bound)
    }
}

impl BlockKey {
    /// Returns `None` unless the slot is a client's.
    pub fn of((name, slot): &SlotKey) -> Option<Self> {
        match name.chars().next()? {
            // The handlers of a module share the ids of a range.
            '\u{2}' => Some(Self {
                parent: name.rsplit_once('.')?.0.to_owned(),
                index: (slot / BLOCK_SLOTS) as usize,
            }),
            '\u{1}' | '\u{3}' | '\u{4}' => None,
            _ => Some(Self { parent: name.clone(), index: 0 }),
        }
    }

    /// A caller usually goes on to write the parent, so a cache miss acquires it in that mode at once.
    pub fn read(&self, used: &Table<String, UsedIds>, tx: &mut Tx) -> Result<Block, Error> {
        match used.get(tx, &self.parent) {
            Ok(parent) => Ok(parent.and_then(|it| it.blocks.get(self.index).copied()).unwrap_or_default()),
            Err(error) => used.prefetch_mut(tx, std::slice::from_ref(&self.parent)).and(Err(error)),
        }
    }

    /// Notes that `id` has been used.
    pub fn note_used(&self, used: &Table<String, UsedIds>, tx: &mut Tx, id: u64) -> Result<(), Error> {
        let block = self.read(used, tx)?;
        let highest = Unstored(Some(id));
        if id > block.bound {
            return self.write(used, tx, Block { bound: id.saturating_add(RESERVED_IDS), highest, ..block });
        }

        if id > block.highest_possible()
            && let Some(parent) = used.get_unstored_mut(tx, &self.parent)?
        {
            parent.blocks[self.index].highest = highest;
        }
        Ok(())
    }

    pub fn write(&self, used: &Table<String, UsedIds>, tx: &mut Tx, block: Block) -> Result<(), Error> {
        let blocks = &mut used.get_or_default(tx, &self.parent)?.blocks;
        blocks.resize(blocks.len().max(self.index + 1), Block::default());
        blocks[self.index] = block;
        Ok(())
    }
}
