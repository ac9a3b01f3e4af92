//! Re-exports `linkstead-cli` under its old package name.

pub use renamed::*;
