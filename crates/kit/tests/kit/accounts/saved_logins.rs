//! Saved logins with several tabs and devices, reused tokens, and lost accounts.

use linkstead::authentication::Credential;
use linkstead::client::{Event, MemoryStorage, Options, Reconnect};
use linkstead::testing::{Cluster, Player, Result, simulated};
use linkstead_kit::accounts::{AccountError, AccountRequests};

use super::{badge, device_secret};
use crate::world::*;

async fn start_with_tabs() -> Result<Cluster> {
    let builder =
        Cluster::builder(provider).set("linkd.auth", "module").set("provider.sessions.devices_max", 8);
    builder.start().await
}

async fn open_tab(
    cluster: &Cluster,
    storage: &MemoryStorage,
    name: &str,
    credential: Credential,
) -> Result<Player> {
    let mut options = Options::credential(&cluster.addrs(), credential)
        .without_reconnect()
        .storage(storage.clone())
        .device(name);
    options.reconnect = Some(Reconnect::default());
    Ok(cluster.player_with(options).await?)
}

async fn reconnect(player: &Player) -> Result {
    player.go_offline();
    player.go_online();
    let event =
        player.expect_event(|event| matches!(event, Event::Reconnected { .. } | Event::Closed(_))).await?;
    assert!(matches!(event, Event::Reconnected { .. }), "{event:?}");
    Ok(())
}

#[simulated]
async fn tab_follows_the_token_of_another_tab() -> Result {
    let cluster = start_with_tabs().await?;
    let storage = MemoryStorage::default();
    let first = open_tab(&cluster, &storage, "first", badge("own")).await?;
    for method in ["refresh", "badge"] {
        for _ in 0..3 {
            let credential = if method == "badge" { badge("own") } else { Credential::new(method) };
            open_tab(&cluster, &storage, "second", credential).await?.close().await;
        }
        reconnect(&first).await?;
    }
    assert_eq!(first.request(AccountRequests::MINE, empty()).await?.devices.len(), 1);
    Ok(())
}

#[simulated]
async fn tab_never_follows_another_account() -> Result {
    let cluster = start_with_tabs().await?;
    let storage = MemoryStorage::default();
    let first = open_tab(&cluster, &storage, "first", badge("own")).await?;
    open_tab(&cluster, &storage, "second", badge("other")).await?;
    reconnect(&first).await?;
    assert_eq!(first.request(AccountRequests::MINE, empty()).await?.identities[0].subject, "own");
    Ok(())
}

/// The repeated logins save nothing. One other device has a label, and one has refreshed its token.
#[simulated]
async fn repeated_logins_displace_only_their_own_tokens() -> Result {
    let world = World::with_logins(&["accounts.devices_max=4"]).await?;
    let mut labelled = badge("own");
    labelled.device = "phone".to_owned();
    let phone = world.log_in(labelled).await?;
    let tablet = world.log_in(refresh(&world.log_in(badge("own")).await?)).await?;
    let earliest = world.log_in(badge("own")).await?;
    for _ in 0..5 {
        world.log_in(badge("own")).await?;
    }

    refused(world.log_in(refresh(&earliest)).await, AccountError::RefreshRefused);
    world.log_in(refresh(&phone)).await?;
    let tablet = world.log_in(refresh(&tablet)).await?;
    assert_eq!(tablet.request(AccountRequests::MINE, empty()).await?.devices.len(), 4);
    Ok(())
}

#[simulated]
async fn reuse_revokes_its_chain() -> Result {
    let world = World::with_logins(&[]).await?;
    let other_device = refresh(&world.log_in(badge("own")).await?);
    let stolen = refresh(&world.log_in(badge("own")).await?);
    world.log_in(stolen.clone()).await?;
    let mut thief = world.log_in(stolen.clone()).await?;
    for _ in 0..3 {
        thief = world.log_in(refresh(&thief)).await?;
    }

    let guess = Credential::new("refresh").with_secret(format!("{}.00", thief.account()));
    refused(world.log_in(guess).await, AccountError::RefreshRefused);
    assert_eq!(thief.request(AccountRequests::MINE, empty()).await?.devices.len(), 2);

    refused(world.log_in(stolen).await, AccountError::RefreshRefused);
    thief.expect_closed().await?;
    assert!(world.log_in(refresh(&thief)).await.is_err());
    world.log_in(other_device).await?;
    Ok(())
}

/// The second cluster stands for a backup from before the guest's first login.
#[simulated]
async fn lost_guest_starts_afresh_unless_declined() -> Result {
    let world = World::with_logins(&["accounts.renew_lost_guests=false"]).await?;
    let restored = World::with_logins(&[]).await?;
    let storage = MemoryStorage::default();
    let start = async |world: &World| {
        world
            .cluster
            .player_with(Options::guest(&world.cluster.addrs()).without_reconnect().storage(storage.clone()))
            .await
    };
    let original = start(&world).await?;

    let renewed = start(&restored).await?;
    assert!(renewed.is_new_account() && renewed.account() != original.account());
    let again = restored.log_in(device_secret(&original)).await?;
    assert_eq!((again.account(), again.is_new_account()), (renewed.account(), false));
    assert_eq!(start(&world).await?.account(), original.account());

    for wrong in [format!("{}.{}", renewed.account(), "0".repeat(64)), "gone.00".to_owned()] {
        refused(
            restored.log_in(Credential::new("guest").with_secret(wrong)).await,
            AccountError::WrongCredential,
        );
    }
    refused(
        world.log_in(device_secret(&restored.cluster.guest().await?)).await,
        AccountError::WrongCredential,
    );
    Ok(())
}
