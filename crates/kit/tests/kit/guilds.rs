//! Admission to guilds, ranks and succession.

use linkstead::client::Error;
use linkstead::testing::{Player, Result, simulated};
use linkstead_kit::KitError;
use linkstead_kit::guilds::{GuildError, GuildRequests};
use linkstead_kit::messages::*;
use tokio::task::JoinSet;

use crate::world::*;

fn rank(player: &Player, rank: u32) -> AssignRank {
    AssignRank::default().with_account(player.account()).with_rank(rank)
}

async fn ranks(player: &Player) -> Result<Vec<GuildRank>> {
    Ok(player.request(GuildRequests::MINE, empty()).await?.guild.unwrap().ranks)
}

async fn set_ranks(leader: &Player, ranks: impl IntoIterator<Item = GuildRank>) -> Result<(), Error> {
    leader.request(GuildRequests::SET_RANKS, ranks.into_iter().fold(empty(), GuildRanks::with_ranks)).await
}

fn without_ids(names: &str) -> Vec<GuildRank> {
    names.split(' ').map(|name| GuildRank::default().with_name(name)).collect()
}

/// Gives the leader's guild the ranks Low, Mid and Top, with one member each.
async fn fill_ranks(leader: &Player, members: &[Player; 3]) -> Result {
    let guild = found(leader, "Ranked", GuildAccess::Open).await?;
    set_ranks(leader, without_ids("Low Mid Top")).await?;
    for (index, member) in (0..).zip(members) {
        member.request(GuildRequests::JOIN, guild).await?;
        leader.request(GuildRequests::ASSIGN_RANK, rank(member, index)).await?;
    }
    Ok(())
}

async fn rank_names(members: &[Player]) -> Result<String> {
    let mut names = Vec::new();
    for member in members {
        let own = member.request(GuildRequests::MINE, empty()).await?;
        names.push(own.guild.unwrap().ranks.remove(own.rank as usize).name);
    }
    Ok(names.join(" "))
}

#[simulated]
async fn members_keep_ranks_that_are_sent_without_ids() -> Result {
    let world = World::open(&[]).await?;
    let [leader, members @ ..] = world.players::<4>().await?;
    for (edited, expected) in [
        ("Low Top", Some("Low Low Top")),
        ("Low Mid", Some("Low Mid Low")),
        ("New Low Mid Other Top", Some("Low Mid Top")),
        ("Top LOW Mid", Some("LOW Mid Top")),
        ("Same Same Same", Some("Same Same Same")),
        ("Low Veteran Chief", Some("Low Veteran Chief")),
        ("Mid Top", None),
        ("Low Chief", None),
        ("Low Top Chief", None),
    ] {
        fill_ranks(&leader, &members).await?;
        let result = set_ranks(&leader, without_ids(edited)).await;
        match expected {
            Some(_) => result?,
            None => refused(result, GuildError::RankInUse),
        }
        assert_eq!(rank_names(&members).await?, expected.unwrap_or("Low Mid Top"), "{edited}");
        leader.request(GuildRequests::DISBAND, empty()).await?;
    }
    Ok(())
}

#[simulated]
async fn rank_id_outlasts_renames_and_moves() -> Result {
    let world = World::open(&[]).await?;
    let [leader, members @ ..] = world.players::<4>().await?;
    fill_ranks(&leader, &members).await?;
    let [low, mid, top] = <[GuildRank; 3]>::try_from(ranks(&leader).await?).unwrap();
    let admin = GuildRank::default().with_name("Admin").with_can_kick(true);
    refused(set_ranks(&leader, [low.clone(), admin.clone(), top.clone()]).await, GuildError::RankInUse);
    let copy = low.clone().with_name("Copy");
    set_ranks(&leader, [copy, low.clone(), top.clone().with_name("Mid"), mid.clone().with_name("Chief")])
        .await?;
    assert_eq!(rank_names(&members).await?, "Low Chief Mid");

    let assign = |id| leader.request(GuildRequests::ASSIGN_RANK, rank(&members[0], 0).with_rank_id(id));
    assign(mid.id).await?;
    assert_eq!(rank_names(&members).await?, "Chief Chief Mid");
    let removed = ranks(&leader).await?[0].id;
    set_ranks(&leader, [low.clone(), top.clone(), mid.clone()]).await?;
    set_ranks(&leader, [low, top, mid, admin]).await?;
    refused(assign(removed).await, GuildError::NoSuchRank);
    Ok(())
}

#[simulated]
async fn barred_player_stays_out_until_unbarred() -> Result {
    let world = World::open(&["guilds.barred_max=2"]).await?;
    let [leader, member, pest, invited] = world.players().await?;
    let guild = found(&leader, "Calm", GuildAccess::Open).await?;
    member.request(GuildRequests::JOIN, guild).await?;
    pest.request(GuildRequests::JOIN, guild).await?;
    leader.request(GuildRequests::INVITE, id(&invited)).await?;
    refused(member.request(GuildRequests::BAR, id(&invited)).await, KitError::NotPermitted);
    refused(leader.request(GuildRequests::BAR, id(&leader)).await, KitError::NotPermitted);
    for player in [&pest, &invited, &pest] {
        leader.request(GuildRequests::BAR, id(player)).await?;
        assert_eq!(player.request(GuildRequests::MINE, empty()).await?, empty());
        refused(player.request(GuildRequests::JOIN, guild).await, GuildError::Barred);
        refused(leader.request(GuildRequests::INVITE, id(player)).await, GuildError::Barred);
    }
    refused(leader.request(GuildRequests::BAR, id(&member)).await, GuildError::TooManyBarred);
    refused(member.request(GuildRequests::UNBAR, id(&pest)).await, KitError::NotPermitted);
    leader.request(GuildRequests::UNBAR, id(&pest)).await?;
    assert!(pest.request(GuildRequests::JOIN, guild).await?.is_member);
    world.transact(|game, tx| game.guilds.add_member(tx, guild.id, &account(&invited))).await?;
    assert_eq!(leader.request(GuildRequests::BARRED, empty()).await?, empty());
    Ok(())
}

#[simulated]
async fn bar_ends_with_its_player_or_guild() -> Result {
    let world = World::open(&["guilds.barred_max=2"]).await?;
    let [leader, erased, other] = world.players().await?;
    let guild = found(&leader, "Calm", GuildAccess::Open).await?;
    leader.request(GuildRequests::BAR, id(&erased)).await?;
    leader.request(GuildRequests::BAR, id(&other)).await?;
    world.transact(|game, tx| game.privacy.erase_now(tx, &account(&erased))).await?;
    world.erased(1).await?;
    assert_eq!(leader.request(GuildRequests::BARRED, empty()).await?.members.len(), 1);
    assert_eq!(crate::privacy::export(&other).await?["guilds"]["barred_from"][0], guild.id);
    leader.request(GuildRequests::DISBAND, empty()).await?;
    assert_eq!(crate::privacy::export(&other).await?["guilds"]["barred_from"], serde_json::json!([]));
    Ok(())
}

#[simulated]
async fn barring_can_be_switched_off() -> Result {
    let world = World::open(&["guilds.barred_max=0"]).await?;
    let [leader, other] = world.players().await?;
    found(&leader, "Calm", GuildAccess::Open).await?;
    refused(leader.request(GuildRequests::BAR, id(&other)).await, KitError::Disabled);
    Ok(())
}

#[simulated]
async fn payment_and_founding_are_one_commit() -> Result {
    let world = World::open(&[]).await?;
    let [buyer, other] = world.players().await?;
    found(&other, "Taken", GuildAccess::Open).await?;
    world.cluster.put_record(buyer.account(), Purse { coins: 150, ..empty() }).await?;
    refused(
        buyer.request(Game::BUY_GUILD, FoundGuild::default().with_name("TAKEN")).await,
        KitError::NameTaken,
    );
    assert_eq!(world.purse(&buyer).await?.coins, 150);
    let guild = buyer.request(Game::BUY_GUILD, FoundGuild::default().with_name("Free")).await?;
    assert_eq!(world.purse(&buyer).await?.coins, 50);
    world.transact(|game, tx| game.guilds.set_data(tx, guild.id, "level 2")).await?;
    let page = other.request(GuildRequests::SEARCH, NameSearch::default().with_prefix("fr")).await?;
    assert_eq!(page.guilds, [guild.with_data("level 2")]);
    Ok(())
}

#[tokio::test]
async fn member_limit_holds_under_concurrent_joins() -> Result {
    let world = World::open(&["guilds.members_max=4"]).await?;
    let [leader, others @ ..] = world.players::<12>().await?;
    let guild = found(&leader, "Small", GuildAccess::Open).await?;
    let joins = others.map(|player| async move { player.request(GuildRequests::JOIN, guild).await });
    let mut results = JoinSet::from_iter(joins).join_all().await;
    results.retain(|result| result.is_err());
    assert_eq!(results.len(), 8);
    results.into_iter().for_each(|result| refused(result, GuildError::GuildFull));
    let first = leader.request(GuildRequests::MEMBERS, Paging::default().with_count(3)).await?;
    let rest = leader.request(GuildRequests::MEMBERS, Paging::default().with_after(first.next)).await?;
    assert_eq!((first.members.len(), rest.members.len(), rest.next.as_str()), (3, 1, ""));
    Ok(())
}

#[simulated]
async fn closed_guild_needs_approval_or_invitation() -> Result {
    let world = World::open(&[]).await?;
    let [picky, private, player] = world.players().await?;
    let by_application = found(&picky, "Picky", GuildAccess::ByApplication).await?;
    let by_invitation = found(&private, "Private", GuildAccess::ByInvitation).await?;
    refused(picky.request(GuildRequests::APPROVE, id(&player)).await, GuildError::NoApplication);
    assert!(!player.request(GuildRequests::JOIN, by_application).await?.is_member);
    picky.request(GuildRequests::APPROVE, id(&player)).await?;
    refused(player.request(GuildRequests::APPLICANTS, empty()).await, KitError::NotPermitted);
    player.request(GuildRequests::LEAVE, empty()).await?;

    private.request(GuildRequests::INVITE, id(&player)).await?;
    player.expect_push::<GuildInvited>().await?;
    world.cluster.advance(8 * DAY).await?;
    refused(player.request(GuildRequests::JOIN, by_invitation).await, KitError::NotInvited);
    player.request(GuildRequests::JOIN, by_application).await?;
    assert_eq!(picky.request(GuildRequests::APPLICANTS, empty()).await?.members.len(), 1);
    private.request(GuildRequests::INVITE, id(&player)).await?;
    assert!(player.request(GuildRequests::JOIN, by_invitation).await?.is_member);
    assert_eq!(picky.request(GuildRequests::APPLICANTS, empty()).await?, empty());
    Ok(())
}

#[simulated]
async fn ranks_limit_actions_and_decide_succession() -> Result {
    let world = World::open(&[]).await?;
    let [leader, member, officer, last] = world.players().await?;
    let guild = found(&leader, "Ranked", GuildAccess::Open).await?;
    for player in [&member, &officer, &last] {
        player.request(GuildRequests::JOIN, guild).await?;
    }
    let promoter = GuildRank::default().with_name("Elder").with_can_promote(true).with_can_kick(true);
    let ranks =
        GuildRanks::default().with_ranks(GuildRank::default().with_name("Novice")).with_ranks(promoter);
    leader.request(GuildRequests::SET_RANKS, ranks.clone()).await?;
    refused(leader.request(GuildRequests::SET_RANKS, empty()).await, GuildError::InvalidRankCount);
    refused(leader.request(GuildRequests::ASSIGN_RANK, rank(&officer, 2)).await, GuildError::NoSuchRank);
    leader.request(GuildRequests::ASSIGN_RANK, rank(&officer, 1)).await?;
    refused(officer.request(GuildRequests::ASSIGN_RANK, rank(&member, 1)).await, KitError::NotPermitted);
    refused(officer.request(GuildRequests::SET_RANKS, ranks).await, KitError::NotPermitted);
    refused(officer.request(GuildRequests::KICK, id(&leader)).await, KitError::NotPermitted);
    refused(officer.request(GuildRequests::EDIT, empty()).await, KitError::NotPermitted);
    refused(member.request(GuildRequests::KICK, id(&last)).await, KitError::NotPermitted);
    officer.request(GuildRequests::KICK, id(&last)).await?;
    refused(leader.request(GuildRequests::TRANSFER, id(&last)).await, GuildError::NotInGuild);

    for (leaver, successor) in [(&leader, &officer), (&officer, &member)] {
        leaver.request(GuildRequests::LEAVE, empty()).await?;
        assert_eq!(last.request(GuildRequests::GET, guild).await?.leader, successor.account());
    }
    member.request(GuildRequests::LEAVE, empty()).await?;
    refused(last.request(GuildRequests::GET, guild).await, GuildError::NoSuchGuild);
    found(&last, "Ranked", GuildAccess::Open).await?;
    Ok(())
}
