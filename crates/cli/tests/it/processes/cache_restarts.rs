//! Restarts of the global cache under a provider with many writes in flight. `LINKSTEAD_KILL_ROUNDS` is their number.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bazaar::Bank;
use bazaar::messages::{Open, Transfer};
use client::{Client, Options};
use futures_util::StreamExt;
use servers::{Kind, Poll, Server};
use tokio_util::task::AbortOnDropHandle;

use super::deployment::Deployment;
use crate::process::PATIENCE;

const SESSIONS: usize = 4;
const IN_FLIGHT: usize = 1_000;

/// Pays the neighbour without a pause, and counts the payments that succeed.
async fn pay(client: Client, first_request: u64, to: String, paid: Arc<AtomicU64>) {
    let transfer = async |request| {
        let is_paid =
            client.request(Bank::TRANSFER, Transfer { request, to: to.clone(), coins: 1 }).await.is_ok();
        paid.fetch_add(u64::from(is_paid), Ordering::Relaxed);
    };
    futures_util::stream::iter(first_request..).for_each_concurrent(IN_FLIGHT, transfer).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writing_provider_survives_global_cache_restarts() {
    let rounds = std::env::var("LINKSTEAD_KILL_ROUNDS").map_or(2, |rounds| rounds.parse().unwrap());
    let server = Server::start(Kind::Postgres).unwrap();
    let game_environment = &[("LINKSTEAD_PROVIDER__IN_FLIGHT_MAX", "4096")];
    let cluster = Deployment { game_environment, ..Deployment::new() };
    let unlimited = ["linkd.frames_per_second=0", "linkd.bytes_per_second=0B", "linkd.in_flight_max=4096"];
    let _services = [cluster.service_manager(), cluster.linkd_with(1, &cluster.players, &unlimited)];
    let mut global_cache = cluster.global_cache(&[]);
    let mut provider = cluster.provider(1, &server.create("bazaar").unwrap()).ready();

    let paid = Arc::new(AtomicU64::new(0));
    let mut paying = Vec::new();
    for index in 0..SESSIONS {
        let defaults = Options::new(&cluster.players, format!("player-{index}")).without_reconnect();
        // Each payment pushes an event, and replies would wait behind a full queue of them.
        let options = Options { in_flight_max: IN_FLIGHT, deadline: PATIENCE, events_max: 0, ..defaults };
        let client = Client::connect(options).await.unwrap();
        let first_request = client.request(Bank::OPEN, Open {}).await.unwrap().first_request;
        let payments = pay(client, first_request, format!("player-{}", index ^ 1), paid.clone());
        paying.push(AbortOnDropHandle::new(tokio::spawn(payments)));
    }
    let more_are_paid = async || {
        let enough = paid.load(Ordering::Relaxed) + IN_FLIGHT as u64;
        Poll::every_ms(20).until("payments succeed", async || paid.load(Ordering::Relaxed) >= enough).await;
    };

    more_are_paid().await;
    for _ in 0..rounds {
        global_cache.kill();
        global_cache = cluster.global_cache(&[]);
        provider.process.wait_for("global cache restarted");
        provider.shows("/readyz", "200 ok").await;
        more_are_paid().await;
    }
    assert!(provider.has_metric(r#"linkstead_stalls_total{code="framework"} 0"#).await);
}
