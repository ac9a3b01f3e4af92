//! Sends and lists mail for operators. Only a player's claim grants attachments.

use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Draft, Everyone, Mail};
use crate::common::{Common, account};
use crate::messages::Attachment;
use crate::support::paging;

pub(super) struct MailSupport {
    common: Arc<Common>,
    mail: Mail,
}

#[derive(Deserialize, JsonSchema)]
struct Letter {
    /// A name to display, such as "Support".
    #[serde(default)]
    sender: String,
    subject: String,
    #[serde(default)]
    body: String,
    #[serde(default)]
    attachments: Vec<Goods>,
    /// The time until it expires; by default, `game.kit.mail.life`.
    seconds: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
struct Goods {
    /// An asset such as "coins", a reward such as "energy/stamina", or a name that the game's `grant` hook accepts.
    kind: String,
    #[schemars(range(min = 1))]
    amount: u64,
    /// Further details in a format of the game.
    #[serde(default)]
    data: String,
}

#[derive(Deserialize, JsonSchema)]
struct ToPlayers {
    letter: Letter,
    // It follows `letter`, also by name, since the audit log keeps only the beginning of long arguments.
    /// The recipients' account IDs.
    to_accounts: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
struct ToEveryone {
    letter: Letter,
    /// Also send it to the accounts that are created before it expires.
    #[serde(default)]
    include_later: bool,
}

#[derive(Deserialize, JsonSchema)]
struct List {
    /// The account ID of an inbox. Without it, the letters to everyone are listed.
    account: Option<String>,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct LetterId {
    id: u64,
    /// The account ID of an inbox. Without it, the letter must be one to everyone.
    account: Option<String>,
}

impl MailSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { common: Common::open(setup)?, mail: Mail::open(setup)? })
    }
}

#[module(id = 11294, name = "MailSupport", movable)]
impl MailSupport {
    /// Lists a player's letters, or those to everyone, newest first.
    #[gm_function(id = "support.mail.list", risk = "read")]
    async fn list(&self, tx: &mut Tx, list: List) -> Result<Value> {
        let page = paging(&self.common, &list.page_token);
        Ok(json!(match &list.account {
            Some(id) => self.mail.inbox(tx, &account(id)?, &page)?,
            None => self.mail.letters_to_everyone(tx, &page)?,
        }))
    }

    /// Sends a letter to all of these players or, after an error, to none.
    #[gm_function(id = "support.mail.send", risk = "write")]
    async fn send(&self, tx: &mut Tx, to: ToPlayers) -> Result<Value> {
        let recipients = to.to_accounts.iter().map(|id| account(id)).collect::<Result<Vec<_>>>()?;
        Ok(json!({ "id": self.mail.send(tx, &recipients, &to.letter.draft())? }))
    }

    /// Sends a letter to every player.
    #[gm_function(id = "support.mail.send_all", risk = "write")]
    async fn send_all(&self, tx: &mut Tx, to: ToEveryone) -> Result<Value> {
        let everyone = if to.include_later { Everyone::IncludingLater } else { Everyone::Existing };
        Ok(json!({ "id": self.mail.send_to_everyone(tx, everyone, &to.letter.draft())? }))
    }

    /// Removes a letter from one inbox or from all. Claimed attachments stay granted.
    #[gm_function(id = "support.mail.recall", risk = "write")]
    async fn recall(&self, tx: &mut Tx, letter: LetterId) -> Result<()> {
        match &letter.account {
            Some(id) => self.mail.recall_from(tx, &account(id)?, letter.id),
            None => self.mail.recall(tx, letter.id),
        }
    }
}

impl Letter {
    fn draft(self) -> Draft {
        let mut draft = Draft::new(self.subject).sender(self.sender).body(self.body);
        for Goods { kind, amount, data } in self.attachments {
            draft = draft.attachment(Attachment { kind, amount, data });
        }
        match self.seconds {
            Some(seconds) => draft.expires_after(Duration::from_secs(seconds)),
            None => draft,
        }
    }
}
