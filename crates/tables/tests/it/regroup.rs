//! Offline regrouping, including interrupted runs.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Epoch, Fence};
use bytes::Bytes;
use store::StoreError;
use tables::backend::{Answer, Applied, BackendError, Batch, Over};
use tables::rank::regroup::{RegroupError, Regrouped, regroup};
use tables::rank::{Leaderboard, LeaderboardConfig};
use tables::schema::stored;
use tables::{Backend, Db, Error, TableId};

use crate::world::{alone, backend};

const GROUPS: TableId = TableId(0xF000_0011);
const REMOVALS: [TableId; 2] = [TableId(0xF000_0003), TableId(0xF000_0004)];

/// A storage whose client dies just before or after one write.
#[derive(Debug)]
struct Dying {
    over: Arc<dyn Backend>,
    /// Writes that are made.
    left: AtomicUsize,
    after: bool,
}

impl Dying {
    /// Calls `call` only if the write should happen, since a started write proceeds even if its future is
    /// dropped.
    fn inject<'a, T: Send + 'a>(&'a self, call: impl FnOnce() -> Answer<'a, T> + Send + 'a) -> Answer<'a, T> {
        let dead = || Err(BackendError::Storage(StoreError::Failed("dead".into())));
        let left =
            self.left.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).unwrap_or(0);
        let after = self.after && left == 1;
        Box::pin(async move {
            match left {
                0 => dead(),
                _ if after => call().await.and_then(|_| dead()),
                _ => call().await,
            }
        })
    }
}

impl Over for Dying {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn name(&self) -> &'static str {
        "dying"
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.inject(|| self.over.apply(batch))
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.inject(move || self.over.register(before, schema))
    }
}

fn config(groups: u32) -> LeaderboardConfig {
    let period_kept = Some(Duration::from_secs(1_000_000));
    LeaderboardConfig { groups, size: 20, cache: Duration::ZERO, period_kept, ..LeaderboardConfig::default() }
}

fn boards(db: &Db, groups: u32) -> [Leaderboard<u64>; 2] {
    let board = db.leaderboard("arena", config(groups)).unwrap();
    let week = board.period("week-1").unwrap();
    [board, week]
}

/// An offline storage with many members.
async fn played(groups: u32) -> Arc<dyn Backend> {
    let backend = backend();
    let db = alone(&backend, 1);
    for board in boards(&db, groups) {
        for members in (0..200).collect::<Vec<u64>>().chunks(20) {
            let update = |tx: &mut _| {
                members
                    .iter()
                    .try_for_each(|member| board.update(tx, member, i64::try_from(member * 7 % 200).unwrap()))
            };
            db.run(update).await.unwrap();
        }
    }
    db.stop().await;
    backend
}

/// The lists that a provider with this group count shows.
async fn shown(backend: &Arc<dyn Backend>, epoch: u64, groups: u32) -> Result<Vec<Vec<(u64, i64)>>, Error> {
    let db = alone(backend, epoch);
    let mut all = Vec::new();
    for board in boards(&db, groups) {
        db.registered().await?;
        let top = board.top(20).await?;
        assert_eq!(top.certain, 20);
        all.push(top.entries.iter().map(|one| (one.member, one.score.points)).collect());
    }
    db.stop().await;
    Ok(all)
}

async fn rows(backend: &Arc<dyn Backend>, table: TableId) -> usize {
    backend.scan(table, Bound::Unbounded, 10_000).await.unwrap().len()
}

async fn count(backend: &Arc<dyn Backend>) -> u32 {
    stored::read(&backend.schema().await.unwrap().1).unwrap().groups["arena"]
}

/// Also covers shrinking, and a global fence raised by a global-cache restart.
/// Holds: Z-45.
#[tokio::test]
async fn regroup_preserves_the_ranking() {
    let backend = played(8).await;
    let list = shown(&backend, 2, 8).await.unwrap();
    for (epoch, (from, to)) in (3..).step_by(2).zip([(8, 12), (12, 1), (1, 128)]) {
        backend.raise_fence(None, Fence::new(Epoch(epoch), 0)).await.unwrap();
        let done = regroup(&*backend, "arena", to).await.unwrap();
        assert_eq!((done.before, done.after, done.periods, done.leftovers), (from, to, 2, 0));
        let kept = if from == 8 { 400 } else { 100 };
        assert!(done.members >= kept, "{done:?}");
        assert_eq!(shown(&backend, epoch + 1, to).await.unwrap(), list);
        assert!(shown(&backend, epoch + 1, from).await.is_err());
    }
    // Each group of the period still has exactly one scheduled removal.
    let week = rows(&backend, GROUPS).await / 2;
    for table in REMOVALS {
        assert_eq!(rows(&backend, table).await, week);
    }
}

/// Wherever it is stopped, one number of groups is there with everything, and it is done by being run again.
/// Holds: Z-45.
#[tokio::test]
async fn interrupted_regroup_leaves_old_or_new_count() {
    let (mut done, mut writes) = (false, 0);
    let mut seen = [0, 0];
    while !done {
        for after in [false, true] {
            let backend = played(3).await;
            let list = shown(&backend, 2, 3).await.unwrap();
            let left = AtomicUsize::new(writes + usize::from(after));
            let dying = Dying { over: backend.clone(), left, after };
            let stopped = regroup(&dying, "arena", 5).await;
            done = stopped.is_ok();
            let now = count(&backend).await;
            assert!(now == 3 || now == 5, "{now}");
            assert!(!done || now == 5);
            seen[usize::from(now == 5)] += 1;
            assert_eq!(shown(&backend, 3, now).await.unwrap(), list, "after {writes} writes, {after}");
            regroup(&*backend, "arena", 5).await.unwrap();
            assert_eq!(shown(&backend, 4, 5).await.unwrap(), list);
            // Nothing of the old ones is left.
            assert_eq!(rows(&backend, GROUPS).await, 10);
            for table in REMOVALS {
                assert_eq!(rows(&backend, table).await, 5);
            }
        }
        writes += 1;
    }
    assert!(seen[0] > 2 && seen[1] > 2, "{seen:?}");
}

#[tokio::test]
async fn unknown_name_or_invalid_count_is_rejected() {
    let backend = played(3).await;
    let unknown = regroup(&*backend, "Arena", 5).await.unwrap_err();
    assert_eq!(unknown.to_string(), "nothing called `Arena` is divided into groups here; there are arena");
    let none = regroup(&*backend, "arena", 0).await.unwrap_err();
    assert!(matches!(none, RegroupError::Count { .. }), "{none}");
    let same = regroup(&*backend, "arena", 3).await.unwrap();
    assert_eq!(
        same,
        Regrouped { before: 3, after: 3, periods: 2, members: same.members, ..Regrouped::default() }
    );
    // A partitioning without records, such as a module's, only changes its count.
    let db = alone(&backend, 2);
    db.groups("Guild", 16).unwrap().agreed().await.unwrap();
    db.stop().await;
    let done = regroup(&*backend, "Guild", 32).await.unwrap();
    assert_eq!((done.before, done.after, done.periods), (16, 32, 0));
    alone(&backend, 3).groups("Guild", 32).unwrap().agreed().await.unwrap();
}
