//! The [`Record`] trait and durability levels.

use storage::TableId;

use crate::index_spec::IndexSpec;
use crate::key::Key;
use crate::privacy::{Erasure, Export, Rules};
use crate::schema::shape::{Shape, TableShape, graph};

/// When a commit is acknowledged, and how much a provider crash can lose. A transaction uses the strongest
/// level of the tables that it writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum Durability {
    /// Local to this provider, never stored, and lost with the process.
    Memory,
    /// Acknowledged at commit, unless an earlier commit has been unwritten for a second. A crash therefore loses at
    /// most the commits of one second.
    Grouped,
    /// Acknowledged once durable. A crash loses nothing.
    #[default]
    Sync,
    /// Like `Sync`, and messages sent to an [`Outbox`](crate::outbox::Outbox) are delivered even after a
    /// crash.
    Outbox,
}

/// A type that a table can store: any `prost::Message` that can be cloned and compared.
#[diagnostic::on_unimplemented(
    message = "`{Self}` can't be kept in a table",
    label = "not a protobuf message that can be copied and compared",
    note = "derive these beside `Record`: `#[derive(Clone, PartialEq, prost::Message, Record)]`, each field with \
            `#[prost(…, tag = \"…\")]`"
)]
pub trait Kept {}

#[diagnostic::do_not_recommend]
impl<M: prost::Message + Default + Clone + PartialEq + Send + Sync + 'static> Kept for M {}

/// Called by the derive for each record. It repeats the bounds of [`Record`] to get one helpful compiler
/// error instead of one per bound.
pub const fn kept<M: Kept>() {}

/// A message that is kept in a table of its own. Written by `#[derive(Record)]`:
///
/// ```
/// use tables::{Durability, Record, TableId};
///
/// #[derive(Clone, PartialEq, prost::Message, Record)]
/// #[record(crate = "tables", table = "score", id = 101, key = u64)]
/// pub struct Score { #[prost(uint64, tag = "1")] pub best: u64 }
///
/// assert_eq!((Score::TABLE, Score::ID, Score::DURABILITY), ("score", TableId(101), Durability::Sync));
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no table: it does not implement `Record`",
    label = "not a record",
    note = "add `#[derive(Record)]` and `#[record(table = \"…\", id = …, key = …)]` to it",
    note = "for a message from a `.proto` file, write `impl_record!({Self}, table = \"…\", id = …, key = …);`"
)]
pub trait Record: Shape + prost::Message + Default + Clone + PartialEq + Send + Sync + 'static {
    /// The type of the table's keys.
    type Key: Key;

    /// The table's name in messages and in the stored schema. To rename a table, list the old name in `WAS`.
    const TABLE: &'static str;
    /// The table's id in the storage and the global cache. Never change or reuse it.
    const ID: TableId;
    /// The durability of commits that write this table.
    const DURABILITY: Durability;
    /// Whether each transaction that changes the table writes a [`history`](crate::history) row.
    const HISTORY: bool = false;
    /// Whether commits on a database server go to the [commit log](crate::commit_log), and the rows follow later.
    const WRITE_BACK: bool = false;
    /// The effect of an erasure on a player's records, if the table has chosen.
    #[doc(hidden)]
    const ERASURE: Option<Erasure> = None;
    /// Whether a player's export has the records, if the table has chosen.
    #[doc(hidden)]
    const EXPORT: Option<Export> = None;
    /// The table's former names.
    const WAS: &'static [&'static str] = &[];
    #[doc(hidden)]
    const INDEXES: &'static [IndexSpec] = &[];
    /// The names of former indexes, which a provider removes when it opens the table.
    const REMOVED_INDEXES: &'static [&'static str] = &[];
    /// The table's description is a value, and not these constants.
    #[doc(hidden)]
    const IS_RAW: bool = false;
}

impl Rules {
    pub(crate) fn of<V: Record>() -> Self {
        Self { has_account_key: V::Key::BEGINS_WITH_ACCOUNT, erasure: V::ERASURE, export: V::EXPORT }
    }
}

impl TableShape {
    /// Returns the shape of a record's table.
    pub fn of<V: Record>() -> Self {
        let names = std::iter::once(&V::TABLE).chain(V::WAS).map(|name| (*name).to_owned()).collect();
        Self { id: V::ID, names, key: V::Key::shape(), graph: graph::<V>() }
    }
}
