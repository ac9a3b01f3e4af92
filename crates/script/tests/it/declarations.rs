//! Versions with other declarations, in providers that keep running.

use std::any::Any;
use std::cell::Cell;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};

use linkstead::client::arena::MatchClient;
use linkstead::client::{Client, Error, Rpc};
use linkstead::code;
use linkstead::crates::base::hash::hash32;
use linkstead::data::{Code, CodeFiles, Schema};
use linkstead::testing::{Cluster, Result, eventually};
use linkstead_script::Scripts;
use parking_lot::Mutex;
use serde_json::json;

use crate::matches::{bid, start};
use crate::publishing::{bundle, publish};
use crate::routes::request;
use crate::{CODE, DATED, Game, Hero, call, order, power, train};

/// One declaration of each kind. `Camp.version` uses the new ones too, so that a half-applied release fails the players.
const ADDED: &str = r#"
const notes = api.table(Hero, { id: 2, name: "note", key: "string", indexes: { by_name: { fields: ["name"], unique: true } } });
const ring = api.timer("ring", Order, (tx, { name }) => void train(tx, name, 1n));
const tell = api.outbox("tell", Order, (cx, { name }) => cx.transact((tx) => void train(tx, name, 1n)));
const sweep = api.job("sweep", { table: notes, state: Order, each() {}, done: (tx) => void train(tx, "swept", 1n) });
const race = api.match("Race", { id: 4, state: Hero, input: Order, reply: Hero, queues: { solo: { players: [1, 1] } } }, {
  init: () => ({}),
  apply: (play, state, seat, { name }) => (name === "win" && play.finish({}, [seat]), { power: ++state.power }),
  view() {},
  onResult: (tx, { winners }) => winners.forEach((winner) => train(tx, winner, 50n)),
});
api.service("forge", { ping: () => "pong" });
api.route("GET", "/ping", { public: true }, () => ({ body: "pong" }));

function useNewDeclarations(tx) {
  notes.edit(tx, tx.account).name = tx.account;
  notes.find(tx, "by_name", "nobody");
  heroes.find(tx, "by_spelling", "nobody");
  ring.cancel(tx, ring.after(tx, "1h", {}));
  bids.enqueue(tx, "crowd");
  bids.dequeue(tx, tx.account);
  race.current(tx, tx.account);
}

api.module("Post", { id: 3, errors: api.errors({ CLOSED: 7 }) }, {
  work: handler(Order, Hero, (tx) => {
    ring.after(tx, "1ms", { name: "rung" });
    tell.send(tx, { name: "told" });
    sweep.start(tx, {});
  }),
  ping: action(Order, Hero, async (cx) => ({ name: await cx.call("forge", "ping") })),
  race: handler(Order, Empty, (tx) => race.enqueue(tx, "solo")),
  note: view(Order, Hero, (tx, { name }) => notes.get(tx, name) ?? {}),
  stamp: api.gmFunction(Order, Hero, { id: "post.stamp", risk: "read" }, () => ({ power: 3 })),
  often: api.every("100ms", (tx) => void train(tx, "beats", 1n)),
});
"#;

fn base() -> String {
    format!("{DATED}{}", CODE.replace(" + calls++", ""))
}

fn extended() -> String {
    let code = base()
        .replace("VERSION = 1", "VERSION = 2")
        .replace("by_power: {", "by_spelling: { fields: ['name'], unique: true }, by_power: {")
        .replace("queues: { pair", "queues: { crowd: { players: [50, 50] }, pair")
        .replace("({ name: String(VERSION),", "(useNewDeclarations(tx), { name: String(VERSION),")
        .replace("  count:", "  added: handler(Order, Hero, () => ({ power: 8 })),\n  count:");
    code + ADDED
}

async fn post(client: &Client, member: &str, name: &str) -> Result<Hero, Error> {
    crate::post(client, member, name, 0).await
}

/// Accepts the harms.
async fn roll_back(cluster: &Cluster) -> Result {
    let versions = cluster.call_function("data.list", json!({}))?.await?["subjects"][0]["versions"].clone();
    let comparison = json!({ "to": versions[1]["hash"], "rollback": true });
    let harms = cluster.call_function("data.diff", comparison)?.await?["harms"].clone();

    let names: Vec<_> = harms.as_array().unwrap().iter().map(|harm| &harm["name"]).collect();
    cluster.call_function("data.rollback", json!({ "accept": names }))?.await?;
    Ok(())
}

fn has_module(cluster: &Cluster, provider: usize, name: &str) -> Result<bool> {
    let status = cluster.provider(provider)?.status();
    Ok(status["modules"].as_array().unwrap().iter().any(|module| module["name"] == name))
}

/// Returns only if a request fails.
async fn play(cluster: &Cluster, account: &str, replies: &Cell<u32>) -> Result {
    let player = cluster.player(account).await?;
    loop {
        train(&player, 1).await?;
        call(&player, "version", "", 0).await?;
        replies.set(replies.get() + 1);
    }
}

async fn use_each_declaration(cluster: &Cluster, player: &Client) -> Result {
    assert_eq!(call(player, "added", "", 0).await?.power, 8);
    assert_eq!(post(player, "ping", "").await?.name, "pong");
    assert_eq!(call(player, "version", "", 0).await?.name, "2");
    assert_eq!(post(player, "note", "eve").await?.name, "eve");
    assert_eq!(request(cluster, "GET /ping", "a: b", b"").await?.0, "200 pong");
    assert_eq!(
        cluster.call_function("post.stamp", json!({ "request_id": 0, "name": "", "amount": 0 }))?.await?["power"],
        "3"
    );

    let mut before = Vec::new();
    for name in ["rung", "told", "swept", "beats"] {
        before.push((name, power(player, name).await?));
    }
    post(player, "work", "").await?;
    for (name, before) in before {
        eventually(name, async || Ok(power(player, name).await? > before)).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_is_published_and_rolled_back_under_load() -> Result {
    let game = Game::with_code(&base());
    // The players do not pause.
    let cluster = game.cluster().set("linkd.frames_per_second", 0).providers(2).start().await?;
    let earlier = start(&cluster, ["ann", "bob"]).await?;
    let eve = cluster.player("eve").await?;
    let replies = Cell::new(0);

    let release = async {
        eventually("the players play", async || Ok(replies.get() > 10)).await?;
        publish(&cluster, &bundle(&game, &extended())).await?;
        use_each_declaration(&cluster, &eve).await?;
        post(&eve, "race", "").await?;
        let race = MatchClient::join_current(&eve, 4).await?;

        roll_back(&cluster).await?;
        assert_eq!(call(&eve, "version", "", 0).await?.name, "1");
        assert_eq!(call(&eve, "added", "", 0).await.unwrap_err().code(), Some(&code::UNKNOWN_PROTOCOL));
        eventually("the module is gone", async || {
            let newcomer = cluster.player("fay").await?;
            Ok(post(&newcomer, "ping", "").await.unwrap_err().code() == Some(&code::UNKNOWN_MODULE))
        })
        .await?;
        assert!(cluster.provider(0)?.functions().iter().all(|function| function.id != "post.stamp"));
        assert!(request(&cluster, "GET /ping", "a: b", b"").await?.0.starts_with("404"));

        // The match outlasts its type.
        assert_eq!(bid(&race, "win").await?, Ok(1));
        eventually("the winner is paid", async || Ok(power(&eve, "eve").await? == 50)).await?;

        roll_back(&cluster).await?;
        use_each_declaration(&cluster, &eve).await?;
        assert_eq!(bid(&earlier[0].1, "").await?, Ok(1));
        Ok(())
    };

    let players = ["p1", "p2", "p3", "p4", "p5", "p6"].map(|account| play(&cluster, account, &replies));
    tokio::select! {
        released = release => released,
        failed = futures_util::future::try_join_all(players) => failed.map(drop),
    }
}

#[tokio::test]
async fn match_of_a_removed_type_survives_restarts() -> Result {
    let game = Game::with_code(&base());
    let mut cluster = game.cluster().providers(2).start().await?;
    let eve = cluster.player_with(cluster.options("eve").resumable()).await?;

    publish(&cluster, &bundle(&game, &extended())).await?;
    post(&eve, "race", "").await?;
    let race = MatchClient::join_current(&eve, 4).await?;
    assert_eq!(bid(&race, "").await?, Ok(1));
    roll_back(&cluster).await?;

    for provider in 0..2 {
        cluster.restart_provider(provider).await?;
    }
    assert_eq!(bid(&race, "win").await?, Ok(2));
    eventually("the winner is paid", async || Ok(power(&eve, "eve").await? == 50)).await
}

#[tokio::test]
async fn tick_rate_changes_for_new_rooms_only() -> Result {
    let room = format!("{DATED}{}", include_str!("room.cjs"));
    let game = Game::with_code(&room);
    let cluster = game.cluster().providers(2).start().await?;
    let earlier = start(&cluster, ["ann", "bob"]).await?;

    publish(&cluster, &bundle(&game, &room.replace("tickRate: 10", "tickRate: 20"))).await?;
    let later = start(&cluster, ["cy", "di"]).await?;
    cluster.hand_over_match(earlier[0].1.match_id()).await?;

    for (seats, tick_rate) in [(&earlier, 10), (&later, 20)] {
        assert_eq!(bid(&seats[0].1, "").await?, Ok(1));
        assert_eq!(seats[0].1.tick_rate(), tick_rate);
    }
    Ok(())
}

/// The gateways take a module with another name for that of another project, until both providers have withdrawn it.
#[tokio::test]
async fn module_gets_another_name_and_a_handler_another_kind() -> Result {
    let with = |name: &str, member: &str| {
        format!("{}api.module('{name}', {{ id: 3 }}, {{ ping: {member} }});", base())
    };
    let game = Game::with_code(&with("Mail", "handler(Order, Hero, () => ({ power: 1 }))"));
    let cluster = game.cluster().providers(2).start().await?;
    let eve = cluster.player("eve").await?;
    assert_eq!(
        eve.request(Rpc::<_, Hero>::new(3, hash32("Mail.ping"), "Mail"), order("", 0)).await?.power,
        1
    );

    for (kind, power) in [("handler(Order, Hero, () =>", 2), ("action(Order, Hero, async () =>", 3)] {
        publish(&cluster, &bundle(&game, &with("Post", &format!("{kind} ({{ power: {power} }}))")))).await?;
        eventually("the new code replies", async || {
            Ok(post(&eve, "ping", "").await.is_ok_and(|reply| reply.power == power))
        })
        .await?;
    }
    Ok(())
}

/// The hook of the removed type runs the version that had the unique index.
#[tokio::test]
async fn hook_of_a_removed_type_brings_no_index_back() -> Result {
    let game = Game::with_code(&base());
    let cluster = game.cluster().start().await?;
    let eve = cluster.player("eve").await?;
    let unique = extended().replace("by_power: {", "only: { fields: ['power'], unique: true }, by_power: {");
    publish(&cluster, &bundle(&game, &unique.replace("train(tx, \"beats\", 1n)", "tx"))).await?;
    post(&eve, "race", "").await?;
    let race = MatchClient::join_current(&eve, 4).await?;

    roll_back(&cluster).await?;
    bid(&race, "win").await?.unwrap();
    eventually("the winner is paid", async || Ok(power(&eve, "eve").await? == 50)).await?;
    eventually("the index is removed", async || {
        let jobs = cluster.db()?.jobs();
        Ok(jobs
            .iter()
            .all(|job| job.name != "only" || job.state == linkstead::crates::tables::jobs::JobState::Removed))
    })
    .await?;
    train(&*cluster.player("fay").await?, 50).await?;
    Ok(())
}

#[tokio::test]
async fn index_gets_another_definition_only_by_a_rollback() -> Result {
    let with_index = |fields: &str| {
        base().replace("by_power: {", &format!("extra: {{ fields: [{fields}] }}, by_power: {{"))
    };
    let game = Game::with_code(&with_index("'name'"));
    let cluster = game.cluster().start().await?;
    let refusal = publish(&cluster, &bundle(&game, &with_index("'name', 'power'"))).await.unwrap_err();
    assert!(refusal.to_string().contains("give it a new name"), "{refusal}");

    publish(&cluster, &bundle(&game, &base())).await?;
    publish(&cluster, &bundle(&game, &with_index("'name', 'power'"))).await?;
    let roll_back =
        |accept: &str| cluster.call_function("data.rollback", json!({ "version": 1, "accept": [accept] }));
    let harm = roll_back("")?.await.unwrap_err().message;
    roll_back(harm.lines().nth(1).unwrap().split(':').next().unwrap())?.await?;
    Ok(())
}

/// The hooks of the removed type may read the index.
#[tokio::test]
async fn index_of_open_matches_is_removed_only_with_consent() -> Result {
    let game = Game::with_code(&extended());
    let cluster = game.cluster().start().await?;
    let eve = cluster.player("eve").await?;
    post(&eve, "race", "").await?;
    let race = MatchClient::join_current(&eve, 4).await?;

    let refusal = publish(&cluster, &bundle(&game, &base())).await.unwrap_err().to_string();
    assert!(refusal.contains("removed match type") && refusal.contains("hero.by_spelling"), "{refusal}");

    // The type goes first, and the index in a later version.
    let index = "by_spelling: { fields: ['name'], unique: true }, by_power: {";
    let notes = ADDED.lines().find(|line| line.starts_with("const notes")).unwrap();
    publish(&cluster, &bundle(&game, &(base().replace("by_power: {", index) + notes))).await?;
    let refusal = publish(&cluster, &bundle(&game, &base())).await.unwrap_err().to_string();
    assert!(refusal.contains("removed match type"), "{refusal}");

    bid(&race, "win").await?.unwrap();
    eventually("no match needs the index", async || {
        Ok(publish(&cluster, &bundle(&game, &base())).await.is_ok())
    })
    .await
}

fn with_unique_power() -> String {
    base().replace("by_power: {", "only: { fields: ['power'], unique: true }, by_power: {")
}

/// Each attempt has new players, and a power above `power`.
async fn until_duplicates_pass(cluster: &Cluster, mut power: i64) -> Result {
    eventually("two players get the same power", async || {
        power += 1;
        let first = train(&*cluster.player(&format!("p{power}")).await?, power).await;
        let second = train(&*cluster.player(&format!("q{power}")).await?, power).await;
        Ok(first.is_ok() && second.is_ok())
    })
    .await
}

#[tokio::test]
async fn scheduled_version_is_dropped_until_its_time() -> Result {
    let game = Game::with_code(&base());
    let cluster = game.cluster().start().await?;
    let with_new_table = bundle(&game, &extended());
    crate::publishing::store(&cluster, &with_new_table).await?;

    let request = json!({ "hash": with_new_table.hash(), "at": "2099-01-01T00:00Z" });
    cluster.call_function("data.publish", request)?.await?;
    eventually("the version is dropped", async || Ok(!has_module(&cluster, 0, "Post")?)).await
}

#[tokio::test]
async fn duplicates_refuse_a_unique_index() -> Result {
    let game = Game::with_code(&base());
    let cluster = game.cluster().providers(2).start().await?;
    for account in ["ann", "bob"] {
        train(&*cluster.player(account).await?, 5).await?;
    }

    let unique = bundle(&game, &with_unique_power());
    let refusal = publish(&cluster, &unique).await.unwrap_err().to_string();
    assert!(refusal.contains("the index hero.only has duplicates"), "{refusal}");

    train(&*cluster.player("bob").await?, 1).await?;
    let is_published = async || Ok(publish(&cluster, &unique).await.is_ok());
    eventually("the version is published", is_published).await?;
    publish(&cluster, &bundle(&game, &base().replace("VERSION = 1", "VERSION = 3"))).await?;
    until_duplicates_pass(&cluster, 10_000).await?;

    let refusal = publish(&cluster, &unique).await.unwrap_err().to_string();
    until_duplicates_pass(&cluster, 20_000).await?;
    assert!(refusal.contains(r#"records "p100"#) && refusal.contains(r#"have the value "100"#), "{refusal}");
    Ok(())
}

/// Only one of the providers has a timer in Rust with the name of the script's.
#[tokio::test]
async fn version_that_one_provider_refuses_is_dropped() -> Result {
    let game = Game::with_code(&base());
    let provider = game.provider();
    let built = AtomicU32::new(0);
    let cluster = Cluster::builder(move || {
        let has_timer = built.fetch_add(1, Ordering::SeqCst).is_multiple_of(2);
        provider().raw_setup("ring", move |setup| {
            if has_timer { setup.timer::<()>("ring", |_, _| Ok(())).map(drop) } else { Ok(()) }
        })
    });
    let cluster = cluster.providers(2).start().await?;

    let refusal = publish(&cluster, &bundle(&game, &extended())).await.unwrap_err();
    assert!(refusal.to_string().contains("timer ring: a module in Rust has this name"), "{refusal}");
    eventually("no provider has the module", async || {
        Ok(!has_module(&cluster, 0, "Post")? && !has_module(&cluster, 1, "Post")?)
    })
    .await?;
    assert_eq!(power(&*cluster.player("eve").await?, "beats").await?, 0);
    Ok(())
}

/// Notes each program that the providers load.
struct Watched {
    scripts: Scripts,
    loaded: Arc<Mutex<Vec<Weak<dyn Any + Send + Sync>>>>,
}

impl std::panic::RefUnwindSafe for Watched {}

impl Code for Watched {
    fn read(&self) -> Result<CodeFiles, String> {
        self.scripts.read()
    }

    fn sources(&self) -> Vec<std::path::PathBuf> {
        Vec::new()
    }

    fn load(&self, files: &CodeFiles) -> Result<Arc<dyn Any + Send + Sync>, String> {
        let program = Code::load(&self.scripts, files)?;
        self.loaded.lock().push(Arc::downgrade(&program));
        Ok(program)
    }

    fn tables(&self, loaded: &dyn Any) -> Option<Schema> {
        self.scripts.tables(loaded)
    }
}

#[tokio::test]
async fn earlier_programs_are_freed() -> Result {
    const RELEASES: usize = 20;
    let game = Game::with_code(&base());
    let loaded = Arc::<Mutex<Vec<_>>>::default();
    let provider = game.provider();
    let scripts = game.scripts.clone();
    let noted = loaded.clone();
    let watched = move || Schema::new().code(Watched { scripts: scripts.clone(), loaded: noted.clone() });
    let cluster = Cluster::builder(move || provider().extend_data(watched()));
    let cluster = cluster.set("game.scripts.fresh_vms", false).start().await?;
    let eve = cluster.player("eve").await?;

    for number in 0..RELEASES {
        let code = if number.is_multiple_of(2) { extended() } else { base() };
        publish(&cluster, &bundle(&game, &code.replace("  count:", &format!("  count{number}:")))).await?;
        call(&eve, &format!("count{number}"), "", 0).await?;
    }

    assert!(loaded.lock().len() > RELEASES);
    let alive = || loaded.lock().iter().filter(|program| program.strong_count() > 0).count();
    // The provider's cache has three versions, and its folder one.
    eventually("the programs are freed", async || Ok(alive() <= 4)).await
}
