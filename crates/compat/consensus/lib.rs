//! Re-exports `linkstead-consensus` under its old package name.

pub use renamed::*;
