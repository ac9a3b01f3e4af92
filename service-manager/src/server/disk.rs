//! The on-disk store of an unreplicated service manager.

use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use store::{Kind, Opened, StoreError, Writer};
use tokio::sync::oneshot;

use super::saved_state::{self, Reading, Unreadable, key};
use crate::registry::Save;

/// Maximum queued batches. The hub sends one at a time.
const WAITING_MAX: usize = 4;

/// An open store and its writer.
#[derive(Debug)]
pub(super) struct Disk {
    /// The node and cluster that own the data.
    owner: String,
    writer: Writer,
    store: Arc<dyn store::Store>,
}

impl Disk {
    /// Opens the store in `dir` and reads the saved state. A store of another node or cluster is refused,
    /// since its epochs and claims do not apply.
    pub fn open(dir: &Path, kind: Kind, owner: String) -> Result<(Self, Vec<Save>), StoreError> {
        let Opened { store, .. } = store::open(dir, kind, &store::Options::default())?;
        if let Some(found) = store.get(&[key::OWNER])?.filter(|found| *found != owner.as_bytes()) {
            let (path, found) = (dir.to_owned(), String::from_utf8_lossy(&found).into_owned());
            return Err(StoreError::OtherNode { path, found, wanted: owner });
        }
        let saved = load(&*store, dir)?;
        let writer = Writer::start(store.clone(), WAITING_MAX)
            .map_err(|error| StoreError::Io { path: dir.to_owned(), text: error.to_string() })?;
        Ok((Self { owner, writer, store }, saved))
    }

    /// Returns once the saves are durable.
    pub async fn save(&self, saves: Vec<Save>) -> Result<(), StoreError> {
        let mut batch = saved_state::first(saves);
        batch.put([key::OWNER], self.owner.as_bytes());
        let (sender, done) = oneshot::channel();
        // The caller may be gone.
        self.writer.submit(batch, move |written| drop(sender.send(written)))?;
        done.await.unwrap_or_else(|_| Err(StoreError::Failed("the writer has stopped".to_owned())))
    }

    pub fn size_bytes(&self) -> u64 {
        self.store.size_bytes().unwrap_or_default()
    }
}

fn load(store: &dyn store::Store, dir: &Path) -> Result<Vec<Save>, StoreError> {
    let mut reading = Reading::default();
    store.range(Bound::Unbounded, Bound::Unbounded, &mut |key, value| reading.take(key, value))?;
    let path = dir.to_owned();
    reading.end().map_err(|error| match error {
        Unreadable::Newer(found) => {
            let (found, known) = (u32::try_from(found).unwrap_or(u32::MAX), saved_state::FORMAT as u32);
            StoreError::Newer { path, found, known }
        }
        odd @ Unreadable::Odd { .. } => StoreError::Damaged { path, what: odd.to_string() },
    })
}

#[cfg(test)]
mod tests {
    use store::Batch;

    use super::*;

    /// Holds: BI-116.
    #[test]
    fn newer_or_foreign_store_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let put = |key: &[u8], value: &[u8]| {
            let opened = store::open(dir.path(), Kind::Redb, &store::Options::default()).unwrap();
            let mut batch = Batch::default();
            batch.put(key, value);
            opened.store.write(&batch, store::Durability::Durable).unwrap();
        };
        put(b"v", &2u64.to_le_bytes());
        let newer = Disk::open(dir.path(), Kind::Redb, "us".to_owned()).map(|_| ()).unwrap_err();
        assert!(matches!(newer, StoreError::Newer { found: 2, known: 1, .. }), "{newer}");
        put(b"v", &1u64.to_le_bytes());
        assert_eq!(Disk::open(dir.path(), Kind::Redb, "us".to_owned()).unwrap().1, Vec::new());
        put(b"score/1", b"9");
        let other = Disk::open(dir.path(), Kind::Redb, "us".to_owned()).map(|_| ()).unwrap_err();
        assert!(other.to_string().contains("score/1"), "{other}");
    }
}
