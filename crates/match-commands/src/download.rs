//! Sends a recording in parts, because a reply of the ops port has at most 4 MiB.

use std::sync::{Arc, Weak};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use node::lock::Mutex;
use serde::{Deserialize, Serialize};
use tokio_util::task::AbortOnDropHandle;

const PART_BYTES: usize = 2 * 1024 * 1024;
/// How long an unfinished download stays in memory.
const LIFETIME: Duration = Duration::from_secs(600);

#[derive(Serialize, Deserialize)]
pub(crate) struct Part {
    /// Identifies the file in the requests for further parts.
    pub hash: u64,
    pub base64: String,
    pub is_last: bool,
}

/// The latest file of several parts. It is kept because a running match has another recording at each request.
#[derive(Default)]
pub(crate) struct Download {
    file: Mutex<Option<File>>,
}

struct File {
    hash: u64,
    bytes: Weak<Vec<u8>>,
    /// The task that owns the bytes.
    _expiry: AbortOnDropHandle<()>,
}

impl Download {
    /// Returns the first part.
    pub fn start(&self, bytes: Vec<u8>) -> Part {
        let first = Part::new(base::hash::wide(&bytes) as u64, &bytes);
        if !first.is_last {
            let owned = Arc::new(bytes);
            let bytes = Arc::downgrade(&owned);
            let expiry = tokio::spawn(async move {
                tokio::time::sleep(LIFETIME).await;
                drop(owned);
            });
            *self.file.lock() =
                Some(File { hash: first.hash, bytes, _expiry: AbortOnDropHandle::new(expiry) });
        }
        first
    }

    /// Returns a further part, or `None` if the file has expired or was replaced.
    pub fn resume(&self, hash: u64, offset: usize) -> Option<Part> {
        let mut file = self.file.lock();
        let bytes = file.as_ref().filter(|file| file.hash == hash)?.bytes.upgrade()?;

        let part = Part::new(hash, bytes.get(offset..)?);
        if part.is_last {
            *file = None;
        }
        Some(part)
    }
}

impl Part {
    fn new(hash: u64, rest: &[u8]) -> Self {
        let base64 = BASE64_STANDARD.encode(&rest[..rest.len().min(PART_BYTES)]);
        Self { hash, base64, is_last: rest.len() <= PART_BYTES }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn parts_of_two_files_are_never_mixed() {
        let download = Download::default();
        let [old, new] = [b"old", b"new"].map(|end| download.start([&vec![0; PART_BYTES][..], end].concat()));
        assert!(!new.is_last && download.start(b"small".to_vec()).is_last);
        assert!(download.resume(old.hash, PART_BYTES).is_none());
        assert!(download.resume(new.hash, usize::MAX).is_none());
        let last = download.resume(new.hash, PART_BYTES).unwrap();
        assert!(last.is_last && last.base64 == BASE64_STANDARD.encode("new"));
        assert!(download.resume(new.hash, PART_BYTES).is_none());
    }
}
