//! Re-exports `linkstead-client` under its old package name.

pub use renamed::*;
