//! The macros accept every documented option.

mod calls;
mod module;
mod record;
