//! Re-exports `linkstead-tables` under its old package name.

pub use renamed::*;
