//! The starts that would strand stored data.

use std::sync::Arc;

use linkstead::authentication::Credential;
use linkstead::data::Schema;
use linkstead::prelude::*;
use linkstead::testing::{Cluster, Result, simulated};
use linkstead_kit::accounts::Verifier;
use linkstead_kit::economy::Product;
use linkstead_kit::external::{Endpoint, OpenId};
use linkstead_kit::leaderboards::Board;
use linkstead_kit::messages::*;
use linkstead_kit::purchases::{Payment, PurchaseRequests, Status, Store};
use linkstead_kit::push::{Delivery, SendError, Sender};
use linkstead_kit::seasons::Season;
use linkstead_kit::unverified::{Allowance, UnverifiedError};
use linkstead_kit::{Kit, Parts};
use parking_lot::Mutex;

use crate::economy::{catalog, gems};
use crate::world::{DAY, account, design, found, refused, send};

/// A login method, a store and a push service that accept everything.
struct Lenient;

impl Verifier for Lenient {
    async fn verify(&self, credential: &Credential) -> linkstead::Result<String> {
        Ok(credential.secret.clone())
    }
}

impl Store for Lenient {
    async fn verify(&self, receipt: &Receipt) -> linkstead::Result<Payment> {
        Ok(Payment::new(Status::new(&receipt.proof), &receipt.product))
    }
}

impl Sender for Lenient {
    async fn send(&self, _: &Delivery) -> Result<(), SendError> {
        Ok(())
    }
}

type Choose = Arc<dyn Fn(Builder) -> Builder + Send + Sync>;

struct Earlier;

#[module(id = 1, choice = "hash_account")]
impl Earlier {}

/// Two providers, each of which starts with the latest choices.
struct Game {
    cluster: Cluster,
    choose: Arc<Mutex<Choose>>,
    parts: Arc<Mutex<Option<Parts>>>,
}

impl Game {
    /// Starts without the kit, since a test cluster keeps the settings of its first start. Provider 1 is stopped.
    async fn new() -> Result<Self> {
        let first: Choose = Arc::new(|builder| builder.module(|setup| setup.db().map(|_| Earlier)));
        let choose = Arc::new(Mutex::new(first));
        let shared = choose.clone();
        let builder = Cluster::builder(move || shared.lock()(linkstead::provider("game")));
        let mut cluster = builder.providers(2).start().await?;
        cluster.stop_provider(1).await?;
        Ok(Self { cluster, choose, parts: Arc::default() })
    }

    async fn restart_with(&mut self, provider: usize, choose: Choose) -> Result {
        let parts = self.parts.clone();
        *self.choose.lock() = Arc::new(move |builder| {
            let parts = parts.clone();
            choose(builder).session_hooks(move |setup| Parts::open(setup).map(|it| *parts.lock() = Some(it)))
        });
        self.cluster.restart_provider(provider).await
    }

    async fn start_at(&mut self, provider: usize, choices: &'static str) -> Result {
        self.restart_with(provider, Arc::new(move |builder| builder.with(kit(choices)))).await
    }

    async fn start(&mut self, choices: &'static str) -> Result {
        self.start_at(0, choices).await
    }

    async fn refuses(&mut self, choices: &'static str, expected: &str) {
        let error = self.start(choices).await.expect_err(choices).to_string();
        assert!(error.contains(expected), "{choices}: {error}");
    }

    /// Runs a transaction for Ann, with the handles of provider 0.
    async fn run<T: Send>(
        &self,
        code: impl Fn(&Parts, &mut DbTx, &Account) -> linkstead::Result<T> + Send + Sync,
    ) -> Result<T> {
        let parts = self.parts.lock().clone().unwrap();
        let ann = Account::new("ann")?;
        let db = self.cluster.db()?;
        Ok(db.transact(|tx| parts.profiles()?.create(tx, &ann).and_then(|_| code(&parts, tx, &ann))).await?)
    }

    async fn submit(&self, board: &str) -> Result {
        self.run(|it, tx, ann| it.leaderboards()?.submit(tx, board, ann, 1).map(drop)).await
    }
}

/// Returns a kit with these choices, which spaces separate.
fn kit(choices: &'static str) -> Kit {
    let kit = Kit::new().accounts().leaderboards([]).without_trades();
    let kit = kit.economy(|_| Ok(catalog().product("gems", Product::consumable([gems(1)]))));
    choices.split_whitespace().fold(kit, |kit, choice| {
        let (kind, name) = choice.split_once(':').unwrap_or((choice, ""));
        match kind {
            "guilds" => kit.guilds(),
            "passwords" => kit.passwords(),
            "board" => kit.leaderboards([Board::new(name)]),
            "lowest" => kit.leaderboards([Board::new(name).lowest_first()]),
            "seasons" => kit.seasons(Board::new(name), Season::starting("0 0 * * *", "UTC")),
            "login" => kit.verifier(name, |_| Ok(Lenient)),
            "issuer" => {
                kit.verifier("a", move |_| OpenId::new(name, &["game"], Endpoint::new("http://127.0.0.1")?))
            }
            "store" => kit.purchases(name, |_| Ok(Lenient)),
            "abandon" => kit.abandon([name]),
            "goods" => kit.starting_goods([Goods::new(name, 1)]),
            "counter" => kit.client_counter(name, Allowance::new(0..=1).per_day(3)),
            pinned => kit.pin(pinned, name),
        }
    })
}

#[simulated]
async fn change_without_data_passes() -> Result {
    let mut game = Game::new().await?;
    game.start("board:best board:be guilds login:a login:b logins.b:1 passwords store:s stores.s:1").await?;
    game.submit("best").await?;
    game.run(|it, tx, ann| it.accounts()?.link(tx, ann, "a", "b")).await?;

    game.start("board:best lowest:be login:a login:b logins.b:2 store:s stores.s:2").await?;
    game.start("board:best seasons:be login:a").await?;
    game.start("board:best login:a").await
}

#[simulated]
async fn board_with_entries_keeps_its_order_and_seasons() -> Result {
    let mut game = Game::new().await?;
    game.start("board:best seasons:cup").await?;
    game.submit("best").await?;
    game.submit("cup").await?;

    let gone = r#"boards.best is gone, but players have entries on it; restore it, or add "boards.best" to `abandon` in game.toml"#;
    game.refuses("seasons:cup", gone).await;
    game.refuses("lowest:best seasons:cup", r#"from "highest first" to "lowest first""#).await;
    game.refuses("seasons:best seasons:cup", r#"to "highest first, with seasons""#).await;
    game.refuses("board:best board:cup", "boards.cup has changed").await;
    game.start("board:best seasons:cup").await
}

#[simulated]
async fn login_method_and_store_keep_their_pins() -> Result {
    let mut game = Game::new().await?;
    game.start("login:a store:s store:t").await?;
    game.run(|it, tx, ann| it.accounts()?.link(tx, ann, "a", "subject")).await?;
    let receipt = Receipt::default().with_store("s").with_product("gems").with_proof("1");
    game.cluster.player("ann").await?.request(PurchaseRequests::REDEEM, receipt).await?;

    game.start("login:a logins.a:1 store:s stores.s:1").await?;
    game.start("login:a store:s").await?;
    game.refuses("store:s", "logins.a is gone, but players log in with it").await;
    game.refuses("login:a store:t", "stores.s is gone, but it has purchases").await;
    game.refuses("login:a logins.a:2 store:s", r#"logins.a has changed from "1" to "2""#).await;
    game.refuses("login:a store:s stores.s:2", r#"stores.s has changed from "1" to "2""#).await;
    game.refuses("login:a store:s logins.b:1", "names no login method or store").await;
    Ok(())
}

#[simulated]
async fn built_in_verifier_pins_its_issuer() -> Result {
    let mut game = Game::new().await?;
    game.start("issuer:one").await?;
    game.run(|it, tx, ann| it.accounts()?.link(tx, ann, "a", "subject")).await?;

    game.refuses("issuer:two", r#"logins.a has changed from "issuer one" to "issuer two""#).await;
    game.start("issuer:one").await
}

#[simulated]
async fn abandoned_name_accepts_one_change() -> Result {
    let mut game = Game::new().await?;
    game.start("guilds").await?;
    found(&game.cluster.player("ann").await?, "Foxes", GuildAccess::Open).await?;
    game.refuses("abandon:parts.chat", "parts.guilds is gone, but it has records").await;
    game.start("abandon:parts.guilds").await?;
    game.start("abandon:parts.guilds").await?;

    game.start("guilds abandon:parts.guilds").await?;
    game.refuses("abandon:parts.guilds", "start once without its name").await;
    game.start("guilds").await?;
    game.start("abandon:parts.guilds").await?;
    game.start("").await
}

/// Entries keep their order, so they would be ranked wrongly among new ones.
#[simulated]
async fn abandoned_board_cannot_return_with_another_order() -> Result {
    let mut game = Game::new().await?;
    game.start("board:best").await?;
    game.submit("best").await?;
    game.refuses("lowest:best abandon:boards.best", "give the board a new name").await;

    game.start("abandon:boards.best").await?;
    game.cluster.advance(2 * DAY).await?;
    game.start("").await?;
    game.refuses("lowest:best", "give the board a new name").await;

    game.start("board:best").await?;
    game.refuses("", "boards.best is gone").await;
    Ok(())
}

/// Each failed start would have accepted the removal of the board `best`.
#[simulated]
async fn failed_start_stores_no_choice() -> Result {
    let mut game = Game::new().await?;
    game.start("board:best board:other").await?;
    game.submit("best").await?;
    game.submit("other").await?;

    game.refuses("abandon:boards.best", "boards.other is gone").await;
    game.refuses("abandon:boards.best board:other goods:typo", "starting goods").await;
    game.refuses("board:other", "boards.best is gone").await;
    game.start("board:best board:other").await
}

#[simulated]
async fn data_from_a_rolling_restart_is_protected_for_a_day() -> Result {
    let mut game = Game::new().await?;
    game.start("board:old board:unused").await?;
    let old = game.parts.lock().clone();
    game.start_at(1, "").await?;
    *game.parts.lock() = old;
    game.submit("old").await?;
    game.refuses("", "boards.old is gone").await;

    game.start("board:old").await?;
    game.cluster.advance(DAY).await?;
    game.start("board:old").await?;
    assert!(!game.cluster.storage_contains("boards.unused")?);
    Ok(())
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_identity", id = 0xF100_0011, key = (String, String), durability = "sync")]
struct Owner {
    #[prost(string, tag = "1")]
    account: String,
}

/// The method `tried` is removed before the game grows. Without accounts, only the search reads the identities.
#[simulated]
async fn search_for_identities_is_bounded_and_rare() -> Result {
    let bare: Choose = Arc::new(|builder| builder.with(Kit::new()));
    let mut game = Game::new().await?;
    game.start("login:tried").await?;
    game.restart_with(0, bare.clone()).await?;

    let owners = game.cluster.table::<Owner>()?;
    let db = game.cluster.db()?;
    for page in 0..12 {
        let keys: Vec<_> =
            (0..1_000).map(|at| (format!("{page}-{at}@example.com"), "password".to_owned())).collect();
        db.transact(|tx| Ok(tx.each(&keys, |tx, key| owners.put(tx, key, Owner::default()))?)).await?;
    }
    drop((owners, db));

    // Each search runs in the check, and again before the choices are stored.
    game.cluster.advance(DAY).await?;
    for rows in [Some(&20_000), None] {
        game.restart_with(0, bare.clone()).await?;
        assert_eq!(game.cluster.rows_read()[0].get(&Owner::ID), rows);
    }

    game.start("passwords login:new").await?;
    game.refuses("login:new", "logins.password is gone, but players log in with it").await;
    game.refuses("passwords", "only the first 10,000 identities").await;
    Ok(())
}

/// The kit knows the parts' tables only by their IDs.
#[simulated]
async fn data_of_each_part_is_found() -> Result {
    let directory = design(&[
        ("assets.csv", "id\ncoins"),
        ("products.csv", "id,goods,consumable\npurse,coins:1,yes"),
        ("quests.csv", "id,counter,goal\ngift,stars,0"),
        ("loot.csv", "id,rolls\npack,1"),
        ("loot_entries.csv", "table,id,weight,reward\npack,a,1,coins:1"),
        ("energy.csv", "id,cap,interval\nstamina,5,1h"),
        ("experiments.csv", "id,version,share,variants\ntest,1,100%,only:1"),
    ])?;
    let path = directory.path().to_owned();
    let all: Choose = Arc::new(move |builder| {
        let kit = Kit::all().purchases("s", |_| Ok(Lenient)).push(|_| Ok(Lenient));
        let kit = kit.seasons(Board::new("cup"), Season::starting("0 0 * * *", "UTC"));
        let kit = kit.client_counter("stars", Allowance::new(0..=1));
        builder.with(kit).data(&path, Schema::new())
    });
    let none: Choose = Arc::new(|builder| builder.with(Kit::new()));

    let mut game = Game::new().await?;
    for choose in [&all, &none, &all] {
        game.restart_with(0, choose.clone()).await?;
    }
    let player = game.cluster.player("ann").await?;
    let bob = game.cluster.player("bob").await?;
    found(&player, "Foxes", GuildAccess::Open).await?;
    send(&player, &Conversation::direct(bob.account()), "Hi").await?;
    crate::unverified::add(&player, "stars", 1).await?;
    let receipt = Receipt::default().with_store("s").with_product("purse").with_proof("1");
    player.request(PurchaseRequests::REDEEM, receipt).await?;
    game.submit("cup").await?;
    game.run(|it, tx, ann| {
        it.accounts()?.link(tx, ann, "imported", "subject")?;
        it.friends()?.request(tx, ann, &account(&bob))?;
        it.parties()?.create(tx, ann)?;
        it.mail()?.send(tx, std::slice::from_ref(ann), &linkstead_kit::mail::Draft::new("Hi"))?;
        it.quests()?.claim(tx, ann, "gift")?;
        it.loot()?.draw(tx, ann, "pack", 1)?;
        it.energy()?.spend(tx, ann, "stamina", 1)?;
        it.segments()?.variant(tx, ann, "test")?;
        it.saves()?.force_write(tx, ann, "slot", b"data")?;
        it.push()?.register(tx, ann, &PushRegistration::default().with_device("phone").with_token("token"))
    })
    .await?;

    // A clean stop would end the party.
    game.cluster.kill_provider(0).await?;
    let error = game.restart_with(0, none).await.unwrap_err().to_string();
    let parts = "accounts analytics chat counters economy energy friends guilds leaderboards loot mail parties \
        purchases push quests saves seasons segments unverified";
    for part in parts.split(' ') {
        assert!(error.contains(&format!("parts.{part} is gone")), "{part}: {error}");
    }
    Ok(())
}

/// The records as format 1 has them. Never change these types.
mod format_1 {
    use super::*;

    #[derive(Clone, PartialEq, prost::Message, Record)]
    #[record(table = "kit_choices", id = 0xF100_0131, key = u8, durability = "sync")]
    pub struct Choices {
        #[prost(message, repeated, tag = "1")]
        pub choices: Vec<Choice>,
        #[prost(string, repeated, tag = "2")]
        pub used: Vec<String>,
    }

    #[derive(Clone, PartialEq, prost::Message, Shape)]
    pub struct Choice {
        #[prost(string, tag = "1")]
        pub name: String,
        #[prost(string, tag = "2")]
        pub value: String,
        #[prost(uint64, tag = "3")]
        pub removed_ms: u64,
    }

    #[derive(Clone, PartialEq, prost::Message, Record)]
    #[record(table = "kit_unverified", id = 0xF100_0130, key = Account, durability = "sync")]
    pub struct Usage {
        #[prost(message, repeated, tag = "1")]
        pub reports: Vec<Reports>,
    }

    #[derive(Clone, PartialEq, prost::Message, Shape)]
    pub struct Reports {
        #[prost(string, tag = "1")]
        pub name: String,
        #[prost(message, required, tag = "2")]
        pub minute: Count,
        #[prost(message, required, tag = "3")]
        pub day: Count,
    }

    #[derive(Clone, PartialEq, prost::Message, Shape)]
    pub struct Count {
        #[prost(uint32, tag = "1")]
        pub requests: u32,
        #[prost(uint64, tag = "2")]
        pub until_ms: u64,
    }
}

#[simulated]
async fn records_of_format_1_still_apply() -> Result {
    use self::format_1::*;

    let mut game = Game::new().await?;
    let choice = Choice { name: "parts.unverified".into(), ..Choice::default() };
    game.cluster
        .put_record(0, Choices { choices: vec![choice], used: vec!["parts.unverified".into()] })
        .await?;
    let day = Count { requests: 3, until_ms: u64::MAX };
    let reports = vec![Reports { name: "counter/stars".into(), minute: Count::default(), day }];
    game.cluster.put_record(Account::new("ann")?, Usage { reports }).await?;

    game.refuses("abandon:parts.unverified", "parts.unverified is gone").await;
    let directory = design(&[])?;
    let path = directory.path().to_owned();
    game.restart_with(
        0,
        Arc::new(move |builder| builder.with(kit("counter:stars")).data(&path, Schema::new())),
    )
    .await?;
    let ann = game.cluster.player("ann").await?;
    refused(crate::unverified::add(&ann, "stars", 1).await, UnverifiedError::DailyLimitReached);
    Ok(())
}
