//! The folders of one game with scripts and a relay, and a cluster to which they are deployed.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;

use linkstead::client::{Client, Error, Rpc};
use linkstead::crates::base::hash::hash32;
use linkstead::testing::{Cluster, ClusterBuilder, Result};
use linkstead_server::Game;
use parking_lot::Mutex;
use prost::Message;
use serde_json::{Value, json};
use tempfile::TempDir;

const TOML: &str = "name = '$name'\nscripts = '.'\n$toml\n$matches\n";
const PROTO: &str = "syntax = 'proto3';
    message Text { string text = 1; }
    message Letter { string text = 1; int32 visits = 2; }
    message Hero { string name = 1; int32 visits = 2; $field }
    message Price { string id = 1; int32 coins = 2; $column }";
const CODE: &str = r#"require("linkstead/runtime-2/2027-02");
    const { action, data, handler, hooks, job, match, module: declare, outbox, route, service, table, timer } = require("linkstead");
    const [Text, Letter, Hero, Price] = ["Text", "Letter", "Hero", "Price"].map((name) => ({ name }));
    const heroes = table(Hero, { id: 1, key: "account", indexes: { $index } });
    const prices = data(Price, { key: "id" });
    const rules = {
      init: () => ({}),
      apply: (play, state, seat, { text }) => {
        if (text === "finish") play.finish({}, [seat]);
        return { text: JSON.stringify(prices.get(play, "sword")) };
      },
    };
    const messages = { state: Text, input: Text, reply: Text };
    const bids = match("Bids", { id: $bids, ...messages, queues: { pair: { players: [2, 2] }, $queue } }, rules);
    $top
    declare("Camp", { id: 1 }, {
      visits: handler(Text, Text, (tx) => ({ text: `${heroes.edit(tx, tx.account).visits}` })),
      queue: handler(Text, Text, (tx) => bids.enqueue(tx, "pair")),
      probe: handler(Text, Text, (tx) => {
        const hero = heroes.edit(tx, tx.account);
        hero.name = tx.account;
        return { text: `${$probe}` };
      }),
      $member
    });"#;

/// Texts for the places that begin with `$`, and further files by their names. A later one wins.
pub type Edits = &'static [(&'static str, &'static str)];

const BASE: Edits = &[
    ("$name", "game"),
    ("$toml", ""),
    ("$matches", "[matches.table]\nplayers_max = 2"),
    ("$bids", "2"),
    ("$field", ""),
    ("$column", ""),
    ("$index", ""),
    ("$queue", ""),
    ("$top", ""),
    ("$member", ""),
    ("$probe", "'absent'"),
    ("design/price.csv", "id,coins\nsword,10"),
];

#[derive(Clone, PartialEq, Message)]
pub struct Text {
    #[prost(string, tag = "1")]
    pub text: String,
}

/// A deployed folder, which has `dist` and no sources.
pub struct Project(pub TempDir);

impl Project {
    pub fn new(edits: &[(&str, &str)]) -> Self {
        let edits: BTreeMap<_, _> = BASE.iter().chain(edits).copied().collect();
        let places = || edits.iter().filter(|(name, _)| name.starts_with('$'));
        let fill = |text: &str| places().fold(text.to_owned(), |text, (place, it)| text.replace(place, it));

        let project = Self(TempDir::new().unwrap());
        project.write("game.proto", &fill(PROTO));
        let compiled = protox::compile(["game.proto"], [project.0.path()]).unwrap();
        project.write("dist/messages.hex", &hex::encode(compiled.encode_to_vec()));
        project.write("dist/game.js", &fill(CODE));
        project.write("dist/game.js.map", "{}");
        project.write("game.toml", &fill(TOML));
        edits
            .iter()
            .filter(|(name, _)| name.contains('.'))
            .for_each(|(name, text)| project.write(name, text));
        project
    }

    pub fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    pub fn game(&self) -> Game {
        Game::read(self.0.path().join("game.toml"))
    }
}

pub const PRICE: (&str, &str) = ("$probe", "prices.get(tx, 'sword').coins");

pub fn priced(coins: u32, probe: &str) -> Project {
    priced_with(("$toml", ""), coins, probe)
}

pub fn priced_with(edit: (&str, &str), coins: u32, probe: &str) -> Project {
    Project::new(&[
        edit,
        ("$probe", &format!("{} + '{probe}'", PRICE.1)),
        ("design/price.csv", &format!("id,coins\nsword,{coins}")),
    ])
}

/// The folder with which the next provider starts.
#[derive(Clone)]
pub struct Image(Arc<Mutex<Game>>);

impl Image {
    pub fn new(game: Game) -> Self {
        Self(Arc::new(Mutex::new(game)))
    }

    /// One provider is alone on its storage, as under `serve`.
    pub fn cluster(&self, providers: usize) -> ClusterBuilder {
        let image = self.clone();
        let cluster = Cluster::builder(move || image.0.lock().provider_with(|kit| kit));
        let cluster = cluster.set("game.scripts.fresh_vms", false).set("game.scripts.secrets.shop", "key");
        if providers == 1 { cluster.exclusive_storage() } else { cluster.providers(providers) }
    }

    pub async fn restart(&self, cluster: &mut Cluster, provider: usize, game: &Game) -> Result {
        *self.0.lock() = game.clone();
        cluster.restart_provider(provider).await
    }
}

pub async fn call(client: &Client, member: &str) -> Result<String, Error> {
    let rpc = Rpc::<Text, Text>::new(1, hash32(&format!("Camp.{member}")), "Camp");
    Ok(client.request(rpc, Text::default()).await?.text)
}

/// Returns the entry of the tables in `data list`.
pub async fn tables(cluster: &Cluster) -> Result<Value> {
    let list = cluster.call_function("data.list", json!({}))?.await?;
    Ok(list["subjects"].as_array().unwrap().iter().find(|it| it["subject"] == "tables").unwrap().clone())
}

/// Returns why the folders of the running providers are not released.
pub async fn waiting(cluster: &Cluster) -> Result<Vec<String>> {
    let tables = tables(cluster).await?;
    let waiting = tables["release"]["waiting"].as_array().unwrap().iter();
    Ok(waiting.map(|it| it["why"].as_str().unwrap().to_owned()).collect())
}
