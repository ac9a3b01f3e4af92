//! Views that name the moment of their next change, or read live settings.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use linkstead::data::Live;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, expect_ended, expect_value, simulated};
use tokio::time::{Instant, timeout};

use super::{Refusal, Runs};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Clone, PartialEq, prost::Message)]
struct Moments {
    #[prost(uint64, repeated, tag = "1")]
    unix_ms: Vec<u64>,
}

#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
struct Sale {
    percent: u32,
}

struct Calendar {
    sale: Live<Sale>,
    runs: Runs,
}

#[module(id = 41, choice = "hash_account", errors(Refusal))]
impl Calendar {
    /// Counts the moments that have come.
    #[view]
    fn passed(&self, tx: &mut DbTx, moments: Moments) -> Result<u32> {
        self.runs.count("passed");
        let mut passed = 0;
        for unix_ms in moments.unix_ms {
            let at = UNIX_EPOCH + Duration::from_millis(unix_ms);
            if at <= tx.now() {
                passed += 1;
            } else {
                tx.refresh_at(at);
            }
        }
        Ok(passed)
    }

    #[view]
    fn own_passed(&self, tx: &mut DbTx, _: &Subscriber, moments: Moments) -> Result<u32> {
        self.passed(tx, moments)
    }

    #[view]
    fn behind(&self, tx: &mut DbTx, seconds: u32) -> Result<()> {
        self.runs.count("behind");
        tx.refresh_at(tx.now() - seconds * SECOND);
        Ok(())
    }

    #[view(authorize = is_before)]
    fn trial(&self, _tx: &mut DbTx, _: Moments) -> Result<()> {
        Ok(())
    }

    #[view]
    fn percent(&self, tx: &mut DbTx, _: ()) -> Result<u32> {
        Ok(self.sale.current(tx)?.percent)
    }

    fn is_before(&self, tx: &mut DbTx, _: &Subscriber, end: &Moments) -> Result<()> {
        if self.passed(tx, end.clone())? == 0 { Ok(()) } else { Err(Refusal::NotMember.into()) }
    }
}

async fn start() -> testing::Result<(Cluster, Runs)> {
    let runs = Runs::default();
    let counted = runs.clone();
    let game = move || {
        let runs = counted.clone();
        let provider = linkstead::provider("game").live_settings::<Sale>("game.sale");
        provider.module(|setup| Ok(Calendar { sale: setup.live_settings()?, runs }))
    };
    Ok((Cluster::start(game).await?, runs))
}

fn after(now: SystemTime, delays: &[Duration]) -> Moments {
    let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
    Moments { unix_ms: delays.iter().map(|delay| (now + *delay).as_millis() as u64).collect() }
}

#[simulated]
async fn view_runs_once_at_each_moment() -> testing::Result {
    let (cluster, runs) = start().await?;
    let ann = cluster.player("ann").await?;
    // The queue is then already waiting for a later moment.
    let _later = ann.subscribe(Calendar::PASSED, after(cluster.now(), &[HOUR])).await?;
    let step = SECOND / 4;
    for view in [Calendar::PASSED, Calendar::OWN_PASSED] {
        let before = runs.of("passed");
        let began = Instant::now();
        let mut moments = after(cluster.now(), &[2 * step, step, 3 * step]);
        moments.unix_ms.push(u64::MAX);
        let mut passed = ann.subscribe(view, moments).await?;
        for count in 1..=3 {
            assert_eq!(passed.changed().await?, count);
            assert!(began.elapsed().abs_diff(count * step) < step / 5, "{:?}", began.elapsed());
        }
        assert_eq!(runs.of("passed") - before, 4);
    }
    Ok(())
}

#[simulated]
async fn past_moment_causes_no_busy_loop() -> testing::Result {
    let (cluster, runs) = start().await?;
    let ann = cluster.player("ann").await?;
    for (seconds, expected) in [(60, 1), (0, 4)] {
        let before = runs.of("behind");
        let mut behind = ann.subscribe(Calendar::BEHIND, seconds).await?;
        assert!(timeout(7 * SECOND / 2, behind.changed()).await.is_err());
        assert_eq!(runs.of("behind") - before, expected);
    }
    Ok(())
}

#[simulated]
async fn moment_follows_jumps_of_the_clock() -> testing::Result {
    let (cluster, runs) = start().await?;
    let moments = after(cluster.now(), &[3 * SECOND, HOUR, 2 * HOUR]);
    let ann = cluster.player("ann").await?;
    let mut passed = ann.subscribe(Calendar::PASSED, moments.clone()).await?;

    cluster.simulation()?.skew_clock("game-1", -600)?;
    assert!(timeout(5 * SECOND, passed.changed()).await.is_err());
    assert_eq!(runs.of("passed"), 1);

    cluster.simulation()?.skew_clock("game-1", 0)?;
    assert_eq!(timeout(SECOND * 11 / 10, passed.changed()).await??, 1);

    // The queue has not noticed this jump yet, but a new subscriber must not get the shared value from before it.
    cluster.simulation()?.skew_clock("game-1", 3_600)?;
    assert_eq!(ann.subscribe(Calendar::PASSED, moments).await?.current()?, 2);

    cluster.advance(HOUR).await?;
    timeout(SECOND / 10, passed.wait_for(|passed| *passed == 3)).await??;
    Ok(())
}

#[simulated]
async fn authorization_ends_at_its_moment() -> testing::Result {
    let (cluster, _) = start().await?;
    let ann = cluster.player("ann").await?;
    let mut trial = ann.subscribe(Calendar::TRIAL, after(cluster.now(), &[SECOND])).await?;
    assert!(expect_ended(&mut trial).await?.is(Refusal::NotMember));
    Ok(())
}

#[simulated]
async fn ten_thousand_due_views_are_spread_over_seconds() -> testing::Result {
    let (cluster, runs) = start().await?;
    let reset = after(cluster.now(), &[HOUR]);
    let mut players = Vec::new();
    for number in 0..200 {
        players.push(cluster.player(&format!("player-{number}")).await?);
    }
    let mut all = Vec::new();
    for player in &players {
        let subscribing = (0..50).map(|_| player.subscribe(Calendar::OWN_PASSED, reset.clone()));
        all.extend(futures_util::future::try_join_all(subscribing).await?);
    }

    let began = Instant::now();
    cluster.advance(HOUR).await?;
    for subscription in &mut all {
        expect_value(subscription, |passed| *passed == 1).await?;
    }
    assert!((3 * SECOND..5 * SECOND).contains(&began.elapsed()), "{:?}", began.elapsed());
    assert_eq!(runs.of("passed"), 20_000);
    Ok(())
}

#[simulated]
async fn view_follows_a_live_setting() -> testing::Result {
    let (cluster, _) = start().await?;
    let mut percent = cluster.player("ann").await?.subscribe(Calendar::PERCENT, ()).await?;
    let change = serde_json::json!({ "subject": "game.sale", "values": { "percent": 30 } });
    cluster.call_function("data.set", change)?.await?;
    expect_value(&mut percent, |percent| *percent == 30).await.map(drop)
}
