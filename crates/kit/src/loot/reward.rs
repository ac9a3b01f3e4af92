//! Draws as a reward: `loot/TABLE:DRAWS`.

use linkstead::data::Data;
use linkstead::prelude::*;

use super::rows::{WORK_MAX, has_table};
use super::{DRAWS_MAX, Loot, find};
use crate::messages::Goods;
use crate::rewards::RewardKind;

pub(super) const KIND: RewardKind = RewardKind {
    prefix: "loot/",
    check,
    give: |common, tx, player, table, count| {
        Ok(common.handle::<Loot>("loot")?.draw(tx, player, table, count)?.paid.unwrap_or_default())
    },
};

fn check(data: &Data, table: &str, count: u64) -> Result<u64, String> {
    let found = has_table(data, table).then(|| find(data, table).ok()).flatten();
    let (_, summary) = found.ok_or("is no asset and no valid row of the table loot")?;

    let count_max = (WORK_MAX / summary.work.max(1)).min(DRAWS_MAX.into());
    if (1..=count_max).contains(&count) {
        Ok(count * summary.work)
    } else {
        Err(format!("takes 1 to {count_max} draws"))
    }
}

impl Loot {
    /// Fails for a drop that would draw again, and so could recurse without end. The rules refuse it, but not in a game's
    /// first version.
    pub(super) fn check_drops(&self, tx: &mut DbTx, drops: &[Goods]) -> Result<()> {
        let mut suspects = drops.iter().filter(|it| it.asset.starts_with(KIND.prefix));
        suspects.try_for_each(|it| self.rewards.ledger.check_new(tx, &it.asset, 1))
    }
}
