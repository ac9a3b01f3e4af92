//! The subscription workloads: the time from a writer's reply to each subscriber's update, on two providers.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use linkstead::client::{Client, Options as ClientOptions, Subscription};
use linkstead::prelude::{Builder, DbTx, Record, Subscriber, Table, Tx, module};
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use super::Options;
use crate::cluster::{Cluster, Plan};
use crate::load::Measured;
use crate::process;
use crate::records::Storage;
use crate::report::{self, Target};
use crate::runtime::Background;

/// The program name under which this binary is a provider of the game.
pub const PROVIDER: &str = "wallets";
/// Logins in progress at once.
const LOGINS_MAX: usize = 128;
/// How long the subscribers may take to get the last value.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// The subscribers and writers of one run.
#[derive(Debug, Clone, Copy)]
pub struct Workload {
    name: &'static str,
    subscribers: u32,
    /// Either one per subscriber, or one for all.
    records: u32,
    /// Their accounts spread them over the providers.
    writers: u32,
    writes_per_second: u32,
    p99_ms_max: f64,
}

pub const WALLETS: Workload = Workload {
    name: "view-wallets",
    subscribers: 10_000,
    records: 10_000,
    writers: 64,
    writes_per_second: 1_000,
    p99_ms_max: 50.0,
};
pub const SHARED: Workload = Workload {
    name: "view-shared",
    subscribers: 5_000,
    records: 1,
    writers: 1,
    writes_per_second: 20,
    p99_ms_max: 150.0,
};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "wallet", id = 1, key = String, durability = "sync")]
struct Wallet {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

struct Wallets(Table<String, Wallet>);

#[module(id = 1, choice = "hash_account")]
impl Wallets {
    #[view]
    fn own(&self, tx: &mut DbTx, subscriber: &Subscriber, _arguments: ()) -> linkstead::Result<u64> {
        self.any(tx, subscriber.account().to_string())
    }

    #[view]
    fn any(&self, tx: &mut DbTx, account: String) -> linkstead::Result<u64> {
        Ok(self.0.get(tx, &account)?.map_or(0, |wallet| wallet.coins))
    }

    #[handler]
    async fn pay(&self, tx: &mut Tx, account: String) -> linkstead::Result<u64> {
        let wallet = self.0.get_or_default(tx, &account)?;
        wallet.coins += 1;
        Ok(wallet.coins)
    }
}

pub fn provider() -> Builder {
    linkstead::provider(PROVIDER).module(|setup| Ok(Wallets(setup.table()?)))
}

/// An acknowledged write.
struct Write {
    record: u32,
    coins: u64,
    due: Instant,
    replied: Instant,
}

/// The last acknowledged value of each written record; `None` while the writes continue.
type LastValues = Option<BTreeMap<u32, u64>>;

/// The values that one subscriber has received, with their times.
struct Received {
    record: u32,
    values: Vec<(u64, Instant)>,
    /// Keeps the client logged in, since a logout would delay the last updates of the others.
    _subscription: Subscription<u64>,
}

/// Writes without subscribers, and then again with them.
pub async fn run(options: &Options, workload: Workload) -> Result<()> {
    let subscribers = workload.subscribers.min(options.count);
    let workload = Workload { subscribers, records: workload.records.min(subscribers), ..workload };
    let duration = Duration::try_from_secs_f64(options.seconds)?;
    let plan = Plan {
        program: PROVIDER,
        module: "Wallets",
        providers: 2,
        storage: Storage::Postgres,
        node_settings: "node.log.level=error",
        provider_settings: "",
        provider_environment: &[],
    };
    let mut cluster = Cluster::start(&plan).await?;
    let addr = process::free_addr()?;
    let _linkd = cluster.linkd("linkd-1", &addr, "linkd.workers=1").await?;
    let mut writers = Vec::new();
    for writer in 0..workload.writers {
        let client =
            Client::connect(ClientOptions::new(&addr, format!("writer-{writer}")).without_reconnect())
                .await?;
        client.request(Wallets::PAY, account(0)).await.context("the first write failed")?;
        writers.push(client);
    }
    // Both measurements then find the same records in the caches.
    write(workload, &writers, duration).await?;
    let alone = write(workload, &writers, duration).await?;
    let (last_values, _) = watch::channel(None);
    // On the writers' thread, a reply would wait behind the updates of thousands of other clients.
    let runtime = Background::start(1)?;
    let subscribers = runtime.handle.spawn(subscribe(workload, addr.clone(), last_values.clone())).await??;
    let writes = write(workload, &writers, duration).await?;
    // The writes are sorted, so the last one of each record remains.
    last_values.send_replace(Some(writes.iter().map(|write| (write.record, write.coins)).collect()));
    let received = timeout(DELIVERY_TIMEOUT, subscribers.join_all()).await;
    let received = received.context("not every subscriber got the last value")?;
    let received = received.into_iter().collect::<Result<Vec<_>>>()?;
    print(options, workload, [&alone, &writes], &received);
    Ok(())
}

fn account(player: u32) -> String {
    format!("player-{player}")
}

/// Writes at a fixed rate. Returns the writes in the order of their records and values.
async fn write(workload: Workload, writers: &[Client], duration: Duration) -> Result<Vec<Write>> {
    let count = (duration.as_secs_f64() * f64::from(workload.writes_per_second)) as u32;
    ensure!(count > 0, "the run is too short for one write; raise --seconds");
    let began = Instant::now();
    let mut requests = JoinSet::new();
    for (number, writer) in (0..count).zip(writers.iter().cloned().cycle()) {
        let due = began + Duration::from_secs(1) * number / workload.writes_per_second;
        sleep_until(due).await;
        let record = (base::hash::mix(number.into()) % u64::from(workload.records)) as u32;
        requests.spawn(async move {
            let coins = writer.request(Wallets::PAY, account(record)).await.context("a write failed")?;
            Ok(Write { record, coins, due, replied: Instant::now() })
        });
    }
    let mut writes = requests.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
    writes.sort_unstable_by_key(|write| (write.record, write.coins));
    Ok(writes)
}

/// Returns the subscribers' tasks once each has its first value.
async fn subscribe(
    workload: Workload,
    addr: String,
    last_values: watch::Sender<LastValues>,
) -> Result<JoinSet<Result<Received>>> {
    let mut logins = JoinSet::new();
    let mut subscribers = JoinSet::new();
    let mut players = 0..workload.subscribers;
    loop {
        for player in players.by_ref().take(LOGINS_MAX - logins.len()) {
            let options = ClientOptions::new(&addr, account(player)).without_reconnect();
            logins.spawn(async move {
                let client = Client::connect(options).await.context("failed to log in")?;
                let subscription = match workload.records {
                    1 => client.subscribe(Wallets::ANY, account(0)).await,
                    _ => client.subscribe(Wallets::OWN, ()).await,
                };
                anyhow::Ok((player % workload.records, subscription.context("failed to subscribe")?))
            });
        }
        let Some(login) = logins.join_next().await else { return Ok(subscribers) };
        let (record, subscription) = login??;
        subscribers.spawn(receive(record, subscription, last_values.subscribe()));
    }
}

/// Records the values until the last one.
async fn receive(
    record: u32,
    mut subscription: Subscription<u64>,
    mut last_values: watch::Receiver<LastValues>,
) -> Result<Received> {
    let mut values = Vec::new();
    let mut last = None;
    loop {
        let coins = values.last().map_or(0, |(coins, _)| *coins);
        if last.is_some_and(|last| coins >= last) {
            return Ok(Received { record, values, _subscription: subscription });
        }
        tokio::select! {
            biased;
            changed = subscription.changed() => {
                let changed = changed.context("a subscription ended")?;
                ensure!(changed > coins, "a subscriber got {changed} after {coins}");
                values.push((changed, Instant::now()));
            }
            changed = last_values.changed() => {
                changed?;
                last = last_values.borrow().as_ref().map(|all| all.get(&record).copied().unwrap_or(0));
            }
        }
    }
}

/// Returns the time from `since` to the first value that includes the write, for each write and subscriber.
fn latencies(writes: &[Write], received: &[Received], since: fn(&Write) -> Instant) -> Measured {
    let mut times = Vec::new();
    for Received { record, values, .. } in received {
        let first = writes.partition_point(|write| write.record < *record);
        for write in writes[first..].iter().take_while(|write| write.record == *record) {
            let (_, arrived) = values[values.partition_point(|(coins, _)| *coins < write.coins)];
            times.push(arrived.saturating_duration_since(since(write)));
        }
    }
    report::percentiles(times)
}

/// `phases` has the writes without subscribers, and those with them.
fn print(options: &Options, workload: Workload, phases: [&[Write]; 2], received: &[Received]) {
    let Workload { name, subscribers, .. } = workload;
    let limits = format!("{subscribers} subscribers, sync table, linkd workers 1");
    let rate = |count: usize| count as f64 / options.seconds;
    let [alone, watched] = phases.map(|writes| Measured {
        ops_per_s: rate(writes.len()),
        ..report::percentiles(writes.iter().map(|write| write.replied - write.due).collect())
    });
    options.print_row(name, "write-alone", alone, &limits);
    options.print_row(name, "write", watched, &limits);
    let ops_per_s = rate(received.iter().map(|received| received.values.len()).sum());
    let updates = Measured { ops_per_s, ..latencies(phases[1], received, |write| write.replied) };
    let from_due = latencies(phases[1], received, |write| write.due);
    options.print_figures(name, updates, &limits, &json!({ "p99_from_due_us": from_due.p99_us.round() }));
    let at_most = |figure, measured, target| {
        options.print_target(name, &Target { figure, least: false, measured, target })
    };
    at_most("update_p99_ms", updates.p99_us / 1e3, workload.p99_ms_max);
    if workload.records == 1 {
        at_most("write_p99_ratio", watched.p99_us / alone.p99_us, 2.0);
    }
}
