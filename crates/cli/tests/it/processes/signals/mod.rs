//! Providers and linkds get SIGTERM once and twice, SIGKILL in each stage of their stop, and operators' drains, all
//! under traffic.

mod traffic;

use bazaar::Bank;
use bazaar::messages::Open;
use client::{Client, Error, Event, Options};
use serde_json::Value;
use wire::code;

use crate::dev_cluster::get;
use crate::process::{PATIENCE, Process};
use traffic::{Bazaar, MANAGER, Traffic};

const STAGES: [&str; 4] = ["propagation", "close", "drain", "save"];
/// Longer than the test waits, so that the stop ends only if a second signal skips it.
const ENDLESS: &str = "node.stop.propagation=120s";

fn wait_for_stage(process: &mut Process, stage: &str) {
    while !process.wait_for("stop: stage started").contains(stage) {}
}

/// Waits for a clean exit after the stages in their order, and returns the last log line of the stop.
fn finished(process: &mut Process) -> String {
    assert!(process.end().success(), "{:#?}", process.seen);
    let ended: Vec<_> = process.seen.iter().filter(|line| line.contains("stop: stage ended")).collect();
    assert!(
        ended.len() == 4 && ended.iter().zip(STAGES).all(|(line, stage)| line.contains(stage)),
        "{ended:#?}"
    );
    process.seen.iter().find(|line| line.contains("stop: finished")).unwrap().clone()
}

/// Holds: G-01, G-02, G-08, G-09, G-11, G-35.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn provider_stops_without_an_error_for_players() {
    let mut bazaar = Bazaar::start(&[("game-2", ENDLESS)]).await;
    let traffic = Traffic::begin(&bazaar).await;
    bazaar.until("game-1", |status| status["online"] != 0).await;
    bazaar.process("game-1").signal("TERM");
    let line = finished(bazaar.process("game-1"));
    assert!(
        ["in_flight=0", "rejected=0", "drain=", "save=", "forced=false"].iter().all(|it| line.contains(it)),
        "{line}"
    );
    bazaar.launch("game-1", &[]);
    bazaar.connected().await;

    // Movable sessions leave in the first stage, so even a second signal costs them nothing.
    bazaar.process("game-2").signal("TERM");
    bazaar
        .until("game-2", |status| status["drain"]["sessions"] == 0 && status["records"]["records"] == 0)
        .await;
    // Other providers give no redirect group to a provider with this mark.
    let began = std::time::Instant::now();
    while !bazaar.operate(&["topology", "--json"]).1.contains("records_unavailable") {
        assert!(began.elapsed() < PATIENCE, "the provider keeps its redirect groups");
    }
    assert!(get(&bazaar.nodes["game-2"].ops, "/metrics").await.1.contains("\nlinkstead_stop_forced 0"));
    bazaar.process("game-2").signal("TERM");
    bazaar.process("game-2").end();
    assert!(bazaar.process("game-2").seen.iter().any(|line| line.contains("stop: finished")));
    traffic.flows().await;
    assert_eq!(traffic.take_errors(), (vec![], 0));
    traffic.end().await;
    bazaar.launch("game-2", &[]);
    bazaar.audit().await;
}

/// Holds: G-03, G-08, G-09, G-14, G-19.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn linkd_responds_to_every_request_that_it_forwards() {
    let mut bazaar = Bazaar::start(&[("linkd-2", ENDLESS)]).await;
    let traffic = Traffic::begin(&bazaar).await;
    let options = |bazaar: &Bazaar, index: usize| {
        Options::new(&bazaar.clients[index], format!("late-{index}")).without_reconnect()
    };
    let signal_games =
        |bazaar: &mut Bazaar, name| ["game-1", "game-2"].map(|game| bazaar.process(game).signal(name));
    for (index, linkd) in ["linkd-1", "linkd-2"].into_iter().enumerate() {
        let is_forced = index == 1;
        if is_forced {
            bazaar.process(linkd).signal("TERM");
            wait_for_stage(bazaar.process(linkd), "propagation");
            assert!(get(&bazaar.nodes[linkd].ops, "/readyz").await.0.contains("503"));
        }
        let late = Client::connect(options(&bazaar, index)).await.unwrap();
        // Frozen providers keep the request in flight.
        signal_games(&mut bazaar, "STOP");
        let stop = async {
            let (account, began) = (late.account(), std::time::Instant::now());
            while !bazaar.operate(&["lookup", account, "--json"]).1.contains("\"unanswered\":1") {
                assert!(began.elapsed() < PATIENCE, "the linkd has not forwarded the request");
                tokio::task::yield_now().await;
            }
            bazaar.process(linkd).signal("TERM");
            wait_for_stage(bazaar.process(linkd), if is_forced { "save" } else { "drain" });
            while is_forced && late.closed().is_none() {
                tokio::task::yield_now().await;
            }
            signal_games(&mut bazaar, "CONT");
        };
        let (reply, ()) = tokio::join!(late.request(Bank::OPEN, Open {}), stop);
        match is_forced {
            true => assert!(matches!(reply, Err(Error::Refused { name: "TIMEOUT", .. })), "{reply:?}"),
            false => assert!(reply.unwrap().fresh),
        }
        let line = finished(bazaar.process(linkd));
        assert!(line.contains(&format!("forced={is_forced}")), "{line}");
        bazaar.launch(linkd, &[]);
        bazaar.connected().await;
        traffic.flows().await;
    }
    traffic.end().await;
    bazaar.audit().await;
}

/// A frozen linkd holds the provider in each of the last three stages.
///
/// Holds: G-10, G-33, G-34.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn provider_killed_in_any_stage_loses_no_coin() {
    let mut bazaar =
        Bazaar::start(&[("game-1", ENDLESS), ("global-cache", "node.profile=low-latency")]).await;
    for stage in STAGES {
        let traffic = Traffic::begin(&bazaar).await;
        bazaar.until("game-1", |status| status["online"] != 0).await;
        bazaar.process("linkd-2").signal("STOP");
        bazaar.process("game-1").signal("TERM");
        wait_for_stage(bazaar.process("game-1"), stage);
        bazaar.process("game-1").signal("KILL");
        bazaar.process("linkd-2").signal("CONT");
        assert!(!bazaar.process("game-1").end().success(), "it was gone before the kill in {stage}");
        bazaar.launch("game-1", &["node.stop.drain=2s", "node.stop.close=1s"]);
        bazaar.connected().await;
        traffic.flows().await;
        traffic.end().await;
    }
    bazaar.audit().await;
}

/// A frozen service manager holds the linkd in its close stage and after its save stage, and a slow pace in its drain.
///
/// Holds: G-10, G-34.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn linkd_killed_in_any_stage_loses_no_coin() {
    let mut bazaar = Bazaar::start(&[("linkd-1", ENDLESS)]).await;
    for stage in STAGES {
        let traffic = Traffic::begin(&bazaar).await;
        bazaar.until("linkd-1", |status| status["authed"] != 0).await;
        // A connection that the client never closes keeps the save stage waiting.
        let _silent = net::Tcp::dial(&bazaar.clients[0]).await.unwrap();
        bazaar.process(MANAGER).signal("STOP");
        bazaar.process("linkd-1").signal("TERM");
        wait_for_stage(bazaar.process("linkd-1"), stage);
        bazaar.process("linkd-1").signal("KILL");
        bazaar.process(MANAGER).signal("CONT");
        assert!(!bazaar.process("linkd-1").end().success(), "it was gone before the kill in {stage}");
        traffic.flows().await;
        traffic.end().await;
        bazaar.launch("linkd-1", &["node.stop.drain=1s", "linkd.drain.clients_per_second=0"]);
        bazaar.connected().await;
    }
    bazaar.audit().await;
}

/// Holds: G-04, Z-66.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operator_drains_both_roles_and_stops_all_in_order() {
    let mut bazaar = Bazaar::start(&[("linkd-1", "node.stop.propagation=500ms")]).await;
    let traffic = Traffic::begin(&bazaar).await;
    let (code, text) = bazaar.operate(&["drain", "game-1", "--deadline", "300ms"]);
    assert!(code == 3 && text.contains("sessions remain"), "a drain without --move moves nothing: {text}");
    let (code, text) = bazaar.operate(&["drain", "game-1", "--move", "--deadline", "30"]);
    assert!(code == 0 && text.contains("game-1 is drained"), "{text}");
    assert_eq!(bazaar.operate(&["undrain", "game-1"]).0, 0);
    traffic.flows().await;
    assert_eq!(traffic.take_errors(), (vec![], 0));

    let (code, text) = bazaar.operate(&["drain", "linkd-1", "--deadline", "400ms"]);
    assert!(code == 3 && text.contains("node.stop.propagation"), "{text}");
    let (code, text) = bazaar.operate(&["drain", "linkd-1", "--deadline", "30s", "--json"]);
    let drained: Value = serde_json::from_str(&text).unwrap();
    assert!(code == 0 && drained["closed"] != 0 && drained["aborted"] == 0, "{text}");
    assert!(get(&bazaar.nodes["linkd-1"].ops, "/readyz").await.0.contains("503"));
    let options = Options::new(&bazaar.clients[0], "ann").without_reconnect();
    assert!(matches!(Client::connect(options.clone()).await, Err(Error::Unreachable { .. })));
    traffic.flows().await;
    traffic.end().await;
    assert_eq!(bazaar.operate(&["undrain", "linkd-1"]).0, 0);
    assert!(get(&bazaar.nodes["linkd-1"].ops, "/readyz").await.0.contains("200"));
    let ann = Client::connect(options).await.unwrap();
    ann.request(Bank::OPEN, Open {}).await.unwrap();

    let (code, text) = bazaar.operate(&["stop", "--all", "--json"]);
    let order = ["game-1", "game-2", "linkd-1", "linkd-2", "global-cache", MANAGER];
    assert_eq!(
        (code, serde_json::from_str(&text).ok()),
        (0, Some(serde_json::json!({ "stopped": order }))),
        "{text}"
    );
    let mut reports: Vec<&code::Code> = Vec::new();
    while let Some(Event::Report(report)) = ann.events().next().await {
        reports.extend(report.code());
    }
    assert_eq!(reports[..2], [&code::SHUTTING_DOWN, &code::PROVIDER_BROKEN]);
    order.into_iter().for_each(|node| drop(finished(bazaar.process(node))));
}
