//! A game of commit d35d10e that was killed in play: its kit, indexes, collections and turn-based match.

use std::fmt::Debug;

use anyhow::{Result, ensure};
use client::arena::MatchClient;
use client::{Client, Options};
use fair_game::market::{Market, Stall};
use fair_game::office::Office;
use linkstead_compat_tests::fair::{badge, log_in, password, start};
use linkstead_compat_tests::live::{Game, database_flags};
use linkstead_compat_tests::retry;
use linkstead_kit::KitError;
use linkstead_kit::accounts::AccountRequests;
use linkstead_kit::chat::ChatRequests;
use linkstead_kit::economy::{ShopRequests, TradeRequests, WalletRequests};
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::leaderboards::BoardRequests;
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::*;
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::purchases::PurchaseRequests;
use servers::Kind;

use crate::Fixture;

/// Midnight before 1 January 2030.
const SEASON: u64 = 1_893_456_000_000;

#[tokio::test]
async fn v2_kit_game_continues_on_redb() -> Result<()> {
    on_redb("00:12", check_play).await
}

#[tokio::test]
async fn v2_kit_game_continues_on_postgres() -> Result<()> {
    on_postgres("00:12", check_play).await
}

#[tokio::test]
async fn v2_kit_timers_fire_on_redb() -> Result<()> {
    on_redb("02:10", check_timers).await
}

#[tokio::test]
async fn v2_kit_timers_fire_on_postgres() -> Result<()> {
    on_postgres("02:10", check_timers).await
}

async fn on_redb(time: &str, check: impl AsyncFn(&Game) -> Result<()>) -> Result<()> {
    let fixture = Fixture::unpack("v2", "fair-redb")?;
    let game = start(time, &[format!("--data-dir={}", fixture.path.display())])?;
    check(&game).await
}

async fn on_postgres(time: &str, check: impl AsyncFn(&Game) -> Result<()>) -> Result<()> {
    let (_server, url) = Fixture::unpack("v2", "fair-postgres.sql")?.restore(Kind::Postgres)?;
    let game = start(time, &database_flags(Kind::Postgres, &url))?;
    check(&game).await
}

/// Two minutes after the kill, the trade and the season are still open.
async fn check_play(game: &Game) -> Result<()> {
    let zoe = log_in(game, password("password", "ZOË@Example.com")).await?;
    let li = log_in(game, badge("李")).await?;
    let omar = log_in(game, badge("omar")).await?;
    check_market(&zoe).await?;
    check_accounts(game, &zoe, &li, &omar).await?;
    check_guild(&zoe, &li, &omar).await?;
    check_economy(&zoe, &li).await?;

    assert_eq!(ranks(&zoe, "laps", 0).await?, ["1 李小龙 58", "2 Zoë Straße 61", "3 Ｏmar عمر 70"]);
    zoe.request(Office::RUN_LAP, 50).await?;
    eventually(["1 Zoë Straße 50", "2 李小龙 58", "3 Ｏmar عمر 70"], async || {
        ranks(&zoe, "laps", 0).await
    })
    .await?;
    eventually(["1 Zoë Straße 89", "2 李小龙 42"], async || ranks(&zoe, "cup", SEASON).await).await?;
    check_match(&zoe, &li).await
}

/// Two hours after the kill, the trade has expired, the season has ended and Omar's erasure is due.
async fn check_timers(game: &Game) -> Result<()> {
    let zoe = log_in(game, password("password", "Zoë@example.com")).await?;
    let li = log_in(game, badge("李")).await?;
    eventually(["60 coins", "1 灯笼"], async || balances(&zoe).await).await?;
    eventually(["97 coins", "50 salt"], async || balances(&li).await).await?;
    eventually(true, async || Ok(subjects(&li).await?.contains(&"Rank 1".to_owned()))).await?;
    assert_eq!(ranks(&zoe, "cup", SEASON).await?, ["1 李小龙 42", "2 Zoë Straße 39"]);
    eventually(0, async || Ok(friends(&zoe, FriendList::Incoming).await?.len())).await?;
    eventually(["1 李小龙 58", "2 Zoë Straße 61"], async || ranks(&zoe, "laps", 0).await).await?;
    li.request(ProfileRequests::RENAME, named("Omar عمر")).await?;
    assert!(zoe.request(Office::AUDIT, ()).await?.ends_with(" 0 mismatches"));
    check_match(&zoe, &li).await
}

async fn check_market(zoe: &Client) -> Result<()> {
    eventually(3, async || Ok(zoe.request(Market::JOBS_DONE, ()).await?)).await?;
    let mut stall = zoe.subscribe(Market::STALL, "éMILE".to_owned()).await?;
    assert_eq!(stall.current()?, Stall { name: "Émile".to_owned(), rent: 300, takings: 30 });
    zoe.request(Market::SET_TAKINGS, 31).await?;
    assert_eq!(stall.changed().await?.takings, 31);
    let new = |name: &str| Stall { name: name.to_owned(), rent: 250, takings: 0 };
    let duplicate = format!("{:?}", zoe.request(Market::ADD, new("BAKERY")).await);
    assert!(duplicate.contains("DUPLICATE_VALUE"), "{duplicate}");
    zoe.request(Market::ADD, new("Forge")).await?;
    assert_eq!(zoe.request(Market::DEAREST, ()).await?, "Émile 300;Forge 250;Bakery 200;茶馆 100;");

    assert_eq!(zoe.request(Market::INVENTORY, ()).await?, "4950 of 100 wares; 100 lines from 1 好");
    zoe.request(Market::DELIVER, "new".to_owned()).await?;
    assert_eq!(zoe.request(Market::INVENTORY, ()).await?, "9900 of 100 wares; 150 lines from 51 好");
    Ok(())
}

async fn check_accounts(game: &Game, zoe: &Client, li: &Client, omar: &Client) -> Result<()> {
    let details = zoe.request(AccountRequests::MINE, Empty::default()).await?;
    assert!(details.identities[0].is_verified);
    assert_eq!((details.identities.len(), details.devices.len(), details.logins.len()), (1, 2, 2));
    for (player, name, prefix) in
        [(zoe, "ZOE\u{308} STRASSE", "zoë"), (li, "李小龙", "李"), (omar, "omar عمر", "OM")]
    {
        assert_eq!(zoe.request(ProfileRequests::FIND, named(name)).await?.account, player.account());
        let found = zoe.request(ProfileRequests::SEARCH, NameSearch::default().with_prefix(prefix)).await?;
        assert_eq!(found.profiles.iter().map(|it| &it.account).collect::<Vec<_>>(), [player.account()]);
    }
    let taken = li.request(ProfileRequests::RENAME, named("zoë strasse")).await;
    assert!(taken.is_err_and(|error| error.is(KitError::NameTaken)));
    for (user, notice) in [("cheat", "banned: unfair play"), ("spammer", "banned until 2030-01-02T00:1")] {
        let login = Client::connect(Options::credential(&game.addr, badge(user)).without_reconnect()).await;
        let refusal = format!("{:?}", login.map(drop));
        assert!(refusal.contains(notice), "{refusal}");
    }
    assert_eq!(friends(zoe, FriendList::Friends).await?, ["李小龙"]);
    assert_eq!(friends(li, FriendList::Blocked).await?, ["Ｏmar عمر"]);
    zoe.request(FriendRequests::ACCEPT, PlayerId::default().with_account(omar.account())).await?;
    assert_eq!(friends(omar, FriendList::Friends).await?, ["Zoë Straße"]);
    assert_ne!(omar.request(ProfileRequests::MINE, Empty::default()).await?.erasure_ms, 0);
    Ok(())
}

async fn check_guild(zoe: &Client, li: &Client, omar: &Client) -> Result<()> {
    let own = li.request(GuildRequests::MINE, Empty::default()).await?;
    let guild = own.guild.unwrap_or_default();
    assert_eq!((guild.name.as_str(), guild.leader.as_str(), own.rank), ("Große 龙门", zoe.account(), 1));
    let ranks = guild.ranks.iter().map(|it| (it.name.as_str(), it.can_invite, it.can_kick, it.can_moderate));
    assert_eq!(ranks.collect::<Vec<_>>(), [("Élève", false, false, false), ("长老", true, false, true)]);
    let found = omar.request(GuildRequests::SEARCH, NameSearch::default().with_prefix("GROSS")).await?;
    assert_eq!(found.guilds, [guild]);
    let taken = omar.request(GuildRequests::FOUND, FoundGuild::default().with_name("grosse 龙门")).await;
    assert!(taken.is_err_and(|error| error.is(KitError::NameTaken)));
    // The stored rank permits the approval of the stored application, but no kick.
    let applicant = PlayerId::default().with_account(omar.account());
    li.request(GuildRequests::APPROVE, applicant.clone()).await?;
    let kick = li.request(GuildRequests::KICK, applicant).await;
    assert!(kick.is_err_and(|error| error.is(KitError::NotPermitted)));
    assert_eq!(omar.request(GuildRequests::MEMBERS, Paging::default()).await?.members.len(), 3);

    let line = SendLine::default().with_conversation(Conversation::guild()).with_text("hello");
    assert_eq!(zoe.request_once(ChatRequests::SEND, line).await?.number, 2);
    let history = ReadHistory::default().with_conversation(Conversation::guild());
    assert_eq!(zoe.request(ChatRequests::HISTORY, history).await?.lines[0].text, "大家好");
    assert_eq!(li.request(ChatRequests::MUTED, Empty::default()).await?.reason, "too loud");
    Ok(())
}

async fn check_economy(zoe: &Client, li: &Client) -> Result<()> {
    assert_eq!(zoe.request(Office::AUDIT, ()).await?, "22 then 22 postings, 0 mismatches");
    assert_eq!(balances(zoe).await?, ["60 coins"]);
    assert_eq!(balances(li).await?, ["77 coins", "50 salt"]);
    let offers = zoe.request(ShopRequests::OFFERS, Paging::default()).await?.offers;
    assert_eq!(offers.iter().map(|it| (&*it.id, it.bought)).collect::<Vec<_>>(), [("salt", 0), ("灯笼", 1)]);
    let receipt = Receipt::default().with_store("till").with_product("sack").with_proof("order-1");
    assert!(li.request(PurchaseRequests::REDEEM, receipt).await?.is_repeated);

    assert_eq!(subjects(zoe).await?, ["Your turn", "Grüße", "Your code"]);
    let inbox = zoe.request(MailRequests::INBOX, Paging::default()).await?;
    let letter = &inbox.letters[1];
    assert_eq!((inbox.unread, &*letter.sender, &*letter.body), (2, "Mayor", "欢迎"));
    let letter = LetterId::default().with_id(letter.id);
    zoe.request(MailRequests::CLAIM, letter).await?;
    assert!(li.request(MailRequests::CLAIM, letter).await.is_err(), "Li has claimed it before");

    let trade = li.request(TradeRequests::LIST, Paging::default()).await?.trades.remove(0);
    let confirm = ConfirmTrade::default().with_id(trade.id).with_revision(trade.revision);
    assert!(li.request_once(TradeRequests::CONFIRM, confirm).await?.is_completed);
    assert_eq!(balances(zoe).await?, ["87 coins"]);
    assert_eq!(balances(li).await?, ["77 coins", "50 salt", "1 灯笼"]);
    assert!(zoe.request(Office::AUDIT, ()).await?.ends_with(" 0 mismatches"));
    Ok(())
}

async fn check_match(zoe: &Client, li: &Client) -> Result<()> {
    assert!(li.request(Office::HAS_TURN, ()).await?);
    let nim = retry(async || Ok(MatchClient::join_current(li, 20).await?)).await?;
    assert_eq!(nim.input::<u32>(&2u32).await?.outcome, Ok(15));
    eventually(true, async || Ok(zoe.request(Office::HAS_TURN, ()).await?)).await
}

async fn eventually<E: Debug, T: Debug + PartialEq<E>>(
    expected: E,
    read: impl AsyncFn() -> Result<T>,
) -> Result<()> {
    retry(async || {
        let value = read().await?;
        ensure!(value == expected, "expected {expected:?}, got {value:?}");
        Ok(())
    })
    .await
}

fn named(name: &str) -> DisplayName {
    DisplayName::default().with_name(name)
}

async fn ranks(player: &Client, board: &str, season: u64) -> Result<Vec<String>> {
    let request = ReadBoard::default().with_board(board).with_season(season);
    let entries = player.request(BoardRequests::TOP, request).await?.entries;
    Ok(entries.iter().map(|it| format!("{} {} {}", it.rank, it.name, it.points)).collect())
}

async fn balances(player: &Client) -> Result<Vec<String>> {
    let goods = player.request(WalletRequests::BALANCES, Paging::default()).await?.goods;
    Ok(goods.iter().map(|it| format!("{} {}", it.amount, it.asset)).collect())
}

async fn subjects(player: &Client) -> Result<Vec<String>> {
    let letters = player.request(MailRequests::INBOX, Paging::default()).await?.letters;
    Ok(letters.into_iter().map(|it| it.subject).collect())
}

async fn friends(player: &Client, list: FriendList) -> Result<Vec<String>> {
    let friends = player.request(FriendRequests::LIST, ListFriends::default().with_list(list)).await?.friends;
    Ok(friends.into_iter().map(|it| it.name).collect())
}
