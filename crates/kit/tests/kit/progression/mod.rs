//! A game with quests, loot, energy and segments on two providers, and tables that a test writes.

mod changes;
mod checks;
mod energy;
mod layers;
mod loot;
mod quests;
mod rewards;
mod segments;
mod support;
mod table_catalog;
mod warnings;

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::data::{Data, Live, Row, Schema};
use linkstead::embedding::BadSetting;
use linkstead::prelude::{Account, Builder, Db, DbExt, DbTx, Open};
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::counters::Counters;
use linkstead_kit::economy::{AssetKind, Catalog, Holder, Ledger, LedgerError, Product, ShopRequests};
use linkstead_kit::energy::{Energy, EnergyError, EnergyRequests};
use linkstead_kit::loot::{Loot, LootError, LootRequests};
use linkstead_kit::messages::*;
use linkstead_kit::privacy::Privacy;
use linkstead_kit::purchases::{Payment, Status, Store};
use linkstead_kit::quests::{QuestError, QuestRequests, Quests};
use linkstead_kit::rewards::{Reward, Rewards};
use linkstead_kit::segments::Segments;
use linkstead_kit::{Kit, KitError};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::world::{DAY, account, empty, refused};

const MINUTE: Duration = Duration::from_secs(60);
const HEADERS: [(&str, &str); 8] = [
    ("quests", "id,group,text,counter,goal,reward,requires,owns,audience,from,until,reset,step,streak,zone"),
    ("loot", "id,rolls,no_repeats,price,audience,from,until"),
    ("loot_entries", "table,id,weight,guaranteed,reward,nested,pity"),
    ("energy", "id,cap,interval,overfill,refill,refill_price,full_text"),
    ("segments", "id,condition"),
    ("experiments", "id,version,salt,segment,share,variants,from,until,layer"),
    ("overrides", "setting,audience,value,priority"),
    ("offers", "id,goods,price,audience,from_ms"),
];

/// Turns lines such as `energy: id=stamina, cap=5` into a CSV file for each table.
fn files(rows: &str) -> [(String, String); 8] {
    HEADERS.map(|(table, header)| {
        let lines =
            rows.lines().filter_map(|line| line.trim().strip_prefix(table)?.strip_prefix(": ")).map(|line| {
                let cell =
                    |column| line.split(", ").find_map(|it| it.strip_prefix(column)?.strip_prefix('='));
                header.split(',').map(|column| cell(column).unwrap_or_default()).collect::<Vec<_>>().join(",")
                    + "\n"
            });
        (format!("{table}.csv"), format!("{header}\n{}", lines.collect::<String>()))
    })
}

#[derive(Row)]
#[row(table = "offers")]
struct OfferRow {
    #[row(key)]
    id: String,
    goods: Reward,
    price: Reward,
    audience: Option<String>,
    from_ms: Option<u64>,
}

/// Swords are unique, ghosts and most names with a slash do not exist, and all else is countable. An offer's id lacks its
/// row's number.
struct Wares(Live<Data>);

impl Catalog for Wares {
    fn asset(&self, _: &mut DbTx, name: &str) -> linkstead::Result<Option<AssetKind>> {
        Ok((name != "ghost" && (!name.contains('/') || name == "energy/asset"))
            .then_some(if name == "sword" { AssetKind::Unique } else { AssetKind::Countable }))
    }

    fn offers(&self, tx: &mut DbTx, _: &Account) -> linkstead::Result<Vec<Offer>> {
        let offer = |row: &OfferRow| {
            let offer = Offer::selling(row.id.trim_end_matches(char::is_numeric), &row.goods, &row.price)
                .with_from_ms(row.from_ms.unwrap_or(0));
            offer.with_audience(row.audience.clone().unwrap_or_default())
        };
        Ok(self.0.current(tx)?.rows().iter().map(offer).collect())
    }

    fn product(&self, _: &mut DbTx, _: &str, id: &str) -> linkstead::Result<Option<Product>> {
        let goods = [Goods::new(id, 1)];
        Ok(Some(if id == "cape" { Product::non_consumable(goods) } else { Product::consumable(goods) }))
    }
}

struct AnyReceipt;

impl Store for AnyReceipt {
    async fn verify(&self, receipt: &Receipt) -> linkstead::Result<Payment> {
        Ok(Payment::new(Status::new(&receipt.proof), &receipt.product))
    }
}

#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
struct Event {
    bonus: u32,
    discount: u32,
    banner: String,
    has_ads: bool,
    length: linkstead::settings::Time,
}

#[derive(Open)]
struct Parts {
    db: Db,
    ledger: Ledger,
    rewards: Rewards,
    counters: Counters,
    quests: Quests,
    loot: Loot,
    energy: Energy,
    segments: Segments,
    privacy: Privacy,
    event: Live<Event>,
}

fn provider(path: &std::path::Path, kit: Kit) -> Builder {
    let kit =
        kit.economy(|setup| setup.data().map(Wares)).without_trades().purchases("any", |_| Ok(AnyReceipt));
    let kit = kit.friends().quests().loot().energy().segments();
    linkstead::provider("game")
        .with(kit.asset_names(|_, name| name != "typo" && !name.contains('/')).counter_names(&["wins", "xp"]))
        .data(path, Schema::new().table::<OfferRow>())
        .live_settings::<Event>("game.event")
        .check_settings(|event: &Event| match event.bonus + event.discount {
            ..=100 => Ok(()),
            _ => Err(BadSetting::new("game.event", "bonus", "too generous")),
        })
}

struct Game {
    cluster: Cluster,
    ann: Player,
    latest: Arc<Mutex<Option<Arc<Parts>>>>,
    _files: tempfile::TempDir,
}

impl Game {
    /// Starts on 2031-03-01, at noon in UTC.
    async fn start(rows: &str) -> Result<Self> {
        Self::start_with(rows, Kit::new).await
    }

    async fn start_with(rows: &str, kit: impl Fn() -> Kit + Send + Sync + 'static) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        files(rows).iter().try_for_each(|(name, text)| std::fs::write(dir.path().join(name), text))?;

        let latest = Arc::new(Mutex::new(None));
        let path = dir.path().to_owned();
        let shared = latest.clone();
        let game = move || {
            let shared = shared.clone();
            provider(&path, kit())
                .session_hooks(move |setup| Parts::open(setup).map(|it| *shared.lock() = Some(Arc::new(it))))
        };
        let builder = Cluster::builder(game).providers(2);
        let cluster =
            builder.set("game.kit.economy.items_max", 3).set("game.kit.mail.inbox_max", 2).start().await?;

        cluster.advance(time("03-01T12:00").duration_since(cluster.now())?).await?;
        Ok(Self { ann: cluster.player("ann").await?, cluster, latest, _files: dir })
    }

    fn parts(&self) -> Arc<Parts> {
        self.latest.lock().clone().unwrap()
    }

    /// Runs a transaction for Ann.
    async fn run<T: Send>(
        &self,
        code: impl Fn(&Parts, &mut DbTx, &Account) -> linkstead::Result<T> + Send + Sync,
    ) -> linkstead::Result<T> {
        let parts = self.parts();
        parts.db.transact(|tx| code(&parts, tx, &account(&self.ann))).await
    }

    async fn add(&self, counter: &str, amount: u64) -> Result {
        Ok(self.run(|it, tx, ann| it.counters.add(tx, ann, counter, amount)).await?)
    }

    async fn give(&self, asset: &str, amount: u64) -> linkstead::Result<Paid> {
        self.run(|it, tx, ann| it.rewards.pay(tx, "test", ann, &Reward::default().with(asset, amount))).await
    }

    async fn balance(&self, asset: &str) -> Result<u64> {
        Ok(self.run(|it, tx, ann| it.ledger.balance(tx, &Holder::player(ann), asset)).await?)
    }

    async fn purchase(&self, product: &str) -> Result {
        let receipt = Receipt::default().with_store("any").with_product(product).with_proof(product);
        Ok(self.ann.request(linkstead_kit::purchases::PurchaseRequests::REDEEM, receipt).await.map(drop)?)
    }

    async fn go_to(&self, moment: &str) -> Result {
        self.cluster.advance(time(moment).duration_since(self.cluster.now())?).await
    }

    async fn call(&self, function: &str, arguments: Value) -> Result<Value> {
        Ok(self.cluster.call_function(function, arguments)?.await?)
    }

    /// Returns the report of `data check`.
    async fn check(&self, rows: &str) -> Result<Value> {
        self.check_files(&files(rows)).await
    }

    async fn check_files(&self, files: &[(String, String)]) -> Result<Value> {
        for (file, text) in files {
            let base64 = BASE64_STANDARD.encode(text);
            self.call("data.upload", json!({ "upload": "a", "file": file, "offset": 0, "base64": base64 }))
                .await?;
        }
        self.call("data.check", json!({ "upload": "a", "files": files.len() })).await
    }

    async fn publish(&self, rows: &str) -> Result {
        let report = self.check(rows).await?;
        assert_eq!(report["errors"], json!([]));
        self.call_accepting("data.publish", json!({ "hash": report["hash"] })).await
    }

    /// Repeats a call with the harms that its refusal names.
    async fn call_accepting(&self, function: &str, mut arguments: Value) -> Result {
        let Err(refusal) = self.call(function, arguments.clone()).await else { return Ok(()) };
        let why = refusal.to_string();
        let names = servers::harm_names(&why);
        if names.is_empty() {
            return Err(refusal);
        }
        arguments["accept"] = names.into();
        self.call(function, arguments).await.map(drop)
    }

    async fn restart(&mut self) -> Result {
        self.cluster.kill_provider(0).await?;
        self.cluster.kill_provider(1).await?;
        self.cluster.restart_provider(0).await?;
        self.cluster.restart_provider(1).await?;
        self.ann = self.cluster.player("ann").await?;
        Ok(())
    }
}

/// Returns a moment of 2031 in UTC.
fn time(moment: &str) -> SystemTime {
    format!("2031-{moment}Z").parse::<jiff::Timestamp>().unwrap().try_into().unwrap()
}

fn unix_ms(moment: &str) -> u64 {
    time(moment).duration_since(SystemTime::UNIX_EPOCH).unwrap().as_millis() as u64
}

const ONE_OF_EACH: &str = "quests: id=first, counter=wins, goal=1, reward=coins:50, audience=test/only
    loot: id=pack, rolls=1
    loot_entries: table=pack, id=gem, weight=1, reward=gems:1
    energy: id=stamina, cap=5, interval=1h, refill_price=coins:1
    experiments: id=test, version=1, share=100%, variants=only:1";

#[simulated]
async fn export_and_erasure_cover_every_part() -> Result {
    let game = Game::start(ONE_OF_EACH).await?;
    game.add("wins", 1).await?;
    game.run(|it, tx, ann| {
        it.quests.claim(tx, ann, "first")?;
        it.loot.draw(tx, ann, "pack", 2)?;
        it.energy.spend(tx, ann, "stamina", 2)
    })
    .await?;
    game.call("support.variant.set", json!({ "account": "ann", "experiment": "test", "variant": "only" }))
        .await?;
    let found = async || -> Result<usize> {
        let export = game.parts().privacy.export(&account(&game.ann)).await?;
        let paths = [
            "/counters/counters/0",
            "/quests/first",
            "/loot/pack",
            "/energy/stamina",
            "/segments/exposures/0",
            "/segments/forced/0",
        ];
        Ok(paths.iter().filter(|path| export.pointer(path).is_some()).count())
    };
    assert_eq!(found().await?, 6);

    game.run(|it, tx, ann| it.privacy.erase_now(tx, ann)).await?;
    let erasures = || game.run(|it, tx, _| it.privacy.erasures(tx, 0, 1));
    eventually("the erasure ends", async || Ok(!erasures().await?.entries.is_empty())).await?;
    // As the result of a match does.
    game.add("wins", 1).await?;
    assert_eq!(game.run(|it, tx, ann| it.segments.variant(tx, ann, "test")).await?, None);

    game.cluster.player("ann").await?;
    assert_eq!(found().await?, 0);
    Ok(())
}

#[simulated]
async fn banned_player_gets_no_reward_until_the_ban_ends() -> Result {
    let game = Game::start(ONE_OF_EACH).await?;
    game.give("coins", 1).await?;
    let refill = RefillEnergy::new(&game.run(|it, tx, ann| it.energy.spend(tx, ann, "stamina", 1)).await?);
    let attempts = async || {
        [
            game.run(|it, tx, ann| it.quests.claim(tx, ann, "first")).await.err(),
            game.run(|it, tx, ann| it.loot.draw(tx, ann, "pack", 1)).await.err(),
            game.run(|it, tx, ann| it.energy.refill(tx, ann, &refill)).await.err(),
            game.give("coins", 1).await.err(),
        ]
    };

    crate::world::ban(&game.cluster, "ann", None).await?;
    game.add("wins", 1).await?;
    assert!(attempts().await.into_iter().all(|error| error.unwrap().is(KitError::PlayerBanned)));
    crate::world::unban(&game.cluster, "ann").await?;
    assert!(attempts().await.iter().all(Option::is_none));
    Ok(())
}
