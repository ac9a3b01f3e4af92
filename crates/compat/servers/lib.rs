//! Re-exports `linkstead-servers` under its old package name.

pub use renamed::*;
