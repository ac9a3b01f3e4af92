//! A search through everything that a test cluster has stored.

use super::{Cluster, Failure, Result};

impl Cluster {
    /// Exports the whole storage, and returns whether a key or value has this text, in any ASCII case. It shows that an
    /// erasure has left nothing behind. Commits that are not durable yet are not included.
    ///
    /// # Errors
    ///
    /// Fails if another search is running.
    pub fn storage_contains(&self, text: &str) -> Result<bool> {
        let text = text.to_ascii_lowercase();
        for chunk in self.storage.backup().ok_or_else(|| Failure::new("the storage cannot be exported"))? {
            if String::from_utf8_lossy(&chunk?).to_ascii_lowercase().contains(&text) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
