//! What the tables of a storage look like, so that providers in several versions can use them together: what one version
//! has written the others can read, and keep.
//!
//! | module | is |
//! |---|---|
//! | [`shape`] | which fields a message has, as it was compiled |
//! | [`check`] | whether a provider's tables may stand beside those that are registered (a core) |
//! | [`groups`] | whether it divides what is divided into groups as the storage does (a core) |
//! | [`stored`] | the schema as bytes at the storage |
//! | `registry` | registers a provider's tables |
//! | `standing` | whether a table may be used yet |
//! | `pieces` | a message as it stands on the wire |
//! | [`keep`] | fields of later versions survive a rewrite by an earlier one |

pub mod check;
pub mod groups;
pub mod keep;
mod pieces;
pub(crate) mod registry;
pub mod shape;
pub(crate) mod standing;
pub mod stored;

pub use check::{Refused, merge};
pub use groups::Grouping;
pub use registry::Registered;
pub use shape::{Field, Fields, Graph, Kind, Scalar, Schema, Shape, TableShape, Value};
