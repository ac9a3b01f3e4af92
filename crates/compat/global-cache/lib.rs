//! Re-exports `linkstead-global-cache` under its old package name.

pub use renamed::*;
