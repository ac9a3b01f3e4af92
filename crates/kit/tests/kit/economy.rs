//! The ledger, the shop, trades, and audits beside traffic and crashes.

mod audits;

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::UNIX_EPOCH;

use linkstead::client::Error;
use linkstead::prelude::DbExt;
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::KitError;
use linkstead_kit::economy::*;
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::guilds::GuildError;
use linkstead_kit::mail::{Draft, Everyone, MailRequests};
use linkstead_kit::messages::*;
use serde_json::json;
use servers::Rng;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::world::*;

/// The year 2200.
const SALE_MS: u64 = 7_258_118_400_000;

pub fn catalog() -> FixedCatalog {
    let sword = Offer::default()
        .with_id("sword")
        .with_goods(Goods::new("sword", 1).with_data("sharp"))
        .with_price(gems(10));
    let gift = Offer::default().with_id("gift").with_goods(gems(1)).with_limit(1);
    let gift = gift.with_from_ms(SALE_MS).with_until_ms(SALE_MS + DAY.as_millis() as u64);
    let nothing = Offer::default().with_id("nothing").with_price(gems(1));
    let assets = FixedCatalog::default().countable("gems").countable("wood").unique("sword");
    assets.offer(sword).offer(gift).offer(nothing)
}

pub fn gems(amount: u64) -> Goods {
    Goods::new("gems", amount)
}

fn holder(player: &Player) -> Holder {
    Holder::player(&account(player))
}

pub async fn grant(world: &World, player: &Player, goods: Goods) -> linkstead::Result<Posted> {
    world.transact(|game, tx| game.ledger.grant(tx, "quests", &account(player), goods.clone())).await
}

pub async fn wallet(player: &Player) -> Result<String> {
    let goods = player.request(WalletRequests::BALANCES, empty()).await?.goods;
    Ok(goods.iter().map(|it| format!("{} {}", it.amount, it.asset)).collect::<Vec<_>>().join(", "))
}

pub async fn buy_sword(player: &Player) -> Result<Goods, Error> {
    Ok(player
        .request_once(ShopRequests::BUY, Buy::default().with_offer("sword").with_price(gems(10)))
        .await?
        .goods
        .remove(0))
}

pub async fn put(player: &Player, trade: &Trade, goods: Goods) -> Result<Trade, Error> {
    player.request(TradeRequests::PUT, PutGoods::default().with_id(trade.id).with_goods(goods)).await
}

async fn confirm(player: &Player, trade: &Trade) -> Result<bool, Error> {
    let request = ConfirmTrade::default().with_id(trade.id).with_revision(trade.revision);
    Ok(player.request_once(TradeRequests::CONFIRM, request).await?.is_completed)
}

pub async fn audit(world: &World) -> Result<AuditReport> {
    let report = world.game().auditor.run().await?;
    assert_eq!(report.mismatches, []);
    Ok(report)
}

#[simulated]
async fn attempts_do_not_grow_with_an_entry() -> Result {
    let world = World::open(&[]).await?;
    let [first, players @ ..] = world.players::<13>().await?;
    // The records that all entries share are then cached.
    grant(&world, &first, gems(1)).await?;

    let source = Holder::source("quests");
    let entry =
        players.iter().fold(Entry::new("test", ""), |it, to| it.transfer(&source, &holder(to), [gems(1)]));
    let attempts = AtomicU32::new(0);
    let posting = world.transact(|game, tx| {
        attempts.fetch_add(1, Ordering::Relaxed);
        game.ledger.post(tx, &entry)
    });
    posting.await?;

    assert!(attempts.load(Ordering::Relaxed) <= 3, "{attempts:?}");
    assert_eq!(wallet(&players[11]).await?, "1 gems");
    Ok(())
}

#[simulated]
async fn invalid_entry_changes_nothing() -> Result {
    let world = World::open(&["economy.items_max=2", "economy.assets_max=2"]).await?;
    let [player] = world.players().await?;
    grant(&world, &player, gems(5)).await?;
    let sword = grant(&world, &player, Goods::new("sword", 1)).await?.goods.remove(0);
    let guild = found(&player, "Savers", GuildAccess::Open).await?.id;
    let [own, guild, source, sink] =
        [holder(&player), Holder::guild(guild), Holder::source("x"), Holder::sink("x")];
    let cases = [
        (&own, &guild, gems(5), LedgerError::InsufficientFunds),
        (&source, &own, gems(i64::MAX as u64), LedgerError::Overflow),
        (&own, &guild, gems(u64::MAX), LedgerError::Overflow),
        (&own, &guild, gems(0), LedgerError::InvalidGoods),
        (&own, &guild, Goods::new("sword", 1), LedgerError::InvalidGoods),
        (&own, &guild, sword.clone().with_amount(2), LedgerError::InvalidGoods),
        (&source, &guild, sword, LedgerError::ItemNotOwned),
        (&source, &own, Goods::new("gmes", 1), LedgerError::UnknownAsset),
        (&source, &own, Goods::new("sword", 2), LedgerError::InventoryFull),
        (&source, &own, Goods::new("wood", 1), LedgerError::InventoryFull),
        (&source, &own, Goods::new("sword", u64::MAX), LedgerError::InvalidMoveCount),
        (&sink, &own, gems(1), LedgerError::InvalidHolder),
        (&own, &own, gems(1), LedgerError::InvalidHolder),
    ];
    for (from, to, goods, expected) in cases {
        let entry = Entry::new("test", "").transfer(&own, &sink, [gems(1)]).transfer(from, to, [goods]);
        // The transaction commits after the refusal.
        let is_refused = world.transact(|game, tx| match game.ledger.post(tx, &entry) {
            Err(error) if error.is(expected) => Ok(true),
            result => result.map(|_| false),
        });
        assert!(is_refused.await?, "{entry:?}");
    }
    let lost = Entry::new("test", "").transfer(&own, &Holder::guild(u64::MAX), [gems(1)]);
    assert!(
        world
            .transact(|game, tx| game.ledger.post(tx, &lost))
            .await
            .is_err_and(|it| it.is(GuildError::NoSuchGuild))
    );
    assert_eq!(wallet(&player).await?, "5 gems, 1 sword");
    assert_eq!(audit(&world).await?.postings, 4);
    Ok(())
}

#[simulated]
async fn asset_keeps_the_kind_of_its_first_entry() -> Result {
    static IS_UNIQUE: AtomicBool = AtomicBool::new(true);
    let catalog = |_: &linkstead::Setup| {
        let catalog = FixedCatalog::default().offer(Offer::default().with_id("gem").with_goods(gems(1)));
        Ok(if IS_UNIQUE.load(Ordering::Relaxed) { catalog.unique("gems") } else { catalog.countable("gems") })
    };
    let game = move || linkstead::provider("game").with(linkstead_kit::Kit::new().economy(catalog));
    let mut cluster = Cluster::start(game).await?;
    let buy = Buy::default().with_offer("gem");
    cluster.player("ann").await?.request_once(ShopRequests::BUY, buy.clone()).await?;
    cluster.stop_provider(0).await?;
    IS_UNIQUE.store(false, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    let bought = cluster.player("bob").await?.request_once(ShopRequests::BUY, buy).await;
    refused(bought, LedgerError::AssetKindChanged);
    Ok(())
}

#[simulated]
async fn shop_checks_price_time_and_limit() -> Result {
    let world = World::open(&[]).await?;
    let [player] = world.players().await?;
    let mut items = player.subscribe(WalletRequests::ITEMS, empty()).await?;
    let buy = |offer| player.request_once(ShopRequests::BUY, Buy::default().with_offer(offer));
    refused(buy_sword(&player).await, LedgerError::InsufficientFunds);
    grant(&world, &player, gems(10)).await?;
    refused(buy("nothing").await, ShopError::NotOnSale);
    refused(buy("sword").await, ShopError::PriceChanged);
    let sword = buy_sword(&player).await?;
    expect_value(&mut items, |page| page.goods == [sword.clone().with_data("sharp")]).await?;

    refused(buy("gift").await, ShopError::NotOnSale);
    let now = world.cluster.now().duration_since(UNIX_EPOCH)?;
    world.cluster.advance(std::time::Duration::from_millis(SALE_MS) - now).await?;
    buy("gift").await?;
    refused(buy("gift").await, ShopError::LimitReached);
    let page = player.request(ShopRequests::OFFERS, Paging::default().with_count(1)).await?;
    assert_eq!((page.offers[0].bought, page.next.as_str()), (1, "gift"));
    world.cluster.advance(DAY).await?;
    refused(buy("gift").await, ShopError::NotOnSale);
    Ok(())
}

/// Each request is for an earlier version of the offer, at the same price.
#[simulated]
async fn shop_sells_only_the_goods_that_were_seen() -> Result {
    let world = World::open(&[]).await?;
    let [player] = world.players().await?;
    grant(&world, &player, gems(10)).await?;
    let offer = player.request(ShopRequests::OFFERS, empty()).await?.offers.remove(0);
    let sword = &offer.goods[0];
    for goods in [
        vec![sword.clone().with_asset("wood")],
        vec![sword.clone().with_amount(2)],
        vec![sword.clone().with_data("legendary")],
        vec![sword.clone(), gems(1)],
    ] {
        let mut request = Buy::new(&offer);
        request.goods = goods;
        refused(player.request_once(ShopRequests::BUY, request).await, ShopError::GoodsChanged);
    }
    player.request_once(ShopRequests::BUY, Buy::new(&offer)).await?;
    assert_eq!(wallet(&player).await?, "1 sword");
    Ok(())
}

#[simulated]
async fn changed_trade_needs_new_confirmations() -> Result {
    let world = World::open(&[]).await?;
    let [seller, buyer, stranger] = world.players().await?;
    let sword = grant(&world, &seller, Goods::new("sword", 1).with_data("rusty")).await?.goods.remove(0);
    grant(&world, &buyer, gems(50)).await?;
    let trade = seller.request(TradeRequests::BEGIN, id(&buyer)).await?;
    put(&seller, &trade, sword.clone().with_data("legendary")).await?;
    let fair = put(&buyer, &trade, gems(50)).await?;
    assert_eq!(fair.sides[0].goods[0].data, "rusty");
    refused(buy_sword(&buyer).await, LedgerError::InsufficientFunds);
    refused(confirm(&stranger, &fair).await, TradeError::NoSuchTrade);
    let second = seller.request(TradeRequests::BEGIN, id(&stranger)).await?;
    refused(put(&seller, &second, sword).await, LedgerError::ItemNotOwned);

    assert!(!confirm(&seller, &fair).await?);
    let cheap = put(&buyer, &trade, gems(5)).await?;
    assert!(!confirm(&buyer, &cheap).await?);
    refused(confirm(&seller, &fair).await, TradeError::TradeChanged);
    assert!(confirm(&seller, &cheap).await?);
    assert!(buyer.expect_push::<TradeEnded>().await?.is_completed);
    assert_eq!([wallet(&seller).await?, wallet(&buyer).await?], ["5 gems", "45 gems, 1 sword"]);
    audit(&world).await.map(drop)
}

#[simulated]
async fn expired_trade_refunds_into_a_full_inventory() -> Result {
    let world = World::open(&["economy.items_max=1"]).await?;
    let [player, blocker] = world.players().await?;
    blocker.request(FriendRequests::BLOCK, id(&player)).await?;
    let sword = grant(&world, &player, Goods::new("sword", 1)).await?.goods.remove(0);
    put(&player, &player.request(TradeRequests::BEGIN, id(&blocker)).await?, sword).await?;
    assert_eq!(blocker.request(TradeRequests::LIST, empty()).await?, empty());
    grant(&world, &player, Goods::new("sword", 1)).await?;
    world.cluster.advance(DAY).await?;
    assert!(!player.expect_push::<TradeEnded>().await?.is_completed);
    grant(&world, &player, gems(1)).await?;
    assert_eq!(wallet(&player).await?, "1 gems, 2 sword");
    Ok(())
}

#[simulated]
async fn operator_reverses_spent_goods_latest_first() -> Result {
    let world = World::open(&[]).await?;
    let [player] = world.players().await?;
    let own = holder(&player).to_string();
    let call = async |function, arguments| -> Result<_> {
        Ok(world.cluster.call_function(function, arguments)?.await?)
    };
    let posting = |number| json!({ "holder": own, "number": number });
    call("economy.grant", json!({ "holder": own, "asset": "gems", "amount": 12 })).await?;
    let sword = buy_sword(&player).await?;
    assert_eq!(call("economy.entry", posting(3)).await?[1]["posting"]["holder"], "sink:shop");
    let day = (world.cluster.now().duration_since(UNIX_EPOCH)?.as_secs() / 86_400) as u32;
    let flows = [world.game().ledger.flows(day - 1).await?, world.game().ledger.flows(day).await?].concat();
    assert!(flows.iter().any(|it| it.holder == "source:operator" && it.amount == -12), "{flows:?}");

    let error = call("economy.reverse", json!({ "postings": [posting(1)] })).await.unwrap_err();
    assert!(error.to_string().contains(&format!("{own} has 2 gems")), "{error}");
    call("economy.reverse", json!({ "postings": [posting(3), posting(1)] })).await?;
    assert_eq!(wallet(&player).await?, "");
    let error = call("economy.reverse", json!({ "postings": [posting(2)] })).await.unwrap_err();
    assert!(error.to_string().contains("ALREADY_REVERSED"), "{error}");
    let owners = call("economy.trace", json!({ "item": sword.item })).await?;
    assert_eq!([&owners[0]["posting"]["holder"], &owners[1]["posting"]["holder"]], ["source:shop", &own]);
    assert_eq!(call("economy.audit", json!({})).await?["mismatch_count"], 0);
    assert_eq!(call("economy.audit_new", json!({})).await?["is_incremental"], true);
    Ok(())
}

#[simulated]
async fn retention_replaces_old_postings_with_a_checkpoint() -> Result {
    let world = World::open(&["economy.retention=30days"]).await?;
    let [player] = world.players().await?;
    let balances = async || -> Result<Vec<i64>> {
        let mut page = Paging::default().with_count(7);
        let mut balances = Vec::new();
        while balances.is_empty() || !page.after.is_empty() {
            let history = player.request(WalletRequests::HISTORY, page.clone()).await?;
            balances.extend(history.changes.iter().map(|change| change.balance));
            page.after = history.next;
        }
        Ok(balances)
    };
    for _ in 0..40 {
        grant(&world, &player, gems(1)).await?;
    }
    assert_eq!(balances().await?, Vec::from_iter((1..=40).rev()));
    refused(
        player.request(WalletRequests::HISTORY, Paging::default().with_after("x")).await,
        KitError::InvalidCursor,
    );
    let day = (world.cluster.now().duration_since(UNIX_EPOCH)?.as_secs() / 86_400) as u32;
    world.cluster.advance(32 * DAY).await?;
    eventually("the removal has ended", async || Ok(world.game().ledger.flows(day).await?.is_empty()))
        .await?;
    assert_eq!(balances().await?, Vec::from_iter((33..=40).rev()));
    assert_eq!(audit(&world).await?.postings, 16);
    assert_eq!(wallet(&player).await?, "40 gems");
    Ok(())
}

#[simulated]
async fn erasure_refunds_the_partner_and_keeps_the_ledger_balanced() -> Result {
    let world = World::open(&[]).await?;
    let [player, partner] = world.players().await?;
    let sword =
        grant(&world, &player, Goods::new("sword", 2).with_data("private engraving")).await?.goods.remove(0);
    grant(&world, &player, gems(3)).await?;
    grant(&world, &partner, gems(9)).await?;
    let trade = put(&player, &player.request(TradeRequests::BEGIN, id(&partner)).await?, sword).await?;
    put(&partner, &trade, gems(9)).await?;
    let export = crate::privacy::export(&player).await?;
    assert_eq!(export["economy"]["items"][0]["data"], "private engraving");
    assert_eq!(export["economy"]["history"][0]["reason"], "trade deposit");
    world.transact(|game, tx| game.privacy.erase_now(tx, &account(&player))).await?;
    world.erased(1).await?;
    assert!(!world.cluster.storage_contains("private engraving")?);
    assert_eq!(wallet(&partner).await?, "9 gems");
    assert!(grant(&world, &player, gems(1)).await.is_err_and(|error| error.is(KitError::NoSuchPlayer)));
    audit(&world).await.map(drop)
}

const TRADERS: u64 = 6;

/// Every gem comes from one letter, and a sword is worth ten, so the players' wealth is constant.
#[tokio::test]
async fn ledger_invariants_hold_beside_traffic_and_crashes() -> Result {
    for seed in 0..crate::workload::seeds()? {
        println!("seed {seed}");
        let mut world =
            World::open(&["rates.requests_per_minute=99999", "rates.invitations_per_minute=99999"]).await?;
        let draft = Draft::new("Start").attach("gems", 200);
        let letter = world
            .transact(|game, tx| game.mail.send_to_everyone(tx, Everyone::IncludingLater, &draft))
            .await?;
        let (steps, mut progress) = watch::channel(0);
        let mut tasks = JoinSet::new();
        for (player, number) in world.players::<{ TRADERS as usize }>().await?.into_iter().zip(0..) {
            let mut random = Rng::new(seed * TRADERS + number);
            let steps = steps.clone();
            player.request(MailRequests::CLAIM, LetterId::default().with_id(letter)).await?;
            tasks.spawn(async move {
                while !steps.is_closed() {
                    // Refusals and lost requests are expected.
                    let _ = step(&player, &mut random).await;
                    steps.send_modify(|count| *count += 1);
                }
            });
        }
        for round in 0..6 {
            let due = *progress.borrow() + 50;
            progress.wait_for(|count| *count >= due).await?;
            audit(&world).await?;
            let due = *progress.borrow() + 20;
            progress.wait_for(|count| *count >= due).await?;
            let report = world.game().auditor.verify_new().await?;
            assert!(report.is_incremental && report.mismatch_count == 0, "{report:?}");
            if round % 3 == 1 {
                world.cluster.kill_provider(round % 2).await?;
                world.cluster.restart_provider(round % 2).await?;
            }
        }
        drop(progress);
        tasks.join_all().await;
        assert!(audit(&world).await?.items > 0);
        assert_eq!(wealth(&world.game()).await?, 200 * TRADERS);
    }
    Ok(())
}

async fn wealth(game: &Game) -> linkstead::Result<u64> {
    let sum = game.db.transact(|tx| {
        let mut sum = 0;
        for holder in
            (0..TRADERS).flat_map(|it| [format!("player:player-{it}"), format!("escrow:trade/player-{it}")])
        {
            let holder = holder.parse()?;
            sum +=
                game.ledger.balance(tx, &holder, "gems")? + 10 * game.ledger.balance(tx, &holder, "sword")?;
        }
        Ok(sum)
    });
    sum.await
}

async fn step(player: &Player, random: &mut Rng) -> Result<(), Error> {
    let other = PlayerId::default().with_account(format!("player-{}", random.below(TRADERS)));
    let trade = player.request(TradeRequests::BEGIN, other).await?;
    match random.below(10) {
        0 => buy_sword(player).await.map(drop),
        1 | 2 => put(player, &trade, gems(random.between(1, 30))).await.map(drop),
        3 => {
            let sword = player.request(WalletRequests::ITEMS, empty()).await?.goods.pop();
            put(player, &trade, sword.unwrap_or_default()).await.map(drop)
        }
        4 => player.request(TradeRequests::CANCEL, TradeId::default().with_id(trade.id)).await,
        _ => confirm(player, &trade).await.map(drop),
    }
}
