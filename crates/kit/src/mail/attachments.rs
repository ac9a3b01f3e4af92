//! Checks and grants attachments, through the ledger or the game's hooks.

use linkstead::prelude::*;

use super::records::{Entry, positions};
use super::{Draft, Mail, MailError};
use crate::common::error::ensure;
use crate::messages::Attachment;

/// The outcome for the attachments that a player has not received before.
#[derive(Default)]
pub(super) struct Grants {
    pub granted: Vec<Attachment>,
    /// The value for [`Entry::withheld`].
    pub withheld: u32,
}

impl Mail {
    /// Fails unless a claim could grant every attachment.
    pub(super) fn check_goods(&self, tx: &mut DbTx, draft: &Draft) -> Result<()> {
        self.content(draft)?.attachments.iter().try_for_each(|it| self.check_attachment(tx, it))
    }

    pub(crate) fn check_attachment(&self, tx: &mut DbTx, attachment: &Attachment) -> Result<()> {
        #[cfg(feature = "economy")]
        if let Some(ledger) = &self.ledger
            && ledger.accepts_attachment(tx, attachment)?
        {
            return Ok(());
        }
        let can_grant = self.common.hooks()?.can_grant(tx, attachment)?;
        let details = format_args!(
            "{}:{} is no asset or valid reward, and the hook `can_grant` does not accept it",
            attachment.kind, attachment.amount
        );
        ensure(can_grant, Error::detailed(&MailError::UnknownAttachment, details))
    }

    /// Grants the open attachments of a letter, except those that the game cannot grant to any player.
    pub(super) fn grant_open(&self, tx: &mut DbTx, player: &Account, entry: &Entry) -> Result<Grants> {
        let content = self.contents.get(tx, &entry.id)?.ok_or(MailError::NoSuchLetter)?;
        let mut grants = Grants::default();
        tx.each(positions(&content.attachments, entry.open()), |tx, (bit, attachment)| -> Result<()> {
            let granted = self.grant(tx, player, entry.id, attachment)?;
            grants.withheld |= if granted.is_empty() { bit } else { 0 };
            grants.granted.extend(granted);
            Ok(())
        })?;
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

    /// Returns the attachment and the goods that follow from it, or nothing if the game cannot grant this kind or amount.
    fn grant(
        &self,
        tx: &mut DbTx,
        player: &Account,
        letter: u64,
        attachment: &Attachment,
    ) -> Result<Vec<Attachment>> {
        #[cfg(feature = "economy")]
        if let Some(ledger) = &self.ledger
            && let Some(granted) = ledger.grant_attachment(tx, player, letter, attachment)?
        {
            return Ok(granted);
        }
        match tx.nested(|tx| self.common.hooks()?.grant(tx, player, attachment)) {
            Err(error) if error.is(MailError::UnknownAttachment) => Ok(Vec::new()),
            result => result.map(|()| vec![attachment.clone()]),
        }
    }
}
