//! Persistent key-value storage on one machine.
//!
//! | module | purpose |
//! |---|---|
//! | [`Store`] | the interface: get, range, atomic ordered writes |
//! | [`data_dir`] | a data directory: store kind, id and lock |
//! | `sled`, [`redb`], [`memory`] | the engines; `sled` is guarded, since it is unmaintained and panics on corruption |
//! | `journal`, `journaled` | the write-ahead journal, and redb behind it; see [`open_redb`] |
//! | [`seal`] | per-record checksums |
//! | [`writer`] | a group-commit writer thread |
//! | [`dump`] | a whole store as one checksummed file: export, import, verify |
//! | [`backup`] | a consistent copy of a store that is being written |

pub mod backup;
mod batch;
pub mod data_dir;
pub mod dump;
mod error;
mod flushed;
mod guard;
mod journal;
mod journaled;
pub mod memory;
pub mod redb;
pub mod seal;
mod sled;
pub mod writer;

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

pub use batch::{Batch, Change};
pub use data_dir::{Kind, Opened, Options, StoreId, open, open_redb};
pub use error::StoreError;
pub use memory::Memory;
pub use writer::Writer;

/// The longest key, in bytes: a table's prefix and a record's key of 1 KiB.
pub const KEY_BYTES_MAX: usize = 1_100;
/// The longest value, in bytes.
pub const VALUE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The guarantee that a completed write gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// Visible to later reads. A crash may lose it, together with all later writes.
    Buffered,
    /// This and all earlier writes are on disk, and survive `kill -9` and power loss.
    Durable,
}

/// An ordered map of bytes.
///
/// Every call may block on the disk, so async code uses [`Writer`] or a dedicated thread. All stores pass the
/// same suite, `store/tests/it/contract.rs`.
///
/// # Errors
///
/// [`StoreError::is_fatal`] reports whether the store is still usable. A failed store stays failed; its
/// on-disk state is known only after reopening it.
pub trait Store: Send + Sync + std::fmt::Debug {
    /// Returns the value of `key` after verifying its checksum.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Returns the value of each key, as [`get`](Self::get) does. Concurrent writes may or may not be seen.
    fn get_many(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<Bytes>>, StoreError> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    /// Calls `each` for every key between the bounds, in order, until it breaks. Concurrent writes may or may
    /// not be seen. `each` must not write to this store.
    fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError>;

    /// Like [`range`](Self::range), from the highest key down. The default copies the whole range first.
    fn range_reverse(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        each: &mut Each<'_>,
    ) -> Result<(), StoreError> {
        let mut all = Vec::new();
        self.range(from, to, &mut |key, value| {
            all.push((key.to_vec(), value.to_vec()));
            ControlFlow::Continue(())
        })?;
        let _ = all.iter().rev().try_for_each(|(key, value)| each(key, value));
        Ok(())
    }

    /// Applies the batch atomically. Batches become visible and durable in call order, and the last change to
    /// a key wins. A batch with an empty key or an oversized key or value is rejected and changes nothing.
    fn write(&self, batch: &Batch, durability: Durability) -> Result<(), StoreError>;

    /// Disk usage in bytes.
    fn size_bytes(&self) -> Result<u64, StoreError>;
}

/// Callback for one key and its value.
pub type Each<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// Calls `each` for every key that begins with `prefix`, in order, with the prefix cut off.
pub fn range_prefix(
    store: &dyn Store,
    prefix: &[u8],
    mut each: impl FnMut(&[u8], &[u8]),
) -> Result<(), StoreError> {
    store.range(Bound::Included(prefix), Bound::Unbounded, &mut |key, value| match key.strip_prefix(prefix) {
        Some(rest) => {
            each(rest, value);
            ControlFlow::Continue(())
        }
        None => ControlFlow::Break(()),
    })
}

/// The direction of a range read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Ascending,
    Descending,
}

impl Order {
    /// Returns ascending items in this order.
    fn apply<I: DoubleEndedIterator>(self, mut items: I) -> impl Iterator<Item = I::Item> {
        std::iter::from_fn(move || if self == Self::Ascending { items.next() } else { items.next_back() })
    }

    fn is_before(self, one: &[u8], other: &[u8]) -> bool {
        if self == Self::Ascending { one < other } else { one > other }
    }
}

/// Whether the range is empty. Ordered maps panic on such bounds.
fn is_empty(from: Bound<&[u8]>, to: Bound<&[u8]>) -> bool {
    let (Bound::Included(a) | Bound::Excluded(a)) = from else { return false };
    let (Bound::Included(b) | Bound::Excluded(b)) = to else { return false };
    a > b || a == b && !matches!((from, to), (Bound::Included(_), Bound::Included(_)))
}
