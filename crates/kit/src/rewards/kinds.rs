//! The rewards that are no assets, such as `energy/stamina`. The parts that give them register their kinds.

use linkstead::data::Data;
use linkstead::prelude::*;

use super::UNITS_MAX;
use crate::common::Common;
use crate::messages::{Goods, Paid};

/// A service, and a context of the tables' rules.
#[derive(Clone, Copy)]
pub(crate) struct RewardKind {
    /// The start of a name. The rest is an ID in the part's table.
    pub prefix: &'static str,
    /// Returns the most units that an ID and a count can pay, or the rest of a sentence about the mistake.
    pub check: fn(&Data, &str, u64) -> Result<u64, String>,
    pub give: fn(&Common, &mut DbTx, &Account, &str, u32) -> Result<Paid>,
}

/// The names that a cell may have.
#[derive(Clone, Copy)]
pub(crate) enum Allowed {
    Assets,
    /// Also the kinds without this prefix.
    AllBut(&'static str),
    All,
}

/// Returns the kind of a name that is no asset, and the ID.
pub(super) fn find<'a>(kinds: &[RewardKind], name: &'a str) -> Option<(RewardKind, &'a str)> {
    kinds.iter().find_map(|kind| Some((*kind, name.strip_prefix(kind.prefix)?)))
}

/// Checks the goods of one cell that are no assets. Returns each wrong name, and the rest of a sentence about it.
pub(super) fn mistakes<'a>(
    kinds: &[RewardKind],
    data: &Data,
    goods: impl Iterator<Item = &'a Goods>,
    allowed: Allowed,
) -> Vec<(&'a str, String)> {
    let mut units = 0;
    let mut check = |goods: &Goods| {
        let (kind, id) = find(kinds, &goods.asset).ok_or("is no asset")?;
        match allowed {
            Allowed::Assets => return Err("is no asset, and this column takes only assets".to_owned()),
            Allowed::AllBut(prefix) if prefix == kind.prefix => {
                return Err("cannot be drawn as a reward; use the column nested".to_owned());
            }
            _ => units += (kind.check)(data, id, goods.amount)?,
        }
        if units <= UNITS_MAX {
            Ok(())
        } else {
            Err(format!("takes the cell over {UNITS_MAX} rolls and goods"))
        }
    };
    goods.filter_map(|it| Some((it.asset.as_str(), check(it).err()?))).collect()
}
