//! Reads and writes the record of the providers' folders. The module `deployment` makes the decisions.

use std::collections::BTreeSet;
use std::sync::Arc;

use release::CODE;
use serde_json::{Value, json};
use tables::Tx;

use crate::declarations::Declarations;
use crate::deployment::{LISTED_MAX, Start};
use crate::error::Result;
use crate::records::Releases;
use crate::subject::Subject;

impl Subject {
    /// Stores the folder with which this provider has started.
    pub(crate) async fn join(&self) -> Result<()> {
        let folder = self.folder().await.ok().flatten();
        let folder = folder.as_ref().map_or("", |folder| folder.bundle.hash());
        let mut live_code = String::new();
        if self.transact(|tx| self.read_releases(tx)).await?.folder != folder {
            let live = self.loaded_or_downloaded(self.read_catalog().await?.current()).await?;
            live_code = self.parts_of(&live).await?.remove(CODE).unwrap_or_default();
        }

        let is_takeover = Declarations::of(&self.provider.settings).is_takeover;
        let start = Start { node: &self.node(), folder, live_code: &live_code, is_takeover };
        let store = |tx: &mut Tx| {
            let catalog = self.catalog(tx)?;
            self.releases.get_or_default(tx, &self.name)?.join(&start, &catalog);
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
                if record?.is_some_and(|record| record.votes.iter().any(|vote| vote.subject == self.name)) {
                    running.insert(node.clone());
                }
            }
            Ok(Some(running))
        };
        self.transact(read).await
    }

    pub(crate) fn read_releases(&self, tx: &mut Tx) -> Result<Arc<Releases>> {
        Ok(self.releases.get(tx, &self.name)?.unwrap_or_default())
    }

    /// Returns the running providers whose folders are not released, the conflicts of the current version, and the
    /// duplicates that have refused the latest proposal.
    pub(crate) async fn describe_releases(&self) -> Result<Value> {
        let (releases, catalog) =
            self.transact(|tx| Ok((self.read_releases(tx)?, self.catalog(tx)?))).await?;
        let mut waiting: Vec<_> = releases.providers.iter().filter(|entry| !entry.why.is_empty()).collect();
        if !waiting.is_empty() {
            let running = self.providers().await.unwrap_or_default();
            waiting.retain(|entry| running.contains(&entry.node) && entry.folder != releases.folder);
            waiting.truncate(LISTED_MAX);
        }

        let conflicts = releases.conflicts.iter().filter(|_| releases.bundle == catalog.current());
        // The command that has asked for it may have ended before the refusal.
        let refusal = catalog.duplicates().filter(|_| waiting.is_empty());
        Ok(
            json!({ "waiting": waiting, "conflicts": Vec::from_iter(conflicts.take(LISTED_MAX)), "refusal": refusal }),
        )
    }
}
