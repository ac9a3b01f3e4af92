//! Error classification: which side caused an error, and whether a retry can help.

use std::any::Any;
use std::cell::Cell;

use crate::Span;

/// The side that caused an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Blame {
    /// The client sent something invalid.
    Client,
    /// Another node of the cluster, or the network to it.
    Peer,
    /// This process.
    Us,
}

/// Whether a retry can help.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Retry {
    /// The same request fails the same way.
    Never,
    /// Nothing was executed; retry immediately.
    Now,
    /// Nothing was executed; retry after this delay.
    After(Span),
    /// The request may have been executed: retry only if it carries a request id.
    Unknown,
}

impl std::fmt::Display for Blame {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Blame::Client => "client",
            Blame::Peer => "peer",
            Blame::Us => "us",
        })
    }
}

impl std::fmt::Display for Retry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Retry::Never => f.write_str("no"),
            Retry::Now => f.write_str("at once"),
            Retry::After(span) => write!(f, "after {span}"),
            Retry::Unknown => f.write_str("only with a request id"),
        }
    }
}

/// Returns the message of a panic, if it has one.
pub fn panic_text(panic: &(dyn Any + Send)) -> Option<&str> {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str))
}

thread_local! {
    static HAS_MET_OUTAGE: Cell<bool> = const { Cell::new(false) };
}

/// Records that the running code has met an error that passes by itself. A game's hook may return any type that
/// implements `Display`, so such an error calls this when it is raised, converted or formatted.
#[doc(hidden)]
pub fn note_outage() {
    HAS_MET_OUTAGE.set(true);
}

/// Runs `work`, and also returns whether it has called [`note_outage`].
#[doc(hidden)]
pub fn watch_for_outage<T>(work: impl FnOnce() -> T) -> (T, bool) {
    HAS_MET_OUTAGE.set(false);
    (work(), HAS_MET_OUTAGE.get())
}
