//! Mail with attachments, from the game or an operator to one player, a list or everyone. Players send none.

mod attachments;
#[cfg(feature = "economy")]
mod goods;
mod inbox;
mod part;
mod records;
mod requests;
mod support;

use std::sync::Arc;
use std::time::Duration;

use linkstead::players::Audience;
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};
use linkstead::transactions::AutoKey;

use self::records::{Broadcasts, Content, EVERYONE, Entry, Mailbox};
pub use self::requests::MailRequests;
use crate::common::error::ensure;
use crate::common::{Common, after_ms, now_ms, text};
pub use crate::hooks::types::MailError;
use crate::messages::{Attachment, MailArrived};
use crate::profiles::Profiles;

/// A letter to send: `Draft::new("Welcome").attach("coins", 100)`.
#[derive(Debug, Clone)]
#[must_use]
pub struct Draft {
    content: Content,
    life: Option<Duration>,
}

impl Draft {
    /// Creates a letter that has only a subject.
    pub fn new(subject: impl Into<String>) -> Self {
        Self { content: Content { subject: subject.into(), ..Content::default() }, life: None }
    }

    /// Sets the sender's name, such as "Support".
    pub fn sender(mut self, sender: impl Into<String>) -> Self {
        self.content.sender = sender.into();
        self
    }

    /// Sets the text.
    pub fn body(mut self, body: impl Into<String>) -> Self {
        self.content.body = body.into();
        self
    }

    /// Adds an amount of goods, for [`Hooks::grant`](crate::Hooks::grant).
    pub fn attach(self, kind: &str, amount: u64) -> Self {
        self.attachment(Attachment::default().with_kind(kind).with_amount(amount))
    }

    /// Adds an attachment, which may have custom data.
    pub fn attachment(mut self, attachment: Attachment) -> Self {
        self.content.attachments.push(attachment);
        self
    }

    /// Replaces the setting `mail.life`. Unclaimed attachments expire with the letter.
    pub fn expires_after(mut self, life: Duration) -> Self {
        self.life = Some(life);
        self
    }
}

/// The recipients of a letter to everyone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Everyone {
    /// The accounts that have a profile now.
    Existing,
    /// Also the accounts that are created before the letter expires.
    IncludingLater,
}

/// Sends, reads and claims mail. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::mail::{Draft, Mail};
///
/// fn reward(mail: &Mail, tx: &mut DbTx, winners: &[Account]) -> Result<u64> {
///     mail.send(tx, winners, &Draft::new("The dragon is dead").attach("coins", 100))
/// }
/// ```
#[derive(Clone)]
pub struct Mail {
    common: Arc<Common>,
    profiles: Profiles,
    contents: Table<u64, Content>,
    mailboxes: Table<Account, Mailbox>,
    broadcasts: Table<u8, Broadcasts>,
    ids: AutoKey,
    expiry: Timer<u64>,
    links: Links,
    #[cfg(feature = "push")]
    notifier: Option<crate::push::MailNotifier>,
    #[cfg(feature = "economy")]
    ledger: Option<crate::economy::Ledger>,
}

impl Mail {
    /// Returns the handle. Fails without [`Kit::mail`](crate::Kit::mail).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let contents = setup.table::<u64, Content>()?;
            let expire =
                move |tx: &mut Tx, fired: Fired<u64>| Ok(contents.remove(tx, &fired.message).map(drop)?);
            Ok(Self {
                common: Common::open_for(setup, "mail")?,
                profiles: Profiles::open(setup)?,
                contents: setup.table()?,
                mailboxes: setup.table()?,
                broadcasts: setup.table()?,
                ids: setup.auto_key("kit_letter")?,
                expiry: setup.timer("kit_letter_expiry", expire)?,
                links: setup.links(),
                #[cfg(feature = "push")]
                notifier: Common::open_if(setup, "push", crate::push::MailNotifier::open)?,
                #[cfg(feature = "economy")]
                ledger: Common::open_if(setup, "economy", crate::economy::Ledger::open)?,
            })
        })
    }

    /// Sends a letter to all of these players, each once, and returns its id. A full inbox loses its oldest letter
    /// without unclaimed attachments.
    ///
    /// # Errors
    ///
    /// `NO_SUCH_PLAYER` and `INBOX_FULL` name the recipient. An attachment that no player could receive is refused.
    pub fn send(&self, tx: &mut DbTx, recipients: &[Account], draft: &Draft) -> Result<u64> {
        self.check_goods(tx, draft)?;
        self.send_unchecked(tx, recipients, draft)
    }

    /// Sends a letter whose goods were accepted earlier, and may have been deleted since.
    pub(crate) fn send_unchecked(&self, tx: &mut DbTx, recipients: &[Account], draft: &Draft) -> Result<u64> {
        let mut recipients = recipients.to_vec();
        recipients.sort();
        recipients.dedup();
        let counts = 1..=self.common.settings.mail.recipients_max;
        ensure(counts.contains(&recipients.len()), MailError::InvalidRecipientCount)?;

        // No `?` in between, so that the cache misses are fetched together.
        let fetched =
            self.profiles.table.prefetch(tx, &recipients).and(self.mailboxes.prefetch_mut(tx, &recipients));
        let entry = Entry { is_private: recipients.len() == 1, ..self.store(tx, draft)? };
        fetched?;

        let mut dropped = Vec::new();
        for recipient in &recipients {
            self.profiles.require(tx, recipient)?;
            let letters = &mut self.mailboxes.get_or_default(tx, recipient)?.letters;
            letters.retain(|old| entry.sent_ms < old.expires_ms);
            if letters.len() >= self.common.settings.mail.inbox_max {
                let oldest = letters.iter().position(|old| !old.is_claimable());
                let oldest = oldest.ok_or_else(|| Error::detailed(&MailError::InboxFull, recipient))?;
                dropped.push(letters.remove(oldest));
            }
            letters.push(entry);
        }
        self.remove_private(tx, &dropped)?;
        self.common.presence.push_all(tx, &recipients, &MailArrived { id: entry.id })?;
        #[cfg(feature = "push")]
        if let Some(notifier) = self.notifier.as_ref().filter(|_| self.common.settings.push.mail) {
            notifier.notify(tx, &recipients, entry.id, &draft.content.subject)?;
        }
        Ok(entry.id)
    }

    /// Sends a letter to everyone, and returns its id. It writes no player's records.
    pub fn send_to_everyone(&self, tx: &mut DbTx, everyone: Everyone, draft: &Draft) -> Result<u64> {
        self.check_goods(tx, draft)?;
        let entry = Entry { excludes_later: everyone == Everyone::Existing, ..self.store(tx, draft)? };
        let letters = &mut self.broadcasts.get_or_default(tx, &EVERYONE)?.letters;
        letters.retain(|old| entry.sent_ms < old.expires_ms);
        ensure(letters.len() < self.common.settings.mail.broadcasts_max, MailError::TooManyBroadcasts)?;
        letters.push(entry);
        self.links.broadcast_at_commit(tx, Audience::Everybody, &MailArrived { id: entry.id });
        Ok(entry.id)
    }

    /// Removes a letter to everyone from all inboxes. Attachments that players have claimed stay granted.
    pub fn recall(&self, tx: &mut DbTx, letter: u64) -> Result<()> {
        let letters = &mut self.broadcasts.get_or_default(tx, &EVERYONE)?.letters;
        letters.remove(letters.iter().position(|entry| entry.id == letter).ok_or(MailError::NoSuchLetter)?);
        self.contents.remove(tx, &letter)?;
        Ok(())
    }

    fn store(&self, tx: &mut DbTx, draft: &Draft) -> Result<Entry> {
        let limits = &self.common.settings.mail;
        let life = draft.life.unwrap_or(limits.life.0);
        ensure(!life.is_zero() && life <= limits.life_max.0, MailError::InvalidExpiry)?;
        let content = self.content(draft)?;
        let has_attachments = !content.attachments.is_empty();
        let id = self.ids.next(tx)?;
        self.contents.put_new(tx, &id, content)?;
        self.expiry.schedule(tx, life, id)?;
        Ok(Entry {
            id,
            sent_ms: now_ms(tx),
            expires_ms: after_ms(tx, life),
            has_attachments,
            ..Entry::default()
        })
    }

    /// Fails if the texts or attachments exceed the limits.
    pub(crate) fn check(&self, draft: &Draft) -> Result<()> {
        self.content(draft).map(drop)
    }

    fn content(&self, draft: &Draft) -> Result<Content> {
        let limits = &self.common.settings.mail;
        let mut attachments = draft.content.attachments.clone();
        ensure(attachments.len() <= limits.attachments_max, MailError::TooManyAttachments)?;
        for attachment in &mut attachments {
            attachment.kind = text::prose(&attachment.kind, &(1..=limits.subject_max))?;
            self.common.check_data(&attachment.data)?;
        }
        Ok(Content {
            sender: text::prose(&draft.content.sender, &(0..=limits.subject_max))?,
            subject: text::prose(&draft.content.subject, &(1..=limits.subject_max))?,
            body: text::prose(&draft.content.body, &(0..=limits.body_max))?,
            attachments,
        })
    }

    /// Removes the letters that no other inbox lists.
    fn remove_private(&self, tx: &mut DbTx, entries: &[Entry]) -> Result<()> {
        let ids: Vec<_> = entries.iter().filter(|entry| entry.is_private).map(|entry| entry.id).collect();
        self.contents.prefetch_mut(tx, &ids)?;
        Ok(ids.iter().try_for_each(|id| self.contents.remove(tx, id).map(drop))?)
    }
}
