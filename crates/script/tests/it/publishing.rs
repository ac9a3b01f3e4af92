//! New versions of the code.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::crates::node::admin::{Client, FunctionCall};
use linkstead::data::{Bundle, Code, CodeFiles, ReadOptions, Schema};
use linkstead::prelude::{Account, DbExt};
use linkstead::testing::{Cluster, Result, eventually, simulated};
use serde_json::{Value, json};

use crate::matches::{bid, start};
use crate::{CODE, CURRENT, Game, call, files, power, train};

/// Puts code into a bundle without evaluating it.
struct Unchecked(CodeFiles);

impl Code for Unchecked {
    fn read(&self) -> Result<CodeFiles, String> {
        Ok(self.0.clone())
    }

    fn sources(&self) -> Vec<std::path::PathBuf> {
        Vec::new()
    }

    fn load(&self, _: &CodeFiles) -> Result<std::sync::Arc<dyn std::any::Any + Send + Sync>, String> {
        Ok(std::sync::Arc::new(()))
    }
}

#[expect(dead_code, reason = "it only describes columns")]
#[derive(linkstead::data::Row)]
#[row(table = "price")]
struct Price {
    #[row(key)]
    id: String,
    coins: i64,
}

#[derive(linkstead::data::Row)]
#[row(table = "assets")]
struct Asset {
    #[row(key)]
    id: String,
}

#[expect(dead_code, reason = "it only describes columns")]
#[derive(linkstead::data::Row)]
#[row(table = "offers")]
struct Offer {
    #[row(key)]
    id: String,
    goods: String,
    price: String,
}

pub fn bundle(game: &Game, code: &str) -> Bundle {
    let schema =
        Schema::new().table::<Asset>().table::<Offer>().table::<Price>().code(Unchecked(files(code)));
    schema.add_code(schema.build(game.design.path(), &ReadOptions::default()).unwrap()).unwrap().bundle
}

fn version(number: u32) -> String {
    CODE.replace("VERSION = 1", &format!("VERSION = {number}"))
}

/// Uploads as `data upload --code` does, and publishes in the console.
pub async fn publish(cluster: &Cluster, bundle: &Bundle) -> Result<Value> {
    store(cluster, bundle).await?;
    Ok(cluster.call_function("data.publish", json!({ "hash": bundle.hash() }))?.await?)
}

pub async fn store(cluster: &Cluster, bundle: &Bundle) -> Result {
    let topology = Client::connect(&cluster.ops_addr().unwrap().to_string()).await?.topology().await?;
    let provider = topology.as_array().unwrap().iter().find(|it| it["node"] == "game-1").unwrap();
    let ops = provider["ops"].as_str().unwrap();

    let base64 = BASE64_STANDARD.encode(bundle.bytes());
    let part =
        json!({ "hash": bundle.hash(), "bytes": bundle.bytes().len(), "position": 0, "base64": base64 });
    let call = FunctionCall::builtin("data.bundle.part", &part, Duration::from_secs(60));
    Client::connect(ops).await?.call_function(call).await?.unwrap();
    Ok(())
}

/// Returns the report about a designer's upload.
async fn upload(cluster: &Cluster, file: &str, bytes: &[u8]) -> Result<Value> {
    let piece = json!({ "upload": "a", "file": file, "offset": 0, "base64": BASE64_STANDARD.encode(bytes) });
    cluster.call_function("data.upload", piece)?.await?;
    Ok(cluster.call_function("data.check", json!({ "upload": "a", "files": 1 }))?.await?)
}

async fn current(cluster: &Cluster) -> Result<(String, i64)> {
    let reply = call(&*cluster.player("eve").await?, "version", "", 0).await?;
    Ok((reply.name, reply.power))
}

#[tokio::test]
async fn open_match_keeps_its_code_until_a_rollback() -> Result {
    let game = Game::new();
    let mut cluster = game.cluster().providers(2).start().await?;
    let earlier = start(&cluster, ["ann", "bob"]).await?;

    let next = bundle(&game, &version(10));
    publish(&cluster, &next).await?;
    assert_eq!(current(&cluster).await?.0, "10");
    cluster.hand_over_match(earlier[0].1.match_id()).await?;
    assert_eq!(bid(&earlier[0].1, "").await?, Ok(1));
    assert_eq!(bid(&start(&cluster, ["cy", "di"]).await?[0].1, "").await?, Ok(10));

    // The providers have the first version in their files.
    for provider in 0..2 {
        cluster.stop_provider(provider).await?;
        cluster.restart_provider(provider).await?;
    }
    assert_eq!(current(&cluster).await?.0, "10");

    cluster.call_function("data.rollback", json!({}))?.await?;
    assert_eq!(current(&cluster).await?.0, "1");
    let diff = cluster.call_function("data.diff", json!({ "to": next.hash() }))?.await?;
    assert!(diff["warnings"][0].as_str().unwrap().contains("changes the game's code"), "{diff}");
    Ok(())
}

/// Never change that file: a bundle in format 1, with an earlier `game.cjs` as version 7.
#[tokio::test]
async fn code_of_format_1_runs() -> Result {
    let stored = Bundle::from_bytes(include_bytes!("code-1.bundle")[..].into()).unwrap();
    let document = stored.document().unwrap();
    let code = document["_code"].rows.iter().find(|row| row[0] == "game.js").unwrap()[1].as_str().unwrap();
    let cluster = Game::with_code(&code.replace("VERSION = 7", "VERSION = 1")).cluster().start().await?;

    publish(&cluster, &stored).await?;
    assert_eq!(current(&cluster).await?, ("7".to_owned(), 10));
    assert_eq!(bid(&start(&cluster, ["ann", "bob"]).await?[0].1, "").await?, Ok(7));
    Ok(())
}

#[tokio::test]
async fn unfit_code_is_refused_and_the_old_runs_on() -> Result {
    let game = Game::new();
    let cluster = game.cluster().providers(2).start().await?;

    for (old, new, cause) in [
        ("let kept;", "throw new Error('too early');", "too early"),
        ("let kept;", "let kept; // RETYPED", "was `int64 amount`, and is `string amount`"),
        ("fields: [\"power\"]", "fields: [\"name\"]", "by_power"),
        ("every(\"24h\"", "every(\"1ms\"", "the schedule of Camp.daily"),
        ("camp.boost", "data.list", "also has a function data.list"),
        ("api.bot(", "api.module('GameData', { id: 9 }, {}); api.bot(", "GameData"),
        ("api.bot(", "api.module('Twin', { id: 2 }, {}); api.bot(", "by module Twin and match Bids"),
        ("api.bot(", "api.table(Price, { id: 1, key: 'string' }); api.bot(", "by table hero and table price"),
    ] {
        let refusal = publish(&cluster, &bundle(&game, &version(2).replace(old, new))).await.unwrap_err();
        assert!(refusal.to_string().contains(cause), "{refusal}");
    }
    assert_eq!(current(&cluster).await?.0, "1");
    Ok(())
}

#[simulated]
async fn designer_changes_tables_and_never_code() -> Result {
    let game = Game::new();
    let cluster = game.cluster().start().await?;

    let report =
        upload(&cluster, "new.bundle", bundle(&game, "throw new Error('evaluated')").bytes()).await?;
    assert!(report["errors"][0]["text"].as_str().unwrap().contains("needs another permission"), "{report}");

    let report = upload(&cluster, "price.csv", b"id,coins\nsword,25").await?;
    cluster.call_function("data.publish", json!({ "hash": report["hash"] }))?.await?;
    assert_eq!(current(&cluster).await?, ("1".to_owned(), 25));
    Ok(())
}

/// Returns code whose `Hero` has no name.
fn older() -> String {
    let index = r#"by_name: { fields: ["name"], unique: true, lowercase: true },"#;
    CODE.replace(index, "/* OLDER */")
}

#[tokio::test]
async fn older_code_keeps_the_newer_fields() -> Result {
    let game = Game::new();
    let cluster = game.cluster().start().await?;
    let ann = cluster.player("ann").await?;
    train(&ann, 1).await?;

    publish(&cluster, &bundle(&game, &older())).await?;
    call(&ann, "reset", "", 5).await?;
    cluster.call_function("data.rollback", json!({}))?.await?;
    assert_eq!(call(&ann, "find", "ann", 0).await?.power, 5);
    Ok(())
}

#[simulated]
async fn older_provider_serves_a_newer_table() -> Result {
    let unindexed = older().replace("OLDER", "");
    let games = [Game::with_code(&unindexed).provider(), Game::with_code(&older()).provider()];
    let chosen = std::sync::Arc::new(AtomicUsize::new(0));
    let index = chosen.clone();
    let builder = Cluster::builder(move || games[index.load(Ordering::SeqCst)]());
    let mut cluster = builder.set("game.data.approve_releases", true).start().await?;

    chosen.store(1, Ordering::SeqCst);
    cluster.stop_provider(0).await?;
    cluster.restart_provider(0).await?;
    let ann = cluster.player("ann").await?;
    train(&ann, 1).await?;
    assert_eq!(call(&ann, "hero", "ann", 0).await?.name, "ann");
    Ok(())
}

#[tokio::test]
async fn erasure_waits_for_its_hook() -> Result {
    let game = Game::new();
    let parts = std::sync::Arc::new(std::sync::OnceLock::new());
    let provider = game.provider();
    let found = parts.clone();
    let cluster = Cluster::start(move || crate::rust_modules::with_parts(provider(), found.clone())).await?;
    let bob = cluster.player("bob").await?;
    train(&*cluster.player("ann").await?, 5).await?;

    publish(&cluster, &bundle(&game, &CODE.replace("  erase:", "//").replace("  export:", "//"))).await?;
    let privacy = parts.get().unwrap().privacy()?;
    let ann = Account::new("ann")?;
    assert!(privacy.export(&ann).await.is_err());
    cluster.db()?.transact(|tx| privacy.erase_now(tx, &ann)).await?;

    cluster.call_function("data.rollback", json!({}))?.await?;
    eventually("the record is erased", async || Ok(power(&bob, "ann").await? == 0)).await
}

/// The table leaves both choices to their defaults, which the kit accepts only if they have always applied to it.
#[tokio::test]
async fn released_table_is_exported_and_erased() -> Result {
    let code = format!("{CURRENT}{CODE}");
    let game = Game::with_code(&code);
    let parts = std::sync::Arc::new(std::sync::OnceLock::new());
    let provider = game.provider();
    let found = parts.clone();
    let cluster = Cluster::start(move || crate::rust_modules::with_parts(provider(), found.clone())).await?;
    let with_pets = |options: &str| {
        let table =
            format!("const pets = api.table(Hero, {{ id: 2, name: 'pet', key: 'account', {options} }});");
        let code = code.replace(
            "  hero.power += amount;",
            "  pets.edit(tx, account).name = 'Rex'; hero.power += amount;",
        );
        bundle(&game, &(code + &table))
    };

    publish(&cluster, &with_pets("durability: 'sync'")).await?;
    train(&*cluster.player("ann").await?, 5).await?;
    let privacy = parts.get().unwrap().privacy()?;
    let ann = Account::new("ann")?;
    let has_pet = async || -> Result<bool> {
        Ok(privacy.export(&ann).await?["tables"]["pet"].to_string().contains("Rex"))
    };
    assert!(has_pet().await?);

    publish(&cluster, &with_pets("export: 'hidden'")).await?;
    eventually("the export hides the table", async || has_pet().await.map(|has| !has)).await?;

    // The table has left the code, and its records stay erasable.
    publish(&cluster, &bundle(&game, &code.replace("VERSION = 1", "VERSION = 2"))).await?;
    let db = cluster.db()?;
    let pets = async || db.stored_keys(linkstead::transactions::TableId(2), &[], 9).await;
    assert_eq!(pets().await?.len(), 1);
    db.transact(|tx| privacy.erase_now(tx, &ann)).await?;
    eventually("the record is erased", async || Ok(pets().await?.is_empty())).await
}

#[tokio::test]
async fn removed_table_is_exported_and_erased_after_a_restart() -> Result {
    let code = format!("{CURRENT}{CODE}");
    let game = Game::with_code(&code);
    let latest =
        std::sync::Arc::new(parking_lot::Mutex::new(std::sync::Arc::new(std::sync::OnceLock::new())));
    let provider = game.provider();
    let noted = latest.clone();
    let mut cluster = Cluster::start(move || {
        *noted.lock() = std::sync::Arc::default();
        crate::rust_modules::with_parts(provider(), noted.lock().clone())
    })
    .await?;

    let pets = "const pets = api.table(Hero, { id: 2, name: 'pet', key: 'account', indexes: { by_name: { fields: ['name'], unique: true } } });";
    let with_pets = code.replace("  hero.power += amount;", "  pets.edit(tx, account).name = 'Rex';") + pets;
    let with_pets = bundle(&game, &with_pets);
    publish(&cluster, &with_pets).await?;
    train(&*cluster.player("ann").await?, 5).await?;
    publish(&cluster, &bundle(&game, &code.replace("VERSION = 1", "VERSION = 2"))).await?;
    cluster.restart_provider(0).await?;

    let privacy = latest.lock().get().unwrap().privacy()?;
    let ann = Account::new("ann")?;
    let export = privacy.export(&ann).await?;
    assert!(export["tables"]["pet"].to_string().contains("Rex"), "{export}");

    let db = cluster.db()?;
    db.transact(|tx| privacy.erase_now(tx, &ann)).await?;
    let pets = async || db.stored_keys(linkstead::transactions::TableId(2), &[], 9).await;
    eventually("the record is erased", async || Ok(pets().await?.is_empty())).await?;

    // The index has kept no entry of that record.
    publish(&cluster, &with_pets).await?;
    train(&*cluster.player("bob").await?, 5).await?;
    Ok(())
}
