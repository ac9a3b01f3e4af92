//! Ordinary mistakes that would otherwise pass without an error, and work that a call has not asked for.

use linkstead::code;
use linkstead::testing::{Result, simulated};
use linkstead_script::Scripts;

use crate::{CODE, CORRECTED, CURRENT, DATED, Game, call, eval, files, power};

const PAY: &str = "tx.kit.wallet.spend('ann', 'shop', { coins: 5 })";

#[simulated]
async fn lost_promise_fails_its_transaction() -> Result {
    let cluster = Game::with_eval("").cluster().start().await?;
    let ann = cluster.player("ann").await?;

    for lost in [
        format!("(async () => {PAY})()"),
        format!("[1].forEach(async () => {{ await 0; {PAY} }})"),
        "const fill = async () => void fill(); fill()".to_owned(),
    ] {
        let buy = format!("train(tx, 'ann', 1n); {lost}; 0");
        assert!(eval(&cluster, &buy).await.is_err(), "{lost}");
        assert!(call(&ann, "eval", &format!("cx.transact((tx) => {{ {buy} }})"), 0).await.is_err(), "{lost}");
    }
    assert_eq!(power(&ann, "ann").await?, 0);
    Ok(())
}

#[simulated]
async fn lost_promise_fails_its_action() -> Result {
    for first_line in [CORRECTED, DATED] {
        let cluster = Game::with_eval(first_line).cluster().start().await?;
        let ann = cluster.player("ann").await?;

        assert!(call(&ann, "eval", &format!("void cx.transact((tx) => {PAY})"), 0).await.is_err());
        let late =
            "const late = Promise.reject(1); cx.transact(() => 0).then(() => late).catch(() => 'caught')";
        assert_eq!(call(&ann, "eval", late, 0).await?.name, "caught");
    }
    Ok(())
}

/// Stored code of 1859de7 may change such a copy, and then put it.
#[simulated]
async fn change_of_a_read_record_is_a_type_error() -> Result {
    for (first_line, fails) in [(DATED, false), (CURRENT, true)] {
        let cluster = Game::with_eval(first_line).cluster().start().await?;
        let ann = cluster.player("ann").await?;
        eval(&cluster, "heroes.put(tx, 'ann', { name: 'Ann' })").await.unwrap();

        for read in [
            "heroes.get(tx, 'ann')",
            "heroes.getMany(tx, ['ann'])[0]",
            "heroes.find(tx, 'by_name', 'ann').value",
        ] {
            let changed = eval(&cluster, &format!("{read}.power = 1n")).await;
            assert_eq!(changed.is_err_and(|error| error.contains("read-only")), fails, "{read}");
        }
        let scanned = call(&ann, "eval", "heroes.scan(cx).then(([row]) => (row.value.power = 1n))", 0).await;
        assert_eq!(scanned.is_err(), fails);
    }
    Ok(())
}

#[simulated]
async fn wrong_class_is_a_type_error() -> Result {
    let cluster = Game::with_eval("").cluster().start().await?;
    let ann = cluster.player("ann").await?;

    for wrong in [
        "heroes.put(tx, 'ann', new Map([['power', 1]]))",
        "heroes.put(tx, 'ann', { power: () => 1 })",
        "heroes.put(tx, 'ann', { left: Promise.resolve({ coins: 1 }) })",
        "heroes.getMany(tx, 'ann')",
        "tx.kit.wallet.spend('ann', 'shop', Object.assign(new Map(), { coins: 5 }))",
        "const draft = Proxy.revocable({}, {}); draft.revoke(); heroes.put(tx, 'ann', draft.proxy)",
        "tx.broadcast(Hero, new Date(1))",
        "rest.after(tx, '1h', new Set([1]))",
        "bids.start(tx, 'id', new Map([['players', ['ann']]]))",
        "tx.kit.mail.send(['ann'], new Map([['subject', 'gift']]))",
    ] {
        assert!(eval(&cluster, wrong).await.is_err_and(|error| error.contains("TypeError")), "{wrong}");
    }
    assert!(call(&ann, "eval", "heroes.scan(cx, new Map([['count', 1]]))", 0).await.is_err());

    eval(&cluster, "tx.kit.wallet.grant('ann', 'gift', new Map([['coins', 7n]]))").await.unwrap();
    assert_eq!(call(&ann, "coins", "", 0).await?.power, 7);
    Ok(())
}

#[simulated]
async fn likely_mistake_is_refused_in_every_edition() -> Result {
    for first_line in [CORRECTED, DATED] {
        let cluster = Game::with_eval(first_line).cluster().start().await?;
        let ann = cluster.player("ann").await?;

        for (code, cause) in [
            ("const may = async () => false; may() ? 'granted' : 'denied'", "has called async code"),
            ("bids.start(tx, 'id', { players: ['ann', 'bob'], setups: {} })", "setups is none of"),
            ("rest.at(tx, 1_800_000_000)", "not in seconds"),
            ("heroes.edit(tx, 'ann').pwoer = 1n", "pwoer is no field; use power"),
            ("heroes.edit(tx, 'ann').left = { gems: 1 }", "gems is no field, and would not be stored"),
            ("heroes.edit(tx, 'ann').name = undefined", "name is undefined"),
            ("rest.after(tx, '1h', { request_id: 1 })", "request_id is no field; use requestId"),
            ("tx.random.below(0)", "no random number is below 0"),
            ("tx.kit.wallet.balance('ann', 'coin')", "no asset \"coin\""),
            ("bids.enqueue(tx, 'pair', { players: [`p${tx.nextId()}`], ratings: 1 })", "ratings is none of"),
        ] {
            let error = eval(&cluster, code).await.err();
            assert!(error.as_ref().is_some_and(|it| it.contains(cause)), "{error:?}");
        }

        let late =
            "cx.transact((tx) => heroes.edit(tx, 'ann')).then((hero) => { 'use strict'; hero.power = 5n })";
        assert!(call(&ann, "eval", late, 0).await.is_err());

        for misspelt in ["heroes.query(cx, 'by_power', { limit: 1 })", "heroes.scan(cx, { limit: 1 })"] {
            assert!(call(&ann, "eval", misspelt, 0).await.is_err());
        }

        let ordinary = "rest.after(tx, '1h', { name: 'a', names: [], level: 1 }); tx.random.pick([])";
        assert_eq!(eval(&cluster, ordinary).await.unwrap(), "undefined");

        // The host is not listed, so no request is sent.
        for (options, cause) in [("timeout: 1", "timeout is none of"), ("body: 'a'", "has no body")] {
            let code = format!(
                "try {{ cx.fetch('https://a.example', {{ {options} }}) }} catch (error) {{ error.message }}"
            );
            let message = call(&ann, "eval", &code, 0).await?.name;
            assert!(message.contains(cause), "{message}");
        }
    }
    Ok(())
}

#[simulated]
async fn returned_error_is_no_success() -> Result {
    let code = CODE.replace(
        "  inexact:",
        "  returned: () => new Error(),\n  odd: () => { throw { code: 3 }; },\n  inexact:",
    );
    let cluster = Game::with_code(&format!("{DATED}{code}")).cluster().start().await?;

    for (name, cause) in [("returned", "has returned an error; throw it"), ("odd", "has thrown {\"code\":3}")]
    {
        let called = cluster.call_function("camp.err", serde_json::json!({ "name": name })).unwrap();
        let error = called.await.unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    Ok(())
}

#[test]
fn top_level_mistake_is_refused() {
    for (code, cause) in [
        ("Date.now();", "reads the Date at game.js"),
        ("Math.random();", "reads a random number"),
        ("crypto.randomUUID();", "reads a random number"),
        ("(async () => null.x)();", "cannot read property"),
        ("api.errors(new Map([['LATE', 2]]));", "errors: expected an object or an array, got Map"),
        ("api.timer('slow', Order, function* () {});", "a generator is never run"),
    ] {
        let code = CODE.replace("let kept;", &format!("let kept; {code}"));
        let error =
            Scripts::from_files(files(&format!("{DATED}{code}"))).err().map(|error| error.to_string());
        assert!(error.as_ref().is_some_and(|error| error.contains(cause)), "{cause}: {error:?}");
    }

    let stand_in = CODE.replace("let kept;", "let kept; Date.now();");
    assert!(Scripts::from_files(files(&format!("{CORRECTED}{stand_in}"))).is_ok());
}

/// `join` never polls the limit.
#[tokio::test]
async fn call_past_its_time_commits_nothing() -> Result {
    let cluster = Game::with_eval("").cluster().set("game.scripts.time_max", "10ms").start().await?;

    let slow = "train(tx, 'ann', 1n); Object.assign([], { 9_000_000: 1 }).join('')";
    let error = eval(&cluster, slow).await.unwrap_err();
    assert!(error.contains("ran longer than game.scripts.time_max"), "{error}");
    assert_eq!(eval(&cluster, "heroes.get(tx, 'ann')").await.unwrap(), "undefined");
    Ok(())
}

#[simulated]
async fn deep_recursion_runs_and_an_endless_one_throws() -> Result {
    let cluster = Game::with_eval("").cluster().set("game.scripts.time_max", "10s").start().await?;
    let ann = cluster.player("ann").await?;

    let sum = "const sum = (n) => (n ? n + sum(n - 1) : 0); sum(5000)";
    assert_eq!(eval(&cluster, sum).await.unwrap(), "12502500");

    // The rename runs a hook at the deepest call, on the same stack.
    let deepest = "const dive = () => { try { return dive(); } catch { return tx.kit.profiles.rename('ann', 'deep').name; } }; dive()";
    assert!(eval(&cluster, deepest).await.is_err());
    assert_eq!(call(&ann, "fail", "recurse", 0).await.unwrap_err().code(), Some(&code::EXCEPTION));

    // Rust creates this error in the VM, and so moves the start of the engine's limit.
    let through_rust = "const dive = () => { try { tx.random.below('a') } catch {} dive() }; dive()";
    assert!(eval(&cluster, through_rust).await.unwrap_err().contains("Maximum call stack size"));
    Ok(())
}

#[simulated]
async fn everyday_mistake_names_its_cause() -> Result {
    let cluster = Game::with_eval(DATED).cluster().start().await?;

    for (code, cause) in [
        ("heroes.get('ann')", "pass the transaction `tx`"),
        ("heroes.edit('ann')", "pass the transaction `tx`"),
        ("prices.get('sword')", "pass the transaction `tx`"),
        ("tx.kit.mail.send(['ann'], { subject: 'gift', attachment: [] })", "attachment is none of"),
        ("heroes.put(tx, 'ann', Object.assign(new Map(), { power: 1 }))", "expected an object, got Map"),
        ("tx.random.pick(new Set([1]))", "`random.pick` an array"),
        ("JSON.stringify(JSON.parse('['.repeat(3e4) + ']'.repeat(3e4)))", "Maximum call stack size"),
    ] {
        let error = eval(&cluster, code).await.unwrap_err();
        assert!(error.contains(cause), "{code}: {error}");
    }

    let deep = "JSON.stringify(JSON.parse('['.repeat(1e3) + ']'.repeat(1e3))).length";
    assert_eq!(eval(&cluster, deep).await.unwrap(), "2000");
    Ok(())
}

#[test]
fn dist_of_an_earlier_runtime_is_refused() -> Result {
    let project = tempfile::TempDir::new()?;
    std::fs::create_dir(project.path().join("dist"))?;
    files(CODE)
        .iter()
        .try_for_each(|(name, text)| std::fs::write(project.path().join("dist").join(name), text))?;

    let refusal = Scripts::load(project.path()).err().unwrap().to_string();
    assert!(refusal.contains("earlier runtime") && refusal.contains("npm install"), "{refusal}");
    Ok(())
}

#[simulated]
async fn late_error_names_its_record_and_line() -> Result {
    for is_fresh in [false, true] {
        let code = CODE.replace(
            "  inexact:",
            "  fraction: (tx) => void (heroes.edit(tx, 'ann').power = 0.5),\n  inexact:",
        );
        let line =
            |text| format!("at game.js:{}:", code.lines().position(|line| line.contains(text)).unwrap() + 1);
        let game = Game::with_code(&code);
        let cluster = game.cluster().set("game.scripts.fresh_vms", is_fresh).start().await?;
        let fail = async |name| {
            let called = cluster.call_function("camp.err", serde_json::json!({ "name": name })).unwrap();
            called.await.unwrap_err().to_string()
        };

        let error = fail("fraction").await;
        assert!(error.contains("the record ann of the table hero: Hero: power"), "{error}");
        assert!(error.contains(&line(if is_fresh { "fraction:" } else { "  err:" })), "{error}");
        assert!(fail("inexact").await.contains(&line("  err:")));
    }
    Ok(())
}
