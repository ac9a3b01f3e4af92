//! Re-exports `linkstead-bazaar` under its old package name.

pub use linkstead_bazaar::*;
