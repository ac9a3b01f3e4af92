//! Durable timers, `#[every]` methods and session timers.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use linkstead::client::bots::Random;
use linkstead::scheduling::{Fired, Timer, TimerId};
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead::transactions::{DbTx, Record, Table};
use linkstead::{Builder, Cx, Error, Result, Tx, code, module};

const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "log", id = 1, key = String)]
struct Log {
    #[prost(uint64, repeated, tag = "1")]
    entries: Vec<u64>,
    #[prost(message, optional, tag = "2")]
    timer: Option<TimerId>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Alarm {
    #[prost(uint64, tag = "1")]
    delay_ms: u64,
    #[prost(uint64, tag = "2")]
    tag: u64,
    /// The request fails after it has scheduled the timer.
    #[prost(bool, tag = "3")]
    fails: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Rang {}

/// The handler fails for this tag until [`IS_REPAIRED`].
const BROKEN: u64 = 666;
static IS_REPAIRED: AtomicBool = AtomicBool::new(false);
static TICKS: AtomicU32 = AtomicU32::new(0);

struct Clock {
    logs: Table<String, Log>,
    alarm: Timer<Alarm>,
}

fn append(logs: &Table<String, Log>, tx: &mut DbTx, key: &str, entry: u64) -> Result<()> {
    logs.get_or_default(tx, &key.to_owned())?.entries.push(entry);
    Ok(())
}

#[module(id = 1, choice = "hash_account", pushes(Rang))]
impl Clock {
    #[handler]
    async fn set(&self, tx: &mut Tx, alarm: Alarm) -> Result<()> {
        let id = tx.schedule(&self.alarm, Duration::from_millis(alarm.delay_ms), alarm.clone())?;
        let account = tx.account().to_string();
        self.logs.get_or_default(tx, &account)?.timer = Some(id);
        if alarm.fails { Err(Error::code(1, "rolled back")) } else { Ok(()) }
    }

    #[handler]
    async fn cancel(&self, tx: &mut Tx, _request: ()) -> Result<bool> {
        let account = tx.account().to_string();
        let id = self.logs.get_or_default(tx, &account)?.timer.unwrap_or_default();
        self.alarm.cancel(tx, id)
    }

    #[handler]
    async fn remind(&self, cx: &Cx, delay_ms: u64) -> Result<()> {
        cx.start_timer("reminder", Duration::from_millis(delay_ms), async |cx| drop(cx.push(&Rang {})))
    }

    #[handler]
    async fn tick(&self, cx: &Cx, _request: ()) -> Result<()> {
        cx.start_interval("tick", Duration::from_millis(5), async |cx| {
            TICKS.fetch_add(1, Ordering::SeqCst);
            drop(cx.push(&Rang {}));
        })
    }

    #[handler]
    async fn forget(&self, cx: &Cx, _request: ()) -> Result<bool> {
        Ok(cx.cancel_timer("reminder"))
    }
}

fn clock() -> Builder {
    linkstead::provider("clock").module(|setup| {
        let logs = setup.table::<String, Log>()?;
        let rung = logs.clone();
        let alarm = setup.timer("alarm", move |tx, fired: Fired<Alarm>| {
            assert!(tx.now() >= fired.id.due(), "a timer fired early");
            assert!(
                fired.message.tag != BROKEN || IS_REPAIRED.load(Ordering::SeqCst),
                "a bug in the handler"
            );
            append(&rung, tx, "rung", fired.message.tag)
        })?;
        Ok(Clock { logs, alarm })
    })
}

async fn entries(cluster: &Cluster, key: &str) -> testing::Result<Vec<u64>> {
    Ok(cluster.record::<Log>(key).await?.unwrap_or_default().entries)
}

fn alarm(delay: Duration, tag: u64) -> Alarm {
    Alarm { delay_ms: delay.as_millis() as u64, tag, fails: false }
}

#[simulated]
async fn timer_fires_only_if_committed_and_not_cancelled() -> testing::Result {
    let cluster = Cluster::start(clock).await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    ann.request(Clock::SET, alarm(HOUR, 1)).await?;
    ann.request(Clock::SET, Alarm { fails: true, ..alarm(HOUR, 2) }).await.unwrap_err();
    bob.request(Clock::SET, alarm(HOUR, 3)).await?;
    assert_eq!([bob.request(Clock::CANCEL, ()).await?, bob.request(Clock::CANCEL, ()).await?], [true, false]);
    cluster.advance(HOUR / 2).await?;
    assert!(entries(&cluster, "rung").await?.is_empty());
    cluster.advance(HOUR).await?;
    assert_eq!(entries(&cluster, "rung").await?, [1]);
    assert!(!ann.request(Clock::CANCEL, ()).await?);
    let error = ann.request(Clock::SET, Alarm { delay_ms: u64::MAX, ..Alarm::default() }).await.unwrap_err();
    assert_eq!(error.code(), Some(&code::LIMIT));
    Ok(())
}

/// The timer is too far off for its commit to notify the scheduler, and an earlier kind fills several pages of a scan.
async fn distant_timer_fires_on_time(is_exclusive: bool) -> testing::Result {
    const DELAY: Duration = Duration::from_secs(45);
    let game = || clock().module(|setup| Ok(Crowd(setup.timer("a_crowd", |_, _| Ok(()))?)));
    let builder = Cluster::builder(game);
    let cluster = if is_exclusive { builder.exclusive_storage() } else { builder }.start().await?;
    let ann = cluster.player("ann").await?;
    ann.request(Crowd::FILL, ()).await?;
    // Sleep: virtual time, until after the first scans.
    tokio::time::sleep(Duration::from_secs(5)).await;

    ann.request(Clock::SET, alarm(DELAY, 1)).await?;
    // Sleep: virtual time, since advancing the clock would cause a scan.
    tokio::time::sleep(DELAY + Duration::from_millis(100)).await;
    assert_eq!(entries(&cluster, "rung").await?, [1]);
    Ok(())
}

struct Crowd(Timer<()>);

#[module(id = 9)]
impl Crowd {
    #[handler]
    async fn fill(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        (0..40).try_for_each(|_| tx.schedule(&self.0, HOUR, ()).map(drop))
    }
}

#[simulated]
async fn idle_provider_fires_a_timer_on_time() -> testing::Result {
    distant_timer_fires_on_time(false).await
}

#[simulated]
async fn only_user_of_a_storage_fires_a_timer_on_time() -> testing::Result {
    distant_timer_fires_on_time(true).await
}

/// The second removal is scheduled after the sweeper has found none.
#[simulated]
async fn only_user_of_a_storage_removes_records_on_time() -> testing::Result {
    let cluster = Cluster::builder(clock).exclusive_storage().start().await?;
    let logs = cluster.table::<Log>()?;
    for key in ["first", "second"] {
        cluster.put_record(key, Log::default()).await?;
        cluster.db()?.run(|tx| logs.remove_later(tx, &key.to_owned(), Duration::from_secs(20))).await?;
        // Sleep: virtual time, since advancing the clock would cause a scan.
        tokio::time::sleep(Duration::from_secs(40)).await;
        assert_eq!(cluster.record::<Log>(key).await?, None);
    }
    Ok(())
}

/// Providers are killed while the timers become due, and the last one stays dead.
#[tokio::test]
async fn each_timer_commits_once_despite_kills() -> testing::Result {
    let mut cluster = Cluster::builder(clock).providers(3).start().await?;
    for tag in 0..60 {
        let player = cluster.player(&format!("player-{tag}")).await?;
        player.request(Clock::SET, alarm(Duration::from_millis(200 + 25 * tag), tag)).await?;
    }
    for index in 0..3 {
        // A graceful restart writes the commits that scheduled the timers.
        cluster.restart_provider(index).await?;
    }
    for (round, index) in [0, 1, 2, 0, 1].into_iter().enumerate() {
        let progress = async || Ok(entries(&cluster, "rung").await?.len() >= 8 * round);
        eventually("more timers have fired", progress).await?;
        cluster.kill_provider(index).await?;
        if round < 4 {
            cluster.restart_provider(index).await?;
        }
    }
    eventually("all timers have fired", async || Ok(entries(&cluster, "rung").await?.len() >= 60)).await?;
    cluster.advance(HOUR).await?;
    let mut rung = entries(&cluster, "rung").await?;
    rung.sort_unstable();
    assert_eq!(rung, (0..60).collect::<Vec<_>>());
    Ok(())
}

/// The seed chooses the due times and the faults. A provider may die while the database delays its commit.
#[simulated]
async fn no_timer_repeats_under_seeded_faults() -> testing::Result {
    const TIMERS: u64 = 100;
    for seed in 0..4 {
        let (mut random, mut cluster) =
            (Random::new(seed, 0), Cluster::builder(clock).providers(3).start().await?);
        let first_due = cluster.now() + HOUR;
        for tag in 0..TIMERS {
            let player = cluster.player(&format!("player-{tag}")).await?;
            let due = first_due + Duration::from_millis(random.below(3_000));
            player.request(Clock::SET, alarm(due.duration_since(cluster.now()).unwrap(), tag)).await?;
        }
        for index in 0..3 {
            // A graceful restart writes the commits that scheduled the timers.
            cluster.restart_provider(index).await?;
        }
        cluster.advance(first_due.duration_since(cluster.now()).unwrap()).await?;
        while (entries(&cluster, "rung").await?.len() as u64) < TIMERS / 2 {
            let index = random.below(3) as usize;
            if random.below(2) == 0 {
                cluster.pause_database();
            }
            // Sleep: timers become due meanwhile.
            tokio::time::sleep(Duration::from_millis(random.below(300))).await;
            cluster.kill_provider(index).await?;
            cluster.resume_database();
            cluster.restart_provider(index).await?;
        }
        cluster.advance(HOUR).await?;
        let mut rung = entries(&cluster, "rung").await?;
        rung.sort_unstable();
        assert_eq!(rung, (0..TIMERS).collect::<Vec<_>>(), "seed {seed}");
    }
    Ok(())
}

#[simulated]
async fn failing_timer_is_retried_and_delays_no_other() -> testing::Result {
    let cluster = Cluster::start(clock).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Clock::SET, alarm(Duration::ZERO, BROKEN)).await?;
    ann.request(Clock::SET, alarm(Duration::from_millis(50), 1)).await?;
    eventually("the second has fired", async || Ok(entries(&cluster, "rung").await? == [1])).await?;
    IS_REPAIRED.store(true, Ordering::SeqCst);
    eventually("the first has fired", async || Ok(entries(&cluster, "rung").await? == [1, BROKEN])).await
}

#[simulated]
async fn session_timer_is_replaced_cancelled_and_ended() -> testing::Result {
    let cluster = Cluster::start(clock).await?;
    let ann = cluster.player("ann").await?;
    for delay_ms in [3_600_000, 1] {
        ann.request(Clock::REMIND, delay_ms).await?;
    }
    ann.expect_push::<Rang>().await?;
    ann.request(Clock::REMIND, 3_600_000).await?;
    assert_eq!([ann.request(Clock::FORGET, ()).await?, ann.request(Clock::FORGET, ()).await?], [true, false]);
    ann.request(Clock::TICK, ()).await?;
    for _ in 0..3 {
        ann.expect_push::<Rang>().await?;
    }
    cluster.drop_player(ann).await?;
    let ticks = TICKS.load(Ordering::SeqCst);
    cluster.player("bob").await?.expect_no_push::<Rang>().await?;
    assert!(TICKS.load(Ordering::SeqCst) <= ticks + 1);
    Ok(())
}

struct Calendar(Table<String, Log>);

fn hours(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap().as_secs() / 3_600
}

#[module(id = 2)]
impl Calendar {
    #[every("1h", catch_up = "all")]
    async fn all(&self, tx: &mut Tx, due: SystemTime) -> Result<()> {
        append(&self.0, tx, "all", hours(due))
    }

    #[every("1h")]
    async fn once(&self, tx: &mut Tx, due: SystemTime) -> Result<()> {
        append(&self.0, tx, "once", hours(due))
    }

    #[every("1h", catch_up = "skip")]
    async fn skip(&self, tx: &mut Tx, due: SystemTime) -> Result<()> {
        append(&self.0, tx, "skip", hours(due))
    }

    #[every(cron = "0 4 * * *", zone = "Asia/Shanghai", catch_up = "all")]
    async fn reset(&self, tx: &mut Tx, due: SystemTime) -> Result<()> {
        append(&self.0, tx, "reset", hours(due) % 24)
    }
}

#[simulated]
async fn missed_occurrences_follow_their_policy() -> testing::Result {
    let mut cluster =
        Cluster::builder(|| linkstead::provider("calendar").module(|setup| Ok(Calendar(setup.table()?))))
            .providers(2)
            .start()
            .await?;
    // To half past the next hour, away from any occurrence.
    let past_the_hour = cluster.now().duration_since(UNIX_EPOCH)?.as_secs() % 3_600;
    cluster.advance(HOUR * 3 / 2 - Duration::from_secs(past_the_hour)).await?;
    for key in ["all", "once", "skip", "reset"] {
        cluster.put_record(key, Log::default()).await?;
    }
    let first = hours(cluster.now()) + 1;
    for index in 0..2 {
        cluster.stop_provider(index).await?;
    }
    cluster.advance(48 * HOUR).await?;
    for index in 0..2 {
        cluster.restart_provider(index).await?;
    }
    cluster.advance(Duration::ZERO).await?;
    assert_eq!(entries(&cluster, "all").await?, (first..first + 48).collect::<Vec<_>>());
    assert_eq!(entries(&cluster, "once").await?, [first + 47]);
    assert!(entries(&cluster, "skip").await?.is_empty());
    assert_eq!(entries(&cluster, "reset").await?, [20, 20]);
    Ok(())
}

struct Metronome(Table<String, Log>);

#[module(id = 3)]
impl Metronome {
    #[every("100ms", catch_up = "all")]
    async fn beat(&self, tx: &mut Tx, due: SystemTime) -> Result<()> {
        append(&self.0, tx, "beats", due.duration_since(UNIX_EPOCH).unwrap().as_millis() as u64 / 100)
    }
}

#[simulated]
async fn each_occurrence_runs_once_on_three_providers() -> testing::Result {
    let game = || linkstead::provider("metronome").module(|setup| Ok(Metronome(setup.table()?)));
    let mut cluster = Cluster::builder(game).providers(3).start().await?;
    for index in 0..3 {
        let progress = async || Ok(entries(&cluster, "beats").await?.len() >= 4 * (index + 1));
        eventually("more occurrences have run", progress).await?;
        cluster.kill_provider(index).await?;
        cluster.restart_provider(index).await?;
    }
    let beats = entries(&cluster, "beats").await?;
    assert!(beats.windows(2).all(|pair| pair[1] == pair[0] + 1), "{beats:?}");
    Ok(())
}

struct Misspelt;

#[module(id = 4)]
impl Misspelt {
    #[every(cron = "0 4 * * *", zone = "Shanghai")]
    async fn reset(&self, _tx: &mut Tx) -> Result<()> {
        Ok(())
    }
}

#[simulated]
async fn bad_schedule_fails_the_start() {
    let error = Cluster::start(|| linkstead::provider("game").module(|_| Ok(Misspelt))).await.err().unwrap();
    assert!(
        error.to_string().contains("the schedule of Misspelt.reset: \"Shanghai\" is not a time zone"),
        "{error}"
    );
}
