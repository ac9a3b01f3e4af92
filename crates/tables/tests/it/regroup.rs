//! Another number of groups, at a storage that nobody uses; and what is left when whoever makes it is stopped.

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

/// A storage whose user dies at one of its writes: before it is made, or after.
#[derive(Debug)]
struct Dying {
    over: Arc<dyn Backend>,
    /// Writes that are made.
    left: AtomicUsize,
    after: bool,
}

impl Dying {
    /// `call` is made only if it is to be: what it begins goes on whoever waits for it.
    fn judge<'a, T: Send + 'a>(&'a self, call: impl FnOnce() -> Answer<'a, T> + Send + 'a) -> Answer<'a, T> {
        let dead = || Err(BackendError::Storage(StoreError::Failed("dead".into())));
        let left = self
            .left
            .fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1))
            .unwrap_or(0);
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
        self.judge(|| self.over.apply(batch))
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.judge(move || self.over.register(before, schema))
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

/// Many members in a storage that nobody uses any more.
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

/// What a provider with so many groups shows.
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

/// Also when it goes back, and when an arbiter that was restarted has shut out everybody of before.
/// Holds: Z-45.
#[tokio::test]
async fn everybody_is_there_in_another_number_of_groups() {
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
    // What is to be removed later still is: each group of the period, once.
    let week = rows(&backend, GROUPS).await / 2;
    for table in REMOVALS {
        assert_eq!(rows(&backend, table).await, week);
    }
}

/// Wherever it is stopped, one number of groups is there with everything, and it is done by being run again.
/// Holds: Z-45.
#[tokio::test]
async fn who_is_stopped_leaves_the_old_number_or_the_new_one() {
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
async fn what_is_not_there_can_not_be_divided() {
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
    // What is only counted, as a module's requests are, has nothing to be moved.
    let db = alone(&backend, 2);
    db.groups("Guild", 16).unwrap().agreed().await.unwrap();
    db.stop().await;
    let done = regroup(&*backend, "Guild", 32).await.unwrap();
    assert_eq!((done.before, done.after, done.periods), (16, 32, 0));
    alone(&backend, 3).groups("Guild", 32).unwrap().agreed().await.unwrap();
}
