//! What the top level of a file has made carries nothing between calls.

use linkstead::testing::{Cluster, Result, simulated};
use linkstead_script::Scripts;

use crate::{CURRENT, DATED, Game, call, eval, files};

/// esbuild declares every name of a top level with `var`. `calls` is declared otherwise, and so shows a VM's reuse.
const TOP: &str = r#"
var EMPTY = { items: [], nested: new Map([["a", { count: 0 }]]) };
var seen = new Set();
var Tally = class { static total = 0; count = 0; add() { return ++this.count; } };
var tally = new Tally();
var start = new Date(0);
var address = new URL("https://a.example/?a=1");
var word = /\w/g;
var scratch = new Uint8Array(1);
var assigned = 0;
var { lazy } = {};
async function awaited() {}
async function* streamed() {}
var Bags = { empty: [], hash: require("linkstead").sha256 };
globalThis.defaults = [];
"#;

async fn start(is_development: bool) -> Result<Cluster> {
    let game = Game::with_code(&(Game::eval_code(CURRENT) + TOP));
    game.cluster().set("game.scripts.fresh_vms", is_development).start().await
}

#[simulated]
async fn change_of_a_constant_is_a_type_error() -> Result {
    for is_development in [false, true] {
        let cluster = start(is_development).await?;
        for change in [
            "(heroes.get(tx, 'ann') ?? EMPTY).items.push('sword')",
            "EMPTY.nested.get('a').count++",
            "EMPTY.nested.clear()",
            "Bags.empty.push(1)",
            "defaults.push(1)",
            "seen.add('ann')",
            "Tally.total++",
            "tally.add()",
            "start.setTime(1)",
            "address.searchParams.set('a', 'ann')",
            "address.pathname = 'ann'",
        ] {
            let error = eval(&cluster, change).await.unwrap_err();
            assert!(error.contains("TypeError") && error.contains("at game.js:"), "{change}: {error}");
        }
        assert!(eval(&cluster, "EMPTY.items.push(1)").await.unwrap_err().contains("`structuredClone`"));
        assert_eq!(
            eval(&cluster, "new Tally().add() + structuredClone(EMPTY).items.push(1)").await.unwrap(),
            "2"
        );
    }
    Ok(())
}

#[simulated]
async fn what_cannot_be_frozen_is_as_new_in_each_call() -> Result {
    let cluster = start(false).await?;
    let ann = cluster.player("ann").await?;

    for code in [
        "+word.test('a')",
        "++scratch[0]",
        "++assigned",
        "(lazy ??= []).push(1)",
        "globalThis.n = -~globalThis.n",
    ] {
        for _ in 0..2 {
            assert_eq!(eval(&cluster, code).await.unwrap(), "1", "{code}");
            assert_eq!(call(&ann, "eval", code, 0).await?.name, "1", "{code}");
        }
    }
    Ok(())
}

#[simulated]
async fn throw_costs_no_vm() -> Result {
    let cluster = start(false).await?;
    let ann = cluster.player("ann").await?;

    assert!(eval(&cluster, "calls++; null.power").await.is_err());
    assert!(call(&ann, "eval", "calls++; cx.transact(() => null.power)", 0).await.is_err());
    assert_eq!(eval(&cluster, "calls").await.unwrap(), "2");
    Ok(())
}

#[simulated]
async fn throw_costs_the_vm_of_unsealed_code() -> Result {
    let cluster = Game::with_eval(DATED).cluster().set("game.scripts.fresh_vms", false).start().await?;
    let ann = cluster.player("ann").await?;

    assert!(eval(&cluster, "calls++; null.power").await.is_err());
    assert!(call(&ann, "eval", "calls++; null.power", 0).await.is_err());
    assert_eq!(eval(&cluster, "calls").await.unwrap(), "0");
    Ok(())
}

/// A package needs its caches, also in the objects that it makes for the game.
#[simulated]
async fn package_keeps_its_state() -> Result {
    let package = "\n// node_modules/memo/index.js\nvar cache = [];\nvar Memo = class { hits = 0; };\n\
                   var remember = () => cache.push(1);\n// src/商店.ts\nvar memo = new Memo();\nvar own = [];\n";
    let mut bundle = files(&(Game::eval_code(CURRENT).replacen('\n', "\n// src/index.ts\n", 1) + package));
    let map = r#"{ "version": 3, "sources": ["../src/index.ts", "../node_modules/memo/index.js",
        "../src/%E5%95%86%E5%BA%97.ts"], "mappings": "AAAA" }"#;
    bundle.insert("game.js.map".to_owned(), map.to_owned());
    let cluster = Game { scripts: Scripts::from_files(bundle)?, ..Game::new() }.cluster().start().await?;

    assert_eq!(eval(&cluster, "[remember(), ++memo.hits]").await.unwrap(), "1,1");
    assert!(eval(&cluster, "own.push(1)").await.unwrap_err().contains("TypeError"));
    Ok(())
}
