//! Re-exports `linkstead-mesh` under its old package name.

pub use renamed::*;
