//! The cached top of a board against a sorted list, while two providers change it.

use std::collections::BTreeMap;
use std::time::Duration;

use linkstead::crates::tables::operator::{RecordOperation, RecordRequest};
use linkstead::prelude::*;
use linkstead::testing::{Result, eventually, simulated};
use linkstead_kit::Kit;
use linkstead_kit::leaderboards::{Board, Scoring};
use linkstead_kit::messages::Paging;
use servers::Rng;

use crate::leaderboards::{BOARD, League, around, board};

/// More than the 110 that the cache takes.
const PLAYERS: u64 = 150;
const SCORE_ROWS: u32 = 0xF100_00A1;

async fn start() -> Result<League> {
    let league =
        League::start(|| Kit::new().leaderboards([Board::new(BOARD).scoring(Scoring::Latest)])).await?;
    league.submit_all(0, 0..PLAYERS as i64).await;
    Ok(league)
}

fn rows_read(league: &League) -> u64 {
    let all = league.cluster.rows_read().into_iter().flatten();
    all.filter(|(table, _)| table.0 == SCORE_ROWS).map(|(_, rows)| rows).sum()
}

/// The changes fill several rounds, and move players across the threshold in both directions.
#[simulated]
async fn read_sees_every_earlier_score() -> Result {
    let league = start().await?;
    let mut points: BTreeMap<_, _> =
        (0..PLAYERS).map(|number| (format!("p{number}"), number as i64)).collect();
    let mut random = Rng::new(3);
    let mut reads_without_scan = 0;
    for step in 0..200 {
        let player = format!("p{}", random.below(PLAYERS));
        // No two scores are equal.
        let score = (random.below(400) as i64 - 100) * 1_000 + 500 + step;
        league.host(random.below(2) as usize).submit(&player, score).await?;
        points.insert(player.clone(), score);
        let mut expected: Vec<_> = points.iter().map(|(player, points)| (*points, player.clone())).collect();
        expected.sort_by(|one, other| other.cmp(one));

        let before = rows_read(&league);
        let boards = league.host(random.below(2) as usize).boards;
        let top = boards.top(None, &board().with_page(Paging::default().with_count(20))).await?;
        reads_without_scan += u32::from(rows_read(&league) == before);
        let near = boards.around(&Account::new(&player)?, &around(2)).await?;

        let own = expected.iter().position(|(_, other)| *other == player).unwrap();
        for (found, range) in [(top, 0..20), (near, own.saturating_sub(2)..expected.len().min(own + 3))] {
            let listed: Vec<_> = found.entries.iter().map(|it| (it.points, it.account.clone())).collect();
            assert_eq!(listed, expected[range.clone()], "step {step}");
            // Further down, a rank may come from counts that are a second old.
            assert!(range.start > 7 || found.entries[0].rank == range.start as u64 + 1, "{found:?}");
        }
        // Sleep: virtual time, in which a full round can be followed by the next.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(reads_without_scan > 150, "{reads_without_scan}");
    Ok(())
}

#[simulated]
async fn erased_player_leaves_the_record_of_the_top() -> Result {
    let league = start().await?;
    let host = league.host(0);
    host.boards.top(None, &board()).await?;
    for score in [1_000, -1_000] {
        host.submit("forgettable", score).await?;
    }

    let erased = Account::new("forgettable")?;
    let round_names_player = async || {
        let request = RecordRequest::new(RecordOperation::Scan, "kit_score_top");
        Ok::<_, linkstead::testing::Failure>(
            format!("{:?}", host.db.operate(&request).await?).contains("forgettable"),
        )
    };
    assert!(round_names_player().await?);
    host.db.transact(|tx| host.privacy.erase_now(tx, &erased)).await?;
    eventually("the player is gone", async || Ok(!round_names_player().await?)).await
}
