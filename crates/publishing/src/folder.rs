//! The tables and the code that a provider has started with, and their differences from the current version.

use std::sync::Arc;

use game_data::{Built, Bundle, CODE_TABLE, Digests, Merged, Problem, ReadCode};

use crate::declarations::Declarations;
use crate::error::{Result, invalid};
use crate::files::FilesConfig;
use crate::follow::LOG_TARGET;
use crate::in_background;
use crate::records::Releases;
use crate::subject::Subject;

pub(crate) struct Folder {
    pub bundle: Bundle,
    pub digests: Digests,
    pub warnings: Vec<Problem>,
}

/// The version that a release of the folder would publish.
pub(crate) struct Plan {
    /// The hash of the version that it is based on.
    pub live: String,
    /// The digest of that version's code; empty for none.
    pub live_code: String,
    /// The hash of the folder that was released before.
    pub earlier: String,
    pub merged: Merged,
}

impl Folder {
    pub fn log_warnings(&self) {
        for warning in &self.warnings {
            tracing::warn!(target: LOG_TARGET, "check the data files: {warning}");
        }
    }
}

impl Plan {
    /// Returns the tables that stay as they are in the live version.
    pub fn unchanged(&self, folder: &Folder) -> Vec<String> {
        let Merged { taken, kept, conflicts, .. } = &self.merged;
        let equal =
            folder.digests.keys().filter(|name| ![taken, kept, conflicts].iter().any(|it| it.contains(name)));
        equal.chain(kept).chain(conflicts).cloned().collect()
    }

    /// Describes each table that stays although the folder has changed it.
    pub fn conflicts(&self) -> Vec<String> {
        let cause = match self.earlier.is_empty() {
            true => "differs from the folder's, and no earlier folder is known",
            false => "was changed by both the folder and a later publication",
        };
        let describe =
            |name| format!("table {name} {cause}; its live rows stay, and `data publish` replaces them");
        self.merged.conflicts.iter().map(describe).collect()
    }
}

impl Subject {
    /// Returns whether a start with a new folder releases it.
    pub(crate) fn releases_folder(&self) -> bool {
        let declared = Declarations::of(&self.provider.settings);
        self.files().is_ok() && !declared.publishes_at_start(&self.provider.settings)
    }

    /// Reads the files at the first call. A provider without code may have none, since it can run on the stored version.
    pub(crate) async fn folder(&self) -> Result<Option<Arc<Folder>>> {
        let read = || async {
            let files = self.files()?;
            let path = files.path(&FilesConfig::of(&self.provider.settings));
            if !path.exists() && files.schema.has_code() {
                let path = path.display();
                return Err(invalid(format_args!(
                    "{path} does not exist; deploy the tables together with the code"
                )));
            }
            if !path.exists() {
                return Ok(None);
            }
            Ok(Some(Arc::new(self.read_folder(|code| code.read_started()).await?)))
        };
        self.folder.get_or_init(read).await.clone()
    }

    pub(crate) async fn read_folder(&self, code: ReadCode) -> Result<Folder> {
        let files = self.files()?;
        let config = FilesConfig::of(&self.provider.settings);
        let Built { bundle, warnings, .. } =
            files.build_at(&config, self.provider.clock.now(), Some(code)).await?;
        Ok(Folder { digests: self.digests(bundle.clone()).await?, bundle, warnings })
    }

    pub(crate) async fn plan(&self, folder: &Folder, releases: &Releases) -> Result<Plan> {
        let catalog = self.read_catalog().await?;
        let live = self.download(catalog.current()).await?;
        let live_code = self.code_digest(live.clone()).await?;
        let schema = self.files()?.schema.clone();
        let own = folder.bundle.clone();

        // An operator may have published this folder without a restart. Whatever has replaced it since then stays.
        let is_hash = |hash: &String| hash == own.hash();
        let is_published = is_hash(&releases.folder)
            || catalog.versions.iter().any(|it| is_hash(&it.hash)) && !releases.earlier.iter().any(is_hash);
        let Releases { folder: earlier, mut digests, .. } = releases.clone();
        if self.releases_folder() {
            self.account_for_rollback(folder, &mut digests).await?;
        }

        in_background(move || {
            let digests = (!earlier.is_empty()).then_some(&digests);
            let mut merged = schema.merge_folder(&own, &live, digests).map_err(invalid)?;
            if is_published {
                merged.kept.extend(merged.taken.drain(..).chain(merged.conflicts.drain(..)));
                merged.bundle = live.clone();
            }
            Ok(Plan { live: live.hash().to_owned(), live_code, earlier, merged })
        })
        .await
    }

    pub(crate) async fn digests(&self, bundle: Bundle) -> Result<Digests> {
        let schema = self.files()?.schema.clone();
        in_background(move || schema.digests(&bundle).map_err(invalid)).await
    }

    pub(crate) async fn code_digest(&self, bundle: Bundle) -> Result<String> {
        Ok(self.digests(bundle).await?.remove(CODE_TABLE).unwrap_or_default())
    }

    /// Logs a warning if the folder is not what runs.
    pub(crate) async fn report_folder(&self) -> Result<()> {
        let Some(folder) = self.folder().await? else { return Ok(()) };
        if self.read_catalog().await?.current() == folder.bundle.hash() {
            return Ok(());
        }

        let Merged { taken, kept, conflicts, .. } = self.plan(&folder, &Releases::default()).await?.merged;
        let differing: Vec<_> = taken.iter().chain(&kept).chain(&conflicts).map(|name| label(name)).collect();
        if differing.is_empty() {
            return Ok(());
        }

        let command = self.files()?.publish_command();
        let remedy = match self.releases_folder() {
            true => format!("a later publication or rollback stays until `{command}` replaces it"),
            false => format!("publish it with `{command}`"),
        };
        tracing::warn!(target: LOG_TARGET, differing = differing.join(", "), "this provider's folder is not what runs; {remedy}");
        Ok(())
    }
}

/// Names a table of a bundle for an operator.
pub(crate) fn label(table: &str) -> String {
    if table == CODE_TABLE { "the code".to_owned() } else { format!("table {table}") }
}
