//! A script's mistakes fail one request, or the load.

use linkstead::client::Rpc;
use linkstead::code;
use linkstead::crates::base::hash::hash32;
use linkstead::raw::RawMessage;
use linkstead::testing::{Result, simulated};
use linkstead_kit::economy::LedgerError;
use linkstead_script::Scripts;

use crate::{CODE, Game, call, files, power};

async fn mistakes_commit_nothing() -> Result {
    let limits =
        Game::new().cluster().set("game.scripts.time_max", "200ms").set("game.scripts.heap_max", "8MiB");
    let cluster = limits.start().await?;
    let ann = cluster.player("ann").await?;
    let fail = async |name| call(&ann, "fail", name, 0).await.unwrap_err();

    for name in ["throw", "loop", "reads", "pushes", "recurse", "heap", "promise", "inexact"] {
        assert_eq!(fail(name).await.code(), Some(&code::EXCEPTION), "{name}");
    }
    assert_eq!(fail("refuse").await.game_code().map(|(_, code)| code), Some(1));
    assert!(fail("overdraw").await.is(LedgerError::InsufficientFunds));

    // The first call keeps its transaction in a variable.
    fail("kept").await;
    assert_eq!(fail("kept").await.code(), Some(&code::EXCEPTION));

    call(&ann, "fail", "none", 0).await?;
    assert_eq!(power(&ann, "ann").await?, 1);
    assert_eq!(call(&ann, "coins", "", 0).await?.power, 1);
    Ok(())
}

#[simulated]
async fn mistakes_are_stopped_by_steps() -> Result {
    mistakes_commit_nothing().await
}

#[tokio::test]
async fn mistakes_are_stopped_by_the_clock() -> Result {
    mistakes_commit_nothing().await
}

/// The libraries' own errors name functions of Rust.
#[simulated]
async fn errors_advise_in_terms_of_scripts() -> Result {
    let cluster = Game::new().cluster().start().await?;

    for (name, advice) in [("query", "a handler can use `find`"), ("disabled", "enable it in game.toml")] {
        let failure =
            cluster.call_function("camp.err", serde_json::json!({ "name": name }))?.await.unwrap_err();
        assert!(failure.to_string().contains(advice), "{failure}");
    }
    Ok(())
}

#[test]
fn invalid_code_is_refused_with_its_cause() {
    let changes = [
        ("const VERSION = 1;", "const VERSION = ;"),
        ("const VERSION = 1;", "require('node:fs');"),
        ("const VERSION = 1;", "for (;;);"),
        ("id: 1, errors", "id: 11000, errors"),
        ("id: 2, state", "id: 1, state"),
        ("durability", "durabilty"),
        ("[\"power\"]", "[\"speed\"]"),
        ("once(Order", "once(Hero"),
        ("  filter:", "  filtre:"),
        ("onResult", "onEnd"),
        ("\"Price\"]", "\"Cost\"]"),
    ];
    let refusal = |(old, new)| {
        let Err(error) = Scripts::from_files(files(&CODE.replace(old, new))) else {
            panic!("{new} was accepted")
        };
        format!("{}\n", error.to_string().split(" at game.js").next().unwrap())
    };
    expect_test::expect![[r#"
        SyntaxError: unexpected token in expression: ';'
        Error: scripts have no module "node:fs"; use a package that needs neither Node nor a browser
        the script ran longer than its limit, 2s
        module Camp: use an ID from 1, other than 10000 and 11000 to 11999
        the module ID 1 is used twice, by module Camp and match Bids; change one of them
        a declaration is invalid: unknown field `durabilty`, expected one of `name`, `message`, `id`, `key`, `durability`, `history`, `erasure`, `export`, `indexes`, `removedIndexes`, `was`, at tables[0].durabilty
        table hero: index by_power: Hero has no field speed
        module Camp: the request of Camp.train needs the field `uint64 request_id`
        there is no hook filtre; use one of action, filter, grant, canGrant, notification, seasonEnded, export, erase
        match Bids: there is no function onEnd; use one of init, apply, tick, deadline, seatChanged, seatFilled, receive, view, load, save, restore, onError, onEntry, onRefund, onRemoval, onTurn, onEvent, onResult, onUndelivered
        data table cost: give it a message of a .proto file
    "#]].assert_eq(&changes.map(refusal).concat());
}

/// The counter is a global variable, and so shows that the VM stays.
#[simulated]
async fn malformed_request_costs_no_vm() -> Result {
    let cluster = Game::new().cluster().start().await?;
    let ann = cluster.player("ann").await?;

    for (count, member) in [(1, "count"), (2, "count"), (3, "strongest")] {
        let rpc = Rpc::<RawMessage, ()>::new(1, hash32(&format!("Camp.{member}")), "Camp");
        let refusal = ann.request(rpc, RawMessage::new([0x12, 1, 0xff])).await.unwrap_err();
        assert_eq!(refusal.code(), Some(&code::DECODE_ERROR));
        assert_eq!(call(&ann, "count", "", 0).await?.power, count);
    }
    Ok(())
}
