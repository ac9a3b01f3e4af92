//! Finds the changes that the latest rollback has removed, and that the files may still have.

use game_data::{Bundle, Digests};

use crate::error::{Error, Result, invalid};
use crate::folder::{Folder, label};
use crate::follow::LOG_TARGET;
use crate::in_background;
use crate::records::Publication;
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

    /// Adjusts the digests of the folder that was released before. A table, or the code, then stays rolled back while
    /// its files are the same, and a corrected file is no conflict.
    pub(crate) async fn account_for_rollback(&self, folder: &Folder, earlier: &mut Digests) -> Result<()> {
        let Some(rollback) = self.latest_rollback().await? else { return Ok(()) };
        let restored = self.digests(rollback.restored).await?;
        let live = self.digests(rollback.live).await?;

        for (name, undone) in self.digests(rollback.undone).await? {
            let Some(current) = live.get(&name) else { continue };
            if restored.get(&name) != Some(current) || *current == undone {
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

    /// Returns `None` without a rollback, or if its bundles are removed or damaged, which must not prevent a release.
    async fn latest_rollback(&self) -> Result<Option<Rollback>> {
        let catalog = self.read_catalog().await?;
        let versions = &catalog.versions;
        let Some(at) = versions.windows(2).rposition(|pair| pair[1].is_rollback) else { return Ok(None) };

        // A rollback to a later publication undoes another rollback.
        let published = origin(versions, at);
        if origin(versions, at + 1) > published {
            return Ok(None);
        }

        let read = async {
            Ok::<_, Error>(Rollback {
                number: versions[at].number,
                undone: self.loaded_or_downloaded(&versions[at].hash).await?,
                restored: self.loaded_or_downloaded(&versions[at + 1].hash).await?,
                live: self.loaded_or_downloaded(catalog.current()).await?,
                is_unknown_to_releases: !versions[published..].iter().any(|it| it.is_release),
            })
        };
        match read.await {
            Err(error) if error.is_permanent() => {
                tracing::warn!(
                    target: LOG_TARGET,
                    %error,
                    "failed to read the latest rollback; a release may bring its changes back"
                );
                Ok(None)
            }
            read => read.map(Some),
        }
    }
}

/// Returns the position of the publication that a version is, or returns to. One that is no longer listed counts as the first.
fn origin(versions: &[Publication], at: usize) -> usize {
    versions[..=at].iter().rposition(|it| !it.is_rollback && it.hash == versions[at].hash).unwrap_or(0)
}
