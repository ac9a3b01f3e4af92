//! The workload's bans, rank edits, identity changes and data changes, each with its check.

use std::collections::BTreeMap;

use linkstead::client::Error;
use linkstead::prelude::Account;
use linkstead::testing::{Player, Result};
use linkstead_kit::accounts::AccountRequests;
use linkstead_kit::economy::{Holder, ShopRequests};
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::messages::*;
use serde_json::Value;
use servers::Rng;

use crate::world::*;

/// The middle ranks. A member gets only the one for the parity of its number.
const PARITIES: [&str; 2] = ["Even", "Odd"];
const BADGES: u64 = 8;

/// A banned player, and the export from the start of the ban.
pub struct Banned {
    account: Account,
    before: Value,
}

impl Banned {
    pub async fn begin(world: &World, account: &Account) -> Result<Self> {
        ban(&world.cluster, account.as_str(), None).await?;
        Ok(Self { account: account.clone(), before: world.game().privacy.export(account).await? })
    }

    /// The other players have kept sending requests about this one.
    pub async fn check_and_lift(self, world: &World) -> Result {
        let after = world.game().privacy.export(&self.account).await?;
        for list in ["/friends/friends", "/friends/incoming", "/mail"] {
            let [before, after] =
                [&self.before, &after].map(|it| it.pointer(list).unwrap().as_array().unwrap());
            assert!(after.iter().all(|entry| before.contains(entry)), "{list}: {before:?} became {after:?}");
        }
        let [old_guild, guild] = [&self.before, &after].map(|it| &it["guilds"]["guild"]["id"]);
        assert!(guild.is_null() || guild == old_guild, "{old_guild} became {guild}");
        assert_eq!(after["profile"]["name"], self.before["profile"]["name"]);
        assert!(after["parties"]["party"].is_null());
        unban(&world.cluster, self.account.as_str()).await
    }
}

fn parity(account: &str) -> usize {
    usize::from(account.ends_with(['1', '3', '5', '7', '9']))
}

/// Inserts, removes or swaps the middle ranks, or assigns one.
pub async fn edit_ranks(player: &Player, random: &mut Rng) -> Result<(), Error> {
    let Some(Guild { mut ranks, .. }) = player.request(GuildRequests::MINE, empty()).await?.guild else {
        return Ok(());
    };
    let name = PARITIES[random.below(2) as usize];
    match ranks.iter().position(|rank| rank.name == name) {
        None => ranks.insert(1, GuildRank::default().with_name(name)),
        Some(at) if random.one_in(4) => drop(ranks.remove(at)),
        Some(_) if ranks.len() == 4 && random.one_in(2) => ranks.swap(1, 2),
        Some(at) => {
            let members = player.request(GuildRequests::MEMBERS, empty()).await?.members;
            for member in members.iter().filter(|it| PARITIES[parity(&it.account)] == name && it.rank == 0) {
                let assign = AssignRank::default().with_account(&member.account).with_rank_id(ranks[at].id);
                player.request(GuildRequests::ASSIGN_RANK, assign).await?;
            }
            return Ok(());
        }
    }
    player.request(GuildRequests::SET_RANKS, ranks.into_iter().fold(empty(), GuildRanks::with_ranks)).await
}

pub async fn check_ranks(players: &BTreeMap<String, Player>) -> Result {
    for (account, player) in players {
        let own = player.request(GuildRequests::MINE, empty()).await?;
        let Some(guild) = own.guild else { continue };
        let rank = &guild.ranks[own.rank as usize].name;
        assert_ne!(rank, PARITIES[1 - parity(account)], "{account}");
        assert!(guild.leader != *account || rank == "Officer", "{account} leads as {rank}");
    }
    Ok(())
}

/// Moves the few identities between the players. Each keeps the identity `anchor`, so that it can unlink the other.
pub async fn change_identity(player: &Player, random: &mut Rng) -> Result<(), Error> {
    let link = |method, subject: String| {
        LinkIdentity::default().with_method(method).with_secret(format!("valid:{subject}"))
    };
    let anchor = link("anchor", player.account().to_owned());
    let proof = IdentityProof::default().with_method("anchor").with_secret(&anchor.secret);
    if player.request(AccountRequests::LINK, anchor).await.is_err() {
        player.request(AccountRequests::PROVE, proof).await?;
    }
    if random.one_in(3) {
        player.request(AccountRequests::UNLINK, LoginMethod::default().with_method("badge")).await?;
    }
    player.request(AccountRequests::LINK, link("badge", random.below(BADGES).to_string())).await.map(drop)
}

/// Each identity has exactly the owner that lists it, and none of an erased player.
pub async fn check_identities(world: &World, players: &BTreeMap<String, Player>) -> Result {
    let mut listed = BTreeMap::new();
    for player in players.values() {
        let identities = player.request(AccountRequests::MINE, empty()).await?.identities;
        for identity in identities.into_iter().filter(|it| it.method == "badge") {
            assert_eq!(listed.insert(identity.subject, account(player)), None);
        }
    }
    assert!(!listed.is_empty(), "the workload has linked no identity");
    for subject in (0..BADGES).map(|it| it.to_string()) {
        let owner = world.transact(|game, tx| game.accounts.find(tx, "badge", &subject)).await?;
        assert_eq!(owner, listed.remove(&subject));
    }
    Ok(())
}

/// Gives the free offer `bundle` this many gems, and 1,000 wood less those.
pub async fn set_bundle(world: &World, gems: u64) -> Result {
    world.cluster.put_record(BUNDLE, Purse { coins: gems, ..Purse::default() }).await
}

/// The offer may change between the two requests.
pub async fn buy_bundle(player: &Player) -> Result<(), Error> {
    let offers = player.request(ShopRequests::OFFERS, empty()).await?.offers;
    let seen = offers.into_iter().find(|offer| offer.id == BUNDLE).unwrap().goods;
    let buy = seen.iter().cloned().fold(Buy::default().with_offer(BUNDLE), Buy::with_goods);
    assert_eq!(player.request_once(ShopRequests::BUY, buy).await?.goods, seen);
    Ok(())
}

/// No purchase has mixed two versions of the offer.
pub async fn check_bundles(world: &World, players: &BTreeMap<String, Player>) -> Result {
    let mut bought = 0;
    for player in players.values() {
        let holder = Holder::player(&account(player));
        let goods = world.transact(|game, tx| {
            Ok(game.ledger.balance(tx, &holder, "gems")? + game.ledger.balance(tx, &holder, "wood")?)
        });
        let goods = goods.await?;
        assert_eq!(goods % 1_000, 0);
        bought += goods;
    }
    assert!(bought > 0, "the workload has bought nothing");
    Ok(())
}
