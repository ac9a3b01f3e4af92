//! The interface to an email service, and the texts of the emails. Retries are the kit's job.

use std::pin::Pin;
use std::sync::Arc;

use linkstead::prelude::*;

use super::CodePurpose;

const SUBJECT_CHARACTERS_MAX: usize = 200;
const BODY_CHARACTERS_MAX: usize = 10_000;
const PLACEHOLDERS: [&str; 3] = ["{code}", "{minutes}", "{name}"];

/// Passes emails to an email service. Add it with [`Kit::mailer`](crate::Kit::mailer).
///
/// ```
/// use linkstead_kit::accounts::{Email, Mailer, MailerError};
///
/// struct Print;
///
/// impl Mailer for Print {
///     async fn send(&self, email: &Email) -> Result<(), MailerError> {
///         println!("to {}: {}", email.to, email.body);
///         Ok(())
///     }
/// }
///
/// let kit = linkstead_kit::Kit::new().mailer(|_| Ok(Print));
/// ```
pub trait Mailer: Send + Sync + 'static {
    /// Sends one email. It is cancelled after 30 s, and may be repeated after that or a crash.
    fn send(&self, email: &Email) -> impl Future<Output = Result<(), MailerError>> + Send;
}

/// An email with a code, in plain text.
#[derive(Clone)]
#[non_exhaustive]
pub struct Email {
    /// A random number, which a repetition has too.
    pub id: u64,
    /// One address, without spaces, line breaks or separators. A player has typed it.
    pub to: String,
    /// One line. It may contain a player's name.
    pub subject: String,
    /// The text.
    pub body: String,
    /// The code that the body contains.
    pub code: String,
    /// The use of the code.
    pub purpose: CodePurpose,
}

/// Why a service has not taken an email. The kit logs the text, without the address and the code.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum MailerError {
    /// This email will never be accepted. The kit drops it.
    Refused(String),
    /// A later attempt may succeed. The kit retries for as long as the code is valid.
    Unavailable(String),
}

/// The text of one kind of email, for [`Kit::email_text`](crate::Kit::email_text).
///
/// `{code}` stands for the code, `{minutes}` for the time that it is still valid, and `{name}` for the player's name.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct EmailText {
    subject: String,
    body: String,
}

impl EmailText {
    /// Validates a text.
    ///
    /// # Errors
    ///
    /// The subject is not one line of 1 to 200 characters, the body lacks `{code}` or has more than 10,000 characters,
    /// or a placeholder is unknown.
    pub fn new(subject: &str, body: &str) -> Result<Self, String> {
        let has_length = (1..=SUBJECT_CHARACTERS_MAX).contains(&subject.trim().chars().count());
        if !has_length || subject.contains(char::is_control) {
            return Err(format!("the subject must be one line of 1 to {SUBJECT_CHARACTERS_MAX} characters"));
        }
        if !body.contains("{code}") || body.chars().count() > BODY_CHARACTERS_MAX {
            return Err(format!("the body needs {{code}}, and at most {BODY_CHARACTERS_MAX} characters"));
        }

        for text in [subject, body] {
            let mut rests = text.match_indices('{').map(|(at, _)| &text[at..]);
            if let Some(rest) = rests.find(|rest| !PLACEHOLDERS.iter().any(|it| rest.starts_with(it))) {
                let word = rest.split_inclusive('}').next().unwrap_or_default();
                return Err(format!("{word:.32} is no placeholder; use one of {}", PLACEHOLDERS.join(", ")));
            }
        }
        Ok(Self { subject: subject.trim().to_owned(), body: body.to_owned() })
    }

    /// No standard text has `{name}`, with which a player could send a message to a stranger's address.
    pub(super) fn standard(purpose: CodePurpose) -> Self {
        let action = match purpose {
            CodePurpose::VerifyEmail => "verify your email address",
            CodePurpose::ResetPassword => "reset your password",
            CodePurpose::ChangeEmail => "confirm your new email address",
        };
        let body = format!(
            "Enter this code in the game to {action}:\n\n{{code}}\n\n\
             It is valid for {{minutes}} min. If you have not requested it, ignore this email.\n"
        );
        Self { subject: format!("Your code to {action}"), body }
    }

    /// Returns the subject and the body. The name comes last, so that a placeholder in it stays text.
    pub(super) fn fill(&self, code: &str, minutes: u64, name: &str) -> (String, String) {
        let name = name.replace(char::is_control, " ");
        let fill = |text: &str| {
            text.replace("{code}", code).replace("{minutes}", &minutes.to_string()).replace("{name}", &name)
        };
        (fill(&self.subject), fill(&self.body))
    }
}

/// The argument of `Kit::mailer`.
pub(super) type MakeMailer = Box<dyn Fn(&Setup) -> Result<Arc<dyn DynMailer>> + Send + Sync>;

type Sending<'a> = Pin<Box<dyn Future<Output = Result<(), MailerError>> + Send + 'a>>;

pub(super) trait DynMailer: Send + Sync {
    fn send<'a>(&'a self, email: &'a Email) -> Sending<'a>;
}

impl<M: Mailer> DynMailer for M {
    fn send<'a>(&'a self, email: &'a Email) -> Sending<'a> {
        Box::pin(Mailer::send(self, email))
    }
}
