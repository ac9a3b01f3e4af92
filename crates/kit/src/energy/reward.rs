//! Energy as a reward: `energy/KIND:POINTS`.

use super::rows::{POINTS_MAX, has_kind};
use super::{Energy, EnergyError};
use crate::messages::{Goods, Paid};
use crate::rewards::RewardKind;

const PREFIX: &str = "energy/";

pub(super) const KIND: RewardKind = RewardKind {
    prefix: PREFIX,
    check: |data, id, points| match points {
        _ if !has_kind(data, id) => Err("is no asset and no valid row of the table energy".to_owned()),
        _ if (1..=POINTS_MAX.into()).contains(&points) => Ok(0),
        _ => Err(format!("takes 1 to {POINTS_MAX} points")),
    },
    // Most players are at the cap, so the overfill would block their claims.
    give: |common, tx, player, id, points| {
        let energy = common.handle::<Energy>("energy")?;
        energy.change(tx, player, id, |_, old| old.checked_add(points).ok_or(EnergyError::EnergyFull))?;
        Ok(Paid::default().with_goods(Goods::new(&format!("{PREFIX}{id}"), points.into())))
    },
};
