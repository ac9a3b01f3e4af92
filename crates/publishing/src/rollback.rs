//! Finds the changes that the latest rollback has removed, and that the files may still have.

use game_data::{Bundle, CODE_TABLE, Digests};

use crate::error::{Result, invalid};
use crate::folder::{Folder, label};
use crate::in_background;
use crate::release::DEPLOYED;
use crate::subject::Subject;

struct Rollback {
    /// The number of the version that it has replaced.
    number: u64,
    undone: Bundle,
    restored: Bundle,
    live: Bundle,
    /// It has undone an operator's publication, and no folder has been released since.
    is_unknown_to_releases: bool,
}

impl Subject {
    pub(crate) async fn rollback_warnings(&self, proposed: &Bundle) -> Result<Vec<String>> {
        let Some(Rollback { number, undone, restored, live, .. }) = self.latest_rollback().await? else {
            return Ok(Vec::new());
        };
        let proposed = proposed.clone();
        let schema = self.files()?.schema.clone();
        let find = move || schema.returning_tables(&undone, &restored, &live, &proposed).map_err(invalid);

        let describe = |name: &String| {
            format!(
                "{} gets changes of version {number} again, which a rollback has removed; unless you want them, undo \
                 them in the files",
                label(name)
            )
        };
        Ok(in_background(find).await?.iter().map(describe).collect())
    }

    /// Adjusts the digests of the folder that was released before. A table then stays rolled back while its file has
    /// the same rows, and a corrected file is no conflict.
    pub(crate) async fn account_for_rollback(&self, folder: &Folder, earlier: &mut Digests) -> Result<()> {
        let Some(rollback) = self.latest_rollback().await? else { return Ok(()) };
        let restored = self.digests(rollback.restored).await?;
        let live = self.digests(rollback.live).await?;

        for (name, undone) in self.digests(rollback.undone).await? {
            let Some(current) = live.get(&name) else { continue };
            if name == CODE_TABLE || restored.get(&name) != Some(current) || *current == undone {
                continue;
            }

            let is_corrected = folder.digests.get(&name) != Some(&undone);
            if is_corrected && earlier.get(&name) == Some(&undone) {
                earlier.insert(name, current.clone());
            } else if !is_corrected && rollback.is_unknown_to_releases {
                earlier.insert(name, undone);
            }
        }
        Ok(())
    }

    /// Returns `None` without a rollback, or once its bundles are no longer stored.
    async fn latest_rollback(&self) -> Result<Option<Rollback>> {
        let catalog = self.read_catalog().await?;
        let Some(at) = catalog.versions.windows(2).rposition(|pair| pair[1].is_rollback) else {
            return Ok(None);
        };
        let undone = &catalog.versions[at];
        let restored = &catalog.versions[at + 1];
        if catalog.bundle(&undone.hash).and(catalog.bundle(&restored.hash)).is_err() {
            return Ok(None);
        }

        let has_release = catalog.versions[at..].iter().any(|it| it.note == DEPLOYED);
        Ok(Some(Rollback {
            number: undone.number,
            undone: self.download(&undone.hash).await?,
            restored: self.download(&restored.hash).await?,
            live: self.download(catalog.current()).await?,
            is_unknown_to_releases: !undone.is_rollback && !has_release,
        }))
    }
}
