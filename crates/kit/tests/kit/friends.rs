//! Friend requests, online status and blocking.

use linkstead::testing::{Player, Result, expect_value, simulated};
use linkstead_kit::KitError;
use linkstead_kit::chat::ChatRequests;
use linkstead_kit::friends::{FriendError, FriendRequests};
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::messages::*;
use linkstead_kit::parties::PartyRequests;

use crate::world::*;

pub async fn listed(player: &Player, list: FriendList) -> Result<Vec<String>> {
    let page = player.request(FriendRequests::LIST, ListFriends::default().with_list(list)).await?;
    assert_eq!(page.total as usize, page.friends.len());
    assert!(list == FriendList::Friends || page.friends.iter().all(|it| !it.is_online));
    Ok(page.friends.into_iter().map(|friend| friend.account).collect())
}

#[simulated]
async fn list_follows_friendship_and_status() -> Result {
    let world = World::open(&[]).await?;
    let [first, second] = world.players().await?;
    let mut list = first.subscribe(FriendRequests::LIST, empty()).await?;
    refused(second.request(FriendRequests::ACCEPT, id(&first)).await, FriendError::NoRequest);
    refused(first.request(FriendRequests::REQUEST, id(&first)).await, KitError::SamePlayer);
    refused(
        first.request(FriendRequests::REQUEST, id(&first).with_account("x")).await,
        KitError::NoSuchPlayer,
    );
    first.request(FriendRequests::REQUEST, id(&second)).await?;
    second.expect_push::<FriendRequested>().await?;
    second.request(FriendRequests::ACCEPT, id(&first)).await?;
    first.expect_push::<FriendAdded>().await?;
    expect_value(&mut list, |page| page.total == 1 && page.friends[0].is_online).await?;
    second.close().await;
    expect_value(&mut list, |page| !page.friends[0].is_online).await?;
    let second = world.cluster.player(second.account()).await?;
    expect_value(&mut list, |page| page.friends[0].is_online).await?;
    second.request(FriendRequests::REMOVE, id(&first)).await?;
    expect_value(&mut list, |page| page.total == 0).await?;
    Ok(())
}

#[tokio::test]
async fn crossing_requests_become_a_friendship() -> Result {
    let world = World::open(&[]).await?;
    let [first, others @ ..] = world.players::<6>().await?;
    for other in &others {
        let (there, back) = tokio::try_join!(
            first.request(FriendRequests::REQUEST, id(other)),
            other.request(FriendRequests::REQUEST, id(&first))
        )?;
        assert_ne!(there.is_friend, back.is_friend);
        assert_eq!(listed(other, FriendList::Friends).await?, [first.account()]);
    }
    assert!(listed(&first, FriendList::Incoming).await?.is_empty());
    assert!(listed(&first, FriendList::Outgoing).await?.is_empty());
    Ok(())
}

#[simulated]
async fn blocked_player_is_dropped_silently() -> Result {
    let world = World::open(&[]).await?;
    let [victim, pest] = world.players().await?;
    victim.request(FriendRequests::BLOCK, id(&pest)).await?;
    let direct = Conversation::direct(victim.account());
    pest.request(FriendRequests::REQUEST, id(&victim)).await?;
    found(&pest, "Pests", GuildAccess::Open).await?;
    pest.request(GuildRequests::INVITE, id(&victim)).await?;
    pest.request(PartyRequests::CREATE, empty()).await?;
    pest.request(PartyRequests::INVITE, id(&victim)).await?;
    send(&pest, &direct, "hello").await?;
    assert_eq!(listed(&pest, FriendList::Outgoing).await?, [victim.account()]);
    assert_eq!(texts(&pest, &direct).await?, ["hello"]);

    assert!(listed(&victim, FriendList::Incoming).await?.is_empty());
    assert_eq!(victim.request(GuildRequests::MINE, empty()).await?, empty());
    assert_eq!(victim.request(PartyRequests::MINE, empty()).await?, empty());
    assert_eq!(victim.request(ChatRequests::CONVERSATIONS, empty()).await?, empty());
    tokio::try_join!(
        victim.expect_no_push::<LineSent>(),
        victim.expect_no_push::<FriendRequested>(),
        victim.expect_no_push::<GuildInvited>(),
        victim.expect_no_push::<PartyInvited>(),
    )?;
    // The hidden list of blockers has the next number.
    let mut hidden = ListFriends::default();
    hidden.list = 4;
    refused(pest.request(FriendRequests::LIST, hidden).await, KitError::UnknownValue);

    refused(victim.request(FriendRequests::REQUEST, id(&pest)).await, KitError::PlayerBlocked);
    victim.request(FriendRequests::UNBLOCK, id(&pest)).await?;
    assert!(texts(&victim, &Conversation::direct(pest.account())).await?.is_empty());
    pest.request(FriendRequests::REQUEST, id(&victim)).await?;
    assert_eq!(listed(&victim, FriendList::Incoming).await?, [pest.account()]);
    Ok(())
}

#[simulated]
async fn full_lists_refuse_by_name() -> Result {
    let world =
        World::open(&["friends.friends_max=1", "friends.requests_max=1", "friends.blocked_max=1"]).await?;
    let [first, second, third] = world.players().await?;
    first.request(FriendRequests::REQUEST, id(&second)).await?;
    refused(first.request(FriendRequests::REQUEST, id(&third)).await, FriendError::TooManyRequests);
    refused(third.request(FriendRequests::REQUEST, id(&second)).await, FriendError::OtherListFull);
    third.request(FriendRequests::REQUEST, id(&first)).await?;
    first.request(FriendRequests::ACCEPT, id(&third)).await?;
    refused(second.request(FriendRequests::ACCEPT, id(&first)).await, FriendError::OtherListFull);
    assert_eq!(listed(&second, FriendList::Incoming).await?, [first.account()]);
    refused(third.request(FriendRequests::REQUEST, id(&second)).await, FriendError::TooManyFriends);
    third.request(FriendRequests::BLOCK, id(&first)).await?;
    refused(third.request(FriendRequests::BLOCK, id(&second)).await, FriendError::TooManyBlocked);
    Ok(())
}
