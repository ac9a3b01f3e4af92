//! Schedules, fees, brackets, retention, and payouts beside crashes.

mod bans;

use std::time::{Duration, UNIX_EPOCH};

use linkstead::prelude::{Account, DbExt};
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};
use linkstead_kit::Kit;
use linkstead_kit::economy::{Holder, LedgerError};
use linkstead_kit::leaderboards::{Board, BoardRequests, Submitted};
use linkstead_kit::mail::{Draft, MailRequests};
use linkstead_kit::messages::*;
use linkstead_kit::seasons::*;
use serde_json::{Value, json};

use crate::leaderboards::{BOARD, Host, League, board, summary, top};
use crate::world::{DAY, account, empty, refused};

const HOUR: Duration = Duration::from_secs(3_600);
const HOUR_MS: u64 = 3_600_000;
/// Midnight before Monday, 22 March 2100, in Berlin. Daylight saving time begins in that week.
const MONDAY_MS: u64 = 4_109_353_200_000;
/// Makes the prizes that were just issued due.
const RETRY: Duration = Duration::from_secs(6);

fn weekly() -> Season {
    Season::starting("0 0 * * MON", "Europe/Berlin")
}

fn reward(last_rank: u64) -> SeasonReward {
    SeasonReward::new(last_rank, "Rank {rank}").attach("gems", 7)
}

async fn start(season: Season) -> Result<League> {
    let league = League::start(move || Kit::new().seasons(Board::new(BOARD), season.clone())).await?;
    let monday = UNIX_EPOCH + Duration::from_millis(MONDAY_MS) + HOUR;
    league.cluster.advance(monday.duration_since(league.cluster.now())?).await?;
    Ok(league)
}

async fn latest(player: &Player) -> Result<SeasonInfo> {
    Ok(player.request(SeasonRequests::LATEST, BoardName::default().with_board(BOARD)).await?)
}

/// Describes the oldest stored season.
async fn status(league: &League) -> Result<Value> {
    Ok(league.call("seasons", json!({})).await?["seasons"]
        .as_array()
        .unwrap()
        .last()
        .cloned()
        .unwrap_or_default())
}

async fn finish_payout(league: &League) -> Result {
    eventually("the season is paid", async || {
        let is_done = status(league).await?["state"] == "done";
        league.cluster.advance(RETRY).await?;
        Ok(is_done)
    })
    .await
}

/// Returns the subjects in the inboxes of `p0`, `p1` and so on.
async fn subjects(league: &League, players: usize) -> Result<Vec<String>> {
    let Host { db, mail, .. } = league.host(0);
    let mut subjects = Vec::new();
    for number in 0..players {
        let player = Account::new(&format!("p{number}"))?;
        let letters = db.transact(|tx| mail.inbox(tx, &player, &empty())).await?.letters;
        subjects.push(letters.into_iter().map(|letter| letter.subject).collect::<Vec<_>>().join(", "));
    }
    Ok(subjects)
}

#[simulated]
async fn season_follows_its_zone_and_starts_empty() -> Result {
    let league = start(weekly()).await?;
    league.submit_all(0, [9]).await;
    let player = league.cluster.player("p0").await?;
    let first = latest(&player).await?;
    assert_eq!((first.season, first.ends_ms, first.is_open), (MONDAY_MS, MONDAY_MS + 167 * HOUR_MS, true));
    league.cluster.advance(166 * HOUR).await?;
    let second = latest(&player).await?;
    assert_eq!((second.previous, second.season, second.has_joined), (MONDAY_MS, first.next, false));
    league.submit_all(1, [2]).await;
    assert_eq!(top(&player).await?, "1. p0 2");
    assert_eq!(
        summary(&player.request(BoardRequests::TOP, board().with_season(MONDAY_MS)).await?),
        "1. p0 9"
    );
    Ok(())
}

/// On Sunday, the clocks go from 02:00 to 03:00. Each of these seasons starts at that moment.
#[simulated]
async fn skipped_season_has_its_usual_length() -> Result {
    for (starts, ends, minutes) in [
        ("0 2 * * *", "0 3 * * *", 60),
        ("15 2 * * SUN", "45 2 * * SUN", 30),
        ("0 0 2 28 3 * 2100", "0 0 3 28 3 * 2100", 60),
        ("0 2 * * *", "30 3 * * *", 30),
        ("0 2 * * *", "0 2 * * *", 23 * 60),
        ("0 3 * * *", "0 2 * * *", 23 * 60),
    ] {
        let league = start(Season::starting(starts, "Europe/Berlin").ending(ends)).await?;
        league.cluster.advance(145 * HOUR + Duration::from_secs(60)).await?;
        let info = latest(&league.cluster.player("p0").await?).await?;
        assert_eq!(info.season, MONDAY_MS + 146 * HOUR_MS);
        assert_eq!(info.ends_ms - info.season, minutes * 60_000, "{starts} to {ends}");
    }
    Ok(())
}

#[simulated]
async fn single_tournament_is_open_only_in_its_time() -> Result {
    let league = start(Season::starting("0 0 0 23 3 * 2100", "Europe/Berlin").ending("0 20 * * *")).await?;
    for expected in [Submitted::Closed, Submitted::Points(1), Submitted::Closed] {
        assert_eq!(league.host(0).submit("p0", 1).await?, expected);
        league.cluster.advance(DAY).await?;
    }
    let season = latest(&league.cluster.player("p0").await?).await?;
    assert_eq!((season.ends_ms, season.next), (MONDAY_MS + 44 * HOUR_MS, 0));
    Ok(())
}

#[simulated]
async fn fee_is_paid_once_and_as_seen() -> Result {
    let league = start(weekly().fee("gems", 10)).await?;
    let host = league.host(0);
    let player = league.cluster.player("p0").await?;
    let free = JoinSeason::default().with_board(BOARD).with_season(MONDAY_MS);
    let paid = free.clone().with_fee(Goods::new("gems", 10));
    let join = |request| player.request(SeasonRequests::JOIN, request);
    refused(join(paid.clone()).await, LedgerError::InsufficientFunds);
    host.db.transact(|tx| host.ledger.grant(tx, "quests", &account(&player), Goods::new("gems", 25))).await?;
    refused(join(free).await, SeasonError::FeeChanged);
    refused(join(paid.clone().with_season(1)).await, SeasonError::NotOpen);
    assert_eq!(host.submit("p0", 1).await?, Submitted::NotJoined);
    tokio::try_join!(join(paid.clone()), join(paid))?;
    assert_eq!(host.submit("p0", 1).await?, Submitted::Points(1));
    assert_eq!(
        host.db.transact(|tx| host.ledger.balance(tx, &Holder::player(&account(&player)), "gems")).await?,
        15
    );
    Ok(())
}

/// `p6` joins without a score, and `p5` is removed during the review.
#[simulated]
async fn each_bracket_has_its_ranks_and_rewards() -> Result {
    let league =
        start(weekly().brackets(3).review(DAY).reward(SeasonReward::new(1, "Gold")).reward(reward(2)))
            .await?;
    for number in 0..7 {
        let player = league.cluster.player(&format!("p{number}")).await?;
        let request = JoinSeason::default().with_board(BOARD).with_season(MONDAY_MS);
        assert_eq!(player.request(SeasonRequests::JOIN, request).await?.bracket, number / 3 + 1);
    }
    league.submit_all(0, 0..6).await;
    assert_eq!(top(&league.cluster.player("p4").await?).await?, "1. p5 5, 2. p4 4, 3. p3 3");
    league.cluster.advance(7 * DAY).await?;
    assert_eq!(status(&league).await?["state"], "in_review");
    league.call("remove", json!({ "account": "p5", "season": MONDAY_MS })).await?;
    league.cluster.advance(DAY).await?;
    finish_payout(&league).await?;
    assert_eq!(subjects(&league, 7).await?, ["", "Rank 2", "Gold", "Rank 2", "Gold", "", ""]);
    Ok(())
}

/// Whenever the payout has moved on, both providers die with commits that are not yet written.
#[tokio::test]
async fn rewards_arrive_once_despite_crashes() -> Result {
    const PLAYERS: usize = 140;
    let mut league = start(weekly().reward(reward(u64::MAX))).await?;
    league.submit_all(0, (0..PLAYERS as i64).rev()).await;
    let mut issued = 0;
    let mut interruptions = Vec::new();
    for delay in [7 * DAY, RETRY] {
        // With the database paused, this does not wait for the timers.
        league.cluster.pause_database();
        league.cluster.advance(delay).await?;
        league.cluster.resume_database();
        let before = issued;
        let progress = async {
            while issued == before && issued < PLAYERS as u64 {
                issued = status(&league).await.unwrap()["prizes"].as_u64().unwrap();
            }
        };
        tokio::time::timeout(Duration::from_secs(30), progress).await?;
        league.cluster.pause_database();
        league.cluster.kill_provider(0).await?;
        league.cluster.kill_provider(1).await?;
        league.cluster.resume_database();
        league.cluster.restart_provider(0).await?;
        issued = status(&league).await?["prizes"].as_u64().unwrap();
        interruptions.push(issued);
        league.cluster.restart_provider(1).await?;
    }
    println!("prizes issued at each crash: {interruptions:?}");
    finish_payout(&league).await?;
    assert_eq!(
        subjects(&league, PLAYERS).await?,
        Vec::from_iter((1..=PLAYERS).map(|rank| format!("Rank {rank}")))
    );
    Ok(())
}

#[simulated]
async fn full_inbox_delays_only_its_own_reward() -> Result {
    let league = start(weekly().reward(reward(2))).await?;
    league.submit_all(0, [2, 1]).await;
    let Host { db, mail, .. } = league.host(0);
    let player = league.cluster.player("p0").await?;
    let gift = || db.transact(|tx| mail.send(tx, &[account(&player)], &Draft::new("Gift").attach("gems", 1)));
    let (letter, _) = tokio::try_join!(gift(), gift())?;
    league.cluster.advance(7 * DAY).await?;
    finish_payout(&league).await?;
    assert_eq!(subjects(&league, 2).await?, ["Gift, Gift", "Rank 2"]);
    player.request(MailRequests::CLAIM, LetterId::default().with_id(letter)).await?;
    eventually("the reward has arrived", async || {
        league.cluster.advance(HOUR).await?;
        Ok(subjects(&league, 2).await? == ["Rank 1, Gift", "Rank 2"])
    })
    .await?;
    let letters = player.request(MailRequests::INBOX, empty()).await?.letters;
    assert_eq!(letters[0].attachments, reward(2).attachments);
    Ok(())
}

#[simulated]
async fn expired_season_leaves_no_record() -> Result {
    let league = start(weekly()).await?;
    league.submit_all(0, 0..140).await;
    league.call("remove", json!({ "account": "p5" })).await?;
    league.cluster.advance(7 * DAY).await?;
    finish_payout(&league).await?;
    league.cluster.advance(29 * DAY).await?;
    assert_eq!(league.host(1).boards.top(None, &board().with_season(MONDAY_MS)).await?.total, 139);

    // The name within a key, and as a field. The stored choices keep it only as part of a longer name.
    let in_key = format!("{BOARD}\0\x01");
    let in_field = format!("{}{BOARD}", char::from(BOARD.len() as u8));
    assert!(league.cluster.storage_contains(&in_key)? && league.cluster.storage_contains(&in_field)?);

    eventually("the season is gone", async || {
        league.cluster.advance(DAY).await?;
        Ok(!league.cluster.storage_contains(&in_key)? && !league.cluster.storage_contains(&in_field)?)
    })
    .await
}

#[simulated]
async fn invalid_declaration_fails_the_start() {
    for (name, season, remedy) in [
        ("a b", weekly(), "ASCII letters"),
        ("other", weekly(), "declared twice"),
        (BOARD, Season::starting("0 0 * * *", "Berlin"), "not a time zone"),
        (BOARD, Season::starting("0 0 0 1 1 * 2100", "UTC"), "never ends"),
        (BOARD, weekly().brackets(0), "2 to 1,000"),
        (BOARD, weekly().fee("gems", 1), "needs the ledger"),
        (BOARD, weekly().reward(reward(3)).reward(reward(3)), "must increase"),
        (BOARD, weekly().reward(SeasonReward::new(1, "")), "letter for rank 1"),
    ] {
        let kit =
            move || Kit::new().leaderboards([Board::new("other")]).seasons(Board::new(name), season.clone());
        let started = Cluster::builder(move || linkstead::provider("game").with(kit())).start().await;
        let error = started.err().expect(remedy).to_string();
        assert!(error.contains(remedy), "{error}");
    }
}
