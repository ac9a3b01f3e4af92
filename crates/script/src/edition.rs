//! The runtime that a bundle was built for. An open match keeps its bundle, and so replays under the same rules.

/// A bundle names it in its first line. That line is a `require`, so a release that lacks the edition refuses the code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Edition {
    /// It has no such line. Its rules keep all their results, also the wrong ones.
    First,
    /// Its rules get the corrections too. A stand-in keeps its value, and causes a warning.
    Corrected,
    /// A stand-in is an error, and rules reuse their VMs.
    Dated,
    /// That of every new build: a match needs a `view`, and an abort refunds its entries. The rest of its first line is
    /// a comment, so that 1859de7 still runs it after a rollback.
    Current,
}

impl Edition {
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
