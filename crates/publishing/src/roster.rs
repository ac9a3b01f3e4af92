//! Tracks which provider has which folder, and whether they agree on one. It publishes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tables::Tx;
use tokio::time::Instant;

use crate::error::Result;
use crate::folder::Folder;
use crate::publish::VERSIONS_MAX;
use crate::records::{Deployed, Releases};
use crate::release::Progress;
use crate::subject::Subject;

/// A provider that has stopped counts for this long, since it may return with an older folder.
const RESTART_MAX: Duration = Duration::from_secs(60);
/// A further provider replaces the one that has started longest ago.
const PROVIDERS_MAX: usize = 256;
/// Keeps a list within the size of a function's result.
const LISTED_MAX: usize = 20;

/// Since when each provider with another folder has been missing.
pub(crate) type Absences = BTreeMap<String, Instant>;

impl Releases {
    /// Returns the number of providers that have got a folder since the last release.
    pub(crate) fn deployments(&self, folder: &Folder) -> usize {
        self.providers.iter().filter(|it| it.folder == folder.bundle.hash() && it.is_new).count()
    }
}

impl Subject {
    /// Stores the folder with which this provider has started.
    pub(crate) async fn join(&self) -> Result<()> {
        let folder = self.folder().await.ok().flatten();
        let folder = folder.as_ref().map_or("", |it| it.bundle.hash());
        let live_code = match self.transact(|tx| self.read_releases(tx)).await?.folder == folder {
            true => String::new(),
            false => self.code_digest(self.download(self.read_catalog().await?.current()).await?).await?,
        };

        let store = |tx: &mut Tx| {
            let node = self.node();
            let releases = self.releases.get_or_default(tx, &self.name)?;
            let providers = &mut releases.providers;
            let first = providers.iter().find(|it| it.folder == folder && it.is_new);
            let replaces_code = first.map_or(&live_code, |it| &it.replaces_code).clone();

            let before = providers.extract_if(.., |it| it.node == node).next();
            let is_new =
                releases.folder != folder && before.is_none_or(|it| it.is_new || it.folder != folder);
            providers.push(Deployed {
                node,
                folder: folder.to_owned(),
                is_new,
                replaces_code,
                ..Deployed::default()
            });
            providers.drain(..providers.len().saturating_sub(PROVIDERS_MAX));
            Ok(())
        };
        self.transact(store).await
    }

    /// Leaves out those that have other records.
    pub(crate) async fn running_providers(&self) -> Result<Option<BTreeSet<String>>> {
        if self.provider.game.is_alone() {
            return Ok(Some([self.node()].into()));
        }

        let Some(listed) = self.providers().await else { return Ok(None) };
        let read = |tx: &mut Tx| {
            // All reads come first, so that the cache misses are fetched together.
            let records: Vec<_> = listed.iter().map(|node| self.votes.get(tx, node)).collect();
            let mut running = BTreeSet::new();
            for (node, record) in listed.iter().zip(records) {
                let has_tables =
                    record?.is_some_and(|it| it.votes.iter().any(|vote| vote.subject == self.name));
                running.extend(has_tables.then(|| node.clone()));
            }
            Ok(Some(running))
        };
        self.transact(read).await
    }

    /// Returns why the providers do not agree on this folder.
    pub(crate) fn await_providers(
        &self,
        folder: &Folder,
        releases: &Releases,
        running: &BTreeSet<String>,
        absent: &mut Absences,
    ) -> Option<Progress> {
        let hash = folder.bundle.hash();
        let (same, others): (Vec<_>, Vec<_>) = releases.providers.iter().partition(|it| it.folder == hash);
        if releases.deployments(folder) == 0 {
            return Some(Progress::Waits(format!(
                "another folder was released since this one was deployed; restart the provider with that one, or \
                 release this one with `{}`",
                self.files().ok()?.publish_command()
            )));
        }

        let lacking = running.iter().filter(|node| !same.iter().any(|it| it.node == **node));
        let lacking: Vec<_> = lacking.take(LISTED_MAX).cloned().collect();
        absent.retain(|node, _| !running.contains(node));
        if !lacking.is_empty() {
            return Some(Progress::Waits(format!(
                "these providers have another folder: {}",
                lacking.join(", ")
            )));
        }
        if self.provider.game.is_alone() {
            return None;
        }

        // One stale image must not roll the game back while the other providers are down.
        if releases.deployments(folder) == 1
            && releases.had_several
            && releases.earlier.iter().any(|it| it == hash)
        {
            let why = "it was replaced before, so a second provider must have it; `data rollback` needs none";
            return Some(Progress::Waits(why.to_owned()));
        }

        let stopped = others.iter().filter(|it| !it.is_gone).map(|it| it.node.as_str());
        let is_recent = |node: &&str| {
            absent.entry((*node).to_owned()).or_insert_with(Instant::now).elapsed() < RESTART_MAX
        };
        let restarting: Vec<_> = stopped.filter(is_recent).collect();
        let names = restarting[..restarting.len().min(LISTED_MAX)].join(", ");
        let why = format!("these providers had another folder, and have {RESTART_MAX:?} to return: {names}");
        (!names.is_empty()).then_some(Progress::Delayed(why))
    }

    /// Makes a folder the one with which the next release is compared.
    pub(crate) fn note_published(&self, tx: &mut Tx, folder: Option<&Folder>) -> Result<()> {
        let Some(folder) = folder else { return Ok(()) };
        let releases = self.releases.get_or_default(tx, &self.name)?;

        let replaced = std::mem::replace(&mut releases.folder, folder.bundle.hash().to_owned());
        releases.earlier.retain(|it| *it != replaced);
        releases.earlier.extend(Some(replaced).filter(|it| !it.is_empty()));
        releases.earlier.drain(..releases.earlier.len().saturating_sub(VERSIONS_MAX));

        releases.digests.clone_from(&folder.digests);
        releases.conflicts.clear();
        releases.providers.iter_mut().for_each(|it| it.is_new = false);
        Ok(())
    }

    pub(crate) fn read_releases(&self, tx: &mut Tx) -> Result<Arc<Releases>> {
        Ok(self.releases.get(tx, &self.name)?.unwrap_or_default())
    }

    /// Returns the running providers whose folders are not released, and the conflicts of the current version.
    pub(crate) async fn describe_releases(&self) -> Result<Value> {
        let (releases, catalog) =
            self.transact(|tx| Ok((self.read_releases(tx)?, self.catalog(tx)?))).await?;
        let mut waiting: Vec<_> = releases.providers.iter().filter(|it| !it.why.is_empty()).collect();
        if !waiting.is_empty() {
            let running = self.providers().await.unwrap_or_default();
            waiting.retain(|it| running.contains(&it.node) && it.folder != releases.folder);
            waiting.truncate(LISTED_MAX);
        }

        let conflicts = releases.conflicts.iter().filter(|_| releases.bundle == catalog.current());
        Ok(json!({ "waiting": waiting, "conflicts": Vec::from_iter(conflicts.take(LISTED_MAX)) }))
    }
}
