//! The cached list that readers share. One reader loads all groups while concurrent readers wait for it.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Mono;
use node::lock::Mutex;

use super::board::{Leaderboard, Score, bytes};
use super::merge::{Merged, merge, rank};
use super::{Entry, Group};
use crate::error::Error;
use crate::key::Key;
use crate::tx::{Attempt, Level, Options};

/// Maximum number of cached periods per leaderboard. Lists of further periods are shared only between clones
/// of a handle.
const PERIODS_MAX: usize = 64;

/// The top of a leaderboard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Top<K> {
    /// The best first.
    pub entries: Vec<Standing<K>>,
    /// Number of leading entries whose rank is exact. This is all of them, unless so many scores in one group
    /// fell that it retains fewer certain members than the list shows. A dropped member may then outrank the
    /// remaining entries.
    pub certain: usize,
}

/// A member and its score.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing<K> {
    /// The member's key.
    pub member: K,
    /// The member's score.
    pub score: Score,
}

/// A member's rank.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rank {
    /// The exact one-based rank, with the score.
    At(u64, Score),
    /// The member has no score, or ranks below the exactly known ranks.
    Beyond,
    /// The member has no score.
    Nowhere,
}

/// The cached lists of a leaderboard's periods.
#[derive(Default)]
pub(super) struct Views(Mutex<BTreeMap<String, Arc<View>>>);

impl Views {
    pub fn of(&self, period: &str) -> Arc<View> {
        let mut views = self.0.lock();
        if let Some(view) = views.get(period) {
            return view.clone();
        }
        if views.len() >= PERIODS_MAX {
            // Drop the lists that no handle uses.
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
pub(super) struct View(tokio::sync::Mutex<Option<Arc<LoadedList>>>);

/// A loaded list.
pub(super) struct LoadedList {
    /// When reading it began.
    began: Mono,
    groups: Vec<Arc<Group>>,
    merged: Merged,
}

impl<K: Key> Leaderboard<K> {
    /// Returns the best `count` members, up to the configured `size`. The list may be as old as the `cache`
    /// setting, and each group is read at its own moment within that time.
    ///
    /// # Errors
    ///
    /// [`Error::Storage`], [`Error::Timeout`], [`Error::Schema`]. [`Error::Unknown`] if the scores of a `Sync`
    /// board do not become durable in time.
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

    /// Returns a member's rank in the same cached list as [`top`](Self::top). It is exact for retained
    /// members.
    ///
    /// # Errors
    ///
    /// As for `top`.
    pub async fn rank_of(&self, member: &K) -> Result<Rank, Error> {
        let (seen, bytes) = (self.seen().await?, bytes(member));
        let group = usize::try_from(self.groups().of(base::hash::bytes(&bytes))).unwrap_or(usize::MAX);
        let Some(group) = seen.groups.get(group) else { return Ok(Rank::Nowhere) };
        Ok(match group.get(&bytes) {
            Some(entry) => match rank(&seen.groups, self.shared.rules, entry) {
                Some(rank) => Rank::At(rank, entry.into()),
                None => Rank::Beyond,
            },
            None if group.floor.is_some() => Rank::Beyond,
            None => Rank::Nowhere,
        })
    }

    /// Returns the list, reloading it if it has expired.
    async fn seen(&self) -> Result<Arc<LoadedList>, Error> {
        let shared = &self.shared;
        let mut view = self.view.0.lock().await;
        let now = shared.cache_handle.now();
        if let Some(seen) = view.as_ref().filter(|seen| now.since(seen.began) < shared.config.cache.into()) {
            return Ok(seen.clone());
        }
        let groups = self.read().await?;
        let size = usize::try_from(shared.rules.size).unwrap_or(usize::MAX);
        let merged = merge(&groups, shared.rules, size);
        let seen = Arc::new(LoadedList { began: now, groups, merged });
        *view = Some(seen.clone());
        Ok(seen)
    }

    /// Reads each group at its own moment. A consistent snapshot would contend with writers, and is not
    /// needed: a member belongs to one group, so it cannot appear twice.
    async fn read(&self) -> Result<Vec<Arc<Group>>, Error> {
        let keys: Vec<_> = (0..self.groups().count()).map(|group| self.key(group)).collect();
        // The list of a `sync` board must show no score that a crash would lose.
        let durability = self.shared.config.durability;
        let options = Options { level: Level::ReadCommitted, durability, ..Options::default() };
        let (groups, empty) = (&self.shared.tables.groups, Arc::new(Group::default()));
        let mut attempt = Attempt::new(self.shared.cache_handle.clone(), options);
        // Boxed, to keep the caller's future small.
        let reading = Box::pin(attempt.run(|tx| {
            self.groups().check(tx)?;
            groups.prefetch(tx, &keys)?;
            let of = |key| Ok(groups.get(tx, key)?.unwrap_or_else(|| empty.clone()));
            keys.iter().map(of).collect::<Result<Vec<_>, Error>>()
        }));
        reading.await
    }
}
