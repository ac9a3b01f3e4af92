//! Re-exports `linkstead-skirmish` under the name of its program.

pub use linkstead_skirmish::*;
