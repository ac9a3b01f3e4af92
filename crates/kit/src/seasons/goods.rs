//! Checks the fees and rewards of the declared seasons at a provider's start. Stored seasons are not checked.

use linkstead::prelude::*;

use super::Seasons;
use crate::common::error::misconfigured;
use crate::economy::{AssetKind, Payer};
use crate::mail::Mail;
use crate::messages::{Attachment, Goods};

/// A module of its own, since a start hook makes the start wait for records.
pub(crate) struct SeasonGoods {
    seasons: Seasons,
    mail: Mail,
}

#[module(id = 11272, name = "SeasonGoods", movable)]
impl SeasonGoods {
    #[on_start]
    async fn check(&self, _cx: &Cx) -> Result<()> {
        let db = &self.seasons.closer.store.common.db;
        for (board, rules) in self.seasons.rules.iter() {
            for goods in rules.fee() {
                db.transact(|tx| self.check_fee(tx, board, goods)).await?;
            }
            for attachment in rules.attachments() {
                db.transact(|tx| self.check_reward(tx, board, attachment)).await?;
            }
        }
        Ok(())
    }
}

impl SeasonGoods {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { seasons: Seasons::open(setup)?, mail: Mail::open(setup)? })
    }

    fn check_fee(&self, tx: &mut DbTx, board: &str, goods: &Goods) -> Result<()> {
        let Some(ledger) = &self.seasons.ledger else { return Ok(()) };
        if self.is_deleted(tx, board, &goods.asset)? {
            return Ok(());
        }
        if ledger.kind_of(tx, &goods.asset)? != Some(AssetKind::Countable) {
            return Err(invalid(board, &goods.asset, "a fee needs a countable asset of the catalog"));
        }
        explain(ledger.check_new(tx, &goods.asset, goods.amount), board, &goods.asset)
    }

    fn check_reward(&self, tx: &mut DbTx, board: &str, attachment: &Attachment) -> Result<()> {
        // A letter trims its kinds.
        let attachment = attachment.clone().with_kind(attachment.kind.trim());
        match self.mail.check_attachment(tx, &attachment) {
            Err(Error::Game { .. }) if self.is_deleted(tx, board, &attachment.kind)? => Ok(()),
            Err(error @ Error::Game { .. }) if self.depends_on_tables(tx, &attachment)? => {
                tracing::warn!(board, %error, "failed to validate a season's reward; correct it or the data tables");
                Ok(())
            }
            checked => explain(checked, board, &attachment.kind),
        }
    }

    /// A publication can make energy or a draw invalid, and must not prevent a restart.
    fn depends_on_tables(&self, tx: &mut DbTx, attachment: &Attachment) -> Result<bool> {
        let Some(payer) = self.seasons.closer.store.common.service::<dyn Payer>()? else { return Ok(false) };
        Ok(payer.is_reward(tx, &Goods::new(&attachment.kind, attachment.amount))?.is_some())
    }

    /// Returns whether the catalog has lost an asset or changed its kind since it was accepted. Published data must not
    /// prevent a restart, so that is only logged.
    fn is_deleted(&self, tx: &mut DbTx, board: &str, asset: &String) -> Result<bool> {
        let Some(ledger) = &self.seasons.ledger else { return Ok(false) };
        if !ledger.has_accepted(tx, asset)? {
            return Ok(false);
        }
        match ledger.check_new(tx, asset, 1) {
            Err(error @ Error::Game { .. }) => {
                tracing::warn!(board, %error, "failed to validate a season's goods; restore the asset in the catalog");
                Ok(true)
            }
            checked => checked.map(|()| false),
        }
    }
}

fn explain(checked: Result<()>, board: &str, kind: &str) -> Result<()> {
    checked.map_err(|error| match error {
        Error::Game { text, .. } => invalid(board, kind, &text),
        other => other,
    })
}

fn invalid(board: &str, kind: &str, why: &str) -> Error {
    misconfigured("kit", format!("the seasons of {board:?} cannot use {kind:?}: {why}"))
}
