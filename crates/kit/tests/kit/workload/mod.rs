//! A seeded random workload on two providers with crashes, erasures, bans and data changes, and a check of all invariants.
//! `LINKSTEAD_KILL_ROUNDS` is the number of seeds. A seed fixes each player's requests, but not their interleaving.

mod changes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::client::Error;
use linkstead::prelude::Account;
use linkstead::testing::{Player, Result};
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::mail::{Draft, Everyone, MailRequests};
use linkstead_kit::messages::*;
use linkstead_kit::parties::PartyRequests;
use linkstead_kit::profiles::ProfileRequests;
use servers::Rng;
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::changes::Banned;
use crate::friends::listed;
use crate::world::*;

const PLAYERS: u64 = 12;
/// Each round has one crash and one data change, erases one player and bans another.
const ROUNDS: u64 = 3;
const STEPS: u64 = 56;

fn name(number: u64) -> String {
    format!("player-{number:02}")
}

pub fn seeds() -> Result<u64> {
    Ok(std::env::var("LINKSTEAD_KILL_ROUNDS").map_or(Ok(1), |seeds| seeds.parse())?)
}

#[tokio::test]
async fn kit_invariants_hold_after_crashes() -> Result {
    for seed in 0..seeds()? {
        println!("seed {seed}");
        let mut random = Rng::new(seed);
        let settings =
            ["guilds.members_max=4", "rates.invitations_per_minute=999", "rates.attempts_per_minute=999"];
        let mut world = World::open(&settings).await?;
        for round in 0..ROUNDS {
            play_round(&mut world, &mut random, round).await?;
        }
        world.erased(ROUNDS as usize).await?;
        let mut players = BTreeMap::new();
        for number in ROUNDS..PLAYERS {
            players.insert(name(number), world.cluster.player(&name(number)).await?);
        }
        check_friends(&players).await?;
        check_guilds(&players).await?;
        check_players(&world, &players).await?;
        changes::check_ranks(&players).await?;
        changes::check_identities(&world, &players).await?;
        changes::check_bundles(&world, &players).await?;
    }
    Ok(())
}

async fn play_round(world: &mut World, random: &mut Rng, round: u64) -> Result {
    let mut players = Vec::new();
    for number in round..PLAYERS {
        players.push(Arc::new(world.cluster.player(&name(number)).await?));
    }
    // With these amounts, a purse shows how often each letter was granted.
    let prize = |offset| Draft::new("Prize").attach("coins", 100u64.pow(2 * round as u32 + offset));
    let accounts: Vec<Account> = players.iter().map(|player| account(player)).collect();
    world.transact(|game, tx| game.mail.send(tx, &accounts, &prize(0))).await?;
    world.transact(|game, tx| game.mail.send_to_everyone(tx, Everyone::IncludingLater, &prize(1))).await?;

    changes::set_bundle(world, 2 * round + 1).await?;

    let (steps, mut progress) = watch::channel(0);
    let mut tasks = JoinSet::new();
    for player in &players {
        let player = player.clone();
        let mut random = Rng::new(random.draw());
        let steps = steps.clone();
        tasks.spawn(async move {
            for _ in 0..STEPS {
                // Refusals and lost requests are expected. The checks look only at the final state.
                let _ = step(&player, Rng::new(random.draw())).await;
                steps.send_modify(|count| *count += 1);
            }
        });
    }
    let crash_at = random.between(3 * STEPS, 7 * STEPS);
    progress.wait_for(|count| *count >= crash_at).await?;
    world.transact(|game, tx| game.privacy.erase_now(tx, &accounts[0])).await?;
    changes::set_bundle(world, 2 * round + 2).await?;
    let banned =
        Banned::begin(world, &accounts[random.between(1, accounts.len() as u64 - 1) as usize]).await?;
    let victim = random.below(2) as usize;
    world.cluster.kill_provider(victim).await?;
    world.cluster.restart_provider(victim).await?;
    tasks.join_all().await;
    banned.check_and_lift(world).await
}

async fn step(player: &Player, mut random: Rng) -> Result<(), Error> {
    let other = PlayerId::default().with_account(name(random.below(PLAYERS)));
    let word = format!("{}{}", ["name", "NAME"][random.below(2) as usize], random.below(8));
    let text = format!("written by {}", player.account());
    match random.below(40) {
        28..=33 => changes::edit_ranks(player, &mut random).await,
        34..=36 => changes::change_identity(player, &mut random).await,
        37..=39 => changes::buy_bundle(player).await,
        0..=5 => player.request(FriendRequests::REQUEST, other).await.map(drop),
        6..=8 => {
            let requests = [
                FriendRequests::DECLINE,
                FriendRequests::REMOVE,
                FriendRequests::BLOCK,
                FriendRequests::UNBLOCK,
            ];
            player.request(requests[random.below(4) as usize], other).await
        }
        9 | 10 => rename(player, &word).await.map(drop),
        11 => found(player, &word, [GuildAccess::Open, GuildAccess::ByApplication][random.below(2) as usize])
            .await
            .map(drop),
        12..=15 => {
            let guilds = player.request(GuildRequests::SEARCH, empty()).await?.guilds;
            let guild = random.pick(&guilds.iter().map(|guild| guild.id).collect::<Vec<_>>()).unwrap_or(0);
            player.request(GuildRequests::JOIN, GuildId::default().with_id(guild)).await.map(drop)
        }
        16..=19 => {
            let requests =
                [GuildRequests::INVITE, GuildRequests::APPROVE, GuildRequests::KICK, GuildRequests::TRANSFER];
            player.request(requests[random.below(4) as usize], other).await
        }
        20 if random.one_in(4) => player.request(GuildRequests::DISBAND, empty()).await,
        20 => player.request(GuildRequests::LEAVE, empty()).await,
        21 => send(player, &Conversation::direct(other.account), &text).await.map(drop),
        22 => send(player, &Conversation::guild(), &text).await.map(drop),
        23 | 24 => {
            let own = player.request(PartyRequests::MINE, empty()).await?;
            match (own.party, own.invitations.first()) {
                (Some(_), _) => player.request(PartyRequests::INVITE, other).await,
                (None, Some(it)) => {
                    player.request(PartyRequests::JOIN, PartyId::default().with_id(it.id)).await
                }
                (None, None) => player.request(PartyRequests::CREATE, empty()).await.map(drop),
            }
        }
        _ => {
            let letters = player.request(MailRequests::INBOX, empty()).await?.letters;
            let letter =
                random.pick(&letters.iter().map(|letter| letter.id).collect::<Vec<_>>()).unwrap_or(0);
            player.request(MailRequests::CLAIM, LetterId::default().with_id(letter)).await.map(drop)
        }
    }
}

/// Indexing `players` fails for an erased account.
async fn check_friends(players: &BTreeMap<String, Player>) -> Result {
    let mut friendships = 0;
    for (own, player) in players {
        for other in listed(player, FriendList::Friends).await? {
            assert!(listed(&players[&other], FriendList::Friends).await?.contains(own));
            friendships += 1;
        }
        for other in listed(player, FriendList::Incoming).await? {
            assert!(listed(&players[&other], FriendList::Outgoing).await?.contains(own));
        }
        for other in listed(player, FriendList::Outgoing).await? {
            let is_blocked = listed(&players[&other], FriendList::Blocked).await?.contains(own);
            assert_ne!(listed(&players[&other], FriendList::Incoming).await?.contains(own), is_blocked);
        }
        for other in listed(player, FriendList::Blocked).await? {
            assert!(!listed(&players[&other], FriendList::Friends).await?.contains(own));
        }
    }
    assert!(friendships > 0, "the workload has achieved nothing");
    Ok(())
}

async fn check_guilds(players: &BTreeMap<String, Player>) -> Result {
    let mut members = BTreeMap::<u64, Vec<&String>>::new();
    let mut applicants = members.clone();
    for (account, player) in players {
        let own = player.request(GuildRequests::MINE, empty()).await?;
        own.guild.iter().for_each(|guild| members.entry(guild.id).or_default().push(account));
        own.applications.iter().for_each(|guild| applicants.entry(guild.id).or_default().push(account));
    }
    let guilds = players[&name(ROUNDS)].request(GuildRequests::SEARCH, empty()).await?.guilds;
    assert_eq!(
        guilds.iter().map(|guild| guild.name.to_lowercase()).collect::<BTreeSet<_>>().len(),
        members.len()
    );
    for guild in guilds {
        assert_eq!(guild.member_count as usize, members[&guild.id].len());
        assert!(guild.member_count <= 4);
        for (view, expected) in [(GuildRequests::MEMBERS, &members), (GuildRequests::APPLICANTS, &applicants)]
        {
            let page = players[&guild.leader].request(view, empty()).await?;
            let accounts: Vec<_> = page.members.iter().map(|member| &member.account).collect();
            assert_eq!(accounts, expected.get(&guild.id).cloned().unwrap_or_default());
        }
    }
    Ok(())
}

async fn check_players(world: &World, players: &BTreeMap<String, Player>) -> Result {
    let mut names = BTreeSet::new();
    for player in players.values() {
        assert!(names.insert(player.request(ProfileRequests::MINE, empty()).await?.name.to_lowercase()));
        let letters = player.request(MailRequests::INBOX, empty()).await?.letters;
        assert_eq!(letters.len() as u64, 2 * ROUNDS);
        let claimed: u64 = letters.iter().filter(|it| it.is_claimed).map(|it| it.attachments[0].amount).sum();
        assert_eq!(world.purse(player).await?.coins, claimed);
        // The player's earlier session has ended.
        assert_eq!(player.request(PartyRequests::MINE, empty()).await?.party, None);
    }
    let found = players[&name(ROUNDS)].request(ProfileRequests::SEARCH, empty()).await?.profiles;
    assert_eq!(found.iter().map(|profile| profile.name.to_lowercase()).collect::<BTreeSet<_>>(), names);
    for erased in (0..ROUNDS).map(name) {
        assert!(!world.cluster.storage_contains(&format!("written by {erased}"))?);
        assert_eq!(world.cluster.record::<Purse>(erased).await?, None);
    }
    Ok(())
}
