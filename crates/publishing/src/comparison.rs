//! Describes what a release of the folder would change, for `check-release`. It runs on a private copy of the records.

use std::sync::Arc;

use node::task::Boxed;
use release::{CODE, Harm, label};

use crate::error::Result;
use crate::files::FilesConfig;
use crate::folder::{Folder, FolderProposal};
use crate::indexes::INDEX_WAIT;
use crate::subject::Subject;

/// The effect of a release on the tables and the code.
#[derive(Default)]
pub struct Comparison {
    pub differences: Vec<String>,
    pub warnings: Vec<String>,
    pub harms: Vec<Harm>,
    /// A cause of failure that the rehearsal of the release does not report.
    pub refusal: Option<String>,
    /// The running game has no data tables.
    pub needs_restart: bool,
    /// This build cannot start on the current version.
    pub refuses_current: bool,
    /// The command that the release needs, if a start would release nothing.
    pub command: Option<&'static str>,
}

impl Subject {
    /// Compares the folder with the current version.
    ///
    /// # Errors
    ///
    /// Fails if the files have errors, or this build refuses the version that they would make.
    pub fn compare_folder(self: &Arc<Self>) -> Boxed<'_, Result<Comparison>> {
        Box::pin(async move {
            let mut found = Comparison::default();
            let Some(folder) = self.folder().await? else {
                found
                    .warnings
                    .push("game.data.path does not exist, so no tables and no code are released".to_owned());
                return Ok(found);
            };
            found.warnings.extend(folder.warnings.iter().map(ToString::to_string));

            let current = self.read_catalog().await?.current().to_owned();
            if current.is_empty() {
                found.differences.push("the data tables are new".to_owned());
                found.needs_restart = true;
                return Ok(found);
            }

            found.refuses_current = self.load_if_accepted(&current).await?.is_none();
            self.compare_plan(&folder, &mut found).await?;
            for (hash, id) in self.provider.game.bundles_of_matches().await? {
                if !hash.is_empty() && self.load_if_accepted(&hash).await?.is_none() {
                    found.warnings.push(format!(
                        "this build refuses the tables of open matches such as {id}; if their rules are in Rust and read \
                         tables, they need a migration or a provider of the running build"
                    ));
                }
            }
            Ok(found)
        })
    }

    async fn compare_plan(self: &Arc<Self>, folder: &Folder, found: &mut Comparison) -> Result<()> {
        let releases = self.transact(|tx| self.read_releases(tx)).await?;
        let FolderProposal { proposal, kept, conflicts } = self.propose_folder(folder, &releases).await?;
        for part in &kept {
            found
                .warnings
                .push(format!("{} stays as a later publication or rollback has left it", label(part)));
        }
        found.warnings.extend(conflicts);
        if proposal.changes.is_empty() {
            return Ok(());
        }

        for change in &proposal.changes {
            found.differences.push(match change.part.as_str() {
                CODE => "the code changes".to_owned(),
                table => format!("the rows of {table} change"),
            });
        }
        let planned = self.prepare_publication(&proposal, &self.node()).await?;
        found.differences.extend(planned.plan.steps.iter().map(ToString::to_string));
        found.warnings.extend(planned.plan.notes.iter().cloned());
        found.harms.clone_from(&planned.plan.harms);

        if releases.is_passed_over(folder.bundle.hash()) {
            found.command = Some(self.files()?.publish_command());
            found
                .warnings
                .push("a provider already has this folder, so its restart releases nothing".to_owned());
        }

        // Otherwise the rehearsal of the release reports a refusal itself.
        if !self.releases_folder() {
            found.command = Some(self.files()?.publish_command());
            let all: Vec<_> = found.harms.iter().map(|harm| harm.name.clone()).collect();
            let mut checked = planned.check(&all);
            if checked.is_ok() {
                let version = self.load(planned.merged.bundle.hash()).await?;
                checked = async { self.prepare(&version, self.check_code(&version).await?, 0).await }.await;
            }
            if checked.is_ok() && !found.refuses_current {
                checked = self.preview(planned.merged.bundle.hash()).await;
            }
            found.refusal = checked.err().map(|error| error.to_string());
        }

        if found.refusal.is_none() && planned.plan.refusals.is_empty() {
            let search = self.find_duplicate(planned.merged.bundle.hash());
            match tokio::time::timeout(INDEX_WAIT, search).await {
                Ok(duplicate) => found.refusal = duplicate?,
                Err(_) => found.warnings.push(format!(
                    "the search for duplicates has ended after {INDEX_WAIT:?}, so they may still refuse the release"
                )),
            }
        }

        if FilesConfig::of(&self.provider.settings).approve_releases {
            found.warnings.push("the release waits for an approval in the console".to_owned());
            let why = "this build refuses the current tables, so it cannot start and wait for an approval; publish its \
                       tables first";
            found.refusal = found.refusal.take().or(found.refuses_current.then(|| why.to_owned()));
        }
        Ok(())
    }
}
