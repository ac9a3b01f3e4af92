//! Re-exports `linkstead-net` under its old package name.

pub use renamed::*;
