//! Password logins, their throttles, and email codes.

use linkstead::authentication::Credential;
use linkstead::testing::{Player, Result, simulated};
use linkstead_kit::KitError;
use linkstead_kit::accounts::{AccountError, AccountRequests, PasswordRequests};
use linkstead_kit::messages::*;

use crate::world::*;

const EMAIL: &str = "player@example.com";

fn with(method: &str, password: &str) -> Credential {
    Credential::new(method).with_name(EMAIL).with_secret(password)
}

async fn verify(world: &World, player: &Player) -> Result {
    player.request(PasswordRequests::SEND_VERIFICATION, empty()).await?;
    let code = VerificationCode::default().with_code(format!(" {}\n", world.purse(player).await?.note));
    Ok(player.request(PasswordRequests::VERIFY_EMAIL, code).await?)
}

#[tokio::test]
async fn password_logs_in_however_it_is_typed() -> Result {
    let world = World::with_logins(&["rates.attempts_per_minute=99"]).await?;
    refused(world.log_in(with("register", "short")).await, AccountError::PasswordTooShort);
    refused(world.log_in(with("password", "caf\u{e9} au lait")).await, AccountError::WrongCredential);
    for email in ["a@b", "a@b.example,c@d.example", "a@b.example\r\nBcc: c", "@b.example"] {
        refused(
            world.log_in(with("register", "long enough").with_name(email)).await,
            AccountError::InvalidEmail,
        );
    }
    let first = world.log_in(with("register", "caf\u{e9} au lait")).await?;
    assert_eq!(world.log_in(with("register", "caf\u{e9} au lait")).await?.account(), first.account());
    refused(world.log_in(with("register", "another one")).await, AccountError::IdentityTaken);
    let player =
        world.log_in(with("password", "cafe\u{301} au lait").with_name("Player@Example.com ")).await?;
    assert_eq!(player.account(), first.account());
    assert!(world.cluster.storage_contains("$argon2id$")? && !world.cluster.storage_contains("au lait")?);

    let change = ChangePassword::default().with_new_password("a new password");
    refused(player.request(PasswordRequests::CHANGE, change.clone()).await, AccountError::WrongCredential);
    player.request(PasswordRequests::CHANGE, change.with_old_password("caf\u{e9} au lait")).await?;
    refused(world.log_in(refresh(&first)).await, AccountError::RefreshRefused);
    refused(world.log_in(with("password", "caf\u{e9} au lait")).await, AccountError::WrongCredential);
    world.log_in(with("password", "a new password")).await?;
    Ok(())
}

#[simulated]
async fn guesses_are_limited_per_name_and_address() -> Result {
    let mut world =
        World::with_logins(&["rates.attempts_per_minute=1", "rates.address_attempts_per_minute=3"]).await?;
    world.cluster.stop_provider(0).await?;
    let guess = |name| world.log_in(with("password", "a guess").with_name(name));
    refused(guess("one").await, AccountError::WrongCredential);
    refused(guess("ONE").await, KitError::RateLimited);
    refused(guess("two").await, AccountError::WrongCredential);
    refused(guess("three").await, KitError::RateLimited);
    Ok(())
}

#[simulated]
async fn reset_code_works_once_for_a_verified_address() -> Result {
    let settings =
        ["accounts.code_attempts_max=2", "rates.attempts_per_minute=99", "rates.codes_per_hour=99"];
    let world = World::with_logins(&settings).await?;
    let player = world.log_in(with("register", "forgotten")).await?;
    let new_code = async || -> Result<Credential> {
        refused(world.log_in(with("forgot", "")).await, AccountError::CodeSent);
        Ok(with("reset", "remembered").with_code(world.purse(&player).await?.note))
    };
    assert_eq!(new_code().await?.code, "");
    verify(&world, &player).await?;

    let guessed = new_code().await?;
    for credential in [guessed.clone().with_code("1"), guessed.clone().with_code(""), guessed] {
        refused(world.log_in(credential).await, AccountError::WrongCode);
    }
    let expired = new_code().await?;
    world.cluster.advance(DAY).await?;
    refused(world.log_in(expired).await, AccountError::WrongCode);

    let valid = new_code().await?;
    assert_eq!(world.log_in(valid.clone()).await?.account(), player.account());
    refused(world.log_in(valid).await, AccountError::WrongCode);
    refused(world.log_in(refresh(&player)).await, AccountError::RefreshRefused);
    world.log_in(with("password", "remembered")).await?;
    Ok(())
}

fn change_to(email: &str) -> ChangeEmail {
    ChangeEmail::default().with_email(email).with_password("long enough")
}

async fn request_code(world: &World, player: &Player, email: &str) -> Result<VerificationCode> {
    player.request(PasswordRequests::CHANGE_EMAIL, change_to(email)).await?;
    Ok(VerificationCode::default().with_code(world.purse(player).await?.note))
}

#[simulated]
async fn address_changes_with_the_password_and_a_code() -> Result {
    const NEW: &str = "new@example.com";
    let world = World::with_logins(&["rates.attempts_per_minute=99"]).await?;
    let player = world.log_in(with("register", "long enough")).await?;
    let change = |request| player.request(PasswordRequests::CHANGE_EMAIL, request);
    let confirm = |code| player.request(PasswordRequests::CONFIRM_EMAIL, code);
    refused(change(change_to(NEW).with_password("a guess")).await, AccountError::WrongCredential);
    refused(change(change_to("no address")).await, AccountError::InvalidEmail);
    verify(&world, &player).await?;
    refused(world.log_in(with("forgot", "")).await, AccountError::CodeSent);
    let old_reset = with("reset", "another one").with_code(world.purse(&player).await?.note);

    let code = request_code(&world, &player, "New@Example.com").await?;
    refused(confirm(VerificationCode::default().with_code(&old_reset.code)).await, AccountError::WrongCode);
    let pending = player.request(AccountRequests::MINE, empty()).await?;
    assert_eq!([&pending.identities[0].subject, &pending.new_email], [EMAIL, NEW]);
    confirm(code.clone()).await?;
    refused(confirm(code).await, AccountError::WrongCode);
    let changed = player.request(AccountRequests::MINE, empty()).await?;
    assert!(changed.identities[0].is_verified && changed.new_email.is_empty());

    refused(world.log_in(old_reset.with_name(NEW)).await, AccountError::WrongCode);
    assert_eq!(
        world.log_in(with("password", "long enough").with_name(NEW)).await?.account(),
        player.account()
    );
    assert!(world.log_in(with("register", "long enough")).await?.is_new_account());
    world.log_in(refresh(&player)).await?;
    Ok(())
}

#[simulated]
async fn new_password_voids_a_pending_address() -> Result {
    let world = World::with_logins(&[]).await?;
    let player = world.log_in(with("register", "long enough")).await?;
    let code = request_code(&world, &player, "thief@example.com").await?;
    let change =
        ChangePassword::default().with_old_password("long enough").with_new_password("a new password");
    player.request(PasswordRequests::CHANGE, change).await?;
    refused(player.request(PasswordRequests::CONFIRM_EMAIL, code).await, AccountError::WrongCode);
    Ok(())
}

#[simulated]
async fn unverified_address_yields_to_its_owner() -> Result {
    let world = World::with_logins(&[]).await?;
    let holder = world.log_in(with("register", "long enough")).await?;
    let owner = world.log_in(with("register", "long enough").with_name("owner")).await?;
    let late = world.log_in(with("register", "long enough").with_name("late")).await?;
    let late_code = request_code(&world, &late, EMAIL).await?;
    owner.request(PasswordRequests::CONFIRM_EMAIL, request_code(&world, &owner, EMAIL).await?).await?;
    assert_eq!(world.log_in(with("password", "long enough")).await?.account(), owner.account());

    refused(late.request(PasswordRequests::CONFIRM_EMAIL, late_code).await, AccountError::IdentityTaken);
    refused(
        holder.request(PasswordRequests::CHANGE_EMAIL, change_to(EMAIL)).await,
        AccountError::IdentityTaken,
    );
    let spare_name = holder.request(AccountRequests::MINE, empty()).await?.identities.remove(0).subject;
    for credential in [refresh(&holder), with("password", "long enough").with_name(spare_name)] {
        assert_eq!(world.log_in(credential).await?.account(), holder.account());
    }
    Ok(())
}

#[simulated]
async fn codes_are_limited_per_account() -> Result {
    let world = World::with_logins(&["rates.codes_per_hour=1"]).await?;
    let player = world.log_in(with("register", "long enough")).await?;
    request_code(&world, &player, "one@example.com").await?;
    refused(
        player.request(PasswordRequests::CHANGE_EMAIL, change_to("two@example.com")).await,
        KitError::RateLimited,
    );
    refused(player.request(PasswordRequests::SEND_VERIFICATION, empty()).await, KitError::RateLimited);
    Ok(())
}

#[simulated]
async fn login_name_works_in_any_spelling() -> Result {
    let world = World::with_logins(&[]).await?;
    let log_in =
        |method, name, secret| world.log_in(Credential::new(method).with_name(name).with_secret(secret));
    for (name, other) in [("İpek", "ipek"), ("ΝΙΚΟΣ", "Νίκος"), ("Ελένη", "Ἑλένη")] {
        let owner = log_in("register", name, "long enough").await?;
        refused(log_in("register", other, "another password").await, AccountError::IdentityTaken);
        assert_eq!(log_in("password", other, "long enough").await?.account(), owner.account());
    }

    let owner = log_in("password", "ΕΛΕΝΗ", "long enough").await?;
    world.transact(|game, tx| game.privacy.erase_now(tx, &account(&owner))).await?;
    world.erased(1).await?;
    assert!(!world.cluster.storage_contains("ελενη")?);
    Ok(())
}
