//! A table's choices for a player's export and erasure. The kit carries both out.

use serde::Deserialize;

/// The effect of an erasure on a player's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Erasure {
    Erased,
    Kept,
}

/// Whether a player's export has the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Export {
    Shown,
    Hidden,
}

/// The declarations of one table. A choice is `None` if the table leaves it to the default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Rules {
    /// Whether the type of the key's first part is an account.
    pub has_account_key: bool,
    pub erasure: Option<Erasure>,
    pub export: Option<Export>,
}

impl Rules {
    /// Returns whether the records belong to players. A choice also marks a key of plain text as an account.
    pub fn apply(self) -> bool {
        self.has_account_key || self.erasure.is_some() || self.export.is_some()
    }
}
