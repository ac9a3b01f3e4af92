//! The table `[email]`. A build without the feature `email` refuses it.

// Without the feature, only the schema has the keys of the server.
#![cfg_attr(not(feature = "email"), allow(dead_code))]

#[cfg(feature = "email")]
mod captured;
#[cfg(feature = "email")]
mod smtp;
#[cfg(feature = "email")]
mod stream;

use std::path::{Path, PathBuf};

use linkstead::embedding::BadSetting;
use linkstead_kit::Kit;
use linkstead_kit::accounts::{CodePurpose, EmailText};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::file::Mistakes;
use crate::secret::Secret;

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct EmailToml {
    /// The SMTP server with its port, such as "smtp.example.com:587".
    server: String,
    /// The encryption. Unless it is set, `tls` at port 465, and otherwise `starttls`.
    security: Option<Security>,
    /// The certificates to trust in place of the system's, in PEM.
    ca_file: Option<PathBuf>,
    /// The user name at the server. It needs `password`.
    user: Option<String>,
    /// The password or API key of `user`.
    password: Option<Secret>,
    /// The sender, such as "My Game <noreply@example.com>".
    from: String,
    /// The email that verifies an address.
    verify: Option<Text>,
    /// The email that resets a password.
    reset: Option<Text>,
    /// The email that confirms a new address.
    change: Option<Text>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Security {
    /// TLS from the first byte.
    Tls,
    /// TLS after the command STARTTLS. A server without it gets no email.
    Starttls,
    /// No encryption, for a server on loopback.
    None,
}

/// `{code}` stands for the code, `{minutes}` for the time that it is valid, and `{name}` for the player's name.
#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Text {
    /// One line of up to 200 characters.
    subject: String,
    /// Plain text of up to 10,000 characters. It needs `{code}`.
    body: String,
}

impl EmailToml {
    pub fn check(&self, mistakes: &mut Mistakes<'_>) {
        for (key, _, text) in self.texts() {
            mistakes.add(&format!("email.{key}"), text.map(drop));
        }
    }

    pub fn add_to(&self, directory: &Path, kit: Kit) -> Kit {
        let texts = self.texts().filter_map(|(_, purpose, text)| Some((purpose, text.ok()?)));
        self.add_mailer(directory, texts.fold(kit, |kit, (purpose, text)| kit.email_text(purpose, text)))
    }

    /// Returns each text of the file, after its key.
    fn texts(&self) -> impl Iterator<Item = (&str, CodePurpose, Result<EmailText, String>)> {
        let all = [
            ("verify", CodePurpose::VerifyEmail, &self.verify),
            ("reset", CodePurpose::ResetPassword, &self.reset),
            ("change", CodePurpose::ChangeEmail, &self.change),
        ];
        all.into_iter().filter_map(|(key, purpose, text)| {
            text.as_ref().map(|text| (key, purpose, EmailText::new(&text.subject, &text.body)))
        })
    }
}

#[cfg(feature = "email")]
impl EmailToml {
    pub fn check_service(&self, directory: &Path) -> Result<(), BadSetting> {
        smtp::Smtp::open(self, directory).map(drop)
    }

    fn add_mailer(&self, directory: &Path, kit: Kit) -> Kit {
        let toml = self.clone();
        let directory = directory.to_owned();
        kit.mailer(move |setup| match setup.test_kit_port() {
            Some(port) => Ok(captured::Receiver::Test(port)),
            None => crate::secret::at_start("email", smtp::Smtp::open(&toml, &directory))
                .map(|smtp| captured::Receiver::Smtp(Box::new(smtp))),
        })
    }
}

#[cfg(not(feature = "email"))]
impl EmailToml {
    pub fn check_service(&self, _directory: &Path) -> Result<(), BadSetting> {
        Err(crate::secret::bad(
            "",
            "this program cannot send email; enable the feature `email` of linkstead-server",
        ))
    }

    fn add_mailer(&self, _directory: &Path, kit: Kit) -> Kit {
        kit
    }
}
