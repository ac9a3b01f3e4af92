//! Re-exports `linkstead-linkd` under its old package name.

pub use renamed::*;
