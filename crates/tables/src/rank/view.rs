//! The list that readers share for a while: one reads all groups, others that come meanwhile wait for it.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Mono;
use parking_lot::Mutex;

use super::board::{Leaderboard, Score, bytes};
use super::merge::{Merged, merge, rank};
use super::{Entry, Group};
use crate::error::Error;
use crate::key::Key;
use crate::tx::{Attempt, Level, Options};

/// Periods whose lists one leaderboard has at hand; those of further ones are shared by the clones of a handle only.
const PERIODS_MAX: usize = 64;

/// The best of a leaderboard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Top<K> {
    /// The best first.
    pub entries: Vec<Standing<K>>,
    /// So many of them, from the first on, stand exactly where they stand. It is all of them, unless so many scores of a group fell
    /// that fewer of it are known than are shown: somebody who is not known may stand before the others then.
    pub certain: usize,
}

/// A member and its score.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing<K> {
    pub member: K,
    pub score: Score,
}

/// Where a member stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// Exactly here, from 1 on.
    At(u64, Score),
    /// It has no score, or stands behind those of whom it is known where they stand.
    Beyond,
    /// It has no score.
    Nowhere,
}

/// The lists of all periods of a leaderboard that are at hand.
#[derive(Default)]
pub(super) struct Views(Mutex<BTreeMap<String, Arc<View>>>);

impl Views {
    pub fn of(&self, period: &str) -> Arc<View> {
        let mut views = self.0.lock();
        if let Some(view) = views.get(period) {
            return view.clone();
        }
        if views.len() >= PERIODS_MAX {
            // Nobody has a handle of these.
            views.retain(|_, view| Arc::strong_count(view) > 1);
        }
        let view = Arc::<View>::default();
        if views.len() < PERIODS_MAX {
            views.insert(period.to_owned(), view.clone());
        }
        view
    }
}

/// The list of one period.
#[derive(Default)]
pub(super) struct View(tokio::sync::Mutex<Option<Arc<Seen>>>);

/// As it was.
pub(super) struct Seen {
    /// When reading it began.
    began: Mono,
    groups: Vec<Arc<Group>>,
    merged: Merged,
}

impl<K: Key> Leaderboard<K> {
    /// The best `count`, and at most as many as the configuration shows. It may be as old as the configuration's `cache`; each group
    /// is as it was at some moment since.
    ///
    /// Errors: the storage's, [`Error::Timeout`], [`Error::Schema`].
    pub async fn top(&self, count: usize) -> Result<Top<K>, Error> {
        let seen = self.seen().await?;
        let Merged { entries, certain } = &seen.merged;
        let standing = |entry: &Entry| {
            let member = K::decode(&mut entry.member.as_slice())?;
            Some(Standing { member, score: entry.into() })
        };
        // A key of another type is no member of this leaderboard.
        let entries: Vec<_> = entries.iter().take(count).filter_map(standing).collect();
        Ok(Top { certain: (*certain).min(entries.len()), entries })
    }

    /// Where a member stands, in the same list as [`top`](Self::top): exactly, as far as it is kept.
    ///
    /// Errors: as of `top`.
    pub async fn rank_of(&self, member: &K) -> Result<Place, Error> {
        let (seen, bytes) = (self.seen().await?, bytes(member));
        let group = usize::try_from(self.groups().of(base::hash::bytes(&bytes))).unwrap_or(usize::MAX);
        let Some(group) = seen.groups.get(group) else { return Ok(Place::Nowhere) };
        Ok(match group.get(&bytes) {
            Some(entry) => match rank(&seen.groups, self.shared.rules, entry) {
                Some(rank) => Place::At(rank, entry.into()),
                None => Place::Beyond,
            },
            None if group.floor.is_some() => Place::Beyond,
            None => Place::Nowhere,
        })
    }

    /// The list, read anew if it is too old.
    async fn seen(&self) -> Result<Arc<Seen>, Error> {
        let shared = &self.shared;
        let mut view = self.view.0.lock().await;
        let now = shared.home.now();
        if let Some(seen) = view.as_ref().filter(|seen| now.since(seen.began) < shared.config.cache.into()) {
            return Ok(seen.clone());
        }
        let groups = self.read().await?;
        let size = usize::try_from(shared.rules.size).unwrap_or(usize::MAX);
        let merged = merge(&groups, shared.rules, size);
        let seen = Arc::new(Seen { began: now, groups, merged });
        *view = Some(seen.clone());
        Ok(seen)
    }

    /// Each group as it is at some moment. Readers that wanted one moment for all would hold up whoever changes a score, and be held
    /// up: a member is in one group, so it is never there twice.
    async fn read(&self) -> Result<Vec<Arc<Group>>, Error> {
        let keys: Vec<_> = (0..self.groups().count()).map(|group| self.key(group)).collect();
        let options = Options { level: Level::Dirty, ..Options::default() };
        let (groups, empty) = (&self.shared.tables.groups, Arc::new(Group::default()));
        let mut attempt = Attempt::new(self.shared.home.clone(), options);
        // In a box: whoever waits for it is not to be as large.
        let reading = Box::pin(attempt.run(|tx| {
            self.groups().check(tx)?;
            groups.want(tx, &keys)?;
            let of = |key| Ok(groups.get(tx, key)?.unwrap_or_else(|| empty.clone()));
            keys.iter().map(of).collect::<Result<Vec<_>, Error>>()
        }));
        reading.await
    }
}
