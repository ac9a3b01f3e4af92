//! Reads designers' files into checked, immutable bundles. Games use this crate as `linkstead::data`. The crate
//! `linkstead-publishing` stores and publishes the bundles.
//!
//! | module | purpose |
//! |---|---|
//! | `field`, `row` | the types that a game declares |
//! | `source` | reads workbooks, CSV and JSON into cells |
//! | `convert` | turns a cell into the one stored form of its value |
//! | `draft` | collects rows, and checks their keys, references and rules |
//! | `bundle`, `diff` | the stored form of all tables, and the differences between two |
//! | `data` | the tables in memory |
//! | `client` | the columns that clients fetch |
//! | `schema` | builds and loads a game's tables |

#![warn(missing_docs)]

mod bundle;
pub mod client;
mod code;
mod convert;
mod data;
pub mod diff;
mod draft;
mod field;
mod merge;
mod problem;
mod row;
mod schema;
mod source;
mod with_code;

pub use bundle::{BUNDLE_BYTES_MAX, Bundle, Document, StoredTable};
pub use code::{CODE_TABLE, Code, CodeFiles};
pub use data::Data;
pub use field::{Field, ItemCount, Json};
pub use problem::{Problem, Problems};
pub use row::{Check, CompositeKey, Row};
pub use schema::{Built, Schema};
pub use source::{ReadOptions, modification_marks};
#[doc(hidden)]
pub use with_code::ReadCode;

/// Items for generated code. Not for games.
#[doc(hidden)]
pub mod private {
    pub use serde_json::Value;

    pub use crate::convert::{check_duration_unit, literal_value};
    pub use crate::field::Kind;
    pub use crate::row::{Column, RawFinding};
}
