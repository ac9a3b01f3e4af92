//! The tables and the code that a provider has started with, and their differences from the current version.

use std::sync::Arc;

use game_data::{Built, Bundle, Problem, ReadCode};
use release::{CODE, Cause, FolderChanges, Parts, labels};

use crate::declarations::Declarations;
use crate::error::{Result, invalid};
use crate::files::FilesConfig;
use crate::follow::LOG_TARGET;
use crate::proposal::Proposal;
use crate::records::Releases;
use crate::subject::Subject;

pub(crate) struct Folder {
    pub bundle: Bundle,
    pub parts: Parts,
    pub warnings: Vec<Problem>,
}

/// The change that a release of the folder would make.
pub(crate) struct FolderProposal {
    pub proposal: Proposal,
    /// The parts that stay as a publication or a rollback has left them.
    pub kept: Vec<String>,
    /// Describes each table that stays although the folder has changed it.
    pub conflicts: Vec<String>,
}

impl Folder {
    pub fn log_warnings(&self) {
        for warning in &self.warnings {
            tracing::warn!(target: LOG_TARGET, "check the data files: {warning}");
        }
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
        Ok(Folder { parts: self.parts_of(&bundle).await?, bundle, warnings })
    }

    pub(crate) async fn propose_folder(
        &self,
        folder: &Folder,
        releases: &Releases,
    ) -> Result<FolderProposal> {
        let live = self.forecast(0).await?;
        if !self.releases_folder() {
            // Its publication replaces every part.
            let changes = release::between(&live.parts, &folder.parts);
            let proposal = Proposal::new(folder.bundle.clone(), changes, Cause::Publication);
            return Ok(FolderProposal { proposal, kept: Vec::new(), conflicts: Vec::new() });
        }

        let schema = &self.files()?.schema;
        let previous =
            releases.digests.iter().map(|(name, digest)| (schema.current_name(name), digest.clone()));
        let FolderChanges { mut changes, mut kept, conflicts } = release::folder_changes(
            &folder.parts,
            &previous.collect(),
            releases.version_in(&live.catalog),
            &live.parts,
            &self.history(&live.catalog).await?,
        );
        // An unchanged folder changes nothing, even if this build reads its files otherwise.
        if releases.folder == folder.bundle.hash() {
            kept.extend(changes.drain(..).map(|change| change.part));
        }

        let cause = match releases.folder.is_empty() {
            true => "differs from the folder's, and no earlier folder is known",
            false => "was changed by both the folder and a later publication",
        };
        let describe =
            |name| format!("table {name} {cause}; its live rows stay, and `data publish` replaces them");
        Ok(FolderProposal {
            proposal: Proposal::new(folder.bundle.clone(), changes, Cause::Folder),
            kept,
            conflicts: conflicts.iter().map(describe).collect(),
        })
    }

    /// Logs a warning if the folder is not what runs.
    pub(crate) async fn report_folder(&self) -> Result<()> {
        let Some(folder) = self.folder().await? else { return Ok(()) };
        if self.read_catalog().await?.current() == folder.bundle.hash() {
            return Ok(());
        }

        let changes = release::between(&self.forecast(0).await?.parts, &folder.parts);
        if changes.is_empty() {
            return Ok(());
        }

        let names: Vec<_> = changes.iter().map(|change| change.part.as_str()).collect();
        let command = match names.contains(&CODE) {
            true => self.files()?.publish_command().to_owned(),
            false => format!("data publish --only {}", names.join(",")),
        };
        let remedy = match self.releases_folder() {
            true => format!("a later publication or rollback stays until `{command}` replaces it"),
            false => format!("publish it with `{command}`"),
        };
        let differing = labels(changes.iter().map(|change| &change.part));
        tracing::warn!(target: LOG_TARGET, differing, "this provider's folder is not what runs; {remedy}");
        Ok(())
    }
}
