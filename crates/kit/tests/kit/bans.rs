//! The effects of a ban on boards, guilds, friends, chat and mail.

use linkstead::prelude::{Account, DbExt};
use linkstead::testing::{Player, Result, eventually, simulated};
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::leaderboards::{Board, Submitted};
use linkstead_kit::mail::{Draft, MailRequests};
use linkstead_kit::messages::*;
use linkstead_kit::parties::PartyRequests;
use linkstead_kit::{Kit, KitError};
use serde_json::json;

use crate::leaderboards::{BOARD, League, top};
use crate::world::*;

const ALL: &str = "1. p0 30, 2. p1 20, 3. p2 10";
const WITHOUT_FIRST: &str = "1. p1 20, 2. p2 10";

async fn league() -> Result<(League, Player)> {
    let league = League::start(|| Kit::new().leaderboards([Board::new(BOARD)])).await?;
    league.submit_all(0, [30, 20, 10]).await;
    let viewer = league.cluster.player("viewer").await?;
    Ok((league, viewer))
}

pub async fn shows(viewer: &Player, expected: &str) -> Result {
    eventually(expected, async || Ok(top(viewer).await? == expected)).await
}

#[simulated]
async fn banned_player_has_no_rank_until_the_ban_ends() -> Result {
    let (league, viewer) = league().await?;
    ban(&league.cluster, "p0", None).await?;
    assert_eq!(league.host(1).submit("p0", 99).await?, Submitted::Banned);
    shows(&viewer, WITHOUT_FIRST).await?;
    unban(&league.cluster, "p0").await?;
    shows(&viewer, ALL).await?;

    // The end of the first ban must not lift the longer one.
    ban(&league.cluster, "p0", Some(DAY)).await?;
    shows(&viewer, WITHOUT_FIRST).await?;
    ban(&league.cluster, "p0", Some(3 * DAY)).await?;
    league.cluster.advance(2 * DAY).await?;
    assert_eq!(top(&viewer).await?, WITHOUT_FIRST);
    league.cluster.advance(2 * DAY).await?;
    shows(&viewer, ALL).await
}

#[tokio::test]
async fn ban_and_removal_do_not_undo_each_other() -> Result {
    let (league, viewer) = league().await?;
    league.call("remove", json!({ "account": "p0" })).await?;
    for player in ["p0", "p1", "p2"] {
        ban(&league.cluster, player, None).await?;
    }
    shows(&viewer, "").await?;
    league.call("remove", json!({ "account": "p1" })).await?;
    league.call("restore", json!({ "account": "p2" })).await?;
    assert_eq!(top(&viewer).await?, "");

    for player in ["p0", "p1", "p2"] {
        unban(&league.cluster, player).await?;
    }
    assert_eq!(league.host(0).submit("p2", 5).await?, Submitted::Points(10));
    league.cluster.advance(DAY).await?;
    assert_eq!(top(&viewer).await?, "1. p2 10");
    Ok(())
}

#[simulated]
async fn ban_covers_more_entries_than_one_batch() -> Result {
    let names = || (0..20).map(|number| format!("board-{number}"));
    let kit = move || Kit::new().leaderboards(names().map(|name| Board::new(&name)));
    let league = League::start_with(kit, 20).await?;
    let host = league.host(0);
    let player = Account::new("p0")?;
    host.db.transact(|tx| host.profiles.create(tx, &player)).await?;
    for name in names() {
        host.db.transact(|tx| host.boards.submit(tx, &name, &player, 1)).await?;
    }

    ban(&league.cluster, "p0", None).await?;
    for name in names() {
        let points = || host.db.transact(|tx| host.boards.points(tx, &name, 0, &player));
        eventually("the entry has no rank", async || Ok(points().await?.is_none())).await?;
    }
    Ok(())
}

#[simulated]
async fn banned_member_gains_nothing_in_a_guild() -> Result {
    let world = World::open(&[]).await?;
    let [leader, officer, member, applicant, other] = world.players().await?;
    let guild = found(&leader, "Owls", GuildAccess::ByApplication).await?;
    for player in [&officer, &member, &other, &applicant] {
        player.request(GuildRequests::JOIN, guild).await?;
    }
    for player in [&officer, &member, &other] {
        leader.request(GuildRequests::APPROVE, id(player)).await?;
    }
    let promote = |player: &Player| AssignRank::default().with_account(player.account()).with_rank(1);
    leader.request(GuildRequests::ASSIGN_RANK, promote(&officer)).await?;
    for player in [&officer, &other, &applicant] {
        ban(&world.cluster, player.account(), Some(DAY)).await?;
    }

    refused(leader.request(GuildRequests::APPROVE, id(&applicant)).await, KitError::PlayerBanned);
    refused(leader.request(GuildRequests::ASSIGN_RANK, promote(&other)).await, KitError::PlayerBanned);
    refused(leader.request(GuildRequests::TRANSFER, id(&officer)).await, KitError::PlayerBanned);
    let kick = world.transact(|game, tx| game.guilds.kick(tx, &account(&officer), &account(&member))).await;
    assert!(kick.is_err_and(|error| error.is(KitError::PlayerBanned)));
    leader.request(GuildRequests::KICK, id(&other)).await?;
    leader.request(GuildRequests::LEAVE, empty()).await?;
    assert_eq!(member.request(GuildRequests::GET, guild).await?.leader, member.account());

    world.cluster.advance(DAY).await?;
    member.request(GuildRequests::APPROVE, id(&applicant)).await?;
    assert_eq!(world.transact(|game, tx| game.guilds.own(tx, &account(&officer))).await?.rank, 1);
    Ok(())
}

#[simulated]
async fn banned_player_is_out_of_reach() -> Result {
    let world = World::open(&[]).await?;
    let [honest, cheat] = world.players().await?;
    cheat.request(FriendRequests::REQUEST, id(&honest)).await?;
    let party = honest.request(PartyRequests::CREATE, empty()).await?.id;
    honest.request(PartyRequests::INVITE, id(&cheat)).await?;
    cheat.request(PartyRequests::JOIN, PartyId::default().with_id(party)).await?;
    ban(&world.cluster, cheat.account(), None).await?;

    assert_eq!(honest.request(PartyRequests::MINE, empty()).await?.party.map(|it| it.members.len()), Some(1));
    refused(honest.request(PartyRequests::INVITE, id(&cheat)).await, KitError::PlayerBanned);
    refused(honest.request(FriendRequests::ACCEPT, id(&cheat)).await, KitError::PlayerBanned);
    refused(send(&honest, &Conversation::direct(cheat.account()), "hi").await, KitError::PlayerBanned);
    unban(&world.cluster, cheat.account()).await?;
    honest.request(FriendRequests::ACCEPT, id(&cheat)).await?;
    Ok(())
}

#[simulated]
async fn letter_waits_for_the_end_of_a_ban() -> Result {
    let world = World::open(&[]).await?;
    let [cheat] = world.players().await?;
    ban(&world.cluster, cheat.account(), None).await?;
    let gift = Draft::new("Gift").attach("coins", 5);
    let letter = world.transact(|game, tx| game.mail.send(tx, &[account(&cheat)], &gift)).await?;
    let claim = world.transact(|game, tx| game.mail.claim(tx, &account(&cheat), letter)).await;
    assert!(claim.is_err_and(|error| error.is(KitError::PlayerBanned)));
    assert_eq!(world.purse(&cheat).await?.coins, 0);

    unban(&world.cluster, cheat.account()).await?;
    let back = world.cluster.player(cheat.account()).await?;
    back.request(MailRequests::CLAIM, LetterId::default().with_id(letter)).await?;
    assert_eq!(world.purse(&back).await?.coins, 5);
    Ok(())
}

/// The player has records only in the kit's tables.
#[simulated]
async fn offline_player_is_known_to_a_ban() -> Result {
    let world = World::with_logins(&[]).await?;
    let player = world.cluster.guest().await?;
    player.close().await;
    // Sleep: virtual time, until the session has ended.
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;

    let ban = |account: &str| json!({ "account": account, "reason": "cheats", "require_known": true });
    let reply = world.cluster.call_function("player.ban", ban(player.account()))?.await?;
    assert!(reply["sessions"] == 0 && reply["warning"].is_null(), "{reply}");
    assert!(world.cluster.call_function("player.ban", ban("mistyped"))?.await.is_err());
    Ok(())
}
