//! Frees the least recently used bundle that nothing needs, to make room for another.
//!
//! The heads of matches are outside transactions, so a match can store its head just after they were scanned. It then
//! calls [`Subject::keep`]. If its bundle is still current, any later removal scans again. Otherwise `keep` changes the
//! bundle's entry, which stops a removal that has read the entry before its scan. If the removal came first, `keep`
//! stores the bundle again.

use std::collections::BTreeMap;

use bytes::Bytes;
use game_data::Bundle;
use node::task::Boxed;
use tables::Tx;

use crate::error::{Result, invalid};
use crate::records::{Catalog, StoredBundle};
use crate::subject::Subject;
use crate::{TABLES, in_background};

pub(crate) const BUNDLES_MAX: usize = 100;
/// They stay for a rollback, and for a provider that has read the head just before a publication.
const RECENT_VERSIONS: usize = 3;
const MATCHES_LISTED_MAX: usize = 5;

/// The reason that a bundle stays, apart from matches.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    RecentVersion,
    Scheduled,
    Proposed,
}

impl Catalog {
    fn use_of(&self, hash: &str) -> Option<Use> {
        if self.versions.iter().rev().take(RECENT_VERSIONS).any(|it| it.hash == hash) {
            Some(Use::RecentVersion)
        } else if self.scheduled.iter().any(|it| it.hash == hash) {
            Some(Use::Scheduled)
        } else {
            (self.proposal == hash).then_some(Use::Proposed)
        }
    }

    /// Whether a bundle that was unused before a scan of the matches still is.
    fn may_free(&self, unused: &StoredBundle) -> bool {
        self.bundles.contains(unused) && self.use_of(&unused.hash).is_none()
    }

    /// Records that the bundle was in use until now. Returns whether it is stored.
    pub(crate) fn mark_used(&mut self, hash: &str, now_ms: u64) -> bool {
        let found = self.bundles.iter_mut().find(|it| it.hash == hash && it.is_complete);
        // The entry must change even if the clock has not.
        found.map(|it| it.replaced_ms = now_ms.max(it.replaced_ms + 1)).is_some()
    }

    /// `matches` has the id of one match for each hash in use.
    fn least_recently_used(&self, matches: &BTreeMap<String, u64>) -> Result<&StoredBundle> {
        let others = || self.bundles.iter().filter(|it| self.use_of(&it.hash).is_none());
        let unused = others().filter(|it| !matches.contains_key(&it.hash));
        unused.min_by_key(|it| it.at_ms.max(it.replaced_ms)).ok_or_else(|| {
            let count = |wanted| self.bundles.iter().filter(|it| self.use_of(&it.hash) == Some(wanted)).count();
            let ids = others().filter_map(|it| matches.get(&it.hash)).take(MATCHES_LISTED_MAX);
            invalid(format_args!(
                "all {} stored bundles are in use: {} by open matches (such as {}), {} by scheduled publications, {} by \
                 the latest versions and {} by a running publication; end such a match with `linkstead match end`, or \
                 cancel a publication",
                self.bundles.len(),
                others().count(),
                ids.map(u64::to_string).collect::<Vec<_>>().join(", "),
                count(Use::Scheduled),
                count(Use::RecentVersion),
                count(Use::Proposed),
            ))
        })
    }
}

impl Subject {
    /// Tries to free one bundle. The caller checks again whether there is room.
    pub(crate) async fn free_bundle(&self) -> Result<()> {
        let before = self.read_catalog().await?;
        if before.bundles.len() < BUNDLES_MAX {
            return Ok(());
        }
        let matches = if self.name == TABLES {
            self.provider.game.bundles_of_matches().await?
        } else {
            BTreeMap::new()
        };
        let unused = before.least_recently_used(&matches)?;

        let free =
            |tx: &mut Tx| if self.catalog(tx)?.may_free(unused) { self.remove(tx, unused) } else { Ok(()) };
        self.transact(free).await
    }

    /// Secures the bundle of a match whose head has just been stored.
    pub fn keep<'a>(&'a self, hash: &'a str, bytes: &'a Bytes) -> Boxed<'a, Result<()>> {
        Box::pin(self.mark_or_store(hash, bytes))
    }

    async fn mark_or_store(&self, hash: &str, bytes: &Bytes) -> Result<()> {
        let mark = |tx: &mut Tx| {
            let is_current = self.heads.get(tx, &self.name)?.is_some_and(|head| head.hash == hash);
            Ok(is_current || self.catalogs.get_or_default(tx, &self.name)?.mark_used(hash, self.now_ms()))
        };
        if self.transact(mark).await? {
            return Ok(());
        }

        let bytes = bytes.clone();
        let bundle = in_background(move || Bundle::from_bytes(bytes).map_err(invalid)).await?;
        // The match has started, so the limit must not refuse its bundle.
        self.upload_within(&bundle, &self.node(), usize::MAX).await
    }
}

#[cfg(test)]
mod tests {
    use super::super::records::Publication;
    use super::*;

    /// The bundles `a` to `f` were published in this order, and `b` is also scheduled.
    fn catalog() -> Catalog {
        let hashes = ["a", "b", "c", "d", "e", "f"].map(str::to_owned);
        let bundle = |(at_ms, hash)| StoredBundle { hash, at_ms, is_complete: true, ..Default::default() };
        let versions = hashes.clone().map(|hash| Publication { hash, ..Default::default() });
        Catalog {
            bundles: (0..).zip(hashes).map(bundle).collect(),
            scheduled: vec![versions[1].clone()],
            versions: versions.into(),
            ..Catalog::default()
        }
    }

    #[test]
    fn refusal_names_the_users_of_all_bundles() {
        let catalog = catalog();
        let mut matches = BTreeMap::from([("a".to_owned(), 7)]);
        assert_eq!(catalog.least_recently_used(&matches).unwrap().hash, "c");

        matches.insert("c".to_owned(), 9);
        let refusal = catalog.least_recently_used(&matches).unwrap_err().to_string();
        let users = "2 by open matches (such as 7, 9), 1 by scheduled publications, 3 by the latest versions";
        assert!(refusal.contains(users), "{refusal}");
    }

    #[test]
    fn use_during_the_scan_stops_the_removal() {
        let mut before = catalog();
        before.mark_used("a", 0);
        let unused = before.least_recently_used(&BTreeMap::new()).unwrap();
        assert!(unused.hash == "a" && before.may_free(unused));

        let mut started = before.clone();
        assert!(started.mark_used("a", 0) && !started.may_free(unused));
        assert!(!Catalog { proposal: "a".to_owned(), ..before.clone() }.may_free(unused));
    }
}
