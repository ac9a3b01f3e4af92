//! Operator queries.

use std::sync::Arc;

use base::Span;
use global_cache::Operator;
use global_cache::server::{Lock, Record};
use node::admin::Operate;
use node::config::{NodeConfig, Time};
use node::{Clock, Shutdown};
use serde_json::{Value, json};
use servers::paused;
use wire::cache::mode;

use crate::world::{Provider, Received, config, global_cache, within};

const KEY: &[u8] = b"\0\0\0\x07market";

fn operator(server: global_cache::Server) -> Operator {
    let node = base::NodeId::new("global-cache-1").unwrap();
    let node_config =
        NodeConfig { cluster: "test".into(), service_manager: Vec::new(), ..NodeConfig::default() };
    let join = node::Join::new(&node_config, node.clone(), "arbiter", String::new(), net::Security::Insecure);
    let shutdown = Shutdown::new(node::lifecycle::Budgets::NONE, Clock::start()).unwrap();
    Operator { node, server: Arc::new(server), directory: node::Directory::alone(join), shutdown }
}

/// Records that were granted at once are not listed.
#[test]
fn contended_records_are_listed() {
    paused(async {
        let operator = operator(global_cache(&config()).await);
        let mut a = Provider::join(&operator.server, "game-1", 1).await;
        let mut b = Provider::join(&operator.server, "game-2", 2).await;
        a.modify(1, b"\0\0\0\x07quiet").await;
        let held = a.modify(2, KEY).await;
        assert_eq!(within(operator.locks(20)).await, Ok(json!([])));
        b.ask(9, mode::SHARE, 0, KEY);
        let Received::Reduce(_) = a.recv().await else { panic!("expected a Reduce") };
        let record = json!({
            "table": 7,
            "key": "market",
            "mode": "modify",
            "holders": [{"node": "game-1", "mode": "modify", "seq": held.seq.to_string()}],
            "holders_count": 1,
            "waiting": [{"node": "game-2", "wants": "share"}],
            "waiting_count": 1,
        });
        assert_eq!(within(operator.record(KEY.to_vec())).await.unwrap(), record);
        let mut locks = within(operator.locks(20)).await.unwrap();
        let per_second = locks[0]["per_second"].take().as_f64().unwrap();
        assert!(per_second > 0.0 && per_second <= 1.0, "{per_second}");
        let mut lock = record;
        lock["per_second"] = Value::Null;
        assert_eq!(locks, json!([lock]));
        // The waiter times out.
        assert_eq!(b.denied().await.1, "TIMEOUT");
        let free = within(operator.record(b"\0\0\0\x07nobody".to_vec())).await.unwrap();
        assert_eq!(
            (&free["mode"], &free["holders_count"], &free["waiting_count"]),
            (&Value::Null, &0.into(), &0.into())
        );
    });
}

/// A response lists a bounded number of records and nodes, and counts the rest.
#[tokio::test]
async fn responses_are_bounded() {
    let operator = operator(global_cache(&config()).await);
    let mut holder = Provider::join(&operator.server, "game-1", 1).await;
    let mut readers = Vec::new();
    for n in 0..20 {
        let mut reader = Provider::join(&operator.server, &format!("reader-{n}"), n + 2).await;
        reader.ask(1, mode::SHARE, 0, KEY);
        reader.granted().await;
        readers.push(reader);
    }
    for n in 0..150_u64 {
        let key = [&KEY[..4], n.to_string().as_bytes()].concat();
        holder.modify(n, &key).await;
        readers[0].ask(1_000 + n, mode::SHARE, 0, &key);
        let Received::Reduce(_) = holder.recv().await else { panic!("expected a Reduce") };
    }
    holder.ask(1_000, mode::MODIFY, 0, KEY);
    let Received::Reduce(_) = readers[7].recv().await else { panic!("expected a Reduce") };
    let locks = within(operator.server.locks(usize::MAX)).await.unwrap();
    assert_eq!(locks.len(), Lock::COUNT_MAX);
    assert_eq!(within(operator.server.locks(3)).await.unwrap().len(), 3);
    let record = within(operator.server.record(KEY.to_vec())).await.unwrap();
    assert!(Record::NAMES_MAX > 20 && record.holders.len() == 20 && record.waiting.len() == 1, "{record:?}");
    for n in 0..10 {
        holder.ask(2_000 + n, mode::MODIFY, 0, KEY);
    }
    within(async { while within(operator.server.record(KEY.to_vec())).await.unwrap().waiting_count < 11 {} })
        .await;
    let locks = within(operator.server.locks(usize::MAX)).await.unwrap();
    let market = locks.iter().find(|lock| *lock.key == *KEY).expect("it is the hottest");
    let names = (market.record.holders.len(), market.record.waiting.len());
    assert_eq!(names, (Lock::NAMES_MAX, Lock::NAMES_MAX));
    assert_eq!((market.record.holders_count, market.record.waiting_count), (20, 11));
}

#[tokio::test]
async fn status_shows_the_remaining_grace_period() {
    let operator =
        operator(global_cache(&global_cache::Config { grace: Some(Time::secs(3_600)), ..config() }).await);
    let left = operator.server.opens_after();
    assert!(left > Span::ZERO && left <= Span::secs(3_600), "{left:?}");
    within(operator.server.statuses().wait_for(|status| status.warming)).await.unwrap();
    let status = operator.status();
    assert_eq!(
        (&status["warming"], &status["epoch"], &status["role"]),
        (&true.into(), &"7".into(), &"arbiter".into())
    );
}

#[tokio::test]
async fn status_shows_the_end_of_the_grace_period() {
    let operator =
        operator(global_cache(&global_cache::Config { grace: Some(Time::secs(1)), ..config() }).await);
    let provider = Provider::join(&operator.server, "game-1", 1).await;
    within(operator.server.statuses().wait_for(|status| status.sessions == 1 && !status.warming))
        .await
        .unwrap();
    assert_eq!(operator.status()["opens_after_ms"], 0);
    assert_eq!(operator.status()["sessions"], 1);
    drop(provider);
}

#[tokio::test]
async fn query_to_a_stopped_server_fails() {
    let operator = operator(global_cache(&config()).await);
    within(operator.server.stop()).await;
    let refused = within(operator.locks(1)).await.unwrap_err().to_string();
    assert!(refused.contains("the global cache is shutting down"), "{refused}");
}
