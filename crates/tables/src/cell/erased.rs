//! A table as the cache sees it, without its key and value types.

use bytes::Bytes;
use storage::TableId;

use super::{CellRef, Held};
use crate::record::Durability;
use crate::schema::{Graph, keep};

/// A table's metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Meta {
    pub id: TableId,
    pub name: &'static str,
    pub durability: Durability,
    /// Whether its changes are reported to the history.
    pub history: bool,
}

/// A type-erased table, as seen by its cells.
pub trait ErasedTable: Send + Sync {
    fn meta(&self) -> &Meta;
    /// Decodes a stored value.
    fn decode(&self, bytes: &[u8]) -> Result<Held, prost::DecodeError>;
    /// The compiled field layout of its records.
    fn shape(&self) -> &Graph;
    /// Returns a stored value if it has fields that [`decode`](Self::decode) drops.
    fn kept(&self, stored: &Bytes) -> Option<Bytes> {
        keep::unknown(self.shape(), stored)
    }
    /// Removes an evicted cell from the table.
    fn forget(&self, key: &[u8], cell: &CellRef);
    /// Whether the table has change listeners.
    fn is_listened_to(&self) -> bool;
    /// Notifies the change listeners.
    fn tell(&self, key: &[u8], before: &Held, after: &Held);
}
