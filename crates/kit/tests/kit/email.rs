//! The delivery of codes to a mailer: its retries, and the codes that it must not get.

use std::sync::Arc;
use std::time::Duration;

use linkstead::authentication::Credential;
use linkstead::client::Options;
use linkstead::prelude::{Builder, DbTx};
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};
use linkstead_kit::accounts::*;
use linkstead_kit::messages::*;
use linkstead_kit::{Hooks, Kit};
use parking_lot::Mutex;

use crate::world::{DAY, empty, rename};

#[derive(Default)]
struct Service {
    failure: Option<MailerError>,
    attempts: usize,
    sent: Vec<Email>,
}

#[derive(Clone, Default)]
struct Mock(Arc<Mutex<Service>>);

impl Mailer for Mock {
    async fn send(&self, email: &Email) -> Result<(), MailerError> {
        let mut service = self.0.lock();
        service.attempts += 1;
        service.failure.clone().map_or(Ok(()), Err).map(|()| service.sent.push(email.clone()))
    }
}

impl Mock {
    async fn start(&self, extend: fn(Kit) -> Kit) -> Result<Cluster> {
        let mock = self.clone();
        start(move || {
            let mock = mock.clone();
            linkstead::provider("game").with(extend(Kit::new().mailer(move |_| Ok(mock.clone()))))
        })
        .await
    }

    fn fail(&self, failure: Option<MailerError>) {
        self.0.lock().failure = failure;
    }

    /// Returns the emails that arrive within more than the longest backoff.
    async fn take(&self) -> Vec<Email> {
        // Sleep: virtual time.
        tokio::time::sleep(Duration::from_secs(70)).await;
        std::mem::take(&mut self.0.lock().sent)
    }
}

async fn start(game: impl Fn() -> Builder + Send + Sync + 'static) -> Result<Cluster> {
    Cluster::builder(game).set("linkd.auth", "module").start().await
}

async fn register(cluster: &Cluster, email: &str) -> Result<Player> {
    let credential = Credential::new("register").with_name(email).with_secret("long enough");
    Ok(cluster.player_with(Options::credential(&cluster.addrs(), credential).without_reconnect()).await?)
}

async fn request_code(player: &Player) -> Result<(), linkstead::client::Error> {
    player.request(PasswordRequests::SEND_VERIFICATION, empty()).await
}

fn down() -> Option<MailerError> {
    Some(MailerError::Unavailable("down".to_owned()))
}

#[simulated]
async fn only_the_last_code_outlasts_an_outage_and_a_crash() -> Result {
    let mock = Mock::default();
    let mut cluster = mock.start(|kit| kit).await?;
    let ann = register(&cluster, "ann@example.com").await?;
    mock.fail(down());
    request_code(&ann).await?;
    request_code(&ann).await?;
    eventually("the mailer was called", async || Ok(mock.0.lock().attempts > 0)).await?;

    cluster.kill_provider(0).await?;
    mock.fail(None);
    cluster.restart_provider(0).await?;
    let sent = mock.take().await;
    assert_eq!(sent.len(), 1);
    assert!(sent[0].to == "ann@example.com" && sent[0].body.contains(&sent[0].code));

    let ann = register(&cluster, "ann@example.com").await?;
    Ok(ann
        .request(PasswordRequests::VERIFY_EMAIL, VerificationCode::default().with_code(&sent[0].code))
        .await?)
}

#[simulated]
async fn refused_or_expired_email_is_dropped() -> Result {
    let mock = Mock::default();
    let cluster = mock.start(|kit| kit).await?;
    let ann = register(&cluster, "ann@example.com").await?;

    mock.fail(Some(MailerError::Refused("no such user".to_owned())));
    request_code(&ann).await?;
    mock.take().await;
    assert_eq!(mock.0.lock().attempts, 1);

    mock.fail(down());
    request_code(&ann).await?;
    cluster.advance(DAY).await?;
    mock.fail(None);
    assert!(mock.take().await.is_empty());
    Ok(())
}

#[simulated]
async fn placeholder_in_a_name_stays_text() -> Result {
    let mock = Mock::default();
    let own = |kit: Kit| {
        kit.email_text(CodePurpose::ChangeEmail, EmailText::new("Hi {name}", "{code} for {minutes}").unwrap())
    };
    let cluster = mock.start(own).await?;
    let ann = register(&cluster, "ann@example.com").await?;
    rename(&ann, "{code}").await?;

    let change = ChangeEmail::default().with_email("new@example.com").with_password("long enough");
    ann.request(PasswordRequests::CHANGE_EMAIL, change).await?;
    let Email { to, subject, body, code, .. } = mock.take().await.remove(0);
    assert_eq!([to, subject, body], ["new@example.com", "Hi {code}", &format!("{code} for 15")]);
    Ok(())
}

#[simulated]
async fn hook_takes_precedence_over_the_mailer() -> Result {
    struct Own;
    impl Hooks for Own {
        fn deliver_code(&self, _: &mut DbTx, _: &EmailCode) -> linkstead::Result<()> {
            Ok(())
        }
    }

    let mock = Mock::default();
    let cluster = mock.start(|kit| kit.hooks(|_| Ok(Own))).await?;
    request_code(&register(&cluster, "ann@example.com").await?).await?;
    assert!(mock.take().await.is_empty());
    Ok(())
}

#[simulated]
async fn test_cluster_issues_a_code_without_a_mailer() -> Result {
    let cluster = start(|| linkstead::provider("game").with(Kit::new().passwords())).await?;
    Ok(request_code(&register(&cluster, "ann@example.com").await?).await?)
}
