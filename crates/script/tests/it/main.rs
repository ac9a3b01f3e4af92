//! Tests of scripts in a cluster. They share the game in `game.cjs`.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod actions;
mod declarations;
mod editions;
mod hooks;
mod kit;
mod like_node;
mod lobbies;
mod matches;
mod mistakes;
mod operators;
mod protos;
mod publishing;
mod refunds;
mod room_failures;
mod rooms;
mod routes;
mod row_checks;
mod rust_modules;
mod services;
mod silent_mistakes;
mod top_level;
mod transactions;
mod values;
mod visibility;
mod work;

use std::fs;

use linkstead::Builder;
use linkstead::client::{Client, Error, Rpc};
use linkstead::crates::base::hash::hash32;
use linkstead::data::{CodeFiles, Schema};
use linkstead::testing::{Cluster, ClusterBuilder};
use linkstead_kit::Kit;
use linkstead_script::Scripts;
use prost::Message;
use tempfile::TempDir;

const CODE: &str = include_str!("game.cjs");
const WORK: &str = include_str!("work.cjs");
/// The first lines of the bundles that 0.1.3 could build, and that of every new one.
const CORRECTED: &str = "require(\"linkstead/runtime-2\");\n";
const DATED: &str = "require(\"linkstead/runtime-2/2027-02\");\n";
const CURRENT: &str = "require(\"linkstead/runtime-2/2027-02\");/*0.2*/\n";

#[derive(Clone, PartialEq, Message)]
pub struct Order {
    #[prost(uint64, tag = "1")]
    request_id: u64,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(int64, tag = "3")]
    amount: i64,
}

/// The script does not know `title`.
#[derive(Clone, PartialEq, Message, linkstead::transactions::Record)]
#[record(table = "hero", id = 1, key = linkstead::prelude::Account, durability = "sync", erasure = "erased", export = "shown")]
#[record(unique(by_name: str::to_lowercase(name)), index(by_power: power))]
pub struct Hero {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(int64, tag = "2")]
    power: i64,
    #[prost(string, tag = "3")]
    title: String,
}

/// The scripts and the tables of a game.
struct Game {
    scripts: Scripts,
    design: std::sync::Arc<TempDir>,
}

impl Game {
    fn new() -> Self {
        Self::with_code(CODE)
    }

    /// Adds the function `camp.eval`, which runs code in a transaction, and the action `eval`. A rule runs the code
    /// in an input that begins with `=`.
    fn with_eval(first_line: &str) -> Self {
        Self::with_code(&Self::eval_code(first_line))
    }

    /// Also adds `work.cjs`.
    fn with_work() -> Self {
        Self::with_code(&(Self::eval_code(DATED) + WORK))
    }

    fn eval_code(first_line: &str) -> String {
        let members = r#"
            evaluate: api.gmFunction(Order, Hero, { id: "camp.eval", risk: "write" }, (tx, { name }) => ({ name: `${eval(name)}` })),
            eval: action(Order, Hero, async (cx, { name }) => ({ name: `${await eval(name)}` })),
            count:"#;
        let rule = "if (name[0] === '=') state.name = `${eval(name.slice(1))}`; mistakes[name]?.();";
        let code =
            CODE.replace("  count:", members).replace("mistakes[name]?.();", rule).replace(" + calls++", "");
        format!("{first_line}{code}")
    }

    fn with_code(code: &str) -> Self {
        let design = TempDir::new().unwrap();
        fs::write(design.path().join("assets.csv"), "id\ncoins\n").unwrap();
        fs::write(design.path().join("offers.csv"), "id,goods,price\n").unwrap();
        fs::write(design.path().join("price.csv"), "id,coins\nsword,10\n").unwrap();
        Self { scripts: Scripts::from_files(files(code)).unwrap(), design: design.into() }
    }

    fn provider(&self) -> impl Fn() -> Builder + use<> {
        let scripts = self.scripts.clone();
        let design = self.design.clone();
        move || {
            let kit = scripts.add_hooks(Kit::new().economy_from_tables());
            scripts.add_to(linkstead::provider("game").data(design.path(), Schema::new()).with(kit))
        }
    }

    /// It lacks the checks of development, as production does.
    fn cluster(&self) -> ClusterBuilder {
        Cluster::builder(self.provider()).set("game.scripts.fresh_vms", false)
    }
}

/// With the word OLDER in the code, `Hero` lacks its first field. With RETYPED, a field of `Order` has another type.
fn files(code: &str) -> CodeFiles {
    let mut compiled =
        protox::compile(["game.proto"], [concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it")]).unwrap();
    if code.contains("OLDER") {
        compiled.file[0].message_type[1].field.remove(0);
    }
    if code.contains("RETYPED") {
        compiled.file[0].message_type[0].field[2].r#type = compiled.file[0].message_type[0].field[1].r#type;
    }

    let texts =
        [("game.js", code), ("game.js.map", "{}"), ("messages.hex", &hex::encode(compiled.encode_to_vec()))];
    texts.map(|(name, text)| (name.to_owned(), text.to_owned())).into()
}

fn order(name: &str, amount: i64) -> Order {
    Order { request_id: 0, name: name.to_owned(), amount }
}

fn rpc(member: &str) -> Rpc<Order, Hero> {
    Rpc::new(1, hash32(&format!("Camp.{member}")), "Camp")
}

async fn call(client: &Client, member: &str, name: &str, amount: i64) -> Result<Hero, Error> {
    client.request(rpc(member), order(name, amount)).await
}

/// Calls the module of `work.cjs`.
async fn post(client: &Client, member: &str, name: &str, amount: i64) -> Result<Hero, Error> {
    client.request(Rpc::new(3, hash32(&format!("Post.{member}")), "Post"), order(name, amount)).await
}

async fn train(client: &Client, amount: i64) -> Result<Hero, Error> {
    client.request_once(rpc("train").with_once_tag(1), order("", amount)).await
}

async fn power(client: &Client, account: &str) -> Result<i64, Error> {
    Ok(call(client, "hero", account, 0).await?.power)
}

/// Runs code in a transaction of [`Game::with_eval`], and returns its value or its error.
async fn eval(cluster: &Cluster, code: &str) -> Result<String, String> {
    let called = cluster.call_function("camp.eval", serde_json::json!({ "name": code })).unwrap().await;
    called
        .map(|hero| hero["name"].as_str().unwrap_or_default().to_owned())
        .map_err(|failure| failure.to_string())
}
