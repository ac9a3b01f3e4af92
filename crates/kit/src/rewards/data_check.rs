//! Compares the rewards and prices in the kit's tables with the game's catalog, which a table's rules cannot read.

use linkstead::data::{Data, Live};
use linkstead::prelude::*;

use super::Rewards;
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
}

/// Lists the cells of a part's tables that name assets.
pub(crate) struct GoodsCells(pub fn(&Data) -> Vec<GoodsCell<'_>>);

pub(super) struct RewardCheck {
    rewards: Rewards,
    /// `None` in a game without data tables.
    data: Option<Live<Data>>,
    _publications: Box<dyn Send + Sync>,
}

impl RewardCheck {
    pub fn open(setup: &Setup) -> Result<Self> {
        let rewards = Rewards::open(setup)?;
        let letter = Draft::new(&rewards.common.settings.economy.overflow_subject);
        let invalid = |error: Error| misconfigured("game.kit.economy.overflow_subject", error.to_string());
        rewards.mail.check(&letter).map_err(invalid)?;

        let data = setup.data().ok();
        let _publications = setup.check_publications({
            let rewards = rewards.clone();
            let data = data.clone();
            move || problems(rewards.clone(), data.clone())
        })?;
        Ok(Self { rewards, data, _publications })
    }
}

#[module(id = 11264, name = "RewardCheck", movable)]
impl RewardCheck {
    /// The first version passes no publication's checks, and published data must not prevent a restart.
    #[on_start]
    async fn warn(&self, _cx: &Cx) -> Result<()> {
        for problem in problems(self.rewards.clone(), self.data.clone()).await?.iter().take(20) {
            tracing::warn!(
                "failed to validate the data: {problem}; its requests fail until that is corrected"
            );
        }
        Ok(())
    }
}

async fn problems(rewards: Rewards, data: Option<Live<Data>>) -> Result<Vec<String>> {
    let Some(data) = data else { return Ok(Vec::new()) };
    let db = &rewards.common.db;
    let data = db.transact(|tx| data.current(tx)).await?;

    let services = rewards.common.services()?;
    let cells: Vec<_> = services.all::<GoodsCells>().flat_map(|cells| cells.0(&data)).collect();

    let mut problems = Vec::new();
    // The catalog may read a record for each asset.
    for cells in cells.chunks(50) {
        let found = db.transact(|tx| tx.each(cells, |tx, cell| problem(&rewards, tx, cell))).await?;
        problems.extend(found.into_iter().flatten());
    }
    Ok(problems)
}

fn problem(rewards: &Rewards, tx: &mut DbTx, cell: &GoodsCell<'_>) -> Result<Option<String>> {
    for Goods { asset, .. } in cell.goods {
        let listed = cell.goods.iter().filter(|goods| goods.asset == *asset);
        let amount = listed.map(|goods| goods.amount).fold(0, u64::saturating_add);

        let why = match rewards.ledger.kind_of(tx, asset)? {
            None => "which is no asset".to_owned(),
            Some(AssetKind::Unique) if cell.copies_max == 0 => {
                "but a price has only countable assets".to_owned()
            }
            Some(AssetKind::Unique) if amount > cell.copies_max => {
                format!("which is unique, so its count is at most {}", cell.copies_max)
            }
            Some(_) => continue,
        };
        return Ok(Some(format!("the row {:?} of {} names {asset:.64?}, {why}", cell.row, cell.table)));
    }
    Ok(None)
}
