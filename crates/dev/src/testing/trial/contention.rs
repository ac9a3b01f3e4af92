//! Makes providers take records from each other. It changes none, so it suits every game.

use std::cell::RefCell;
use std::time::Duration;

use crate::simulation::Simulation;
use crate::simulation::plan::{Fault, Planned};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use net::machine::random_number;
use tables::{Mode, TableId};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::testing::Cluster;

/// The records that are contested at once.
const RECORDS_AT_ONCE: usize = 64;
/// Bounds the cost of a long contention.
const ROUNDS: usize = 5;
/// The longest wait before a request, so that it may arrive during any step of another.
const DELAY_MS_MAX: u64 = 800;
/// How soon the other providers ask for a record after its commit.
const RERUN_INTERVAL: Duration = Duration::from_millis(20);

/// Returns when the plan's last contention has ended.
pub(super) async fn cause(cluster: &RefCell<Cluster>, plan: &[Planned], start: Instant) {
    for planned in plan.iter().filter(|planned| planned.fault == Fault::Contention) {
        sleep_until(start + planned.from).await;

        let repeat = async || {
            for _ in 0..ROUNDS {
                contest_one(cluster).await;
            }
        };
        // The fault may end first.
        let _ = timeout_at(start + planned.until, join_all((0..RECORDS_AT_ONCE).map(|_| repeat()))).await;
    }
}

/// Returns when the plan's last reruns have ended. A provider that only shares a record runs its next transaction to the
/// end before it notices that, and one that has lost it stops at its first use.
pub(super) async fn force_reruns(
    cluster: &RefCell<Cluster>,
    simulation: &Simulation,
    plan: &[Planned],
    start: Instant,
) {
    let providers = cluster.borrow().nodes().providers;
    for planned in plan.iter().filter(|planned| planned.fault == Fault::Reruns) {
        sleep_until(start + planned.from).await;

        let mut requests = FuturesUnordered::new();
        while Instant::now() < start + planned.until {
            for (index, name) in providers.iter().enumerate() {
                let taken = simulation.take_written(name).into_iter().filter(|_| below(2) == 0);
                for (table, key) in taken.take(RECORDS_AT_ONCE.saturating_sub(requests.len())) {
                    let mode = if below(2) == 0 { Mode::Share } else { Mode::Modify };
                    requests.push(cluster.borrow().probe((index + 1) % providers.len(), table, key, mode));
                }
            }

            // Under faults a request may fail.
            let next_round = Instant::now() + RERUN_INTERVAL;
            while let Ok(Some(_)) = timeout_at(next_round, requests.next()).await {}
            sleep_until(next_round).await;
        }
    }
}

/// One provider takes a record, and then two others want it, for a write and for a read.
async fn contest_one(cluster: &RefCell<Cluster>) {
    let count = cluster.borrow().providers.len();
    let first = below(count);
    let record = pick_record(&cluster.borrow(), first);

    let request = async |turn: usize, mode: Mode| {
        sleep(Duration::from_millis(1 + random_number() % DELAY_MS_MAX)).await;
        let Some((table, key)) = record.clone() else { return };
        let probing = cluster.borrow().probe((first + turn) % count, table, key, mode);
        // Under faults it may fail.
        let _ = probing.await;
    };
    request(0, Mode::Modify).await;
    tokio::join!(request(1, Mode::Modify), request(2, Mode::Share));
}

/// Mostly returns a record that does not exist. The game's next write would repair a stuck one of its own.
fn pick_record(cluster: &Cluster, provider: usize) -> Option<(TableId, Bytes)> {
    let keys = cluster.provider(provider).ok()?.parts().db()?.cached_keys();
    let (table, key) = keys.get(below(keys.len()))?;
    let key = if below(5) == 0 { key.clone() } else { net::machine::random::<16>().to_vec().into() };
    Some((*table, key))
}

fn below(bound: usize) -> usize {
    (random_number() as usize).checked_rem(bound).unwrap_or(0)
}
