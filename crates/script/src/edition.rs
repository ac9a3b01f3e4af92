//! The runtime that a bundle was built for. An open match keeps its bundle, and so replays with the same results.

use scoped_tls_hkt::scoped_thread_local;

/// A bundle names it in its first line. That line is a `require`, so a release that lacks the edition refuses the code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Edition {
    /// It has no such line. Its rules keep their random numbers, the engine's `Math`, and their unchecked values.
    First,
    /// Its rules keep a new VM for each call, their `Date`, and the mistakes that they were allowed.
    Corrected,
    /// That of 1859de7, with sorted maps. Any function outside the rules of an earlier bundle runs as this one.
    Dated,
    /// That of every new build. The rest of its first line is a comment, so that 1859de7 still runs it after a rollback.
    Current,
}

scoped_thread_local!(static RUNNING: Edition);

impl Edition {
    /// Returns that of the VM that this thread runs.
    pub fn running() -> Self {
        if RUNNING.is_set() { RUNNING.with(|edition| *edition) } else { Self::Current }
    }

    pub fn enter<T>(self, work: impl FnOnce() -> T) -> T {
        RUNNING.set(&self, work)
    }

    pub fn first_line(self) -> &'static str {
        match self {
            Self::First => "",
            Self::Corrected => r#"require("linkstead/runtime-2");"#,
            Self::Dated => r#"require("linkstead/runtime-2/2027-02");"#,
            Self::Current => r#"require("linkstead/runtime-2/2027-02");/*0.2*/"#,
        }
    }

    /// Returns the edition of a bundle, and its code without that of the first line.
    pub fn split(bundle: &str) -> (Self, &str) {
        let strip = |edition: Self| Some((edition, bundle.strip_prefix(edition.first_line())?));
        [Self::Current, Self::Dated, Self::Corrected]
            .into_iter()
            .find_map(strip)
            .unwrap_or((Self::First, bundle))
    }
}
