//! Compares the rewards and prices in the kit's tables with the game's catalog, which a table's rules cannot read.

use linkstead::data::Data;
use linkstead::prelude::*;

use super::Rewards;
use super::kinds::{self, Allowed};
use crate::common::error::misconfigured;
use crate::economy::AssetKind;
use crate::mail::Draft;
use crate::messages::Goods;

/// A cell that names assets.
pub(crate) struct GoodsCell<'a> {
    pub table: &'static str,
    pub row: &'a str,
    pub goods: &'a [Goods],
    /// The copies of each unique item with which every payment stays within its limit; 0 in a price.
    pub copies_max: u64,
    pub allowed: Allowed,
}

impl<'a> GoodsCell<'a> {
    pub fn price(table: &'static str, row: &'a str, goods: &'a [Goods]) -> Self {
        Self { table, row, goods, copies_max: 0, allowed: Allowed::Assets }
    }
}

/// Lists the cells of a part's tables that name assets.
pub(crate) struct GoodsCells(pub fn(&Data) -> Vec<GoodsCell<'_>>);

pub(super) struct RewardCheck {
    rewards: Rewards,
    _publications: Box<dyn Send + Sync>,
}

impl RewardCheck {
    pub fn open(setup: &Setup) -> Result<Self> {
        let rewards = Rewards::open(setup)?;
        let letter = Draft::new(&rewards.common.settings.economy.overflow_subject);
        let invalid = |error: Error| misconfigured("game.kit.economy.overflow_subject", error.to_string());
        rewards.mail.check(&letter).map_err(invalid)?;

        let _publications = setup.check_publications({
            let rewards = rewards.clone();
            move || problems(rewards.clone())
        })?;
        Ok(Self { rewards, _publications })
    }
}

#[module(id = 11264, name = "RewardCheck", movable)]
impl RewardCheck {
    /// The first version passes no publication's checks, and published data must not prevent a restart.
    #[on_start]
    async fn warn(&self, _cx: &Cx) -> Result<()> {
        for problem in problems(self.rewards.clone()).await?.iter().take(20) {
            tracing::warn!(
                "failed to validate the data: {problem}; its requests fail until that is corrected"
            );
        }
        Ok(())
    }
}

async fn problems(rewards: Rewards) -> Result<Vec<String>> {
    let Some(data) = &rewards.data else { return Ok(Vec::new()) };
    let db = &rewards.common.db;
    let data = db.transact(|tx| data.current(tx)).await?;

    let services = rewards.common.services()?;
    let cells: Vec<_> = services.all::<GoodsCells>().flat_map(|cells| cells.0(&data)).collect();

    let mut problems = Vec::new();
    // The catalog may read a record for each asset.
    for cells in cells.chunks(50) {
        let found = db.transact(|tx| tx.each(cells, |tx, cell| problem(&rewards, tx, &data, cell))).await?;
        problems.extend(found.into_iter().flatten());
    }
    Ok(problems)
}

fn problem(rewards: &Rewards, tx: &mut DbTx, data: &Data, cell: &GoodsCell<'_>) -> Result<Option<String>> {
    let about =
        |name: &str, why: &str| format!("the row {:?} of {} names {name:.64?}, {why}", cell.row, cell.table);

    let mut others = Vec::new();
    for goods @ Goods { asset, .. } in cell.goods {
        let listed = cell.goods.iter().filter(|goods| goods.asset == *asset);
        let amount = listed.map(|goods| goods.amount).fold(0, u64::saturating_add);

        let why = match rewards.ledger.kind_of(tx, asset)? {
            None => {
                others.push(goods);
                continue;
            }
            Some(AssetKind::Unique) if cell.copies_max == 0 => {
                "but a price has only countable assets".to_owned()
            }
            Some(AssetKind::Unique) if amount > cell.copies_max => {
                format!("which is unique, so its count is at most {}", cell.copies_max)
            }
            Some(_) => continue,
        };
        return Ok(Some(about(asset, &why)));
    }

    let mistakes = kinds::mistakes(&rewards.kinds()?, data, others.into_iter(), cell.allowed);
    Ok(mistakes.first().map(|(name, why)| about(name, &format!("which {why}"))))
}
