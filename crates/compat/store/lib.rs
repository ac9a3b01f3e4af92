//! Re-exports `linkstead-store` under its old package name.

pub use renamed::*;
