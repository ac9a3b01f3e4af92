//! Keeps the names of a table unique in all their spellings, and searches them.
//!
//! The table's unique index compares folded names. For most names that is also their [`key`]; the others are listed
//! under their key in a table of spellings. Names of release 0.1.2 may share a key, and then both keep their owners.

use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::transactions::Index;

use super::Common;
use super::error::{KitError, continue_after_miss, ensure};
use super::paging::query_error;
use super::spelling::key;
use super::text::{self, fold};
use crate::messages::NameSearch;

/// Records are up to 12 KiB, and the cursor does not allow a page to be cut afterwards.
const PAGE_RECORDS_MAX: usize = 100;

/// A record with a unique name.
pub(crate) trait Named: Record<Key: ToString + PartialEq> {
    /// Separates its names from those of other tables. It is stored.
    const KIND: u8;
    const INDEX: Index<Self, String, true>;

    fn name(&self) -> &str;

    fn parse_key(text: &str) -> Option<Self::Key>;
}

/// The records whose names have this key, but another folded form.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_spelling", id = 0xF100_0008, key = (u8, String), durability = "sync")]
pub(crate) struct Spelling {
    #[prost(string, repeated, tag = "1")]
    pub owners: Vec<String>,
}

/// The spellings of one kind of name. A provider of release 0.1.2 does not update them, so check each owner's name.
#[derive(Clone)]
pub(crate) struct Spellings {
    kind: u8,
    table: Table<(u8, String), Spelling>,
}

impl Spellings {
    pub fn open(setup: &Setup, kind: u8) -> Result<Self> {
        Ok(Self { kind, table: setup.table()? })
    }

    pub fn owners(&self, tx: &mut DbTx, name: &str) -> Result<Vec<String>> {
        Ok(self.table.get(tx, &(self.kind, key(name)))?.unwrap_or_default().owners.clone())
    }

    pub fn add(&self, tx: &mut DbTx, name: &str, owner: String) -> Result<()> {
        let Some(key) = self.key_of(name) else { return Ok(()) };
        let owners = &mut self.table.get_or_default(tx, &key)?.owners;
        if !owners.contains(&owner) {
            owners.push(owner);
        }
        Ok(())
    }

    pub fn remove(&self, tx: &mut DbTx, name: &str, owner: &str) -> Result<()> {
        let Some(key) = self.key_of(name) else { return Ok(()) };
        let Some(spelling) = self.table.get_mut(tx, &key)? else { return Ok(()) };
        spelling.owners.retain(|it| it != owner);
        if spelling.owners.is_empty() {
            self.table.remove(tx, &key)?;
        }
        Ok(())
    }

    /// Returns `None` for a name that needs no entry.
    fn key_of(&self, name: &str) -> Option<(u8, String)> {
        Some(key(name)).filter(|key| *key != fold(name)).map(|key| (self.kind, key))
    }
}

type Found<V> = (<V as Record>::Key, Arc<V>);

/// A page of a search. `next` is empty at the end.
pub(crate) struct NamePage<V: Record> {
    pub records: Vec<Found<V>>,
    pub next: String,
}

#[derive(Clone)]
pub(crate) struct Names<V: Named> {
    common: Arc<Common>,
    table: Table<V::Key, V>,
    spellings: Spellings,
}

impl<V: Named> Names<V> {
    /// Also declares the migration that lists the names of release 0.1.2.
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let table = setup.table::<V::Key, V>()?;
            let spellings = Spellings::open(setup, V::KIND)?;
            setup.migration(&table, 1, {
                let spellings = spellings.clone();
                move |tx, id, record| spellings.add(tx, record.name(), id.to_string())
            })?;
            Ok(Self { common: Common::open(setup)?, table, spellings })
        })
    }

    /// Returns the owner of a name, or else that of another spelling.
    pub fn find(&self, tx: &mut DbTx, name: &str) -> Result<Option<Found<V>>> {
        // All three are tried before an error is returned, so that their cache misses are fetched together.
        let listed = self.spellings.owners(tx, name);
        let plain = self.table.find(tx, V::INDEX, &key(name));
        let exact = self.table.find(tx, V::INDEX, &name.to_owned());
        match exact?.or(plain?) {
            Some(found) => Ok(Some(found)),
            None => Ok(self.current(tx, &key(name), &listed?)?.into_iter().next()),
        }
    }

    /// Prepares the change of a record's name from `old`, which is empty for a new record.
    pub fn claim(&self, tx: &mut DbTx, id: &V::Key, old: &str, name: &str) -> Result<()> {
        self.prefetch_mut(tx, old)?;
        self.prefetch_mut(tx, name)?;
        if let Some((owner, record)) = self.find(tx, name)? {
            let is_shared = key(old) == key(name) && fold(record.name()) != fold(name);
            ensure(owner == *id || is_shared, KitError::NameTaken)?;
        }
        self.release(tx, id, old)?;
        self.spellings.add(tx, name, id.to_string())
    }

    /// Requests the records that change when a name is taken or freed, and continues without them.
    pub fn prefetch_mut(&self, tx: &mut DbTx, name: &str) -> Result<()> {
        if name.is_empty() {
            return Ok(());
        }
        continue_after_miss(self.table.prefetch_value_mut(tx, V::INDEX, &name.to_owned()))?;
        continue_after_miss(self.spellings.table.prefetch_mut(tx, self.spellings.key_of(name).as_slice()))
    }

    /// Prepares the removal of a record or of its name.
    pub fn release(&self, tx: &mut DbTx, id: &V::Key, name: &str) -> Result<()> {
        self.spellings.remove(tx, name, &id.to_string())
    }

    /// Reads a page of the records whose names begin with a text: first those with its spelling, then the others.
    ///
    /// The cursor is that of the index, and has the prefix `plain:` or `listed:` in the further two parts.
    pub async fn search(&self, search: &NameSearch) -> Result<NamePage<V>> {
        let paging = search.page.clone().unwrap_or_default();
        let count = self.common.page_size(paging.count)?.min(PAGE_RECORDS_MAX);
        let typed = fold(&text::name(&search.prefix, &(0..=text::NAME_MAX))?);
        let plain = key(&typed);

        let mut page = NamePage { records: Vec::new(), next: paging.after };
        loop {
            let space = count - page.records.len();
            let (part, after) = page.next.split_once(':').unwrap_or(("typed", &page.next));
            let (mut read, following) = match part {
                "typed" => (
                    self.read_index(&typed, after, space).await?,
                    if plain == typed { "listed:" } else { "plain:" },
                ),
                "plain" => (self.read_index(&plain, after, space).await?, "listed:"),
                "listed" => (self.read_listed(&plain, after, space).await?, ""),
                _ => return Err(KitError::InvalidCursor.into()),
            };
            read.records.retain(|(_, record)| {
                let folded = fold(record.name());
                part == "typed"
                    || !folded.starts_with(&typed) && (part == "plain" || !folded.starts_with(&plain))
            });

            let is_part_over = read.next.is_empty();
            page.next = match part {
                // Every name begins with an empty text.
                _ if is_part_over && typed.is_empty() => String::new(),
                _ if is_part_over => following.to_owned(),
                "typed" => read.next,
                _ => format!("{part}:{}", read.next),
            };
            page.records.extend(read.records);
            if !is_part_over || page.next.is_empty() || page.records.len() >= count {
                return Ok(page);
            }
        }
    }

    async fn read_index(&self, prefix: &String, after: &str, count: usize) -> Result<NamePage<V>> {
        let query = self.table.query(V::INDEX).starts_with(prefix).after(after);
        let page = query.page(count).await.map_err(query_error)?;
        Ok(NamePage { records: page.records, next: page.next.unwrap_or_default() })
    }

    /// Names that share a key stay on one page, which may then have more than `count`.
    async fn read_listed(&self, prefix: &str, after: &str, count: usize) -> Result<NamePage<V>> {
        let is_valid = after.is_empty() || after.starts_with(prefix) && after.len() <= text::FOLDED_BYTES_MAX;
        ensure(is_valid, KitError::InvalidCursor)?;
        let start = if after.is_empty() { prefix } else { after };
        let keys = (V::KIND, start.to_owned())..(V::KIND, format!("{prefix}{}", char::MAX));
        let mut rows = self.spellings.table.scan(keys, count + 1).await?;
        let next = rows.get(count).map(|((_, key), _)| key.clone()).unwrap_or_default();
        rows.truncate(count);

        let read = self.common.db.transact(|tx| {
            let all: Vec<_> = rows.iter().map(|((_, key), row)| self.current(tx, key, &row.owners)).collect();
            all.into_iter().collect::<Result<Vec<_>>>()
        });
        Ok(NamePage { records: read.await?.into_iter().flatten().collect(), next })
    }

    /// Returns the owners whose names still have this key.
    fn current(&self, tx: &mut DbTx, shared: &str, owners: &[String]) -> Result<Vec<Found<V>>> {
        let mut found = Vec::new();
        for id in owners.iter().filter_map(|owner| V::parse_key(owner)) {
            let record = self.table.get(tx, &id)?.filter(|record| key(record.name()) == shared);
            found.extend(record.map(|record| (id, record)));
        }
        Ok(found)
    }
}
