//! Designers' data tables and live settings, which change for the whole cluster without a restart. Needs the feature
//! `data`. See [`Builder::data`](crate::Builder::data) and [`Builder::live_settings`](crate::Builder::live_settings).
//!
//! ```
//! use linkstead::data::{Data, Live, Row, Schema};
//! use linkstead::prelude::*;
//!
//! #[derive(Row)]
//! #[row(table = "items")]
//! struct Item {
//!     #[row(key, client)]
//!     id: String,
//!     price: u32,
//! }
//!
//! struct Shop(Live<Data>);
//!
//! #[module(id = 1)]
//! impl Shop {
//!     fn price(&self, tx: &mut DbTx, id: &str) -> Result<Option<u32>> {
//!         Ok(self.0.current(tx)?.get::<Item, _>(id).map(|item| item.price))
//!     }
//! }
//!
//! linkstead::provider("shop").data("design", Schema::new().table::<Item>()).module(|setup| Ok(Shop(setup.data()?)));
//! ```

mod commands;
mod declare;
mod error;
mod functions;
mod matches;
mod module;
mod subjects;

pub use game_data::client::Page;
#[doc(hidden)]
pub use game_data::private;
pub use game_data::{
    Built, Bundle, Check, Code, CodeFiles, CompositeKey, Data, Field, ItemCount, Json, Problem, Problems,
    ReadOptions, Row, Schema,
};
pub use publishing::Section;
pub use redirect_macros::{Choice, Row};

pub use self::declare::{Live, LiveSection};
pub use self::error::DataError;
pub use self::matches::ContextExt;
pub use self::module::{Fetch, GameData, Version};
