//! The attachments that the economy grants: assets, and rewards of other kinds.

use linkstead::prelude::*;

use crate::economy::{Entry, Holder, Ledger};
use crate::messages::{Attachment, Goods};

impl Ledger {
    /// Returns `false` if the attachment is for the game's hooks. Fails for a wrong amount of an asset.
    pub(super) fn accepts_attachment(&self, tx: &mut DbTx, attachment: &Attachment) -> Result<bool> {
        let Attachment { kind, amount, .. } = attachment;
        match self.kind_of(tx, kind)? {
            Some(_) => self.check_new(tx, kind, *amount).map(|()| true),
            None => Ok(self.payer_of(tx, &Goods::new(kind, *amount))?.is_some()),
        }
    }

    /// Returns `None` if the attachment is for the game's hooks, and an empty list for a wrong amount of an asset.
    pub(super) fn grant_attachment(
        &self,
        tx: &mut DbTx,
        player: &Account,
        letter: u64,
        attachment: &Attachment,
    ) -> Result<Option<Vec<Attachment>>> {
        let goods = Goods::new(&attachment.kind, attachment.amount).with_data(&attachment.data);
        let mut granted = vec![attachment.clone()];
        if self.kind_of(tx, &goods.asset)?.is_none() {
            let Some(payer) = self.payer_of(tx, &goods)? else { return Ok(None) };
            let drawn = payer.give(tx, player, &goods)?.into_iter().filter(|it| it.asset != goods.asset);
            granted.extend(drawn.map(Attachment::from));
            return Ok(Some(granted));
        }

        match self.check_new(tx, &goods.asset, goods.amount) {
            Err(Error::Game { .. }) => return Ok(Some(Vec::new())),
            checked => checked?,
        }
        let entry =
            Entry::new("mail", letter).transfer(&Holder::source("mail"), &Holder::player(player), [goods]);
        self.post(tx, &entry).map(|_| Some(granted))
    }
}

impl From<Goods> for Attachment {
    fn from(Goods { asset, amount, data, .. }: Goods) -> Self {
        Self { kind: asset, amount, data }
    }
}
