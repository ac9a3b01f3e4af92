//! Outboxes and jobs.

use std::time::Duration;

use linkstead::testing::{Cluster, Result, eventually, simulated};
use serde_json::json;

use crate::{CURRENT, Game, WORK, call, eval, post};

async fn start() -> Result<Cluster> {
    Game::with_work().cluster().set("game.scripts.secrets.shop", "key").start().await
}

async fn wait_for(cluster: &Cluster, condition: &str) -> Result {
    eventually(condition, async || Ok(eval(cluster, condition).await.as_deref() == Ok("true"))).await
}

#[simulated]
async fn outbox_repeats_its_action_with_one_key() -> Result {
    let mut cluster = start().await?;
    let ann = cluster.player("ann").await?;
    post(&ann, "tell", "aborted", 1).await.unwrap_err();
    let key = post(&ann, "tell", "a", 0).await?.name;
    wait_for(&cluster, &format!("notes.get(tx, 'a')?.name.startsWith('{key} {key} ')")).await?;

    cluster.kill_provider(0).await?;
    cluster.restart_provider(0).await?;
    eval(&cluster, "train(tx, 'gate', 1n)").await.unwrap();
    wait_for(&cluster, "notes.get(tx, 'a').power === 1n").await?;

    assert_eq!(
        eval(&cluster, "[...new Set(notes.get(tx, 'a').name.trim().split(' '))]").await,
        Ok(key.clone())
    );
    assert_eq!(eval(&cluster, "notes.get(tx, 'aborted')").await.unwrap(), "undefined");
    assert_ne!(eval(&cluster, "tell.send(tx, { name: 'b' })").await.unwrap(), key);
    Ok(())
}

#[simulated]
async fn timer_schedule_and_operator_start_actions() -> Result {
    let cluster = start().await?;
    eval(&cluster, "train(tx, 'gate', 1n), tell.send(tx, { name: 'operator' })").await.unwrap();
    post(&*cluster.player("ann").await?, "remind", "timer", 0).await?;

    cluster.advance(Duration::from_secs(168 * 3_600)).await?;
    wait_for(&cluster, "['operator', 'timer', 'weekly'].every((it) => notes.get(tx, it)?.power === 1n)").await
}

/// The job fails at its eighth record until the gate opens.
#[simulated]
async fn job_changes_each_record_once_through_a_crash() -> Result {
    let mut cluster = start().await?;
    eval(&cluster, "for (const key of ['', ...'123456789']) notes.put(tx, key, {})").await.unwrap();
    for is_started in ["true", "false"] {
        let started = cluster.call_function("post.raise", json!({ "name": "7", "amount": 5 }))?.await?;
        assert_eq!(started["name"], is_started);
    }

    wait_for(&cluster, "raise.state(tx).requestId === 6n").await?;
    let has_failed =
        async || Ok(cluster.provider(0)?.status().to_string().contains("not open yet (the record 7)"));
    eventually("the failure names its record", has_failed).await?;
    cluster.kill_provider(0).await?;
    cluster.restart_provider(0).await?;

    eval(&cluster, "notes.remove(tx, '8'), train(tx, 'gate', 1n)").await.unwrap();
    wait_for(&cluster, "!raise.state(tx) && heroes.get(tx, 'visited')?.power === 9n").await?;
    let powers = eval(&cluster, "['', ...'123456789'].map((key) => notes.get(tx, key)?.power)").await;
    assert_eq!(powers.unwrap(), "5,5,5,5,5,5,5,5,,5");
    Ok(())
}

#[simulated]
async fn job_that_only_reads_writes_no_record() -> Result {
    let cluster = start().await?;
    eval(&cluster, "notes.put(tx, 'a', { power: 1 })").await.unwrap();

    for (amount, changes) in [(0, 1), (1, 2)] {
        eval(&cluster, &format!("raise.start(tx, {{ amount: {amount} }})")).await.unwrap();
        wait_for(&cluster, "!raise.state(tx)").await?;
        let history =
            cluster.call_function("record.history", json!({ "table": "note", "key": "a" }))?.await?;
        assert_eq!(history["changes"].as_array().map(Vec::len), Some(changes), "{history}");
    }
    Ok(())
}

#[simulated]
async fn call_without_a_transaction_names_its_remedy() -> Result {
    let cluster = start().await?;
    let ann = cluster.player("ann").await?;

    let unknown = eval(&cluster, "tell.send(tx, { content: 'a' })").await.unwrap_err();
    assert!(unknown.contains("content"), "{unknown}");

    for mistake in ["tell.send", "raise.start", "raise.state", "raise.cancel"] {
        let code = format!("try {{ {mistake}(cx, {{}}) }} catch (error) {{ error.message }}");
        assert!(call(&ann, "eval", &code, 0).await?.name.contains("cx.transact"), "{mistake}");
    }
    Ok(())
}

#[simulated]
async fn cancelled_job_keeps_its_changes() -> Result {
    let cluster = start().await?;
    eval(
        &cluster,
        "for (const key of 'abcd') notes.put(tx, key, {}); raise.start(tx, { name: 'd', amount: 1 })",
    )
    .await
    .unwrap();
    wait_for(&cluster, "raise.state(tx).requestId === 3n").await?;

    let cancelled = eval(
        &cluster,
        "[raise.cancel(tx), raise.cancel(tx), notes.get(tx, 'c').power, notes.get(tx, 'd').power]",
    );
    assert_eq!(cancelled.await.unwrap(), "true,false,1,0");
    Ok(())
}

/// Runs a job over 20 records, with this code in `each`, and returns the number of its visits.
async fn visits_with(each: &str) -> Result<String> {
    let code = (Game::eval_code(CURRENT) + WORK)
        .replace("batch: 3", "batch: 100")
        .replace("note.power += state.amount;", each);
    let game = Game::with_code(&code);
    let cluster = game
        .cluster()
        .set("game.scripts.secrets.shop", "key")
        .set("game.scripts.time_max", "50ms")
        .start()
        .await?;
    eval(&cluster, "tx.each(Array(20).keys(), (at) => notes.put(tx, `${100 + at}`, {})), raise.start(tx)")
        .await
        .unwrap();

    wait_for(&cluster, "!raise.state(tx)").await?;
    Ok(eval(&cluster, "heroes.get(tx, 'visited').power").await.unwrap())
}

#[simulated]
async fn job_ends_if_each_record_alone_is_fast_enough() -> Result {
    assert_eq!(visits_with("for (let step = 0; step < 500_000; step++);").await?, "20");
    Ok(())
}

#[simulated]
async fn job_visits_each_record_that_it_creates_ahead() -> Result {
    for create in ["notes.put(tx, `${key}/more`, {})", "notes.edit(tx, `${key}/more`)"] {
        assert_eq!(visits_with(&format!("if (key.length === 3) {create};")).await?, "40");
    }
    Ok(())
}
