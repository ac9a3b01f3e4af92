//! Schema evolution. The storage records its tables' layout, so that providers of different versions can read
//! and preserve each other's data.
//!
//! | module | purpose |
//! |---|---|
//! | [`shape`] | the compiled field layout of a message |
//! | `well_known` | the shapes of protobuf's well-known types |
//! | [`check`] | checks tables against the registered schema (a core) |
//! | `enumeration` | the values of a field's enum |
//! | `names` | checks that numbers keep their names (a core) |
//! | `groups` | checks group counts against the registered schema (a core) |
//! | [`stored`] | the schema's stored encoding |
//! | `declarations` | the indexes and migrations that the schema lists |
//! | `language` | the remedies that differ between Rust and scripts |
//! | `logs` | the schema with its lists, among them that of the commit logs |
//! | `survey` | which of those the running providers declare |
//! | `registry` | registers a provider's tables |
//! | `registration` | whether a table is usable yet |
//! | `pieces` | a schemaless protobuf parser |
//! | [`keep`] | preserves unknown fields |

pub mod check;
pub(crate) mod declarations;
pub(crate) mod enumeration;
pub(crate) mod groups;
pub mod keep;
pub(crate) mod language;
pub(crate) mod logs;
mod names;
pub(crate) mod pieces;
pub(crate) mod registration;
pub(crate) mod registry;
pub mod shape;
pub mod stored;
pub(crate) mod survey;
mod well_known;

pub use check::{Refused, merge};
pub use enumeration::{EnumValue, Enumeration};
pub use groups::Grouping;
pub use registry::Registered;
pub use shape::{Field, Fields, Graph, Kind, Scalar, Schema, Shape, TableShape, Value};
