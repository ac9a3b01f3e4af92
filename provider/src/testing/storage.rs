//! The storage of a test cluster.

use std::sync::Arc;

use tables::backend::{Local, StoreId};
use tables::schema::{Schema, TableShape, stored};
use tables::{Backend, Record};

use super::Result;

/// Stands for a game's table.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "older", id = 0x7FFF_FFFF, key = u32)]
struct Older {}

pub(super) fn create(is_exclusive: bool) -> Result<Arc<dyn Backend>> {
    let id = StoreId(u128::from_le_bytes(net::machine::random()));
    Ok(Arc::new(Local::memory(id)?.with_exclusive(is_exclusive)))
}

/// A storage that has a game's table is not new, and so gets no dependent records unless the game switches it.
pub(super) async fn make_older(storage: &dyn Backend) -> Result {
    let schema = Schema { tables: vec![TableShape::of::<Older>()], ..Schema::default() };
    storage.register(0, stored::write(&schema)).await?;
    Ok(())
}
