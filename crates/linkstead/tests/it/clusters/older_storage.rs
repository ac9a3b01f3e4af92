//! A storage without dependent records, as earlier releases have created it. The kit's tests share this file.

use std::sync::Arc;

use linkstead::crates::tables::Backend;
use linkstead::crates::tables::backend::{Local, StoreId};
use linkstead::crates::tables::schema::{Schema, TableShape, stored};
use linkstead::prelude::Record;
use linkstead::testing::Result;

/// Stands for a game's table.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "older", id = 0x7FFF_FFFF, key = u32)]
struct Older {}

/// A storage that has a game's table is not new, and so gets no dependent records unless the game switches it.
pub async fn create() -> Result<Arc<dyn Backend>> {
    let storage: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1))?);
    let schema = Schema { tables: vec![TableShape::of::<Older>()], ..Schema::default() };
    storage.register(0, stored::write(&schema)).await?;
    Ok(storage)
}
