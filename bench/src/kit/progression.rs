//! The workloads `quests`, `draws` and `reset`, each on one provider.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::ensure;
use futures_util::future::try_join_all;
use linkstead::data::Schema;
use linkstead::prelude::*;
use linkstead_kit::Kit;
use linkstead_kit::analytics::Analytics;
use linkstead_kit::counters::Counters;
use linkstead_kit::economy::FixedCatalog;
use linkstead_kit::loot::Loot;
use linkstead_kit::messages::{Empty, Goods, ListQuests};
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::quests::QuestRequests;
use servers::Rng;
use tempfile::TempDir;

use super::ledger::{CLIENTS, Treasury, funded, payments, ratio, repeat};
use super::mail::account;
use super::{BENCH, Options, Site, bulk, new_guests, saturate, start_program};
use crate::live::Live;
use crate::load::Measured;
use crate::report::{self, Target};

/// The program name under which this binary is a provider of the game.
pub const PROVIDER: &str = "progression-provider";
const COUNTERS: [&str; 3] = ["wins", "kills", "xp"];
const CARDS: u32 = 30;
const SUBSCRIBERS_MAX: u32 = 10_000;
const RESET_WINDOW: Duration = Duration::from_secs(5);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "hero", id = 1, key = Account, durability = "sync")]
struct Hero {
    #[prost(uint64, tag = "1")]
    battles: u64,
}

struct Adventure {
    heroes: Table<Account, Hero>,
    counters: Counters,
    analytics: Analytics,
    loot: Loot,
}

#[module(id = 944, choice = "hash_account")]
impl Adventure {
    fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            heroes: setup.table()?,
            counters: Counters::open(setup)?,
            analytics: Analytics::open(setup)?,
            loot: Loot::open(setup)?,
        })
    }

    #[handler]
    async fn fight(&self, tx: &mut Tx, is_counted: bool) -> Result<()> {
        let player = tx.account().clone();
        self.heroes.get_or_default(tx, &player)?.battles += 1;
        if !is_counted {
            return Ok(());
        }

        COUNTERS.iter().try_for_each(|name| self.counters.add(tx, &player, name, 1))?;
        self.analytics.emit(tx, &player, "battle", serde_json::json!({ "stage": 7 }))
    }

    #[handler]
    async fn wins(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        let player = tx.account().clone();
        self.counters.get(tx, &player, "wins")
    }

    /// Like a transfer, it names its player and has no request ID.
    #[handler]
    async fn draw_ten(&self, tx: &mut Tx, player: u32) -> Result<()> {
        self.loot.draw_for(tx, &account(player), "pack", 10, &[Goods::new("coins", 10)]).map(drop)
    }
}

pub fn provider() -> Builder {
    let cards = (0..CARDS).fold(FixedCatalog::default(), |all, card| all.countable(&format!("card{card}")));
    let kit = Kit::new().accounts().economy(move |_| Ok(cards.clone().countable("coins"))).without_trades();
    linkstead::provider("progression")
        .data("design", Schema::new())
        .module(Adventure::open)
        .module(Treasury::open)
        .with(kit.quests().loot().analytics())
}

pub(super) async fn quests(options: &Options, duration: Duration) -> anyhow::Result<()> {
    let [baseline, few] = fight(200, duration).await?;
    let [_, many] = fight(2_000, duration).await?;

    let limits = |quests| format!("{quests} quests, {CLIENTS} clients, events to files");
    options.print_baseline("quests", "the action alone", baseline, &limits(200));
    options.print_result("quests", few, &limits(200), &ratio(&few, &baseline, 0.7));
    options.print_result("quests-2000", many, &limits(2_000), &ratio(&many, &few, 0.9));
    Ok(())
}

/// Measures the action without and with counters and an event.
async fn fight(quests: usize, duration: Duration) -> anyhow::Result<[Measured; 2]> {
    let events = tempfile::tempdir()?;
    let settings =
        format!("game.kit.analytics.directory={} game.kit.analytics.interval=1s", events.path().display());
    let (_design, site) = start(quests, "daily", &settings).await?;
    let clients = new_guests(&site.addr, CLIENTS).await?;

    let (_, alone) = repeat(&clients, duration, Adventure::FIGHT, |_| false).await?;
    let (count, counted) = repeat(&clients, duration, Adventure::FIGHT, |_| true).await?;
    let wins: u64 =
        try_join_all(clients.iter().map(|it| it.request(Adventure::WINS, ()))).await?.iter().sum();
    ensure!(wins == count, "the counters have {wins} of {count} wins");
    Ok([alone, counted])
}

pub(super) async fn draws(options: &Options, duration: Duration) -> anyhow::Result<()> {
    let (_design, site) = start(0, "daily", "").await?;
    let (clients, players) = funded(options, &site.addr).await?;
    let (_, baseline) =
        repeat(&clients, duration, Treasury::PAY, |random| payments(random, players, 1)).await?;

    // The transfers found their records cached, too.
    let first = (0..players).zip(clients.iter().cycle());
    saturate(first.map(async |(player, client)| Ok(client.request(Adventure::DRAW_TEN, player).await?)))
        .await?;
    let player = |random: &mut Rng| random.below(players.into()) as u32;
    let (_, measured) = repeat(&clients, duration, Adventure::DRAW_TEN, player).await?;
    clients[0].request_within(Treasury::AUDIT, (), Duration::from_secs(600)).await?;

    let limits = format!("{players} players, {CLIENTS} clients, {CARDS} cards");
    options.print_baseline("draws", "transfers", baseline, &limits);
    options.print_result("draws", measured, &limits, &ratio(&measured, &baseline, 0.5));
    Ok(())
}

/// The day lasts a minute here. It ends at the half minute, when no periodic method of the kit runs.
pub(super) async fn reset(options: &Options) -> anyhow::Result<()> {
    let (_design, site) = start(30, "30 * * * * *", "").await?;
    let database = bulk::connect(&site).await?;
    bulk::profiles(&database, options.count).await?;
    bulk::settle(&database).await?;

    let clients = new_guests(&site.addr, options.count.min(SUBSCRIBERS_MAX)).await?;
    let daily = ListQuests::default().with_group("daily");
    let subscribing =
        clients.iter().map(async |it| Ok(it.subscribe(QuestRequests::LIST, daily.clone()).await?));
    let (mut views, _) = saturate(subscribing).await?;

    // The first reset that leaves 25 s for the progress and the baseline.
    let due = UNIX_EPOCH + Duration::from_secs((node::clock::unix_seconds() + 55) / 60 * 60 + 30);
    sleep_until(due - Duration::from_secs(25)).await;
    saturate(clients.iter().map(async |it| Ok(it.request(Adventure::FIGHT, true).await?))).await?;
    try_join_all(views.iter_mut().map(|view| view.wait_for(|page| page.quests[0].progress == 1))).await?;

    let others = &clients[..clients.len().min(CLIENTS as usize)];
    let live = Live {
        clients: others,
        per_second: 1_000,
        rpc: ProfileRequests::MINE,
        message: &|_, _| Empty::default(),
    };
    sleep_until(due - RESET_WINDOW - Duration::from_secs(1)).await;
    let baseline = live.run_for(RESET_WINDOW).await?;
    let before: i64 = database.query_one("select txid_current()", &[]).await?.try_get(0)?;
    let arrivals = try_join_all(views.into_iter().map(|mut view| {
        tokio::spawn(async move {
            view.wait_for(|page| page.quests[0].progress == 0).await?;
            // Unsubscribing now would add to the load.
            anyhow::Ok((due.elapsed()?, view))
        })
    }));
    ensure!(wall_clock() < due, "the preparation took until after the reset");

    sleep_until(due).await;
    let (meanwhile, arrivals) = tokio::join!(live.run_for(RESET_WINDOW), arrivals);
    let meanwhile = meanwhile?;
    ensure!(meanwhile.errors == 0, "requests failed during the reset");
    // The clock of delayed removals advances every few seconds, with or without a reset.
    let query =
        "select count(*) from linkstead_record where xmin::text::bigint > $1 and tbl <> x'F0000005'::bigint";
    let written: i64 = database.query_one(query, &[&before]).await?.try_get(0)?;

    let times =
        arrivals?.into_iter().map(|it| it.map(|(time, _)| time)).collect::<anyhow::Result<Vec<_>>>()?;
    let slowest = times.iter().max().map_or(0.0, Duration::as_secs_f64);
    let at_most = |figure, measured, target| Target { figure, least: false, measured, target };
    let limits = format!("{} offline accounts, {} subscribers of 10 quests", options.count, clients.len());
    options.print_baseline("reset", "requests before", baseline, &limits);
    options.print_baseline("reset", "requests meanwhile", meanwhile, &limits);
    options.print_result(
        "reset",
        report::percentiles(times),
        &limits,
        &at_most("slowest_seconds", slowest, 5.0),
    );
    report::target(
        BENCH,
        "reset",
        &at_most("ratio_p99", meanwhile.p99_us / baseline.p99_us, 2.0),
        options.json,
    );
    report::target(BENCH, "reset", &at_most("records_written", written as f64, 0.0), options.json);
    Ok(())
}

/// The provider resets its quests at a time of day.
fn wall_clock() -> SystemTime {
    UNIX_EPOCH + Duration::from_micros(node::clock::unix_micros())
}

async fn sleep_until(time: SystemTime) {
    tokio::time::sleep(time.duration_since(wall_clock()).unwrap_or_default()).await;
}

/// All quests use the three counters, and a third each is daily, weekly and permanent.
async fn start(quests: usize, daily: &str, settings: &str) -> anyhow::Result<(TempDir, Site)> {
    let mut quest_rows =
        "id,group,reset,zone,counter,goal,reward,text,requires,owns,audience,from,until,step,streak\n"
            .to_owned();
    for at in 0..quests {
        let (group, reset) = [("daily", daily), ("weekly", "weekly"), ("permanent", "")][at % 3];
        quest_rows +=
            &format!("q{at},{group},{reset},UTC,{},{},coins:5,,,,,,,,\n", COUNTERS[at / 3 % 3], at + 2);
    }

    let tables = "id,rolls,no_repeats,price,audience,from,until\npack,1,,,,,\ntier0,1,,,,,\ntier1,1,,,,,\ntier2,1,,,,,\n";
    let mut entries = "table,id,weight,nested,pity,reward,guaranteed\n".to_owned()
        + "pack,common,85,tier0,,,\npack,rare,13,tier1,10,,\npack,epic,2,tier2,50,,\n";
    entries.extend((0..CARDS).map(|card| format!("tier{},card{card},1,,,card{card}:1,\n", card % 3)));

    let design = tempfile::tempdir()?;
    for (name, text) in [("quests.csv", &*quest_rows), ("loot.csv", tables), ("loot_entries.csv", &entries)] {
        std::fs::write(design.path().join(name), text)?;
    }
    let site =
        start_program(PROVIDER, 1, &format!("game.data.path={} {settings}", design.path().display())).await?;
    Ok((design, site))
}
