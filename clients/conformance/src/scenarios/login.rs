//! Each authentication method, and the login queue.

use anyhow::{Result, anyhow, ensure};
use jsonwebtoken::{EncodingKey, Header};
use node::tickets::TicketIssuer;
use tempfile::NamedTempFile;
use wire::ticket::Signer;

use crate::game::{self, GUEST_PASS, PASSWORD};
use crate::setup::{ACCOUNT, Login, Setup, file};
use crate::{Sdk, hex};

const MODULE_AUTH: &str = "linkd.auth = 'module'";

async fn accepted(sdk: &Sdk, config: &str, login: Login<'_>) -> Result<()> {
    log_in(Setup::start(sdk, config).await?, login).await
}

async fn log_in(mut setup: Setup, login: Login<'_>) -> Result<()> {
    setup.connect(login)?;
    setup.driver.event("connected").await?;
    setup.driver.expect_value("account", &hex::encode(ACCOUNT)).await?;
    setup.round_trip().await?;
    setup.finish().await
}

/// A refusal that cannot succeed later ends even a client that retries.
async fn refused(sdk: &Sdk, config: &str, token: &str, code: &str) -> Result<()> {
    let mut setup = Setup::start(sdk, config).await?;
    setup.driver.send("retry_first_login")?;
    setup.connect(Login { token, reconnect: true, ..Login::PLAIN })?;
    setup.driver.expect_event("closed", &format!("code {code}")).await?;
    setup.finish().await
}

fn signer(secret: u8) -> Signer {
    Signer::new(1, &[secret; 32])
}

fn issue(signer: Signer) -> Result<String> {
    TicketIssuer::new(signer, "suite").issue(ACCOUNT).map_err(anyhow::Error::msg)
}

/// Returns a configuration that trusts `signer(1)`, and its key file.
fn ticket_config() -> Result<(String, NamedTempFile)> {
    let key = file(&signer(1).public().to_string())?;
    let ticket = format!("{{ replay = 'local', keys = [{:?}] }}", key.path());
    Ok((format!("node.cluster = 'suite'\nlinkd = {{ auth = 'ticket', ticket = {ticket} }}"), key))
}

pub async fn open(sdk: &Sdk) -> Result<()> {
    accepted(sdk, "", Login::PLAIN).await
}

/// The ticket names the account.
pub async fn ticket(sdk: &Sdk) -> Result<()> {
    let (config, _key) = ticket_config()?;
    accepted(sdk, &config, Login { account: "", token: &issue(signer(1))?, ..Login::PLAIN }).await
}

pub async fn wrong_ticket(sdk: &Sdk) -> Result<()> {
    let (config, _key) = ticket_config()?;
    refused(sdk, &config, &issue(signer(2))?, "TICKET_INVALID").await
}

pub async fn jwt(sdk: &Sdk) -> Result<()> {
    let secret = "the secret of the conformance suite";
    let key = file(secret)?;
    let keys = format!("[{{ kid = 'one', algorithm = 'HS256', file = {:?} }}]", key.path());
    let config = format!("linkd = {{ auth = 'jwt', jwt = {{ audience = 'suite', keys = {keys} }} }}");
    let expires = jsonwebtoken::get_current_timestamp() + 600;
    let claims = serde_json::json!({ "sub": ACCOUNT, "aud": "suite", "exp": expires });
    let header = Header { kid: Some("one".into()), ..Header::default() };
    let token = node::jwt::encode(&header, &claims, &EncodingKey::from_secret(secret.as_bytes())?)?;
    accepted(sdk, &config, Login { token: &token, ..Login::PLAIN }).await
}

pub async fn module(sdk: &Sdk) -> Result<()> {
    accepted(sdk, MODULE_AUTH, Login { token: PASSWORD, ..Login::PLAIN }).await
}

pub async fn wrong_password(sdk: &Sdk) -> Result<()> {
    refused(sdk, MODULE_AUTH, "wrong", "AUTH_REFUSED").await
}

pub async fn assigned_account(sdk: &Sdk) -> Result<()> {
    accepted(sdk, MODULE_AUTH, Login { account: "", token: GUEST_PASS, ..Login::PLAIN }).await
}

pub async fn assigned_account_without_sessions(sdk: &Sdk) -> Result<()> {
    let setup = Setup::start_game(sdk, MODULE_AUTH, game::without_sessions).await?;
    log_in(setup, Login { account: "stranger", token: GUEST_PASS, ..Login::PLAIN }).await
}

/// The client starts while the game has no provider.
pub async fn first_retry(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::start(sdk, MODULE_AUTH).await?;
    Box::pin(setup.cluster.stop_provider(0)).await.map_err(|error| anyhow!("{error}"))?;
    setup.driver.send("retry_first_login")?;
    setup.connect(Login { token: PASSWORD, ..Login::PLAIN })?;
    setup
        .proxy
        .wait_for("a refusal", |it| it.from_server.iter().any(|it| it.head.code != 0).then_some(()))
        .await?;
    Box::pin(setup.cluster.restart_provider(0)).await.map_err(|error| anyhow!("{error}"))?;
    setup.driver.event("connected").await?;
    setup.round_trip().await?;
    setup.finish().await
}

/// Other players keep the queue occupied until the SDK has joined it, however slowly its driver starts.
pub async fn queue(sdk: &Sdk) -> Result<()> {
    const OTHERS: usize = 4;
    let mut setup =
        Setup::start(sdk, "linkd.login_queue = { logins_burst = 1, logins_per_second = 2 }").await?;
    let gateway = setup.cluster.options("other").addrs.remove(0);
    let (queued, mut has_queued) = tokio::sync::mpsc::channel(OTHERS);
    let mut others = tokio::task::JoinSet::new();
    for number in 0..OTHERS {
        let (gateway, queued) = (gateway.clone(), queued.clone());
        others.spawn(async move {
            loop {
                let queued = queued.clone();
                let options = client::Options::new(&gateway, format!("other-{number}")).without_reconnect();
                let _ = client::Client::connect(options.on_queued(move |_| _ = queued.try_send(()))).await;
            }
        });
    }
    tokio::time::timeout(crate::PATIENCE, has_queued.recv()).await?;
    setup.connect(Login::PLAIN)?;
    let position: usize = setup.driver.event("queued").await?.parse()?;
    ensure!((1..=OTHERS + 1).contains(&position), "the position is {position}");
    others.shutdown().await;
    setup.driver.event("connected").await?;
    setup.round_trip().await?;
    setup.finish().await
}
