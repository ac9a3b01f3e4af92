//! Draws as a reward: `loot/TABLE:DRAWS`.

use std::time::SystemTime;

use linkstead::data::Data;
use linkstead::prelude::*;

use super::rows::{LootRow, WORK_MAX, has_table};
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
    let work = work(data, table).ok_or("is no asset and no valid row of the table loot")?;
    if (1..=draws_max(work)).contains(&count) {
        Ok(count * work)
    } else {
        Err(format!("takes 1 to {} draws", draws_max(work)))
    }
}

/// Names the tables whose draws a letter may have, but could no longer give.
pub(super) fn changes(before: &Data, after: &Data, _at: SystemTime) -> Vec<String> {
    let warning = |LootRow { id, .. }: &LootRow| match work(after, id).map(draws_max) {
        None => {
            Some(format!("the loot table {id:?} is removed, so letters with its draws cannot be claimed"))
        }
        Some(count) if count < draws_max(work(before, id)?) => {
            Some(format!("letters with more than {count} draws from the loot table {id:?} cannot be claimed"))
        }
        Some(_) => None,
    };
    before.rows().iter().filter_map(warning).collect()
}

fn work(data: &Data, table: &str) -> Option<u64> {
    has_table(data, table).then(|| find(data, table).ok())?.map(|(_, summary)| summary.work)
}

fn draws_max(work: u64) -> u64 {
    (WORK_MAX / work.max(1)).min(DRAWS_MAX.into())
}

impl Loot {
    /// Fails for a drop that would draw again, and so could recurse without end. The rules refuse it, but not in a game's
    /// first version.
    pub(super) fn check_drops(&self, tx: &mut DbTx, drops: &[Goods]) -> Result<()> {
        let mut suspects = drops.iter().filter(|it| it.asset.starts_with(KIND.prefix));
        suspects.try_for_each(|it| self.rewards.ledger.check_new(tx, &it.asset, 1))
    }
}
