//! The leaderboard API.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use super::group::Rules;
use super::view::Views;
use super::{
    EXTRA_BYTES_MAX, Entry, GroupKey, KEPT_MAX, MEMBER_BYTES_MAX, PERIOD_BYTES_MAX, Remembered, TOTAL,
};
use super::{Tables, view::View};
use crate::error::Error;
use crate::groups::Groups;
use crate::key::Key;
use crate::record::Durability;
use crate::tx::{CacheHandle, Tx};

const TABLE: &str = "_rank";

/// Leaderboard settings.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LeaderboardConfig {
    /// Number of groups that members are partitioned into, 1 to 4,096. It is stored with the schema and
    /// changed with `linkstead regroup`.
    pub groups: u32,
    /// Maximum length of the top list.
    pub size: u32,
    /// Each group retains `size * keep` members, because scores may fall. At least 1, and `size * keep` is at
    /// most 1,500.
    pub keep: f64,
    /// Maximum age of the cached list that readers get.
    pub cache: Duration,
    /// Whether lower scores are better, as with race times.
    pub ascending: bool,
    /// Whether every member's score is also stored in its own record, including members that no group
    /// retains.
    pub scores: bool,
    /// How long after its first score a group of a period is removed. The period `total` is never removed.
    pub period_kept: Option<Duration>,
    /// The minimum durability of updates; see [`Durability`].
    pub durability: Durability,
}

impl Default for LeaderboardConfig {
    fn default() -> Self {
        Self {
            groups: 128,
            size: 100,
            keep: 2.5,
            cache: Duration::from_secs(1),
            ascending: false,
            scores: false,
            period_kept: None,
            durability: Durability::Sync,
        }
    }
}

impl LeaderboardConfig {
    /// Validates the settings.
    pub(crate) fn rules(&self) -> Result<Rules, &'static str> {
        if self.size == 0 {
            return Err("`size` must be at least 1");
        }
        if !(1.0..=f64::from(KEPT_MAX)).contains(&self.keep) {
            return Err("`keep` must be 1 to 1,500");
        }
        let kept = (f64::from(self.size) * self.keep).ceil();
        if kept > f64::from(KEPT_MAX) {
            return Err("`size` times `keep` must be at most 1,500");
        }
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "1 to 1,500")]
        let kept_max = kept as u32;
        Ok(Rules { size: self.size, kept_max, ascending: self.ascending })
    }
}

/// A score.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Score {
    /// The primary ranking value.
    pub points: i64,
    /// Breaks ties between equal points, in the same direction. If it is equal too, the earlier score ranks
    /// first: by commit order within a group, and by the providers' wall clocks between groups.
    pub tie: i64,
    /// Game data shown with the score, at most 256 bytes.
    pub extra: Vec<u8>,
}

impl From<i64> for Score {
    fn from(points: i64) -> Self {
        Self { points, ..Self::default() }
    }
}

impl From<&Entry> for Score {
    fn from(entry: &Entry) -> Self {
        Self { points: entry.points, tie: entry.tie, extra: entry.extra.clone() }
    }
}

/// The result of a score lookup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scored {
    /// The member's score.
    Is(Score),
    /// The member has no score.
    None,
    /// The member has no score, or one too low to be retained.
    Beyond,
}

/// A leaderboard of members with keys of type `K`, partitioned into groups. Clones share the same
/// leaderboard.
///
/// ```
/// # async fn example(db: tables::Db) -> Result<(), Box<dyn std::error::Error>> {
/// use tables::rank::{Leaderboard, LeaderboardConfig};
///
/// let arena: Leaderboard<u64> = db.leaderboard("arena", LeaderboardConfig::default())?;
/// let week = arena.period("2026-49")?;
/// db.run(|tx| {
///     arena.update(tx, &7, 1_200)?;
///     week.update(tx, &7, 300)
/// })
/// .await?;
/// for standing in arena.top(10).await?.entries {
///     println!("{} {}", standing.member, standing.score.points);
/// }
/// # Ok(())
/// # }
/// ```
pub struct Leaderboard<K> {
    pub(super) shared: Arc<Shared>,
    pub(super) period: Arc<str>,
    pub(super) view: Arc<View>,
    member: PhantomData<fn() -> K>,
}

/// State shared by all periods.
pub(super) struct Shared {
    pub name: String,
    pub config: LeaderboardConfig,
    pub rules: Rules,
    pub groups: Groups,
    pub tables: Tables,
    pub cache_handle: CacheHandle,
    views: Views,
}

impl<K> Clone for Leaderboard<K> {
    fn clone(&self) -> Self {
        let (shared, period, view) = (self.shared.clone(), self.period.clone(), self.view.clone());
        Self { shared, period, view, member: PhantomData }
    }
}

impl<K> std::fmt::Debug for Leaderboard<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Leaderboard")
            .field("name", &self.shared.name)
            .field("period", &self.period)
            .finish_non_exhaustive()
    }
}

impl<K: Key> Leaderboard<K> {
    /// Returns a leaderboard in the period `total`. `rules` are those of `config`.
    pub(crate) fn new(
        name: &str,
        config: LeaderboardConfig,
        rules: Rules,
        groups: Groups,
        tables: Tables,
        cache_handle: CacheHandle,
    ) -> Self {
        let views = Views::default();
        let shared = Shared { name: name.to_owned(), config, rules, groups, tables, cache_handle, views };
        let view = shared.views.of(TOTAL);
        Self { shared: Arc::new(shared), period: TOTAL.into(), view, member: PhantomData }
    }

    /// Returns this leaderboard in another period, such as `2026-49` or `season-3`. Each period starts empty.
    ///
    /// # Errors
    ///
    /// Fails unless the label has 1 to 64 bytes.
    pub fn period(&self, label: &str) -> Result<Self, Error> {
        if label.is_empty() || label.len() > PERIOD_BYTES_MAX {
            return Err(unfit("a period label must have 1 to 64 bytes"));
        }
        let (shared, view) = (self.shared.clone(), self.shared.views.of(label));
        Ok(Self { shared, period: label.into(), view, member: PhantomData })
    }

    /// Returns the leaderboard's partitioning.
    pub fn groups(&self) -> &Groups {
        &self.shared.groups
    }

    /// Returns the hash that selects a member's group: [`groups`](Self::groups)`().of(hash)`.
    pub fn hash(&self, member: &K) -> u64 {
        base::hash::bytes(&bytes(member))
    }

    /// Sets the member's score, even if it is worse than before.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] if the key or `extra` exceeds 256 bytes. Propagate errors with `?`.
    pub fn update(&self, tx: &mut Tx, member: &K, score: impl Into<Score>) -> Result<(), Error> {
        let Score { points, tie, extra } = score.into();
        if extra.len() > EXTRA_BYTES_MAX {
            return Err(tx.refuse(unfit("a score's `extra` must be at most 256 bytes")));
        }
        let (member, key) = self.member(tx, member)?;
        let Shared { config, rules, tables, .. } = &*self.shared;
        let remembered = self.remembered(&member);
        if config.scores {
            // Prefetch both records in one batch.
            let _ = tables.scores.prefetch_mut(tx, std::slice::from_ref(&remembered));
        }
        tables.groups.prefetch_mut(tx, std::slice::from_ref(&key))?;
        let before = match config.scores {
            true => tables.scores.get(tx, &remembered)?.and_then(|remembered| remembered.entry.clone()),
            false => None,
        };
        let fresh = tables.groups.get(tx, &key)?.is_none();
        let group = tables.groups.get_or_default(tx, &key)?;
        if group.rules.is_some_and(|kept| kept.ascending != rules.ascending) {
            return Err(
                tx.refuse(unfit("the leaderboard is stored in the opposite sort order; use another name"))
            );
        }
        let entry = Entry { member, points, tie, reached: 0, extra };
        let entry = group.set(*rules, entry, before.as_ref(), node::clock::unix_micros());
        let removed_after = config.period_kept.filter(|_| &*self.period != TOTAL);
        if let Some(after) = removed_after.filter(|_| fresh) {
            tables.groups.remove_later(tx, &key, after)?;
        }
        if config.scores {
            if let Some(after) = removed_after.filter(|_| before.is_none()) {
                tables.scores.remove_later(tx, &remembered, after)?;
            }
            let entry = Some(Entry { member: Vec::new(), ..entry });
            tables.scores.put(tx, &remembered, Remembered { entry })?;
        }
        tx.require(config.durability);
        Ok(())
    }

    /// Removes the member's score.
    ///
    /// # Errors
    ///
    /// As for [`update`](Self::update).
    pub fn remove(&self, tx: &mut Tx, member: &K) -> Result<(), Error> {
        let (member, key) = self.member(tx, member)?;
        let Shared { config, tables, .. } = &*self.shared;
        let is_kept = tables.groups.get(tx, &key)?.is_some_and(|group| group.get(&member).is_some());
        if let Some(group) = tables.groups.get_mut(tx, &key)?.filter(|_| is_kept) {
            group.remove(&member);
        }
        if config.scores {
            tables.scores.remove(tx, &self.remembered(&member))?;
        }
        tx.require(config.durability);
        Ok(())
    }

    /// Returns the member's score as this transaction sees it. With the `scores` setting, every member's
    /// score is known.
    ///
    /// # Errors
    ///
    /// As for [`update`](Self::update).
    pub fn score(&self, tx: &mut Tx, member: &K) -> Result<Scored, Error> {
        let (member, key) = self.member(tx, member)?;
        let Shared { config, tables, .. } = &*self.shared;
        tx.raise_durability(config.durability);

        if config.scores {
            let remembered = tables.scores.get(tx, &self.remembered(&member))?;
            let entry = remembered.as_ref().and_then(|remembered| remembered.entry.as_ref());
            return Ok(entry.map_or(Scored::None, |entry| Scored::Is(entry.into())));
        }
        let Some(group) = tables.groups.get(tx, &key)? else { return Ok(Scored::None) };
        Ok(match group.get(&member) {
            Some(entry) => Scored::Is(entry.into()),
            None if group.floor.is_some() => Scored::Beyond,
            None => Scored::None,
        })
    }

    /// The member as bytes, and its group's key.
    fn member(&self, tx: &mut Tx, member: &K) -> Result<(Vec<u8>, GroupKey), Error> {
        self.shared.groups.check(tx)?;
        let bytes = bytes(member);
        if bytes.len() > MEMBER_BYTES_MAX {
            return Err(tx.refuse(unfit("a member key must be at most 256 bytes")));
        }
        let group = self.shared.groups.of(base::hash::bytes(&bytes));
        Ok((bytes, self.key(group)))
    }

    pub(super) fn key(&self, group: u32) -> GroupKey {
        (self.shared.name.clone(), (*self.period).to_owned(), self.shared.groups.count(), group)
    }

    fn remembered(&self, member: &[u8]) -> (String, String, Vec<u8>) {
        (self.shared.name.clone(), (*self.period).to_owned(), member.to_vec())
    }
}

pub(super) fn bytes(member: &impl Key) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(16);
    member.encode(&mut bytes);
    bytes
}

fn unfit(what: &'static str) -> Error {
    Error::Unfit { table: TABLE, what }
}
