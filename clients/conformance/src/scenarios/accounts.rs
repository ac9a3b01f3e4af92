//! Guests, refresh tokens and their storage.

use std::fs;
use std::path::PathBuf;

use anyhow::{Result, anyhow, ensure};
use prost::Message;
use tempfile::TempDir;
use wire::auth::{AUTH, Auth};
use wire::login::Credential;

use crate::accounts::{self, DEVICE_SECRET, FIRST_TOKEN, REVOKED_TOKEN};
use crate::game::PASSWORD;
use crate::setup::{ACCOUNT, Login, Setup};
use crate::{Sdk, hex};

const RECONNECTING: Login<'_> = Login { account: "", reconnect: true, ..Login::PLAIN };

/// The content of a storage.
#[derive(Message)]
struct Saved {
    #[prost(string, tag = "1")]
    device_secret: String,
    #[prost(string, tag = "2")]
    refresh_token: String,
    #[prost(bool, tag = "3")]
    is_guest: bool,
}

/// The field that follows a credential.
#[derive(Message)]
struct SavedToken {
    #[prost(string, tag = "6")]
    token: String,
}

fn saved(device_secret: &str, refresh_token: &str, is_guest: bool) -> String {
    hex::encode_message(&Saved {
        device_secret: device_secret.into(),
        refresh_token: refresh_token.into(),
        is_guest,
    })
}

fn guest(secret: &str) -> Credential {
    Credential::new("guest").with_secret(secret)
}

fn refresh(token: &str) -> Credential {
    Credential::new("refresh").with_secret(token)
}

/// A setup whose driver has a file as its storage.
struct Device {
    setup: Setup,
    file: PathBuf,
    _directory: TempDir,
}

impl Device {
    async fn start(sdk: &Sdk, game: fn() -> linkstead::Builder) -> Result<Self> {
        let directory = TempDir::new()?;
        let setup = Setup::start_game(sdk, "linkd.auth = 'module'", game).await?;
        Ok(Self { setup, file: directory.path().join("login"), _directory: directory })
    }

    /// Without a credential, the SDK continues the saved login or creates a guest.
    fn connect(&mut self, credential: Option<&Credential>, login: Login<'_>) -> Result<()> {
        let Credential { method, name, secret, code, .. } = credential.cloned().unwrap_or_default();
        let words = [self.file.display().to_string(), method, name, secret, code].map(hex::encode);
        self.setup.driver.send(&format!("credential {}", words.join(" ")))?;
        self.setup.connect(login)
    }

    async fn expect_login(&mut self, sent: &[Credential], saved: &str) -> Result<()> {
        self.setup.driver.event("connected").await?;
        self.setup.driver.expect_value("account", &hex::encode(ACCOUNT)).await?;
        self.setup.round_trip().await?;
        self.check(sent, saved)
    }

    async fn expect_close(&mut self, cause: &str, sent: &[Credential], saved: &str) -> Result<()> {
        self.setup.driver.expect_event("closed", cause).await?;
        self.check(sent, saved)
    }

    /// Waits for a login, and checks the storage's token that came with its credential.
    async fn expect_saved_token(&mut self, expected: &str) -> Result<()> {
        self.setup.driver.event("connected").await?;
        self.setup.round_trip().await?;

        let state = self.setup.proxy.state();
        let login = state.from_client.iter().rfind(|frame| frame.type_id == AUTH);
        let login = login.ok_or_else(|| anyhow!("the client has not logged in"))?;
        let sent = SavedToken::decode(Auth::decode(&login.body)?.token)?.token;
        ensure!(sent == expected, "expected the saved token `{expected}`, got `{sent}`");
        Ok(())
    }

    /// Checks the credentials since the previous check, and the storage.
    fn check(&self, expected: &[Credential], saved: &str) -> Result<()> {
        let frames = std::mem::take(&mut self.setup.proxy.state().from_client);
        let logins = frames.iter().filter(|frame| frame.type_id == AUTH);
        let sent: Vec<_> = logins
            .map(|frame| Ok(Credential::decode(Auth::decode(&frame.body)?.token)?))
            .collect::<Result<_>>()?;
        ensure!(sent == expected, "expected the credentials {expected:?}, got {sent:?} or other secrets");
        let text = fs::read_to_string(&self.file).unwrap_or_default();
        ensure!(text == saved, "expected `{saved}` in the storage, got `{text}`");
        Ok(())
    }
}

/// A reconnect uses the refresh token, and then the device secret once the token is refused.
pub async fn new_guest(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::without_sessions).await?;
    device.connect(None, RECONNECTING)?;
    device.expect_login(&[guest("")], &saved(DEVICE_SECRET, FIRST_TOKEN, true)).await?;
    device.setup.driver.expect_value("is_new", "true").await?;
    device.setup.proxy.disconnect();
    device.expect_login(&[refresh(FIRST_TOKEN)], &saved(DEVICE_SECRET, REVOKED_TOKEN, true)).await?;
    device.setup.proxy.disconnect();
    let sent = [refresh(REVOKED_TOKEN), guest(DEVICE_SECRET)];
    device.expect_login(&sent, &saved(DEVICE_SECRET, FIRST_TOKEN, true)).await?;
    device.setup.finish().await
}

/// The first login falls back too. A resume sends no credential.
pub async fn returning_guest(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::provider).await?;
    fs::write(&device.file, saved(DEVICE_SECRET, REVOKED_TOKEN, true) + "\n")?;
    device.connect(None, Login { resume: true, ..RECONNECTING })?;
    let renewed = saved(DEVICE_SECRET, FIRST_TOKEN, true);
    device.expect_login(&[refresh(REVOKED_TOKEN), guest(DEVICE_SECRET)], &renewed).await?;
    device.setup.driver.expect_value("is_new", "false").await?;
    device.setup.proxy.disconnect();
    device.expect_login(&[Credential::default()], &renewed).await?;
    device.setup.finish().await
}

/// A move off a draining gateway falls back to the device secret too.
pub async fn moving_guest(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::without_sessions).await?;
    fs::write(&device.file, saved(DEVICE_SECRET, FIRST_TOKEN, true))?;
    device.connect(None, Login { resume: true, ..RECONNECTING })?;
    device.expect_login(&[refresh(FIRST_TOKEN)], &saved(DEVICE_SECRET, REVOKED_TOKEN, true)).await?;
    device.setup.proxy.state().gateway = device.setup.gateways[1].clone();
    device
        .setup
        .cluster
        .drain_linkd(0)
        .await
        .map_err(|error| anyhow!("failed to drain the gateway: {error}"))?;
    device.setup.round_trip().await?;
    device
        .check(&[refresh(REVOKED_TOKEN), guest(DEVICE_SECRET)], &saved(DEVICE_SECRET, FIRST_TOKEN, true))?;
    device.setup.finish().await
}

/// The secrets arrive before the reply, so the retry creates no second guest.
pub async fn lost_reply(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::provider).await?;
    device.setup.proxy.state().withheld = Some(AUTH);
    device.setup.driver.send("retry_first_login")?;
    device.connect(None, RECONNECTING)?;
    device.setup.proxy.withheld_reply(AUTH).await?;
    device.setup.proxy.wait_for("the saved secrets", |_| device.file.exists().then_some(())).await?;
    device.setup.proxy.state().withheld = None;
    device.setup.proxy.disconnect();
    device
        .expect_login(&[guest(""), refresh(FIRST_TOKEN)], &saved(DEVICE_SECRET, REVOKED_TOKEN, true))
        .await?;
    device.setup.driver.expect_value("is_new", "true").await?;
    device.setup.finish().await
}

/// The password is sent once. An earlier guest stays on the device, and returns only on request.
pub async fn password(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::provider).await?;
    fs::write(&device.file, saved(DEVICE_SECRET, FIRST_TOKEN, true))?;
    let password = Credential::new("password").with_name("安").with_secret(PASSWORD).with_code("123");
    device.connect(Some(&password), RECONNECTING)?;
    device.expect_login(&[password], &saved(DEVICE_SECRET, FIRST_TOKEN, false)).await?;
    device.setup.proxy.disconnect();
    let revoked = saved(DEVICE_SECRET, REVOKED_TOKEN, false);
    device.expect_login(&[refresh(FIRST_TOKEN)], &revoked).await?;
    device.setup.proxy.disconnect();
    device.expect_close("game REFRESH_REFUSED", &[refresh(REVOKED_TOKEN)], &revoked).await?;
    device.connect(Some(&guest("")), RECONNECTING)?;
    device.expect_login(&[guest(DEVICE_SECRET)], &saved(DEVICE_SECRET, FIRST_TOKEN, true)).await?;
    device.setup.finish().await
}

/// Each login carries the token that another client has saved, and keeps that client's device secret.
pub async fn shared_storage(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::without_sessions).await?;
    fs::write(&device.file, saved("", "earlier", false))?;
    let password = Credential::new("password").with_secret(PASSWORD);
    device.connect(Some(&password), RECONNECTING)?;
    device.expect_saved_token("earlier").await?;
    device.check(&[password], &saved("", FIRST_TOKEN, false))?;

    fs::write(&device.file, saved(DEVICE_SECRET, "other", true))?;
    device.setup.proxy.disconnect();
    device.expect_saved_token("other").await?;
    device.check(&[refresh(FIRST_TOKEN)], &saved(DEVICE_SECRET, REVOKED_TOKEN, false))?;
    device.setup.finish().await
}

/// The kit's RATE_LIMITED is the one code of a game after which a login is retried.
pub async fn rate_limit(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::rate_limited).await?;
    device.setup.driver.send("retry_first_login")?;
    device.connect(None, RECONNECTING)?;
    device.expect_login(&[guest(""), guest("")], &saved(DEVICE_SECRET, FIRST_TOKEN, true)).await?;
    device.setup.finish().await
}

/// A refused, damaged or unwritable storage is an error, and no new guest replaces its content.
pub async fn unusable_storage(sdk: &Sdk) -> Result<()> {
    let mut device = Device::start(sdk, accounts::provider).await?;
    let unknown = saved("unknown", REVOKED_TOKEN, true);
    fs::write(&device.file, &unknown)?;
    device.connect(None, RECONNECTING)?;
    device
        .expect_close("game WRONG_CREDENTIAL", &[refresh(REVOKED_TOKEN), guest("unknown")], &unknown)
        .await?;
    for damaged in [&unknown[..8], &unknown[..9], "text"] {
        fs::write(&device.file, damaged)?;
        device.connect(None, RECONNECTING)?;
        device.expect_close("storage -", &[], damaged).await?;
    }
    device.file.set_file_name("missing/login");
    device.connect(None, RECONNECTING)?;
    device.expect_close("storage -", &[guest("")], "").await?;
    device.setup.finish().await
}
