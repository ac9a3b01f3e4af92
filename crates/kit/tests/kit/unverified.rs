//! The scores, counters and energy that clients report, and the warnings about their rewards.

use std::time::{Duration, UNIX_EPOCH};

use linkstead::client::Error;
use linkstead::data::Schema;
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};
use linkstead_kit::energy::EnergyError;
use linkstead_kit::leaderboards::Board;
use linkstead_kit::messages::*;
use linkstead_kit::privacy::PrivacyRequests;
use linkstead_kit::quests::QuestRequests;
use linkstead_kit::seasons::Season;
use linkstead_kit::unverified::{Allowance, UnverifiedError, UnverifiedRequests};
use linkstead_kit::{Kit, KitError};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::world::{DAY, check_files, design, empty, refused};

const MINUTE: Duration = Duration::from_secs(60);

fn any() -> Allowance {
    Allowance::new(0..=100)
}

/// Starts two providers at noon in UTC.
async fn start(kit: impl Fn() -> Kit + Send + Sync + 'static) -> Result<(Cluster, TempDir)> {
    let directory = design(&[
        ("assets.csv", "id\ncoins"),
        ("energy.csv", "id,cap,interval\nstamina,10,30d\nmana,10,30d"),
        ("quests.csv", "id,counter,goal,reward\nfirst,stars,5,coins:9"),
    ])?;
    let path = directory.path().to_owned();
    let game = move || {
        let kit = kit().economy_from_tables().quests().loot().energy().segments();
        linkstead::provider("game").with(kit).data(&path, Schema::new())
    };
    let cluster = Cluster::builder(game).providers(2).start().await?;

    let time_of_day = cluster.now().duration_since(UNIX_EPOCH)?.as_secs() % DAY.as_secs();
    cluster.advance(DAY * 3 / 2 - Duration::from_secs(time_of_day)).await?;
    Ok((cluster, directory))
}

async fn score(player: &Player, board: &str, score: i64) -> Result<i64, Error> {
    let request = SubmitScore::default().with_board(board).with_score(score);
    Ok(player.request_once(UnverifiedRequests::SUBMIT_SCORE, request).await?.points)
}

pub async fn add(player: &Player, counter: &str, amount: u32) -> Result<u64, Error> {
    let request = AddToCounter::default().with_counter(counter).with_amount(amount);
    Ok(player.request_once(UnverifiedRequests::ADD_TO_COUNTER, request).await?.total)
}

async fn spend(player: &Player, id: &str, amount: u32) -> Result<u32, Error> {
    let request = SpendEnergy::default().with_id(id).with_amount(amount);
    Ok(player.request_once(UnverifiedRequests::SPEND_ENERGY, request).await?.amount)
}

#[simulated]
async fn only_allowed_reports_within_their_range_apply() -> Result {
    let (cluster, _files) = start(|| {
        let kit = Kit::new().client_score("best", Allowance::new(-5..=100));
        let kit = kit.client_counter("stars", Allowance::new(1..=3));
        let kit = kit.client_energy("stamina", any());
        kit.leaderboards([Board::new("best"), Board::new("ranked")])
    })
    .await?;
    let ann = cluster.player("ann").await?;

    assert_eq!([score(&ann, "best", -5).await?, score(&ann, "best", 100).await?], [-5, 100]);
    assert_eq!(score(&ann, "best", 7).await?, 100);
    refused(score(&ann, "best", 101).await, UnverifiedError::OutOfRange);
    refused(score(&ann, "best", -6).await, UnverifiedError::OutOfRange);
    refused(score(&ann, "ranked", 1).await, UnverifiedError::NotAllowed);
    refused(score(&ann, "stars", 1).await, UnverifiedError::NotAllowed);

    assert_eq!([add(&ann, "stars", 3).await?, add(&ann, "stars", 2).await?], [3, 5]);
    assert_eq!(ann.request(QuestRequests::LIST, empty()).await?.quests[0].progress, 5);
    refused(add(&ann, "stars", 0).await, UnverifiedError::OutOfRange);
    refused(add(&ann, "wins", 1).await, UnverifiedError::NotAllowed);

    assert_eq!(spend(&ann, "stamina", 6).await?, 4);
    refused(spend(&ann, "stamina", 6).await, EnergyError::NotEnoughEnergy);
    refused(spend(&ann, "mana", 1).await, UnverifiedError::NotAllowed);
    Ok(())
}

#[test]
fn kit_with_all_parts_lacks_the_module() -> Result {
    let has_module = |kit| -> Result<bool> {
        Ok(linkstead::provider("game").with(kit).types_ts()?.contains("DAILY_LIMIT_REACHED"))
    };
    assert!(!has_module(Kit::all())? && has_module(Kit::all().unverified())?);
    Ok(())
}

#[simulated]
async fn rates_count_accepted_requests_across_restarts() -> Result {
    let limited = || any().per_minute(2).per_day(3);
    let (mut cluster, _files) =
        start(move || Kit::new().client_counter("stars", limited()).client_energy("stamina", limited()))
            .await?;
    let ann = cluster.player("ann").await?;

    let numbered = AddToCounter::default().with_counter("stars").with_amount(1).with_request_id(1);
    for _ in 0..3 {
        assert_eq!(ann.request(UnverifiedRequests::ADD_TO_COUNTER, numbered.clone()).await?.total, 1);
        refused(spend(&ann, "stamina", 11).await, EnergyError::NotEnoughEnergy);
    }
    assert_eq!(add(&ann, "stars", 1).await?, 2);
    refused(add(&ann, "stars", 1).await, KitError::RateLimited);
    assert_eq!(spend(&ann, "stamina", 1).await?, 9);
    assert_eq!(add(&cluster.player("bob").await?, "stars", 1).await?, 1);

    cluster.advance(MINUTE).await?;
    assert_eq!(add(&ann, "stars", 1).await?, 3);
    cluster.kill_provider(cluster.provider_of(&ann).unwrap()).await?;
    cluster.restart_provider(0).await?;
    cluster.restart_provider(1).await?;
    cluster.advance(DAY / 2 - 10 * MINUTE).await?;
    let ann = cluster.player("ann").await?;
    refused(add(&ann, "stars", 1).await, UnverifiedError::DailyLimitReached);

    cluster.advance(10 * MINUTE).await?;
    assert_eq!(add(&ann, "stars", 1).await?, 4);
    Ok(())
}

#[simulated]
async fn ignored_score_names_its_cause() -> Result {
    let (cluster, _files) = start(|| {
        let daily = Season::starting("0 0 * * *", "UTC");
        let kit = Kit::new().leaderboards([Board::new("best")]);
        let kit = kit.seasons(Board::new("night"), daily.clone().ending("0 6 * * *"));
        let kit = kit.seasons(Board::new("cup"), daily.brackets(2));
        ["best", "night", "cup"].iter().fold(kit, |kit, board| kit.client_score(board, any()))
    })
    .await?;
    let ann = cluster.player("ann").await?;
    refused(score(&ann, "night", 1).await, UnverifiedError::SeasonClosed);
    refused(score(&ann, "cup", 1).await, UnverifiedError::SeasonNotJoined);

    score(&ann, "best", 1).await?;
    cluster.call_function("support.board.remove", json!({ "board": "best", "account": "ann" }))?.await?;
    refused(score(&ann, "best", 2).await, UnverifiedError::EntryRemoved);
    Ok(())
}

#[simulated]
async fn export_and_erasure_cover_the_counts() -> Result {
    let (cluster, _files) = start(|| Kit::new().client_counter("stars", any())).await?;
    let reports = async |player: &Player| -> Result<Value> {
        let export = player.request(PrivacyRequests::EXPORT_DATA, empty()).await?;
        Ok(serde_json::from_str::<Value>(&export.json)?["unverified"]["reports"].take())
    };
    let ann = cluster.player("ann").await?;
    add(&ann, "stars", 1).await?;
    assert_eq!(reports(&ann).await?[0]["name"], "counter/stars");

    cluster.call_function("support.erasure.now", json!({ "account": "ann" }))?.await?;
    eventually("the record is gone", async || Ok(!cluster.storage_contains("counter/stars")?)).await
}

#[simulated]
async fn mistake_in_an_allowance_fails_the_start() {
    type Choose = fn(Kit) -> Kit;
    let cases: [(Choose, _); 10] = [
        (|kit| kit.client_score("bset", any()), "no such board; declare it, or use one of [best]"),
        (|kit| kit.client_counter("kit.logins", any()), "only the kit advances"),
        (|kit| kit.client_counter("a b", any()), "no space"),
        (|kit| kit.client_energy("stamna", any()), "which the table `energy` lacks"),
        (|kit| kit.client_counter("a", Allowance::new(-1..=1)), "min: only a score may be negative"),
        (|kit| kit.client_energy("mana", Allowance::new(0..=1 << 32)), "max: it is out of range"),
        (|kit| kit.client_score("best", any().per_minute(0)), "per_minute: it allows no request"),
        (|kit| kit.client_score("best", any().per_day(0)), "per_day: it allows no request"),
        (|kit| kit.client_score("best", any()).client_score("best", any()), "two allowances"),
        (|kit| (0..1_001).fold(kit, |kit, at| kit.client_counter(&at.to_string(), any())), "at most 1,000"),
    ];
    for (choose, expected) in cases {
        let error = start(move || choose(Kit::new().leaderboards([Board::new("best")]))).await.err().unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn checks_need_no_provider() -> Result {
    let read = serde_json::from_value::<Allowance>;
    let plain = read(json!({ "max": 5 }))?;
    assert_eq!(
        json!(plain),
        json!({ "min": 0, "max": 5, "per_minute": 10, "per_day": null, "accept_rewards": false })
    );
    assert!(read(json!({})).is_err() && read(json!({ "max": 5, "per_hour": 1 })).is_err());
    assert_eq!(read(json!({ "min": 6, "max": 5 }))?.check(true).unwrap_err().key, "max");

    assert!(Board::new("best").check().is_ok() && Board::new("a b").check().is_err());
    let daily = Season::starting("0 0 * * *", "UTC");
    assert!(daily.check_schedule().is_ok() && daily.ending("never").check_schedule().is_err());
    assert!(Season::starting("0 0 * * *", "Europe/Nowhere").check_schedule().is_err());
    Ok(())
}

#[simulated]
async fn client_counter_is_a_declared_name() -> Result {
    let quests = |counter| format!("id,counter,goal\na,{counter},1");
    let (strict, _files) =
        start(|| Kit::new().counter_names(&["wins"]).client_counter("stars", any())).await?;
    let errors = check_files(&strict, &[("quests.csv", &quests("strs"))]).await?["errors"].to_string();
    assert!(errors.contains("use one of wins, stars"), "{errors}");

    let (lax, _files) = start(|| Kit::new().client_counter("stars", any())).await?;
    assert_eq!(check_files(&lax, &[("quests.csv", &quests("wins"))]).await?["errors"], json!([]));
    Ok(())
}

#[simulated]
async fn check_warns_of_a_goal_above_the_daily_limit() -> Result {
    let (cluster, _files) =
        start(|| Kit::new().client_counter("stars", Allowance::new(0..=2).per_day(3))).await?;
    // A day in Shanghai overlaps two days in UTC.
    for (cells, is_out_of_reach) in [
        ("6,daily,UTC", false),
        ("7,daily,UTC", true),
        ("12,daily,Asia/Shanghai", false),
        ("43,weekly,UTC", true),
        ("42,weekly,UTC,2099-01-03T00:00Z", false),
        ("18,0 0 * * MON-FRI,UTC,2099-01-05T00:00Z", false),
        // Only the twentieth period is longer than a day.
        ("60,0 0 1-20 * *,UTC,2099-01-01T00:00Z", false),
        ("1000,,", false),
    ] {
        let quests = format!("id,counter,goal,reset,zone,from\na,stars,{cells}");
        let report = check_files(&cluster, &[("quests.csv", &quests)]).await?;
        assert_eq!(
            report["warnings"].to_string().contains("can add only"),
            is_out_of_reach,
            "{cells}: {report}"
        );
    }
    Ok(())
}

/// Each line has a file, its rows separated by `;`, and the number of warnings. `fans` is a segment on a client counter.
const WARNINGS: &str = "\
quests a,stars,5,coins:1 => 1
quests a,kit.scores,5,coins:1;b,kit.scores.best,5,coins:1;c,kit.scores.ranked,5,coins:1 => 2
quests a,kit.energy,5,coins:1;b,kit.energy.stamina,5,coins:1;c,kit.energy.mana,5,coins:1 => 2
quests a,wins,5,coins:1;b,stars,5;c,stars,0,coins:1 => 0
quests a,stars,5;b,wins,0,coins:1,a => 1
quests a,stars,5;b,kit.claims,1,coins:1 => 1
quests a,wins,5,coins:1,,fans;b,wins,5,coins:1,,winners => 1
offers a,coins:2,coins:1,fans;b,coins:2,coins:1,test/only;c,coins:2,coins:1,winners => 2
loot pack,1,fans => 1";

#[simulated]
async fn check_warns_of_rewards_unless_they_are_accepted() -> Result {
    for is_accepted in [false, true] {
        let allowance = move || if is_accepted { any().accept_rewards() } else { any() };
        let (cluster, _files) = start(move || {
            let kit = Kit::new().leaderboards([Board::new("best")]).client_score("best", allowance());
            kit.client_counter("stars", allowance()).client_energy("stamina", allowance())
        })
        .await?;

        for (case, count) in WARNINGS.lines().map(|line| line.split_once(" => ").unwrap()) {
            let (table, rows) = case.split_once(' ').unwrap();
            let text =
                |name, header, other| format!("{header}\n{}", if name == table { rows } else { other });
            let files = [
                ("quests.csv", text("quests", "id,counter,goal,reward,requires,audience", "")),
                ("offers.csv", text("offers", "id,goods,price,audience", "")),
                ("loot.csv", text("loot", "id,rolls,audience", "pack,1")),
                ("loot_entries.csv", "table,id,weight,reward;pack,a,1,coins:1".to_owned()),
                (
                    "segments.csv",
                    "id,condition;fans,wins > 1 and stars > 1 or stars > 9;winners,wins > 1".to_owned(),
                ),
                ("experiments.csv", "id,version,segment,share,variants;test,1,fans,100%,only:1".to_owned()),
            ];
            let files = files.map(|(name, text)| (name, text.replace(';', "\n")));
            let report =
                check_files(&cluster, &files.each_ref().map(|(name, text)| (*name, &**text))).await?;

            assert_eq!(report["errors"], json!([]), "{case}");
            let found = report["warnings"].to_string().matches("a client that lies").count();
            assert_eq!(found, if is_accepted { 0 } else { count.parse()? }, "{case}: {report}");
        }
    }
    Ok(())
}

#[test]
fn client_board_with_season_rewards_warns() {
    let plain = Season::starting("0 0 * * *", "UTC");
    let paying = plain.clone().reward(SeasonReward::new(1, "Won").attach("coins", 1));
    let warnings = |season: &Season, board, allowance| {
        Kit::new().client_score(board, allowance).seasons(Board::new("cup"), season.clone()).warnings()
    };

    assert!(warnings(&paying, "cup", any())[0].contains("season rewards of the board \"cup\""));
    assert!(warnings(&paying, "cup", any().accept_rewards()).is_empty());
    assert!(warnings(&paying, "best", any()).is_empty() && warnings(&plain, "cup", any()).is_empty());
}
