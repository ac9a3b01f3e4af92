//! Registers rewards.

use std::sync::Arc;

use linkstead::data::{Data, Schema};
use linkstead::prelude::*;

use super::data_check::RewardCheck;
use super::reward::AssetNames;
use super::{Payout, Rewards};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::rows::FromFiles;
use crate::common::services::{Services, handle};
use crate::economy::{Economy, Payer};
use crate::messages::{Goods, Offer};

impl Kit {
    /// Enables mail and [`Rewards`]. The shop then also mails the goods that do not fit into an inventory. It needs the
    /// [economy](Self::economy).
    pub fn rewards(self) -> Self {
        self.mail().part::<Rewards>()
    }

    /// Lets `data check`, which has no catalog, report the unknown assets in rewards and prices. Without it, only a
    /// publication does.
    pub fn asset_names(self, is_asset: fn(&Data, &str) -> bool) -> Self {
        self.step(move |builder| builder.extend_data(Schema::new().context(AssetNames(is_asset))))
    }

    /// Takes the catalog from the data tables, unless the game brings its own.
    pub(crate) fn rewards_with_economy(self) -> Self {
        self.rewards().last_step(|kit| if kit.has(Economy::NAME) { kit } else { kit.economy_from_tables() })
    }
}

handle!(Rewards, rewards of "rewards");

impl Part for Rewards {
    const NAME: &str = "rewards";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(RewardCheck::open);
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = |builder| builder.extend_data(Schema::new().context(FromFiles));
    const RATES: &[(&str, Rate)] = &[];
    const PLAYER_DATA: Option<Erasure<Self>> = None;
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn Payer>(it);
}

impl Payer for Rewards {
    fn sell(&self, tx: &mut DbTx, player: &Account, offer: &Offer) -> Result<Vec<Goods>> {
        let Offer { id, price, goods, .. } = offer;
        let paid = self.pay_out(tx, player, Payout { origin: "shop", reference: id, price, goods })?;
        Ok([paid.goods, paid.mailed].concat())
    }

    fn is_reward(&self, tx: &mut DbTx, goods: &Goods) -> Result<Option<bool>> {
        let Some(((kind, id), data)) = self.other_kind(tx, &goods.asset)?.zip(self.data.as_ref()) else {
            return Ok(None);
        };
        Ok(Some((kind.check)(&*data.current(tx)?, id, goods.amount).is_ok()))
    }

    fn give(&self, tx: &mut DbTx, player: &Account, goods: &Goods) -> Result<Vec<Goods>> {
        self.sell(tx, player, &Offer::default().with_goods(goods.clone()))
    }
}
