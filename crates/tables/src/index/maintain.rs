//! Updates the entries of a table's indexes in the transaction that writes its records.

use std::sync::Arc;

use bytes::Bytes;
use storage::TableId;

use super::entry::{fields_of, normalized};
use super::{Entry, EntryKey, Indexes, Phase};
use crate::error::Error;
use crate::index_spec::IndexSpec;
use crate::tx::{Maintained, Tx, Write, WriteHook};

/// An entry that a transaction adds or removes.
struct EntryChange<'a> {
    spec: &'a IndexSpec,
    key: EntryKey,
    record: &'a [u8],
}

impl WriteHook for Indexes {
    fn table(&self) -> TableId {
        self.id
    }

    fn maintained(&self) -> Maintained {
        self.specs.load()
    }

    fn apply(&self, tx: &mut Tx, specs: &[&'static IndexSpec], writes: &[Write]) -> Result<(), Error> {
        let mut removed = Vec::new();
        let mut added = Vec::new();
        for &spec in specs {
            for Write { at, key: record, before, after } in writes {
                let fields = [before, after].map(|held| fields_of(spec, held));
                // Such a write does not even read the index's state.
                if fields[0] == fields[1] {
                    continue;
                }
                let [before, after] = fields.map(|fields| fields.map(|fields| normalized(spec, &fields)));
                let phase = self.state(tx, spec.name)?.phase();
                if before == after || !matches!(phase, Phase::Building | Phase::Ready) {
                    continue;
                }
                if self.has_dependents(tx, spec)? {
                    let before = before.map(|value| self.entry_key(spec, &value, record));
                    if let Some(key) = before.filter(EntryKey::fits) {
                        tx.write_dependent(self.dependent(&key.0, *at), None)?;
                    }
                    if let Some(value) = after {
                        self.put_dependent(tx, &self.new_entry_key(spec, &value, record)?, record, *at)?;
                    }
                    continue;
                }

                if let Some(value) = before {
                    removed.push(EntryChange { spec, key: self.entry_key(spec, &value, record), record });
                    if spec.is_unique && phase == Phase::Building {
                        removed.push(EntryChange {
                            spec,
                            key: self.duplicate_key(spec, &value, record),
                            record,
                        });
                    }
                }
                if let Some(value) = after {
                    added.push(EntryChange { spec, key: self.new_entry_key(spec, &value, record)?, record });
                }
            }
        }
        // A value from before the build may be too long to have an entry.
        removed.retain(|change| change.key.fits());
        self.change_entries(tx, &removed, &added)
    }
}

impl Indexes {
    /// Removals come first, so that two records can swap their unique values.
    fn change_entries(
        &self,
        tx: &mut Tx,
        removed: &[EntryChange<'_>],
        added: &[EntryChange<'_>],
    ) -> Result<(), Error> {
        let entries = &self.stored.entries;
        let keys: Vec<_> = removed.iter().chain(added).map(|change| change.key.clone()).collect();
        entries.prefetch_mut(tx, &keys)?;
        for EntryChange { key, record, .. } in removed {
            // During a build, a unique entry may belong to another record with the same value.
            if entries.get(tx, key)?.is_some_and(|entry| entry.record == record) {
                entries.remove(tx, key)?;
            }
        }
        for EntryChange { spec, key, record } in added {
            if let Some(owner) = self.claim(tx, key, record)? {
                let value = &key.0[self.regular_prefix(spec).len()..];
                let records = Box::new(self.describe_duplicate(spec, value, [&owner[..], record]));
                return Err(Error::Duplicate { table: self.table, index: spec.name, records });
            }
        }
        Ok(())
    }

    pub(super) fn put_dependent(
        &self,
        tx: &mut Tx,
        key: &EntryKey,
        record: &[u8],
        parent: usize,
    ) -> Result<(), Error> {
        let entry = Entry { record: Bytes::copy_from_slice(record) };
        tx.write_dependent(self.dependent(&key.0, parent), Some(Arc::new(entry)))
    }

    /// Gives an entry to a record, unless it belongs to another one, whose key is then returned.
    pub(super) fn claim(&self, tx: &mut Tx, key: &EntryKey, record: &[u8]) -> Result<Option<Bytes>, Error> {
        let entries = &self.stored.entries;
        let cell = entries.cell(tx, key)?;
        // On a cache miss, this acquires the entry for writing at once.
        tx.read_to_write(cell)?;
        match entries.get(tx, key)? {
            Some(entry) => Ok(Some(entry.record.clone()).filter(|owner| owner != record)),
            None => entries.put(tx, key, Entry { record: Bytes::copy_from_slice(record) }).map(|()| None),
        }
    }
}
