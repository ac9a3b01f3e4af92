//! Sends each email over an SMTP connection of its own. Retries and the time limit are the kit's job.

use std::path::Path;
use std::time::Duration;

use lettre::Address;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, Message};
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::AsyncSmtpConnection;
use lettre::transport::smtp::extension::ClientId;
use linkstead::embedding::BadSetting;
use linkstead_kit::accounts::{Email, Mailer, MailerError};

use super::EmailToml;
use super::stream::Dialer;
use crate::secret::bad;

const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
/// The start of an encoded word of RFC 2047, which a mail program decodes.
const ENCODED_WORD: &str = "=?";
/// Such a word has at most 75 characters, and one character of the text takes up to 12.
const WORD_CHARACTERS_MAX: usize = 4;

pub(super) struct Smtp {
    dialer: Dialer,
    from: Mailbox,
    credentials: Option<Credentials>,
}

impl Smtp {
    /// Reads the secret and the certificates. It makes no connection.
    pub fn open(toml: &EmailToml, directory: &Path) -> Result<Self, BadSetting> {
        let dialer = Dialer::open(toml, directory)?;
        let no_sender = |_| bad("from", "write one address, as in \"My Game <noreply@example.com>\"");
        let from = toml.from.parse().map_err(no_sender)?;

        let credentials = match (&toml.user, &toml.password) {
            (Some(user), Some(secret)) => {
                Some(Credentials::new(user.clone(), secret.read("password", directory)?))
            }
            (Some(_), None) => return Err(bad("user", "add `password`, or remove this key")),
            (None, Some(_)) => return Err(bad("password", "add `user`, or remove this key")),
            (None, None) => None,
        };
        Ok(Self { dialer, from, credentials })
    }

    fn compose(&self, email: &Email) -> Result<Message, String> {
        // Some servers decode such a word in an address, and would deliver the code to another one.
        let to = email.to.parse::<Address>().ok().filter(|_| !email.to.contains(ENCODED_WORD));
        let message = Message::builder()
            .from(self.from.clone())
            .to(to.ok_or("the address is not valid in SMTP")?.into())
            .message_id(Some(format!("<{:016x}@{}>", email.id, self.from.email.domain())))
            .raw_header(subject(&email.subject))
            .raw_header(HeaderValue::new(
                HeaderName::new_from_ascii_str("Auto-Submitted"),
                "auto-generated".into(),
            ))
            .header(ContentType::TEXT_PLAIN);
        message.body(email.body.clone()).map_err(|error| error.to_string())
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, String> {
        let name = ClientId::Domain(self.from.email.domain().to_owned());
        let stream = self.dialer.dial(&name).await?;
        let connection = AsyncSmtpConnection::connect_with_transport(stream, &name).await;
        let mut connection = connection.map_err(|error| error.to_string())?;

        if let Some(credentials) = &self.credentials {
            let login = connection.auth(&[Mechanism::Plain, Mechanism::Login], credentials).await;
            login
                .map_err(|error| format!("the login failed: {error}; check email.user and email.password"))?;
        }
        Ok(connection)
    }
}

impl Mailer for Smtp {
    async fn send(&self, email: &Email) -> Result<(), MailerError> {
        let message = self.compose(email).map_err(MailerError::Refused)?;
        let server = &self.dialer.server;
        let unavailable = |why| MailerError::Unavailable(format!("{server}: {why}"));
        let mut connection = self.connect().await.map_err(unavailable)?;

        match connection.send(message.envelope(), &message.formatted()).await {
            Ok(_) => {
                // The server has the email, so a failure from now on must not repeat it.
                let _ = tokio::time::timeout(QUIT_TIMEOUT, connection.quit()).await;
                Ok(())
            }
            Err(error) if error.is_permanent() || error.is_client() => {
                Err(MailerError::Refused(format!("{server}: {error}")))
            }
            Err(error) => Err(unavailable(error.to_string())),
        }
    }
}

/// `lettre` encodes control characters and those beyond ASCII, but would let a player's name pass as an encoded word.
fn subject(text: &str) -> HeaderValue {
    let name = HeaderName::new_from_ascii_str("Subject");
    if !text.contains(ENCODED_WORD) {
        return HeaderValue::new(name, text.to_owned());
    }

    let encode = |characters: &[char]| {
        let bytes: String =
            String::from_iter(characters).bytes().map(|byte| format!("={byte:02X}")).collect();
        format!("=?utf-8?q?{bytes}?=")
    };
    let words: Vec<_> = Vec::from_iter(text.chars()).chunks(WORD_CHARACTERS_MAX).map(encode).collect();
    HeaderValue::dangerous_new_pre_encoded(name, text.to_owned(), words.join("\r\n "))
}
