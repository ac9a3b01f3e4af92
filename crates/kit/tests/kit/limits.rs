//! Operations at their limits, each on a provider that has just started. A transaction runs again after each round of
//! cache misses, so the number of its runs must not follow the size of its input. Only the long lane uses the whole
//! limits, and prints the runs.

use std::sync::atomic::{AtomicU32, Ordering};

use linkstead::data::Schema;
use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::economy::{AssetKind, Catalog, PostingId};
use linkstead_kit::messages::*;
use linkstead_kit::prelude::*;
use tokio::sync::watch;

/// A sequence of IDs reserves 16, 32, 64 and so on, and so adds up to seven runs for 1,000 IDs.
const RUNS_MAX: u32 = 25;

/// Swords are unique, and all else is countable.
struct Wares;

impl Catalog for Wares {
    fn asset(&self, _: &mut DbTx, name: &str) -> Result<Option<AssetKind>> {
        Ok(Some(if name == "sword" { AssetKind::Unique } else { AssetKind::Countable }))
    }

    fn is_tradable(&self, _: &mut DbTx, _: &str) -> Result<bool> {
        Ok(true)
    }
}

struct Game {
    cluster: Cluster,
    opened: watch::Receiver<Option<(Db, Parts)>>,
    runs: Vec<(&'static str, u32)>,
    _files: tempfile::TempDir,
}

impl Game {
    async fn start(files: &[(&str, String)], players: usize) -> testing::Result<Self> {
        let dir = tempfile::tempdir()?;
        files.iter().try_for_each(|(name, text)| std::fs::write(dir.path().join(name), text))?;
        std::fs::write(dir.path().join("energy.csv"), "id,cap,interval\nstamina,5,1h")?;

        let path = dir.path().to_owned();
        let (sender, opened) = watch::channel(None);
        let provider = move || {
            let sender = sender.clone();
            let kit = Kit::all().economy(|_| Ok(Wares)).trades().leaderboards([Board::new("best")]);
            linkstead::provider("game").with(kit).data(&path, Schema::new()).session_hooks(move |setup| {
                sender.send_replace(Some((setup.db()?, Parts::open(setup)?)));
                Ok(())
            })
        };
        let builder = Cluster::builder(provider).set("game.kit.economy.items_max", scaled(1_000));
        let cluster = builder.set("game.kit.economy.assets_max", scaled(2_000)).start().await?;
        let game = Self { cluster, opened, runs: Vec::new(), _files: dir };

        game.run(|kit, tx| tx.each(0..players, |tx, at| kit.profiles()?.create(tx, &player(at)))).await?;
        Ok(game)
    }

    async fn run<T: Send>(&self, code: impl Fn(&Parts, &mut DbTx) -> Result<T> + Send + Sync) -> Result<T> {
        let (db, kit) = self.opened.borrow().clone().unwrap();
        db.transact(|tx| code(&kit, tx)).await
    }

    async fn measure<T: Send>(
        &mut self,
        name: &'static str,
        code: impl Fn(&Parts, &mut DbTx) -> Result<T> + Send + Sync,
    ) -> testing::Result<T> {
        self.cluster.stop_provider(0).await?;
        self.cluster.restart_provider(0).await?;

        let runs = AtomicU32::new(0);
        let result = self.run(|kit, tx| {
            runs.fetch_add(1, Ordering::Relaxed);
            code(kit, tx)
        });
        let result = result.await?;
        self.runs.push((name, runs.into_inner()));
        Ok(result)
    }

    fn check(&self) -> testing::Result {
        println!("{:?}", self.runs);
        assert!(self.runs.iter().all(|(_, runs)| *runs <= RUNS_MAX), "{:?}", self.runs);
        Ok(())
    }
}

/// Returns a limit in the long lane, and otherwise a fifth of it.
fn scaled(limit: usize) -> usize {
    if std::env::var_os("LINKSTEAD_KILL_ROUNDS").is_some() { limit } else { limit / 5 }
}

fn player(number: usize) -> Account {
    Account::new(&format!("player-{number}")).unwrap()
}

fn assets(numbers: std::ops::Range<usize>) -> Vec<Goods> {
    numbers.map(|number| Goods::new(&format!("asset-{number}"), 1)).collect()
}

fn full_page() -> Paging {
    Paging::default().with_count(500)
}

#[simulated]
async fn largest_payments_run_few_times() -> testing::Result {
    let loot = ("loot.csv", "id,rolls\npack,5".to_owned());
    let entries = ("loot_entries.csv", "table,id,weight,reward\npack,sword,1,sword:1".to_owned());
    let mut game = Game::start(&[loot, entries], 2).await?;
    let ann = &player(0);
    let units = scaled(1_000);
    let pay =
        |goods: Vec<Goods>| move |kit: &Parts, tx: &mut DbTx| kit.rewards()?.pay(tx, "test", ann, &goods);

    game.measure("draws", |kit, tx| kit.loot()?.draw(tx, ann, "pack", scaled(100) as u32)).await?;
    let paid = game.measure("items, half of which fit", pay(vec![Goods::new("sword", units as u64)])).await?;
    assert_eq!((paid.goods.len(), paid.mailed.len()), (units / 2, units / 2));
    game.measure("assets", pay(assets(0..units))).await?;
    let paid = game.measure("assets, one too many", pay(assets(units..2 * units))).await?;
    assert_eq!(paid.mailed, assets(2 * units - 1..2 * units));

    let bob = &player(1);
    let grants = |kit: &Parts, tx: &mut DbTx| {
        (0..100).try_for_each(|_| kit.ledger()?.grant(tx, "test", bob, Goods::new("sword", 1)).map(drop))
    };
    game.measure("100 grants in a loop", grants).await?;
    game.check()
}

#[simulated]
async fn largest_entries_run_few_times() -> testing::Result {
    let mut game = Game::start(&[], 2).await?;
    let [ann, bob] = &[0, 1].map(player);
    let holder = &Holder::player(ann);
    let entry = Entry::new("test", "").transfer(&Holder::source("test"), holder, assets(0..64));
    game.measure("an entry", |kit, tx| kit.ledger()?.post(tx, &entry)).await?;
    let first = &PostingId::new(holder, 1);
    game.measure("reading it", |kit, tx| kit.ledger()?.entry(tx, first)).await?;
    game.measure("its reversal", |kit, tx| kit.ledger()?.reverse(tx, first)).await?;

    let letter = assets(100..115).iter().fold(Draft::new("Gifts"), |draft, it| draft.attach(&it.asset, 1));
    let letter = letter.attach("sword", 64);
    let letter = game.run(|kit, tx| kit.mail()?.send(tx, std::slice::from_ref(ann), &letter)).await?;
    game.measure("a claim", |kit, tx| kit.mail()?.claim(tx, ann, letter)).await?;
    game.measure("a history", |kit, tx| kit.ledger()?.history(tx, holder, &full_page())).await?;
    let items = game.measure("an inventory", |kit, tx| kit.ledger()?.items(tx, holder, &full_page())).await?;

    let id = game.run(|kit, tx| kit.trades()?.begin(tx, ann, bob)).await?.id;
    let trade =
        game.measure("a deposit", |kit, tx| kit.trades()?.put(tx, ann, id, &items.goods[..16])).await?;
    game.run(|kit, tx| kit.trades()?.confirm(tx, ann, id, trade.revision)).await?;
    game.measure("an exchange", |kit, tx| kit.trades()?.confirm(tx, bob, id, trade.revision)).await?;
    game.check()
}

#[simulated]
async fn longest_lists_of_players_run_few_times() -> testing::Result {
    let mut game = Game::start(&[], scaled(1_000)).await?;
    let all: &Vec<_> = &(0..scaled(1_000)).map(player).collect();
    let ann = &all[0];
    let friends = &all[1..=scaled(500)];
    let found = FoundGuild::default().with_name("All").with_access(GuildAccess::Open);
    let guild = game.run(|kit, tx| kit.guilds()?.found(tx, ann, &found)).await?.id;
    game.run(|kit, tx| {
        tx.each(&all[1..scaled(100).max(40)], |tx, other| kit.guilds()?.add_member(tx, guild, other))
    })
    .await?;
    for others in friends.chunks(50) {
        game.run(|kit, tx| tx.each(others, |tx, other| kit.friends()?.request(tx, other, ann))).await?;
        game.run(|kit, tx| tx.each(others, |tx, other| kit.friends()?.accept(tx, ann, other))).await?;
    }

    game.measure("a letter", |kit, tx| kit.mail()?.send(tx, all, &Draft::new("Hello"))).await?;
    let page = game
        .measure("friends", |kit, tx| kit.friends()?.list(tx, ann, FriendList::Friends, &full_page()))
        .await?;
    assert_eq!(page.friends.len(), friends.len());
    let board = ReadBoard::default().with_board("best");
    game.run(|kit, tx| tx.each(friends, |tx, it| kit.leaderboards()?.submit(tx, "best", it, 1))).await?;
    game.measure("their scores", |kit, tx| kit.leaderboards()?.among(tx, friends, &board)).await?;
    game.measure("members", |kit, tx| kit.guilds()?.members(tx, guild, &full_page())).await?;
    game.measure("a line", |kit, tx| kit.chat()?.send(tx, ann, &Conversation::guild(), "Hello")).await?;
    game.measure("disbanding", |kit, tx| kit.guilds()?.disband(tx, ann)).await?;
    game.check()
}

#[simulated]
async fn longest_list_of_quests_runs_few_times() -> testing::Result {
    let rows = (0..scaled(600))
        .map(|at| format!("q{at:04},c{},1,coins:1,asset-{}:1\n", at % 50, at % scaled(1_000)));
    let quests = ("quests.csv", format!("id,counter,goal,reward,owns\n{}", rows.collect::<String>()));
    let mut game = Game::start(&[quests], 1).await?;
    let ann = &player(0);
    game.run(|kit, tx| kit.rewards()?.pay(tx, "test", ann, &assets(0..scaled(1_000)))).await?;
    game.measure("counters", |kit, tx| {
        tx.each(0..50, |tx, at| kit.counters()?.add(tx, ann, &format!("c{at}"), 1))
    })
    .await?;
    game.run(|kit, tx| {
        tx.each((0..scaled(500)).step_by(2), |tx, at| kit.quests()?.claim(tx, ann, &format!("q{at:04}")))
    })
    .await?;
    let request = ListQuests::default().with_page(full_page());
    game.measure("quests", |kit, tx| kit.quests()?.list(tx, ann, &request)).await?;
    game.check()
}

#[simulated]
async fn longest_lists_of_messages_run_few_times() -> testing::Result {
    let mut game = Game::start(&[], 101).await?;
    let ann = &player(0);
    let letter =
        |kit: &Parts, tx: &mut DbTx| kit.mail()?.send(tx, std::slice::from_ref(ann), &Draft::new("Hello"));
    game.measure("200 letters in a loop", |kit, tx| (0..200).try_for_each(|_| letter(kit, tx).map(drop)))
        .await?;
    game.measure("an inbox", |kit, tx| kit.mail()?.inbox(tx, ann, &full_page())).await?;

    let direct = |kit: &Parts, tx: &mut DbTx, at| {
        kit.chat()?.send(tx, ann, &Conversation::direct(player(at)), "Hello")
    };
    game.run(|kit, tx| tx.each(1..=100, |tx, at| direct(kit, tx, at))).await?;
    game.measure("conversations", |kit, tx| kit.chat()?.conversations(tx, ann, &full_page())).await?;
    game.run(|kit, tx| tx.each(0..scaled(500), |tx, _| direct(kit, tx, 1))).await?;
    let history = ReadHistory::default().with_conversation(Conversation::direct(player(1))).with_count(500);
    game.measure("lines", |kit, tx| kit.chat()?.history(tx, ann, &history)).await?;
    game.check()
}
