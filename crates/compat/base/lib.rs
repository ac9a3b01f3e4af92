//! Re-exports `linkstead-base` under its old package name.

pub use renamed::*;
