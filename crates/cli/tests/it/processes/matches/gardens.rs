//! The village's seeds and crops under real kills. `LINKSTEAD_KILL_ROUNDS` is the number of rounds.

use std::time::Duration;

use client::bots::{Faults, Plan, Tokens, run_with};
use client::{Client, Options};
use linkstead_kit::economy::WalletRequests;
use servers::Kind;
use village::bots::Wanderer;
use village::gardens::{FIRST_SEEDS, Gardens, PUMPKINS, SEEDS};
use village::world::BERRIES;

use super::site::{POLL, SHORT_LEASE, Site};
use crate::tickets::ticket_for;

const BOTS: u32 = 6;
/// The bots play on after it until each has had a round without an error.
const ROUND_SECONDS: u64 = 20;

fn ticket(account: &str) -> String {
    ticket_for("linkstead", net::machine::random_number(), account)
}

/// Waits until bots are in a garden, and returns its host.
async fn host_of_a_garden(site: &Site) -> String {
    let host = async || {
        let listed = site.json(&["zone", "list", "--prefix", "garden:"]);
        let busy = listed[0]["zones"]
            .as_array()?
            .iter()
            .find(|it| it["state"] == "running" && it["players"] != 0)?;
        Some(busy["node"].as_str()?.to_owned())
    };
    POLL.until("a garden has players", host).await
}

/// Returns the seeds that were given out, those that are still held, and the crops and pumpkins.
async fn count(clients: &[Client]) -> Option<[u64; 3]> {
    let [mut given, mut held, mut sown] = [0; 3];
    for client in clients {
        let goods = client.request(WalletRequests::BALANCES, Default::default()).await.ok()?.goods;
        let balance = |asset| goods.iter().find(|it| it.asset == asset).map_or(0, |it| it.amount);
        let garden = client.request(Gardens::OWN, ()).await.ok()?;

        given += FIRST_SEEDS + balance(BERRIES);
        held += balance(SEEDS);
        sown += balance(PUMPKINS) + u64::from(garden.growing + garden.ripe);
    }
    Some([given, held, sown])
}

/// Each round kills the host of a busy garden, and then the database.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn seeds_survive_kills_on_postgres() {
    let rounds = std::env::var("LINKSTEAD_KILL_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap());
    let mut site =
        Site::shared_of("village", Kind::Postgres, &[SHORT_LEASE, "provider.http.listen=127.0.0.1:0"]).await;

    for round in 0..rounds {
        let seed = net::machine::random_number();
        println!("round {round}: seed {seed}");
        let plan = Plan {
            bots: BOTS,
            seconds: ROUND_SECONDS,
            seed,
            progress: false,
            tokens: Some(Tokens::new(|account| Ok(ticket(account)))),
            ..Plan::new(&site.cluster.players)
        };
        let plan = Plan { grace: Duration::from_secs(90), ..plan.resumable() };
        let bots = tokio::spawn(run_with(Wanderer, plan.clone(), Some(Faults::default())));

        let host = host_of_a_garden(&site).await;
        site.game(&host).kill();
        site.start(&host);
        site.until_connected().await;

        let database = site.server.as_mut().unwrap();
        database.kill();
        database.run().unwrap();
        let summary = bots.await.unwrap();
        assert!(summary.passed(), "{:?}", summary.failures);

        let mut clients = Vec::new();
        for index in 0..BOTS {
            let account = plan.account(index);
            let options = Options::new(&site.cluster.players, account.as_str())
                .without_reconnect()
                .token(ticket(&account));
            clients.push(Client::connect(options).await.unwrap());
        }
        let adds_up = async || count(&clients).await.filter(|[given, held, sown]| *given == held + sown);
        let [given, _, sown] = POLL.until("each seed is held, growing or harvested", adds_up).await;
        println!("round {round}: {sown} of {given} seeds are sown");
        assert!(sown > 0);
    }
}
