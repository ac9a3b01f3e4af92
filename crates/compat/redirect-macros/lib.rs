//! Re-exports `linkstead-redirect-macros` under its old package name.

pub use renamed::*;
