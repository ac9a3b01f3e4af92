//! The rules of a match under each runtime that a bundle can be built for.

use linkstead::arena::Refusal;
use linkstead::client::arena::MatchClient;
use linkstead::testing::{Result, simulated};

use crate::matches::start;
use crate::{CORRECTED, DATED, Game, Hero, order};

const INVALID: i32 = Refusal::InputInvalid as i32;

/// Runs code in the rule `apply`, and returns its value or the code of its rejection.
async fn play(seat: &MatchClient, code: &str) -> Result<Result<String, i32>> {
    Ok(seat.input::<Hero>(&order(&format!("={code}"), 0)).await?.outcome.map(|state| state.name))
}

/// Never change these results: commit 6bdb16a gives them for this bundle.
#[tokio::test]
async fn first_edition_keeps_its_results() -> Result {
    let cluster = Game::with_code(include_str!("first-edition.cjs")).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;
    const CALLS: &str = "console.log({ a: [1n] }); new Date(2027, 0).toString(); Math.random(); \
                         play.setDeadline(0, play.elapsed + 6e6); prices.get(play, 'sword');";

    for (code, result) in [
        ("Date.now() === play.elapsed", Ok("true")),
        ("new Date(0).toLocaleDateString('en-CA', { timeZone: 'America/Lima' })", Ok("Thu, 01 Jan 1970")),
        (
            "[typeof URL, typeof crypto, Math.pow.name, 'a'.localeCompare('B')]",
            Ok("undefined,undefined,pow,1"),
        ),
        ("(async () => null.x)(); Promise.resolve().then(() => 0); 'lost'", Ok("lost")),
        ("state.left = new Map([['coins', 1]]); state.right = () => 1; 'empty'", Ok("empty")),
        (&format!("{CALLS} let count = 49e6; while (count--);"), Ok("undefined")),
        (&format!("{CALLS} let count = 51e6; while (count--);"), Err(INVALID)),
    ] {
        assert_eq!(play(seat, code).await?, result.map(str::to_owned), "{code}");
    }
    Ok(())
}

#[simulated]
async fn corrected_rules_keep_only_their_stand_ins() -> Result {
    let cluster = Game::with_eval(CORRECTED).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;

    for (code, result) in [
        ("Date.now() === play.elapsed", Ok("true")),
        ("'a'.localeCompare('B')", Ok("1")),
        ("[++calls, ++calls]", Ok("1,2")),
        ("[++calls, ++calls]", Ok("1,2")),
        ("(async () => null.x)(); 'lost'", Err(INVALID)),
        ("state.left = new Map([['coins', 1]])", Err(INVALID)),
        ("mistakes.recurse()", Err(INVALID)),
        ("const circle = {}; circle.self = circle; console.log(circle)", Ok("undefined")),
    ] {
        assert_eq!(play(&seats[0].1, code).await?, result.map(str::to_owned), "{code}");
    }
    Ok(())
}

#[simulated]
async fn dated_rules_replay_at_another_host() -> Result {
    let mut cluster = Game::with_eval(DATED).cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;
    let draw = "[crypto.randomUUID(), Math.random(), Math.sin(1e22), new URL('http://a/b/..')]";

    for mistake in ["Date.now()", "play.finish({}, [2])", "play.setDeadline(0, 'soon')", "state.powr = 1n"] {
        assert_eq!(play(seat, mistake).await?, Err(INVALID));
    }
    let first = play(seat, draw).await?.unwrap();
    assert!(first.ends_with(",-0.8522008497671888,http://a/"), "{first}");

    cluster.crash_match_host(seat.match_id()).await?;
    assert_ne!(play(seat, draw).await?.unwrap()[..36], first[..36]);
    cluster.check_replay(seat.match_id()).await
}

/// Returns whether the match survives these inputs.
async fn survives(first_line: &str, is_fresh: bool, inputs: &[&str]) -> Result<bool> {
    let cluster =
        Game::with_eval(first_line).cluster().set("game.scripts.fresh_vms", is_fresh).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    for code in inputs {
        if play(&seats[0].1, code).await.is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}

#[tokio::test]
async fn global_variable_is_found_in_development() -> Result {
    assert!(survives(DATED, false, &["++calls", "++calls"]).await?);
    assert!(!survives(DATED, true, &["++calls", "++calls"]).await?);
    assert!(survives(DATED, true, &["kept ??= 'a cache'", "kept ??= 'a cache'"]).await?);
    Ok(())
}

#[tokio::test]
async fn input_beyond_a_limit_is_only_rejected() -> Result {
    let mut cluster = Game::with_eval(DATED).cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;

    for code in ["mistakes.recurse()", "new Uint8Array(70e6).length"] {
        assert_eq!(play(seat, code).await?, Err(INVALID), "{code}");
    }
    // Too much for a used VM.
    assert_eq!(play(seat, "new Uint8Array(40e6).length").await?, Ok("40000000".to_owned()));

    cluster.crash_match_host(seat.match_id()).await?;
    assert_eq!(play(seat, "1").await?, Ok("1".to_owned()));
    Ok(())
}

#[tokio::test]
async fn call_beyond_the_processor_time_aborts() -> Result {
    assert!(
        !survives(CORRECTED, false, &["const cells = new Array(9000).fill(1); while (!cells.includes(0));"])
            .await?
    );
    Ok(())
}

/// The input was accepted because of a global variable that another match has set, and then cleared.
#[simulated]
async fn replay_of_an_endless_loop_ends() -> Result {
    let cluster = Game::with_eval(DATED).cluster().set("game.scripts.fresh_vms", false).start().await?;
    let looping = start(&cluster, ["ann", "bob"]).await?;
    let other = start(&cluster, ["cat", "dan"]).await?;

    play(&other[0].1, "kept = 'set'").await?.unwrap();
    assert_eq!(play(&looping[0].1, "while (!kept); kept").await?, Ok("set".to_owned()));
    play(&other[0].1, "kept = ''").await?.unwrap();

    let failure = cluster.check_replay(looping[0].1.match_id()).await.unwrap_err();
    assert!(failure.to_string().contains("does not replay"), "{failure}");
    Ok(())
}

/// The abort is a panic, which would end a simulated test.
#[tokio::test]
async fn long_deadline_needs_a_duration_limit() -> Result {
    for (option, is_accepted) in [("durationMax: '1d',", true), ("", false)] {
        let code = Game::eval_code(DATED).replace("id: 2, state:", &format!("id: 2, {option} state:"));
        let cluster = Game::with_code(&code).cluster().start().await?;
        let seats = start(&cluster, ["ann", "bob"]).await?;

        let outcome = play(&seats[0].1, "play.setDeadline(0, '3h')").await;
        assert_eq!(matches!(outcome, Ok(Ok(_))), is_accepted, "{option}");
    }
    Ok(())
}
