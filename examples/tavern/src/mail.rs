//! Mail from operators. It arrives as a whisper of the keeper, at once or at the guest's next login.

use linkstead::gm::{JsonSchema, schemars};
use linkstead::prelude::*;
use linkstead::serde::{Deserialize, Serialize};

use crate::KEEPER;
use crate::codes::Refusal;
use crate::messages::Whispered;

/// Maximum undelivered letters per guest.
const LETTERS_MAX: usize = 20;

/// The arguments of `mail.send`.
#[derive(Deserialize, JsonSchema)]
#[serde(crate = "linkstead::serde")]
pub(crate) struct Letter {
    /// The guest's account.
    pub account: String,
    /// One line of text.
    #[schemars(length(min = 1, max = 500))]
    pub text: String,
}

/// The result of `mail.send`.
#[derive(Serialize, JsonSchema)]
#[serde(crate = "linkstead::serde")]
pub(crate) struct Sent {
    /// False if the letter is stored until the guest's next login.
    pub delivered: bool,
}

/// A guest's undelivered letters, oldest first.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "mailbox", id = 7002, key = Account, durability = "sync")]
struct Mailbox {
    #[prost(string, repeated, tag = "1")]
    letters: Vec<String>,
}

/// The mailboxes of a tavern with cluster-wide sessions.
#[derive(Clone)]
pub(crate) struct Mail {
    db: Db,
    mailboxes: Table<Account, Mailbox>,
    presence: Presence,
    links: Links,
}

impl Mail {
    pub fn new(setup: &Setup) -> Result<Self> {
        Ok(Self {
            db: setup.db()?,
            mailboxes: setup.table()?,
            presence: setup.presence(),
            links: setup.links(),
        })
    }

    pub async fn send(&self, to: &Account, text: &str) -> Result<Sent> {
        // A session outlives a restart for some seconds, so only a gateway can confirm its connection.
        let sessions = self.db.run(|tx| self.presence.sessions(tx, to)).await?;
        let links: Vec<_> = sessions.into_iter().filter_map(|session| session.link).collect();
        let checked = self.links.check(&links).await;
        let is_confirmed = checked.gone.len() + checked.unknown.len() < links.len();

        let send = |tx: &mut DbTx| {
            let delivered = is_confirmed && self.presence.is_online(tx, to)?;
            if delivered {
                self.presence.push_reliable(tx, to, &whisper(text))?;
            } else {
                let letters = &mut self.mailboxes.get_or_default(tx, to)?.letters;
                if letters.len() >= LETTERS_MAX {
                    return Err(Refusal::MailboxFull.into());
                }
                letters.push(text.to_owned());
            }
            Ok(Sent { delivered })
        };
        self.db.run(send).await
    }

    /// Delivers a guest's stored letters. After an error they stay for the next login.
    pub async fn deliver(self, to: Account) -> Result<()> {
        let deliver = |tx: &mut DbTx| {
            let Some(mailbox) = self.mailboxes.get(tx, &to)? else { return Ok(()) };
            if self.presence.is_online(tx, &to)? {
                for text in &mailbox.letters {
                    self.presence.push_reliable(tx, &to, &whisper(text))?;
                }
                self.mailboxes.remove(tx, &to)?;
            }
            Ok(())
        };
        self.db.run(deliver).await
    }
}

pub(crate) fn whisper(text: &str) -> Whispered {
    Whispered { from: KEEPER.to_owned(), text: text.to_owned() }
}

impl std::fmt::Debug for Mail {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Mail").finish_non_exhaustive()
    }
}
