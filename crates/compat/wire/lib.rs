//! Re-exports `linkstead-wire` under its old package name.

pub use renamed::*;
