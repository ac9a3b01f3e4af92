//! Re-exports `linkstead-node` under its old package name.

pub use renamed::*;
