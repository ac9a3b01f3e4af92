//! The support functions for identities, and the identities of banned players after an erasure.

use linkstead::authentication::Credential;
use linkstead::client::{MemoryStorage, Options};
use linkstead::testing::{Player, Result, eventually, simulated};
use linkstead_kit::KitError;
use linkstead_kit::accounts::{AccountError, AccountRequests, PasswordRequests};
use linkstead_kit::messages::*;
use serde_json::{Value, json};

use super::{badge, device_secret, link_badge};
use crate::world::*;

async fn call(world: &World, function: &str, arguments: Value) -> Result<Value> {
    Ok(world.cluster.call_function(function, arguments)?.await?)
}

async fn fails(world: &World, function: &str, arguments: Value, expected: &str) {
    let error = call(world, function, arguments).await.expect_err(expected).to_string();
    assert!(error.contains(expected), "expected {expected}, got {error}");
}

fn with(method: &str, name: &str) -> Credential {
    Credential::new(method).with_name(name).with_secret("long enough")
}

async fn ban_and_erase(world: &World, player: &Player) -> Result {
    call(world, "player.ban", json!({ "account": player.account(), "reason": "cheats" })).await?;
    call(world, "support.erasure.now", json!({ "account": player.account() })).await?;
    world.erased(1).await
}

async fn stored_hashes(world: &World) -> Result<usize> {
    let page = call(world, "record.scan", json!({ "table": "kit_banned_identity" })).await?;
    Ok(page["records"].as_array().unwrap().len())
}

#[simulated]
async fn support_replaces_an_address_and_its_password() -> Result {
    const SET: &str = "support.account.set_identity";
    let world = World::with_logins(&["rates.attempts_per_minute=99"]).await?;
    world.log_in(with("register", "taken@example.com")).await?;
    let player = world.log_in(with("register", "thief@example.com")).await?;
    let set = |method, subject| json!({ "account": player.account(), "method": method, "subject": subject });
    fails(&world, SET, set("password", "taken@example.com"), "IDENTITY_TAKEN").await;
    fails(&world, SET, set("password", "no address"), "INVALID_EMAIL").await;
    fails(&world, SET, set("bagde", "own"), "UNKNOWN_METHOD").await;
    fails(&world, SET, set("guest", "own"), "UNKNOWN_METHOD").await;

    call(&world, SET, set("password", "Owner@example.com")).await?;
    player.expect_closed().await?;
    refused(world.log_in(refresh(&player)).await, AccountError::RefreshRefused);
    for name in ["thief@example.com", "owner@example.com"] {
        refused(world.log_in(with("password", name)).await, AccountError::WrongCredential);
    }
    refused(world.log_in(with("forgot", "owner@example.com")).await, AccountError::CodeSent);
    world.log_in(with("reset", "owner@example.com").with_code(world.purse(&player).await?.note)).await?;

    let mut rename = set("password", "owner");
    rename["keeps_password"] = true.into();
    call(&world, SET, rename).await?;
    call(&world, SET, set("badge", "own")).await?;
    for credential in [with("password", "owner"), badge("own")] {
        assert_eq!(world.log_in(credential).await?.account(), player.account());
    }
    Ok(())
}

#[simulated]
async fn detached_identity_can_join_another_account() -> Result {
    let world = World::with_logins(&[]).await?;
    let accidental = world.log_in(badge("own")).await?;
    let detach = json!({ "account": accidental.account(), "method": "badge" });
    call(&world, "support.account.detach", detach.clone()).await?;
    fails(&world, "support.account.detach", detach, "NOT_LINKED").await;
    accidental.expect_closed().await?;
    refused(world.log_in(refresh(&accidental)).await, AccountError::RefreshRefused);

    let guest = world.cluster.guest().await?;
    guest.request(AccountRequests::LINK, link_badge("own")).await?;
    Ok(())
}

#[simulated]
async fn new_device_opens_a_recovered_guest() -> Result {
    const RECOVER: &str = "support.account.recover_guest";
    let world = World::with_logins(&["accounts.renew_lost_guests=true"]).await?;
    let storage = MemoryStorage::default();
    let start = || {
        world
            .cluster
            .player_with(Options::guest(&world.cluster.addrs()).without_reconnect().storage(storage.clone()))
    };
    let lost = world.cluster.guest().await?;
    let new = start().await?;
    let recover = |account, new_guest| json!({ "account": account, "new_guest": new_guest });
    fails(&world, RECOVER, recover("unknown", new.account()), "NO_SUCH_PLAYER").await;
    fails(&world, RECOVER, recover(new.account(), new.account()), "SAME_PLAYER").await;

    call(&world, RECOVER, recover(lost.account(), new.account())).await?;
    lost.expect_closed().await?;
    new.expect_closed().await?;
    assert_eq!(start().await?.account(), lost.account());
    refused(world.log_in(refresh(&lost)).await, AccountError::RefreshRefused);
    refused(world.log_in(device_secret(&lost)).await, AccountError::WrongCredential);

    call(&world, RECOVER, recover(new.account(), lost.account())).await?;
    assert_eq!(start().await?.account(), new.account());
    Ok(())
}

#[simulated]
async fn erased_identities_stay_banned_until_the_ban_ends() -> Result {
    let world = World::with_logins(&["accounts.renew_lost_guests=true"]).await?;
    let player = world.cluster.guest().await?;
    player.request(AccountRequests::LINK, link_badge("private-user")).await?;
    let link = LinkIdentity::default().with_method("password").with_name("private@example.com");
    player.request(AccountRequests::LINK, link.with_secret("long enough")).await?;
    ban_and_erase(&world, &player).await?;
    assert!(!world.cluster.storage_contains("private-user")? && !world.cluster.storage_contains("private@")?);

    world.cluster.advance(3 * DAY).await?;
    let credentials =
        [badge("private-user"), with("register", "Private@example.com"), device_secret(&player)];
    for credential in credentials.clone() {
        refused(world.log_in(credential).await, KitError::PlayerBanned);
    }
    let guest = world.cluster.guest().await?;
    refused(guest.request(AccountRequests::LINK, link_badge("private-user")).await, KitError::PlayerBanned);
    assert_eq!(stored_hashes(&world).await?, 3);

    call(&world, "player.unban", json!({ "account": player.account() })).await?;
    for credential in credentials {
        assert!(world.log_in(credential).await?.is_new_account());
    }
    world.cluster.advance(2 * DAY).await?;
    eventually("the hashes are gone", async || Ok(stored_hashes(&world).await? == 0)).await
}

#[simulated]
async fn erasure_without_a_ban_keeps_no_hash() -> Result {
    let world = World::with_logins(&[]).await?;
    let player = world.log_in(badge("own")).await?;
    call(&world, "support.erasure.now", json!({ "account": player.account() })).await?;
    world.erased(1).await?;
    assert_eq!(stored_hashes(&world).await?, 0);
    assert!(world.log_in(badge("own")).await?.is_new_account());
    Ok(())
}

#[simulated]
async fn banned_address_yields_only_if_it_was_unverified() -> Result {
    for was_verified in [false, true] {
        let world = World::with_logins(&[]).await?;
        let confirm = async |player: &Player| -> Result<_> {
            let change = ChangeEmail::default().with_email("ann@example.com").with_password("long enough");
            player.request(PasswordRequests::CHANGE_EMAIL, change).await?;
            let code = VerificationCode::default().with_code(world.purse(player).await?.note);
            Ok(player.request(PasswordRequests::CONFIRM_EMAIL, code).await)
        };
        let banned = world.log_in(with("register", "ann@example.com")).await?;
        if was_verified {
            confirm(&banned).await??;
        }
        ban_and_erase(&world, &banned).await?;

        let outcome = confirm(&world.log_in(with("register", "ann")).await?).await?;
        assert_eq!(outcome.err().map(|error| error.is(KitError::PlayerBanned)), was_verified.then_some(true));
    }
    Ok(())
}
