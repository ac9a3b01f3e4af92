//! Checks and grants attachments, through the ledger or the game's hooks.

use linkstead::prelude::*;

use super::records::{Entry, positions};
use super::{Draft, Mail, MailError};
use crate::common::error::ensure;
#[cfg(feature = "economy")]
use crate::economy::{self, Holder, Ledger};
use crate::messages::Attachment;

/// The outcome for the attachments that a player has not received before.
#[derive(Default)]
pub(super) struct Grants {
    pub granted: Vec<Attachment>,
    /// The value for [`Entry::withheld`].
    pub withheld: u32,
}

impl Mail {
    /// With [`Kit::check_goods`](crate::Kit::check_goods), fails unless a claim could grant every attachment.
    pub(super) fn check_goods(&self, tx: &mut DbTx, draft: &Draft) -> Result<()> {
        if !self.common.checks_goods() {
            return Ok(());
        }
        self.content(draft)?.attachments.iter().try_for_each(|it| self.check_attachment(tx, it))
    }

    pub(crate) fn check_attachment(&self, tx: &mut DbTx, attachment: &Attachment) -> Result<()> {
        #[cfg(feature = "economy")]
        if let Some(ledger) = self.ledger_of(tx, attachment)? {
            return ledger.check_new(tx, &attachment.kind, attachment.amount);
        }
        let can_grant = self.common.hooks()?.can_grant(tx, attachment)?;
        ensure(can_grant, Error::detailed(&MailError::UnknownAttachment, &attachment.kind))
    }

    /// Grants the open attachments of a letter, except those that the game cannot grant to any player.
    pub(super) fn grant_open(&self, tx: &mut DbTx, player: &Account, entry: &Entry) -> Result<Grants> {
        let content = self.contents.get(tx, &entry.id)?.ok_or(MailError::NoSuchLetter)?;
        let mut grants = Grants::default();
        for (bit, attachment) in positions(&content.attachments, entry.open()) {
            if self.grant(tx, player, entry.id, attachment)? {
                grants.granted.push(attachment.clone());
            } else {
                grants.withheld |= bit;
            }
        }
        Ok(grants)
    }

    /// Returns whether removing the letter would lose goods. Only an attempt shows which kinds the hook `grant` handles.
    pub(super) fn has_grantable(&self, tx: &mut DbTx, player: &Account, entry: &Entry) -> Result<bool> {
        if !entry.has_attachments || entry.open() == 0 {
            return Ok(false);
        }
        let savepoint = tx.savepoint();
        let attempt = self.grant_open(tx, player, entry);
        tx.rollback(savepoint);
        match attempt {
            // The obstacle may pass, such as a full inventory.
            Err(Error::Game { .. }) => Ok(true),
            attempt => Ok(!attempt?.granted.is_empty()),
        }
    }

    /// Returns `false` if the game cannot grant this kind or amount.
    fn grant(&self, tx: &mut DbTx, player: &Account, letter: u64, attachment: &Attachment) -> Result<bool> {
        #[cfg(feature = "economy")]
        if let Some(ledger) = self.ledger_of(tx, attachment)? {
            let Attachment { kind, amount, data } = attachment;
            match ledger.check_new(tx, kind, *amount) {
                Err(Error::Game { .. }) => return Ok(false),
                checked => checked?,
            }
            let goods = crate::messages::Goods::new(kind, *amount).with_data(data);
            let entry = economy::Entry::new("mail", letter);
            ledger.post(tx, &entry.transfer(&Holder::source("mail"), &Holder::player(player), [goods]))?;
            return Ok(true);
        }
        match tx.nested(|tx| self.common.hooks()?.grant(tx, player, attachment)) {
            Err(error) if error.is(MailError::UnknownAttachment) => Ok(false),
            result => result.map(|()| true),
        }
    }

    /// Returns the ledger if the attachment is one of its assets.
    #[cfg(feature = "economy")]
    fn ledger_of(&self, tx: &mut DbTx, attachment: &Attachment) -> Result<Option<&Ledger>> {
        let Some(ledger) = &self.ledger else { return Ok(None) };
        Ok(ledger.kind_of(tx, &attachment.kind)?.map(|_| ledger))
    }
}
