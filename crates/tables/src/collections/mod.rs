//! Large collections: ordered maps and queues whose entries are read and changed inside transactions.
//!
//! Each owner has a B+ tree whose pages are ordinary records. A range read has every page that could hold a
//! key of the range in its read set, so the validation of the commit also rules out phantoms.
//!
//! | module | purpose |
//! |---|---|
//! | `page` | the stored format of a page |
//! | `table` | the pages of all owners, as records |
//! | `tree` | lookups, insertions and removals in the tree of one owner |
//! | `range` | range reads |
//! | `stored` | reads trees from the storage, outside transactions |
//! | `clear` | detaches a tree, and frees its pages through an outbox |
//! | `map`, `queue` | the typed API |

mod clear;
mod map;
mod page;
mod queue;
mod range;
mod stored;
mod table;
mod tree;

pub use self::map::{EntryPage, OrderedMap};
pub(crate) use self::page::Page;
pub use self::queue::Queue;
pub(crate) use self::range::Range;
pub(crate) use self::table::{Collection, Collections, Declaration, Kind, OperatorWrite};
pub(crate) use self::tree::Tree;

/// Maximum size of an entry's encoded value. A page holds at most about twice as much.
pub const ENTRY_BYTES_MAX: usize = 256 * 1024;
/// Entries that one range read may ask for.
pub const RANGE_ENTRIES_MAX: usize = 1_000;
/// Bytes after which a range read ends early.
pub const RANGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Entries that one [`Queue::push_capped`] removes at most.
pub const TRIM_ENTRIES_MAX: u64 = 64;
