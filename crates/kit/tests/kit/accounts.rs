//! Guests, verifiers, identities and refresh tokens.

mod limits;
mod recovery;
mod saved_logins;
mod shared_commit;

use linkstead::authentication::Credential;
use linkstead::client::{MemoryStorage, Options};
use linkstead::testing::{Player, Result, simulated};
use linkstead_kit::accounts::{AccountError, AccountRequests};
use linkstead_kit::messages::*;
use linkstead_kit::privacy::PrivacyRequests;
use serde_json::json;

use crate::world::*;

fn device_secret(player: &Player) -> Credential {
    Credential::new("guest").with_secret(player.issued().unwrap_or_default().device_secret)
}

fn badge(user: &str) -> Credential {
    Credential::new("badge").with_secret(format!("valid:{user}"))
}

fn link_badge(user: &str) -> LinkIdentity {
    LinkIdentity::default().with_method("badge").with_secret(format!("valid:{user}"))
}

#[tokio::test]
async fn guest_returns_after_a_crash() -> Result {
    let mut world = World::with_logins(&[]).await?;
    let first = world.cluster.guest().await?;
    assert!(first.is_new_account());
    first.close().await;
    for index in 0..2 {
        world.cluster.kill_provider(index).await?;
        world.cluster.restart_provider(index).await?;
    }
    let again = world.log_in(device_secret(&first)).await?;
    assert_eq!((again.account(), again.is_new_account()), (first.account(), false));
    assert!(!world.cluster.storage_contains(&device_secret(&first).secret)?);
    assert!(!world.cluster.storage_contains(&refresh(&again).secret)?);
    for secret in [&format!("{}.00", first.account()), "nonsense", ".", &refresh(&again).secret] {
        refused(
            world.log_in(Credential::new("guest").with_secret(secret)).await,
            AccountError::WrongCredential,
        );
    }
    refused(world.log_in(Credential::new("magic")).await, AccountError::UnknownMethod);
    assert!(world.cluster.player(first.account()).await.is_err());
    Ok(())
}

#[tokio::test]
async fn guest_survives_a_server_on_another_storage() -> Result {
    let [right, wrong] = [World::with_logins(&[]).await?, World::with_logins(&[]).await?];
    let storage = MemoryStorage::default();
    let mut accounts = Vec::new();
    for world in [&right, &wrong, &right] {
        let player = world
            .cluster
            .player_with(Options::guest(&world.cluster.addrs()).without_reconnect().storage(storage.clone()))
            .await?;
        accounts.push(player.account().to_owned());
        player.close().await;
    }
    assert!(accounts[0] != accounts[1] && accounts[0] == accounts[2], "{accounts:?}");
    Ok(())
}

#[simulated]
async fn refresh_token_rotates_and_survives_a_lost_reply() -> Result {
    let world = World::with_logins(&[]).await?;
    let first = refresh(&world.cluster.guest().await?);
    let second = refresh(&world.log_in(first.clone()).await?);
    assert_ne!(first.secret, second.secret);
    assert_eq!(refresh(&world.log_in(first.clone()).await?).secret, second.secret);
    let third = refresh(&world.log_in(second).await?);
    refused(world.log_in(first).await, AccountError::RefreshRefused);
    world.cluster.advance(91 * DAY).await?;
    refused(world.log_in(third).await, AccountError::RefreshRefused);
    Ok(())
}

#[simulated]
async fn identity_has_one_account_and_the_last_stays() -> Result {
    let world = World::with_logins(&[]).await?;
    let method = |name| LoginMethod::default().with_method(name);
    let guest = world.cluster.guest().await?;
    assert!(world.log_in(badge("other")).await?.is_new_account());
    refused(guest.request(AccountRequests::UNLINK, method("guest")).await, AccountError::LastIdentity);
    refused(guest.request(AccountRequests::LINK, link_badge("other")).await, AccountError::IdentityTaken);
    guest.request(AccountRequests::LINK, link_badge("own")).await?;
    guest.request(AccountRequests::LINK, link_badge("own")).await?;
    refused(guest.request(AccountRequests::LINK, link_badge("third")).await, AccountError::AlreadyLinked);
    let linked = world.log_in(badge("own")).await?;
    assert_eq!(linked.account(), guest.account());
    linked.request(AccountRequests::UNLINK, method("badge")).await?;
    refused(world.log_in(refresh(&linked)).await, AccountError::RefreshRefused);
    assert_ne!(world.log_in(badge("own")).await?.account(), guest.account());
    Ok(())
}

#[simulated]
async fn revoked_guest_device_cannot_fall_back() -> Result {
    let world = World::with_logins(&["accounts.devices_max=3"]).await?;
    let phone = world.cluster.guest().await?;
    phone.request(AccountRequests::LINK, link_badge("own")).await?;
    let tablet = world.log_in(badge("own")).await?;
    let laptop = world.log_in(badge("own")).await?;
    for device in &laptop.request(AccountRequests::MINE, empty()).await?.devices[..2] {
        laptop.request(AccountRequests::REVOKE_DEVICE, DeviceId::default().with_id(device.id)).await?;
    }
    refused(world.log_in(refresh(&phone)).await, AccountError::RefreshRefused);
    refused(world.log_in(device_secret(&phone)).await, AccountError::WrongCredential);
    refused(world.log_in(refresh(&tablet)).await, AccountError::RefreshRefused);
    world.log_in(refresh(&laptop)).await?;
    Ok(())
}

#[simulated]
async fn changes_need_a_recent_proof_on_the_connection() -> Result {
    let world = World::with_logins(&["rates.attempts_per_minute=99"]).await?;
    let proof = |method, secret| IdentityProof::default().with_method(method).with_secret(secret);
    let password =
        LinkIdentity::default().with_method("password").with_name("own").with_secret("long enough");
    let unlink = LoginMethod::default().with_method("guest");
    world.log_in(badge("other")).await?;
    let guest = world.cluster.guest().await?;
    guest.request(AccountRequests::LINK, link_badge("own")).await?;

    let player = world.log_in(refresh(&guest)).await?;
    refused(
        player.request(AccountRequests::PROVE, proof("badge", "valid:other")).await,
        AccountError::WrongCredential,
    );
    refused(player.request(AccountRequests::UNLINK, unlink.clone()).await, AccountError::ProofRequired);
    refused(player.request(AccountRequests::LINK, password.clone()).await, AccountError::ProofRequired);
    let device = DeviceId::default().with_id(1);
    refused(player.request(AccountRequests::REVOKE_DEVICE, device).await, AccountError::ProofRequired);
    player.request(AccountRequests::PROVE, proof("badge", "valid:own")).await?;
    player.request(AccountRequests::LINK, password).await?;

    world.cluster.advance(DAY).await?;
    refused(
        player.request(AccountRequests::PROVE, proof("password", "a guess")).await,
        AccountError::WrongCredential,
    );
    refused(player.request(AccountRequests::UNLINK, unlink.clone()).await, AccountError::ProofRequired);
    player.request(AccountRequests::PROVE, proof("password", "long enough")).await?;
    player.request(AccountRequests::UNLINK, unlink).await?;

    let revocation = player.request(AccountRequests::REVOKE_AUTHORIZATION, proof("badge", "valid:own")).await;
    refused(revocation, AccountError::RevocationUnsupported);
    Ok(())
}

#[simulated]
async fn login_with_a_credential_is_a_proof_until_it_expires() -> Result {
    let world = World::with_logins(&[]).await?;
    let password =
        |name| LinkIdentity::default().with_method("password").with_name(name).with_secret("long enough");
    let unlink = || LoginMethod::default().with_method("password");
    let owner = world.log_in(badge("own")).await?;
    owner.request(AccountRequests::LINK, password("own")).await?;

    let borrower = world.log_in(refresh(&owner)).await?;
    refused(borrower.request(AccountRequests::UNLINK, unlink()).await, AccountError::ProofRequired);
    let erasure = borrower.request(PrivacyRequests::REQUEST_ERASURE, empty()).await;
    assert!(erasure.is_err_and(|error| error.is(AccountError::ProofRequired)));

    let owner = world.log_in(badge("own")).await?;
    owner.request(AccountRequests::UNLINK, unlink()).await?;
    world.cluster.advance(std::time::Duration::from_mins(11)).await?;
    refused(owner.request(AccountRequests::LINK, password("other")).await, AccountError::ProofRequired);
    Ok(())
}

#[simulated]
async fn ban_and_game_refusal_apply_to_every_method() -> Result {
    let world = World::with_logins(&[]).await?;
    let player = world.cluster.guest().await?;
    player.request(AccountRequests::LINK, link_badge("own")).await?;
    let link = LinkIdentity::default().with_method("password").with_name("own").with_secret("long enough");
    player.request(AccountRequests::LINK, link).await?;
    let password = Credential::new("password").with_name("own").with_secret("long enough");
    let credentials = [refresh(&player), device_secret(&player), badge("own"), password];

    world.cluster.put_record(player.account(), Purse { is_frozen: true, ..empty() }).await?;
    for credential in credentials.clone() {
        refused(world.log_in(credential).await, GameError::Forbidden);
    }
    world.cluster.put_record(player.account(), Purse::default()).await?;
    world
        .cluster
        .call_function("player.ban", json!({ "account": player.account(), "reason": "cheats" }))?
        .await?;
    for credential in credentials {
        let error = world.log_in(credential).await.expect_err("the account is banned");
        assert!(error.to_string().contains("cheats"), "{error}");
    }
    Ok(())
}

/// The account's commit is always durable before the reply. The session's may join a later batch.
#[simulated]
async fn login_without_sync_waits_for_one_commit() -> Result {
    for is_sync in [true, false] {
        let builder = linkstead::testing::Cluster::builder(provider).set("linkd.auth", "module");
        let cluster = builder.set("provider.sessions.sync_logins", is_sync).start().await?;
        let first = cluster.guest().await?;
        assert_eq!(cluster.db()?.status().unwritten == 0, is_sync, "first login");

        first.close().await;
        // Sleep: virtual time, until the logout is written.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        let options = linkstead::client::Options::credential(&cluster.addrs(), device_secret(&first))
            .without_reconnect();
        let _again = cluster.player_with(options).await?;
        assert_eq!(cluster.db()?.status().unwritten == 0, is_sync, "returning login");
    }
    Ok(())
}
