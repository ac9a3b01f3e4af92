//! The mailer under the test kit. It passes each email to the test in place of the SMTP server.

use std::time::Duration;

use linkstead::crates::net::Network;
use linkstead::crates::node::fetch::Url;
use linkstead::routes::http::Request;
use linkstead_kit::accounts::{Email, Mailer, MailerError};

use super::smtp::Smtp;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The receiver of a provider's emails.
pub(super) enum Receiver {
    Smtp(Box<Smtp>),
    /// The port of the test on loopback.
    Test(u16),
}

impl Mailer for Receiver {
    async fn send(&self, email: &Email) -> Result<(), MailerError> {
        match self {
            Self::Smtp(smtp) => smtp.send(email).await,
            Self::Test(port) => send_to_test(*port, email).await.map_err(MailerError::Unavailable),
        }
    }
}

async fn send_to_test(port: u16, email: &Email) -> Result<(), String> {
    let Email { to, subject, body, code, .. } = email;
    let body = serde_json::json!({ "to": to, "subject": subject, "body": body, "code": code });
    let request = Request::post("/email").body(body.to_string()).map_err(|error| error.to_string())?;

    let test = Url::new(&format!("http://127.0.0.1:{port}"), None).map_err(|error| error.to_string())?;
    test.request(&Network::tcp(), request, TIMEOUT, |_| true).await.map(drop)
}
