//! Scripts as named services, and requests that are routed by a field.

use std::collections::BTreeSet;
use std::time::Duration;

use linkstead::client::Client;
use linkstead::named_services::{Failure, Service};
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead::{Error, code};
use serde_json::{Value, json};

use crate::{Game, call, eval, post, power};

const SECOND: Duration = Duration::from_secs(1);

/// Returns two providers, and a player of the first.
async fn start() -> Result<(Cluster, linkstead::testing::Player)> {
    let provider = Game::with_work().provider();
    let sleep = async |(): ()| {
        // Sleep: a slow callee, in virtual time.
        tokio::time::sleep(SECOND).await;
        Ok::<_, Failure>(())
    };
    let clock = move |setup: &linkstead::Setup| setup.service("clock", Service::new().method("sleep", sleep));
    let cluster = Cluster::builder(move || provider().raw_setup("clock", clock));
    let cluster = cluster.set("game.scripts.secrets.shop", "key").providers(2).start().await?;

    for number in 0.. {
        let player = cluster.player(&format!("ann-{number}")).await?;
        if post(&player, "near", "", 0).await?.name == "game-1" {
            return Ok((cluster, player));
        }
    }
    unreachable!()
}

/// Returns the result of an expression in an action as JSON, or the code of its error.
async fn run(player: &Client, code: &str) -> String {
    let code = format!("Promise.resolve({code}).then(JSON.stringify, (error) => error.code)");
    call(player, "eval", &code, 0).await.unwrap().name
}

#[simulated]
async fn script_calls_sends_and_queries() -> Result {
    let (_cluster, ann) = start().await?;
    assert_eq!(run(&ann, "cx.query('forge')").await, r#"["game-1","game-2"]"#);
    assert_eq!(run(&ann, "cx.query('other')").await, "[]");

    for (target, node) in [("forge", "game-1"), ("game-1:forge", "game-1"), ("game-2:forge", "game-2")] {
        let echoed = run(&ann, &format!("cx.call('{target}', 'echo', ['é', 1.5])")).await;
        assert_eq!(echoed, format!(r#"{{"node":"{node}","values":["é",1.5]}}"#));

        run(&ann, &format!("cx.send('{target}', 'train', {{ name: '{target}', amount: 2 }})")).await;
        eventually("the message has arrived", async || Ok(power(&ann, target).await? == 2)).await?;
    }
    Ok(())
}

#[simulated]
async fn values_arrive_equal_or_repaired_or_are_refused() -> Result {
    let (_cluster, ann) = start().await?;
    let sevenths = "Array.from({ length: 200 }, (_, at) => 600 + at / 7)";

    for target in ["forge", "game-2:forge"] {
        let echo = |values: &str| format!("cx.call('{target}', 'echo', {values}).then((it) => it.values)");
        let changed =
            format!("{}.then((back) => {sevenths}.filter((it, at) => it !== back[at]))", echo(sevenths));
        assert_eq!(run(&ann, &changed).await, "[]");

        let halves = echo(r"{ ['a\ud83d']: ['\ude00', '\\ud83d', '😀'] }");
        assert_eq!(run(&ann, &halves).await, "{\"a\u{fffd}\":[\"\u{fffd}\",\"\\\\ud83d\",\"😀\"]}");
        let huge = format!("{}.catch((error) => error.message)", echo("2n ** 64n"));
        assert!(run(&ann, &huge).await.contains("more than 64 bits"));
    }
    Ok(())
}

#[simulated]
async fn errors_are_the_same_near_and_far() -> Result {
    let (cluster, ann) = start().await?;
    let nodes = cluster.provider(0)?.nodes();

    for node in ["", "game-2:"] {
        for (service, method, expected) in [
            ("other", "echo", "SERVICE_NOT_FOUND"),
            ("forge", "other", "METHOD_NOT_FOUND"),
            ("forge", "train", "EXCEPTION"),
            ("forge", "refuse", "TIRED"),
        ] {
            assert_eq!(run(&ann, &format!("cx.call('{node}{service}', '{method}')")).await, expected);
            let in_rust = match nodes.call::<_, Value>(&format!("{node}{service}"), method, &(), SECOND).await
            {
                Err(Error::Framework { code, .. }) => code.name,
                Err(Error::Game { code: 1, .. }) => "TIRED",
                other => panic!("{other:?}"),
            };
            assert_eq!(in_rust, expected);
        }
        assert_eq!(run(&ann, &format!("cx.send('{node}other', 'echo')")).await, "SERVICE_NOT_FOUND");

        let training = json!({ "name": format!("{node}bob"), "amount": i64::MAX });
        assert_eq!(
            nodes.call::<_, i64>(&format!("{node}forge"), "train", &training, SECOND).await?,
            i64::MAX
        );
    }
    assert_eq!(run(&ann, "cx.call('game-9:forge', 'echo')").await, "NODE_NOT_FOUND");
    Ok(())
}

#[simulated]
async fn offline_node_fails_a_call_at_once() -> Result {
    let (mut cluster, ann) = start().await?;
    cluster.kill_provider(1).await?;
    let is_offline = async || Ok(run(&ann, "cx.query('forge')").await == r#"["game-1"]"#);
    eventually("the node is offline", is_offline).await?;

    let began = tokio::time::Instant::now();
    let error = run(&ann, "cx.call('game-2:forge', 'echo')").await;
    assert!([code::NODE_OFFLINE.name, code::NODE_REMOVED.name].contains(&&*error), "{error}");
    assert!(began.elapsed() < SECOND);
    Ok(())
}

#[simulated]
async fn slow_callee_times_out_and_still_ends() -> Result {
    let (cluster, ann) = start().await?;
    for target in ["forge", "game-2:forge"] {
        assert_eq!(
            run(&ann, &format!("cx.call('{target}', 'slow', null, {{ timeout: '50ms' }})")).await,
            "TIMEOUT"
        );
    }

    eval(&cluster, "train(tx, 'gate', 1n)").await.unwrap();
    eventually("both have ended", async || Ok(power(&ann, "late").await? == 2)).await
}

#[simulated]
async fn method_ends_before_a_stop_and_is_durable() -> Result {
    let (mut cluster, ann) = start().await?;
    run(&ann, "cx.send('game-2:forge', 'steps')").await;
    eventually("it has begun", async || Ok(power(&ann, "steps").await? == 1)).await?;
    cluster.stop_provider(1).await?;
    assert_eq!(power(&ann, "steps").await?, 2);

    // The table of the note is `grouped`.
    assert_eq!(run(&ann, "cx.call('forge', 'note')").await, "null");
    cluster.pause_database();
    assert_eq!(run(&ann, "cx.call('forge', 'note', null, { timeout: '500ms' })").await, "TIMEOUT");
    Ok(())
}

#[simulated]
async fn requests_with_one_key_meet_at_one_provider() -> Result {
    let (cluster, _) = start().await?;
    let mut near = BTreeSet::new();
    let mut met = BTreeSet::new();

    for number in 0..12 {
        let player = cluster.player(&format!("bob-{number}")).await?;
        near.insert(post(&player, "near", "owls", 0).await?.name);
        met.insert(post(&player, "meet", "owls", 0).await?.name);
    }
    assert_eq!((near.len(), met.len()), (2, 1));
    Ok(())
}
