//! Writes the fixtures of a game with the kit that was killed in play.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use client::Client;
use client::arena::MatchClient;
use fair_game::first::Builders;
use fair_game::market::Market;
use fair_game::office::Office;
use linkstead_kit::accounts::PasswordRequests;
use linkstead_kit::chat::ChatRequests;
use linkstead_kit::economy::{ShopRequests, TradeRequests};
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::*;
use linkstead_kit::privacy::PrivacyRequests;
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::purchases::PurchaseRequests;
use linkstead_kit::seasons::SeasonRequests;
use servers::{Kind, Server};

use super::dump;
use super::live::ban;
use crate::fair::{EMAIL, badge, log_in, password, program, start};
use crate::live::{Game, database_flags};
use crate::retry;

pub(super) async fn all(output: &Path) -> Result<()> {
    let dir = format!("--data-dir={}/fair-redb", output.display());
    play(&[dir], || Ok(true)).await?;

    let server = Server::start(Kind::Postgres)?;
    let url = server.create("game")?;
    let has_log = || {
        let rows = server.sql("game", "select 'logged' from linkstead_record where tbl = 4026531848")?;
        Ok(rows.contains("logged"))
    };
    play(&database_flags(Kind::Postgres, &url), has_log).await?;
    ensure!(has_log()?, "the commit log was written back before the kill; run the generator again");
    dump(Kind::Postgres, &url, &output.join("fair-postgres.sql"))
}

async fn play(storage: &[String], has_log: impl Fn() -> Result<bool>) -> Result<()> {
    let mut first = program()?;
    first.env("FAIR_FIRST_VERSION", "1");
    let game = Game::launch(first, "00:05", &storage.iter().map(String::as_str).collect::<Vec<_>>())?;
    game.player("builder").await?.request(Builders::BUILD, ()).await?;
    drop(game);

    let mut game = start("00:10", storage)?;
    let zoe = log_in(&game, password("register", EMAIL)).await?;
    retry(async || {
        ensure!(zoe.request(Market::JOBS_DONE, ()).await? == 3, "the indexes or the migration are not done");
        Ok(())
    })
    .await?;
    let li = log_in(&game, badge("李")).await?;
    let omar = log_in(&game, badge("omar")).await?;
    for (player, name) in [(&zoe, "Zoë Straße"), (&li, "李小龙"), (&omar, "Ｏmar عمر")] {
        player.request(ProfileRequests::RENAME, DisplayName::default().with_name(name)).await?;
        player.request(Office::WORK, ()).await?;
    }
    let cheat = log_in(&game, badge("cheat")).await?;
    let spammer = log_in(&game, badge("spammer")).await?;
    ban(&game.word_after("set-up:")?, "fair", [cheat.account(), spammer.account()]).await?;

    verify_email(&zoe).await?;
    socialize(&zoe, &li, &omar).await?;
    trade(&zoe, &li).await?;
    compete(&zoe, &li).await?;
    omar.request(Office::RUN_LAP, 70).await?;
    omar.request(PrivacyRequests::REQUEST_ERASURE, Empty::default()).await?;
    zoe.request(Office::AUDIT, ()).await?;
    zoe.request(Market::DELIVER, "好".to_owned()).await?;
    retry(async || {
        zoe.request(Market::SET_TAKINGS, 28).await?;
        zoe.request(Market::SET_TAKINGS, 29).await?;
        ensure!(has_log()?, "the provider has no commit log yet");
        Ok(())
    })
    .await?;
    zoe.request(Market::SET_TAKINGS, 30).await?;
    // Before the clients close, which would end their sessions.
    drop(game);
    Ok(())
}

fn id(player: &Client) -> PlayerId {
    PlayerId::default().with_account(player.account())
}

async fn verify_email(zoe: &Client) -> Result<()> {
    zoe.request(PasswordRequests::SEND_VERIFICATION, Empty::default()).await?;
    let letter = zoe.request(MailRequests::INBOX, Paging::default()).await?.letters.remove(0);
    zoe.request(PasswordRequests::VERIFY_EMAIL, VerificationCode::default().with_code(letter.body)).await?;
    Ok(zoe.request(MailRequests::MARK_READ, LetterId::default().with_id(letter.id)).await?)
}

async fn socialize(zoe: &Client, li: &Client, omar: &Client) -> Result<()> {
    zoe.request(FriendRequests::REQUEST, id(li)).await?;
    li.request(FriendRequests::ACCEPT, id(zoe)).await?;
    omar.request(FriendRequests::REQUEST, id(zoe)).await?;
    li.request(FriendRequests::BLOCK, id(omar)).await?;

    let found = FoundGuild::default().with_name("Große 龙门").with_access(GuildAccess::ByApplication);
    let guild = GuildId::default().with_id(zoe.request(GuildRequests::FOUND, found).await?.id);
    let elder = GuildRank::default().with_name("长老").with_can_invite(true).with_can_moderate(true);
    let ranks = GuildRanks::default().with_ranks(GuildRank::default().with_name("Élève")).with_ranks(elder);
    zoe.request(GuildRequests::SET_RANKS, ranks).await?;
    li.request(GuildRequests::JOIN, guild).await?;
    omar.request(GuildRequests::JOIN, guild).await?;
    zoe.request(GuildRequests::APPROVE, id(li)).await?;
    zoe.request(GuildRequests::ASSIGN_RANK, AssignRank::default().with_account(li.account()).with_rank(1))
        .await?;

    let line = SendLine::default().with_conversation(Conversation::guild()).with_text("大家好");
    li.request_once(ChatRequests::SEND, line).await?;
    zoe.request(Office::MUTE, li.account().to_owned()).await?;
    let letter = zoe.request(Office::ANNOUNCE, "Grüße".to_owned()).await?;
    li.request(MailRequests::CLAIM, LetterId::default().with_id(letter)).await?;
    Ok(())
}

/// Leaves a trade of a lantern for 20 coins open, with only the seller's confirmation.
async fn trade(zoe: &Client, li: &Client) -> Result<()> {
    let receipt = Receipt::default().with_store("till").with_product("sack").with_proof("order-1");
    li.request(PurchaseRequests::REDEEM, receipt).await?;
    let buy = Buy::default().with_offer("灯笼").with_price(Goods::new("coins", 30));
    let lantern = zoe.request_once(ShopRequests::BUY, buy).await?.goods.pop().context("no goods")?;
    let trade = zoe.request(TradeRequests::BEGIN, id(li)).await?.id;
    let put = |goods| PutGoods::default().with_id(trade).with_goods(goods);
    zoe.request(TradeRequests::PUT, put(lantern)).await?;
    let revision = li.request(TradeRequests::PUT, put(Goods::new("coins", 20))).await?.revision;
    zoe.request_once(TradeRequests::CONFIRM, ConfirmTrade::default().with_id(trade).with_revision(revision))
        .await?;
    Ok(())
}

/// Leaves the season open, and the match at Li's turn with 17 stones.
async fn compete(zoe: &Client, li: &Client) -> Result<()> {
    for (player, seconds) in [(zoe, 61), (li, 58)] {
        let season =
            player.request(SeasonRequests::LATEST, BoardName::default().with_board("cup")).await?.season;
        let join = JoinSeason::default().with_board("cup").with_season(season);
        player.request(SeasonRequests::JOIN, join.with_fee(Goods::new("coins", 10))).await?;
        player.request(Office::RUN_LAP, seconds).await?;
        player.request(Office::ENTER, ()).await?;
    }
    let nim = retry(async || Ok(MatchClient::join_current(zoe, 20).await?)).await?;
    ensure!(nim.input::<u32>(&3u32).await?.outcome == Ok(17), "Zoë does not have the first seat");
    retry(async || {
        ensure!(li.request(Office::HAS_TURN, ()).await?, "the turn is not stored yet");
        Ok(())
    })
    .await
}
