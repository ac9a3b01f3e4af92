//! Describes what a release of the folder would change, for `check-release`. It runs on a private copy of the records.

use std::collections::BTreeMap;
use std::sync::Arc;

use game_data::CODE_TABLE;
use node::task::Boxed;

use crate::error::Result;
use crate::files::FilesConfig;
use crate::folder::{Folder, label};
use crate::records::Releases;
use crate::subject::Subject;
use crate::warnings::Reader;

/// The effect of a release on the tables and the code.
#[derive(Default)]
pub struct Comparison {
    pub differences: Vec<String>,
    pub warnings: Vec<String>,
    /// Why `data publish` would fail, in a game whose start releases nothing.
    pub refusal: Option<String>,
    /// The code has declarations that the published one lacks, other than data tables.
    pub needs_restart: bool,
    /// This build cannot start on the current version.
    pub refuses_current: bool,
    /// The command that the release needs, in a game whose start releases nothing.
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

            let live = self.load_if_accepted(&current).await?;
            found.refuses_current = live.is_none();
            if let Some(why) = live.and_then(|it| self.outdated(&Ok(it))) {
                found.warnings.push(format!(
                    "until the release, a restarted provider refuses some requests, since {why}"
                ));
            }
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
        let mut releases = self.transact(|tx| self.read_releases(tx)).await?;
        if !self.releases_folder() {
            // A publication replaces every table.
            let live = self.download(self.read_catalog().await?.current()).await?;
            let digests = self.digests(live.clone()).await?;
            let earlier = vec![folder.bundle.hash().to_owned()];
            releases = Arc::new(Releases {
                folder: live.hash().to_owned(),
                digests,
                earlier,
                ..Releases::default()
            });
        }
        let plan = self.plan(folder, &releases).await?;

        let stays =
            |name: &String| format!("{} stays as a later publication or rollback has left it", label(name));
        found.warnings.extend(plan.merged.kept.iter().map(stays));
        found.warnings.extend(plan.conflicts());
        if plan.merged.taken.is_empty() {
            return Ok(());
        }

        let hash = plan.merged.bundle.hash();
        let changes = |name: &String| match name == CODE_TABLE {
            true => "the code changes".to_owned(),
            false => format!("the rows of {name} change"),
        };
        found.differences.extend(plan.merged.taken.iter().map(changes));
        found.command = (!self.releases_folder()).then_some(self.files()?.publish_command());

        let mut checked = self.store_plan(&plan).await;
        if checked.is_ok() && !self.releases_folder() && !found.refuses_current {
            checked = self.preview(hash).await;
        }
        if let Err(error) = checked {
            // The rehearsal of a release reports this itself.
            found.refusal = (!self.releases_folder()).then(|| error.to_string());
            return Ok(());
        }

        found.warnings.extend(self.change_warnings(hash, 0, Reader::Log).await?);
        if FilesConfig::of(&self.provider.settings).approve_releases {
            found.warnings.push("the release waits for an approval in the console".to_owned());
            let why = "this build refuses the current tables, so it cannot start and wait for an approval; publish its \
                       tables first";
            found.refusal = found.refuses_current.then(|| why.to_owned());
        }

        if plan.merged.taken.iter().any(|name| name == CODE_TABLE) {
            found
                .compare_declarations(&self.declarations(&plan.live).await?, &self.declarations(hash).await?);
        }
        Ok(())
    }

    async fn declarations(self: &Arc<Self>, hash: &str) -> Result<BTreeMap<String, String>> {
        let loaded = self.version_for_code(hash).await?;
        let schema = &self.files()?.schema;
        Ok(loaded.data().map(|data| schema.declarations(data)).unwrap_or_default())
    }
}

impl Comparison {
    fn compare_declarations(&mut self, before: &BTreeMap<String, String>, after: &BTreeMap<String, String>) {
        for (name, form) in after.iter().filter(|(name, form)| before.get(*name) != Some(form)) {
            let change = if before.contains_key(name) { "changes" } else { "is new" };
            self.differences.push(format!("{name} {change}"));
            self.needs_restart |= !name.starts_with("data table ") && !name.starts_with("column ");
            if name.starts_with("index ") && form.contains("unique: true") {
                self.warnings.push(format!(
                    "the {name} refuses new duplicates from the first restart on, also those of the running code; stored \
                     ones delay the release until they are resolved"
                ));
            }
        }

        for name in before.keys().filter(|name| !after.contains_key(*name)) {
            self.differences.push(format!("{name} is removed"));
            if name.starts_with("timer ") {
                self.warnings
                    .push(format!("pending calls of the {name} stay stored, and fire only if it returns"));
            }
            if name.starts_with("outbox ") || name.starts_with("job ") {
                self.warnings
                    .push(format!("pending work of the {name} stays stored, and is done only if it returns"));
            }
        }
    }
}
