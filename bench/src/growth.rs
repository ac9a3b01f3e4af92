//! `bench growth`: the rows that each provider reads in the background, in simulated clusters of two sizes whose load
//! is in proportion. It counts, and times nothing.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use futures_util::future::try_join_all;
use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Rejection, Seat, View};
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};
use linkstead::testing::{self, Cluster};
use linkstead::transactions::Outbox;
use serde_json::json;
use tables::TableId;

use crate::report::{self, Target};

const BENCH: &str = "growth";
const PLAYERS_PER_PROVIDER: u32 = 10;
/// Each player's timer sends an outbox entry this often.
const PERIOD: Duration = Duration::from_secs(5);
/// How long the delivery of an entry takes. A provider delivers one at a time, and must keep up.
const DELIVERY: Duration = Duration::from_millis(400);
/// It covers the leases of a killed provider, and the work that follows them.
const DEPARTURE: Duration = Duration::from_secs(20);

/// The framework's tables, by the part that reads them.
const PARTS: [(&str, RangeInclusive<u32>); 5] = [
    ("sessions", 0xF000_0030..=0xF000_003F),
    ("timers", 0xF000_0040..=0xF000_004F),
    ("outbox", 0xF000_0006..=0xF000_0007),
    ("heartbeats", 0xF000_0050..=0xF000_0050),
    ("matches", 0xF000_0051..=0xF000_005F),
];

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Providers of the large cluster. The small one has a tenth of them.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(20..=250))]
    providers: u32,
    /// Virtual seconds without a fault.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

/// A match that only ticks.
struct Idle;

impl Match for Idle {
    const MODULE: i32 = 2;
    const NAME: &'static str = "Idle";
    const BUILD: &'static str = "1";
    const TICK_RATE: u32 = 1;

    type Setup = ();
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self)
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, String> {
        Ok(Self)
    }
}

struct Town {
    timer: Timer<()>,
    arena: Arena<Idle>,
}

#[module(id = 1, choice = "hash_account")]
impl Town {
    #[handler]
    async fn enter(&self, tx: &mut Tx, number: u32) -> Result<()> {
        self.timer.schedule(tx, PERIOD * (number % 50) / 50, ())?;
        if number.is_multiple_of(PLAYERS_PER_PROVIDER) {
            self.arena.allocate(tx, &MatchRequest::new(number.to_string(), &()).party([number]))?;
        }
        Ok(())
    }
}

fn provider() -> Builder {
    let town = |setup: &Setup| {
        let deliver = async |_, ()| {
            tokio::time::sleep(DELIVERY).await;
            Ok::<_, Error>(())
        };
        let outbox: Outbox<()> = setup.outbox_to("mail", deliver)?;
        let timer = setup.timer("chore", move |tx, fired: Fired<()>| {
            outbox.send(tx, ())?;
            fired.timer.schedule(tx, PERIOD, ()).map(drop)
        })?;
        Ok(Town { timer, arena: setup.arena()? })
    };
    linkstead::provider(BENCH).sessions(|_| Ok(())).matches::<Idle>(|_| Ok(Hooks::new())).module(town)
}

/// The rows that a provider reads per second, on average, by part.
type Rates = BTreeMap<&'static str, f64>;

pub fn run(options: &Options) -> anyhow::Result<()> {
    let sizes = [options.providers / 10, options.providers];
    let [small, large] = sizes.map(|providers| simulate(providers, Duration::from_secs(options.seconds)));

    for (workload, both) in ["steady", "departure"].into_iter().zip(small?.into_iter().zip(large?)) {
        let both: [Rates; 2] = both.into();
        for (providers, rates) in sizes.iter().zip(&both) {
            let row =
                json!({ "bench": BENCH, "workload": workload, "providers": providers, "rows_per_s": rates });
            match options.json {
                true => println!("{row}"),
                false => {
                    println!("{BENCH:<10} {workload:<16} {providers:>3} providers, rows/s each: {rates:.1?}")
                }
            }
        }

        let [small, large] = both.map(|rates| rates.values().sum::<f64>());
        let target = Target { figure: "rows_ratio", least: false, measured: large / small, target: 2.0 };
        report::target(BENCH, workload, &target, options.json);
    }
    Ok(())
}

/// Returns the rates without a fault, and after one provider is killed.
fn simulate(providers: u32, steady: Duration) -> anyhow::Result<[Rates; 2]> {
    let measured = Rc::new(Cell::new(Default::default()));
    let result = measured.clone();
    let ran = Cluster::builder(provider).providers(providers as usize).simulated(1).run(
        async move |mut cluster| {
            let mut players = Vec::new();
            for first in (0..providers * PLAYERS_PER_PROVIDER).step_by(100) {
                let numbers = first..(first + 100).min(providers * PLAYERS_PER_PROVIDER);
                let entering = numbers.map(async |number| -> testing::Result<_> {
                    let player = cluster.player(&number.to_string()).await?;
                    player.request(Town::ENTER, number).await?;
                    Ok(player)
                });
                players.extend(try_join_all(entering).await?);
            }
            tokio::time::sleep(2 * PERIOD).await;

            let steady = measure(&cluster, steady).await;
            cluster.kill_provider(providers as usize / 2).await?;
            result.set([steady, measure(&cluster, DEPARTURE).await]);
            Ok(())
        },
    );
    ran.map_err(|failure| anyhow!("{failure}"))?;
    Ok(measured.take())
}

async fn measure(cluster: &Cluster, time: Duration) -> Rates {
    let before = rows_per_provider(cluster);
    tokio::time::sleep(time).await;

    let mut rates = rows_per_provider(cluster);
    for (part, rows) in &mut rates {
        *rows = (*rows - before.get(part).unwrap_or(&0.0)) / time.as_secs_f64();
    }
    rates
}

fn rows_per_provider(cluster: &Cluster) -> Rates {
    let providers = cluster.rows_read();
    let mut rows = Rates::new();
    for (TableId(table), count) in providers.iter().flatten() {
        let part = PARTS.iter().find(|(_, ids)| ids.contains(table)).map_or("other", |(part, _)| part);
        *rows.entry(part).or_default() += *count as f64 / providers.len() as f64;
    }
    rows
}
