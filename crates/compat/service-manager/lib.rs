//! Re-exports `linkstead-service-manager` under its old package name.

pub use renamed::*;
