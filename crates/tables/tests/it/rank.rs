//! Leaderboards: merging, contention between groups, and group counts.

use std::time::Duration;

use servers::paused;
use tables::rank::{Leaderboard, LeaderboardConfig, Rank, Score, Scored};
use tables::tx::{Attempt, End};
use tables::{Db, Error, OpenError, Options};

use crate::world::{alone, backend, pair, pair_at};

/// Disables list caching.
const FRESH: LeaderboardConfig = LeaderboardConfig {
    groups: 8,
    size: 3,
    keep: 2.0,
    cache: Duration::ZERO,
    ascending: false,
    scores: false,
    period_kept: None,
    durability: tables::Durability::Grouped,
};

async fn set(db: &Db, board: &Leaderboard<u64>, member: u64, points: i64) {
    db.run(|tx| board.update(tx, &member, points)).await.unwrap();
}

async fn shown(board: &Leaderboard<u64>) -> Vec<(u64, i64)> {
    let top = board.top(10).await.unwrap();
    top.entries.iter().map(|standing| (standing.member, standing.score.points)).collect()
}

/// Two members of different groups.
fn apart(board: &Leaderboard<u64>) -> (u64, u64) {
    let group = |member: u64| board.groups().of(board.hash(&member));
    let other = (2..).find(|member| group(*member) != group(1)).unwrap();
    (1, other)
}

/// Each provider shows the scores written by both.
/// Holds: Z-44.
#[tokio::test]
async fn scores_of_two_providers_are_one_list() {
    let (one, other) = pair(&backend());
    let config = LeaderboardConfig { keep: 10.0, ..FRESH };
    let boards = [one.leaderboard("arena", config).unwrap(), other.leaderboard("arena", config).unwrap()];
    for member in 0..40 {
        let (db, board) = if member % 2 == 0 { (&one, &boards[0]) } else { (&other, &boards[1]) };
        set(db, board, member, i64::try_from(member * 7 % 40).unwrap()).await;
    }
    for board in &boards {
        assert_eq!(shown(board).await, [(17, 39), (34, 38), (11, 37)]);
        assert_eq!(board.rank_of(&34).await.unwrap(), Rank::At(2, Score::from(38)));
        assert_eq!(board.rank_of(&41).await.unwrap(), Rank::Nowhere);
        assert_eq!(board.top(2).await.unwrap().certain, 2);
    }
    one.run(|tx| boards[0].remove(tx, &17)).await.unwrap();
    set(&one, &boards[0], 34, 1).await;
    assert_eq!(shown(&boards[1]).await, [(11, 37), (28, 36), (5, 35)]);
}

/// Interleaved updates conflict only within one group.
/// Holds: Z-46.
#[test]
fn different_groups_do_not_conflict() {
    paused(async {
        let db = alone(&backend(), 1);
        let board = db.leaderboard("arena", FRESH).unwrap();
        let (here, there) = apart(&board);
        for member in [here, there] {
            set(&db, &board, member, 1).await;
        }
        for (other, conflict) in [(there, false), (here, true)] {
            let (mut first, mut second) = (db.attempt(Options::default()), db.attempt(Options::default()));
            let (mut one, mut two) = (first.begin(), second.begin());
            board.update(&mut one, &here, 2).unwrap();
            board.update(&mut two, &other, 3).unwrap();
            assert!(matches!(second.end(two, true).await, Some(End::Over(_))));
            assert_eq!(first.end(one, true).await.is_none(), conflict);
        }
    });
}

/// Total time for 512 updates, each with 1 ms of simulated I/O between its reads and its commit.
async fn took(groups: u32) -> Duration {
    let db = alone(&backend(), 1);
    let config = LeaderboardConfig { groups, ..FRESH };
    let board = db.leaderboard("arena", config).unwrap();
    // Warm the cache, so that only the simulated I/O takes time.
    for member in 0..512 {
        set(&db, &board, member, 1).await;
    }
    let began = tokio::time::Instant::now();
    let update = async |member: u64| {
        let mut attempt: Attempt = db.attempt(Options::default());
        loop {
            let turn = attempt.turn().await.unwrap();
            let mut tx = attempt.begin();
            let updated = board.update(&mut tx, &member, 2);
            // Sleep: it is the simulated I/O; the time is simulated too.
            tokio::time::sleep(Duration::from_millis(1)).await;
            let ended = attempt.end(tx, updated.is_ok()).await;
            drop(turn);
            match ended {
                None => {}
                Some(End::Over(_)) => return,
                Some(End::Failed(error)) => panic!("{error}"),
            }
        }
    };
    futures_util::future::join_all((0..512).map(update)).await;
    began.elapsed()
}

/// Holds: Z-46.
#[test]
fn more_groups_reduce_contention() {
    paused(async {
        let (one, many) = (took(1).await, took(128).await);
        assert!(one >= many * 8, "{one:?} in one group, {many:?} in 128");
    });
}

#[test]
fn list_is_cached_and_shared() {
    paused(async {
        let db = alone(&backend(), 1);
        let config = LeaderboardConfig { cache: Duration::from_secs(3_600), ..FRESH };
        let board = db.leaderboard("arena", config).unwrap();
        set(&db, &board, 1, 10).await;
        let first = futures_util::future::join_all((0..20).map(|_| shown(&board))).await;
        set(&db, &board, 2, 20).await;
        assert!(first.iter().all(|list| *list == [(1, 10)]));
        assert_eq!(shown(&board).await, [(1, 10)], "it is not that old yet");
        assert_eq!(
            shown(&board.clone().period("total").unwrap()).await,
            [(1, 10)],
            "the same list by another handle"
        );
        assert_eq!(shown(&db.leaderboard("arena", FRESH).unwrap()).await, [(2, 20), (1, 10)]);
    });
}

#[test]
fn scores_setting_remembers_dropped_members() {
    paused(async {
        let db = alone(&backend(), 1);
        let plain = LeaderboardConfig { groups: 1, size: 2, keep: 1.0, ..FRESH };
        let boards = [
            db.leaderboard("plain", plain).unwrap(),
            db.leaderboard("all", LeaderboardConfig { scores: true, ..plain }).unwrap(),
        ];
        for board in &boards {
            for (member, points) in [(1, 10), (2, 30), (3, 20)] {
                set(&db, board, member, points).await;
            }
        }
        let mut known = Vec::new();
        for board in &boards {
            known.push(
                db.run(|tx| Ok::<_, Error>((board.score(tx, &1)?, board.score(tx, &9)?))).await.unwrap(),
            );
            assert_eq!(board.rank_of(&1).await.unwrap(), Rank::Beyond);
        }
        assert_eq!(known[0], (Scored::Beyond, Scored::Beyond));
        assert_eq!(known[1], (Scored::Is(Score::from(10)), Scored::None));
        db.run(|tx| boards[1].remove(tx, &1)).await.unwrap();
        assert_eq!(db.run(|tx| boards[1].score(tx, &1)).await.unwrap(), Scored::None);
    });
}

/// The latest `extra` is stored, and an unchanged score keeps its timestamp.
#[tokio::test]
async fn extras_and_orders() {
    let db = alone(&backend(), 1);
    let board = db.leaderboard("laps", LeaderboardConfig { ascending: true, ..FRESH }).unwrap();
    let score = |points, extra: &str| Score { extra: extra.into(), ..Score::from(points) };
    for (member, points, extra) in [(1, 70, "red"), (2, 60, "blue"), (1, 70, "green"), (3, 70, "grey")] {
        db.run(|tx| board.update(tx, &member, score(points, extra))).await.unwrap();
    }
    let top = board.top(3).await.unwrap();
    let all: Vec<_> = top.entries.iter().map(|one| (one.member, one.score.clone())).collect();
    assert_eq!(all, [(2, score(60, "blue")), (1, score(70, "green")), (3, score(70, "grey"))]);
    let long = db.run(|tx| board.update(tx, &1, score(1, &"x".repeat(257)))).await;
    assert!(matches!(long, Err(Error::Unfit { .. })), "{long:?}");
    // The opposite order would rank only the members retained for this one.
    let turned = db.leaderboard("laps", FRESH).unwrap();
    let refused = db.run(|tx| turned.update(tx, &1, 5)).await;
    assert!(matches!(refused, Err(Error::Unfit { .. })), "{refused:?}");
}

#[test]
fn periods_are_independent() {
    paused(async {
        let db = alone(&backend(), 1);
        let board = db.leaderboard("arena", FRESH).unwrap();
        let (day, week) = (board.period("day-7").unwrap(), board.period("week-1").unwrap());
        for (board, points) in [(&board, 1), (&day, 2), (&week, 3)] {
            set(&db, board, 1, points).await;
        }
        assert_eq!((shown(&board).await, shown(&day).await), (vec![(1, 1)], vec![(1, 2)]));
        assert!(board.period("").is_err() && board.period(&"x".repeat(65)).is_err());
    });
}

/// A provider with another count is rejected and does not affect the stored scores.
///
/// Holds: Z-45, BI-112.
#[test]
fn another_number_of_groups_is_refused() {
    paused(async {
        let backend = backend();
        let first = alone(&backend, 1);
        let board = first.leaderboard("arena", FRESH).unwrap();
        first.registered().await.unwrap();
        set(&first, &board, 1, 10).await;
        first.stop().await;
        let second = alone(&backend, 2);
        let other = second.leaderboard::<u64>("arena", LeaderboardConfig { groups: 16, ..FRESH }).unwrap();
        let words = "`arena` is registered with 8 groups but declared with 16; restore 8, or stop every provider and \
             run `linkstead regroup --store PLACE --name arena --groups 16`";
        let refused = Error::Schema(words.to_owned());
        assert_eq!(second.registered().await, Err(refused.clone()));
        assert_eq!(second.run(|tx| other.update(tx, &1, 99)).await, Err(refused.clone()));
        assert_eq!(other.top(1).await.unwrap_err(), refused);
        assert_eq!(other.groups().agreed().await, Err(refused));
        // A provider with the right count is unaffected.
        let third = alone(&backend, 3);
        let board = third.leaderboard("arena", FRESH).unwrap();
        third.registered().await.unwrap();
        assert_eq!(shown(&board).await, [(1, 10)]);
    });
}

/// Holds: Z-45.
#[tokio::test]
async fn of_two_first_counts_one_is_taken() {
    for epoch in 1..20 {
        let backend = backend();
        let (one, other) = pair_at(&backend, epoch);
        let groups = [one.groups("Guild", 8).unwrap(), other.groups("Guild", 9).unwrap()];
        let agreed = [groups[0].agreed().await, groups[1].agreed().await];
        assert_eq!(agreed.iter().filter(|agreed| agreed.is_ok()).count(), 1, "{agreed:?}");
    }
}

#[test]
fn invalid_config_is_rejected_on_open() {
    paused(async {
        let db = alone(&backend(), 1);
        let configs = [
            LeaderboardConfig { groups: 0, ..FRESH },
            LeaderboardConfig { groups: 4_097, ..FRESH },
            LeaderboardConfig { size: 0, ..FRESH },
            LeaderboardConfig { keep: 0.5, ..FRESH },
            LeaderboardConfig { keep: f64::NAN, ..FRESH },
            LeaderboardConfig { size: 1_000, keep: 1.6, ..FRESH },
        ];
        for config in configs {
            assert!(db.leaderboard::<u64>("arena", config).is_err(), "{config:?}");
        }
        db.leaderboard::<u64>("arena", FRESH).unwrap();
        let twice = db.groups("arena", 9);
        assert!(matches!(twice, Err(OpenError::Groups { .. })), "{twice:?}");
    });
}

/// The largest possible group fits the record size limit.
#[test]
fn largest_group_fits_in_a_record() {
    paused(async {
        let db = alone(&backend(), 1);
        let config = LeaderboardConfig { groups: 1, size: 1_500, keep: 1.0, ..FRESH };
        let board = db.leaderboard::<[u8; 256]>("arena", config).unwrap();
        let score = Score { points: i64::MIN, tie: i64::MIN, extra: vec![1; 256] };
        db.run(|tx| {
            for number in 0..1_501u16 {
                let mut member = [7; 256];
                member[..2].copy_from_slice(&number.to_be_bytes());
                board.update(tx, &member, score.clone())?;
            }
            Ok::<_, Error>(())
        })
        .await
        .unwrap();
        assert_eq!(board.top(2_000).await.unwrap().entries.len(), 1_500);
    });
}
