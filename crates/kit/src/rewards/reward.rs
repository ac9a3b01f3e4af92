//! [`Reward`]: a list of goods as a cell has it, and its uses in other parts.

use linkstead::data::{Check, Data, Field, ItemCount};

use super::kinds::{self, Allowed, RewardKind};
use crate::mail::Draft;
use crate::messages::{Goods, Offer};

const GOODS_MAX: usize = 16;
/// Leaves room to add up the drops of many draws.
const AMOUNT_MAX: u64 = 100_000_000_000_000;

type Cell = Vec<ItemCount<String, u64>>;

/// The argument of [`Kit::asset_names`](crate::Kit::asset_names).
pub(super) struct AssetNames(pub fn(&Data, &str) -> bool);

/// Goods to pay to a player, or a price. It is a column type, whose cell is such as `coins:100|sword:1` or empty. In
/// code, write `Reward::default().with("coins", 100)`. A reward may also have `energy/ID:POINTS` and `loot/ID:DRAWS`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Reward(Vec<Goods>);

impl Reward {
    /// Adds an amount of an asset.
    #[must_use]
    pub fn with(mut self, asset: &str, amount: u64) -> Self {
        self.0.push(Goods::new(asset, amount));
        self
    }

    /// Reports this cell's mistakes, in the rule of a table.
    pub fn check(&self, check: &mut Check<'_>, column: &str) {
        self.check_as(check, column, Allowed::All);
    }

    /// Like [`check`](Self::check), for a price or another cell that has only assets.
    pub fn check_assets(&self, check: &mut Check<'_>, column: &str) {
        self.check_as(check, column, Allowed::Assets);
    }

    pub(crate) fn check_as(&self, check: &mut Check<'_>, column: &str, allowed: Allowed) {
        check.require(self.len() <= GOODS_MAX, column, format_args!("list at most {GOODS_MAX} assets"));

        let data = check.data();
        let kinds: Vec<_> = check.context::<RewardKind>().copied().collect();
        let others =
            self.iter().filter(|it| check.context::<AssetNames>().any(|names| !names.0(data, &it.asset)));
        for (name, why) in kinds::mistakes(&kinds, data, others, allowed) {
            check.require(false, column, format_args!("{name:.64?} {why}"));
        }

        for Goods { asset, amount, .. } in self.iter() {
            let is_in_range = (1..=AMOUNT_MAX).contains(amount);
            check.require(
                is_in_range,
                column,
                format_args!("the count of {asset:.64?} must be 1 to {AMOUNT_MAX}"),
            );
        }
    }
}

impl std::ops::Deref for Reward {
    type Target = [Goods];

    fn deref(&self) -> &[Goods] {
        &self.0
    }
}

impl Field for Reward {
    const KIND: linkstead::data::private::Kind = Cell::KIND;

    fn from_value(value: &serde_json::Value) -> Option<Self> {
        Some(Self(Cell::from_value(value)?.iter().map(|it| Goods::new(&it.item, it.count)).collect()))
    }
}

impl Draft {
    /// Attaches a reward's goods.
    pub fn reward(self, reward: &Reward) -> Self {
        reward.iter().fold(self, |draft, goods| draft.attach(&goods.asset, goods.amount))
    }
}

#[cfg(feature = "seasons-core")]
impl crate::messages::SeasonReward {
    /// Attaches a reward's goods.
    #[must_use]
    pub fn reward(self, reward: &Reward) -> Self {
        reward.iter().fold(self, |letter, goods| letter.attach(&goods.asset, goods.amount))
    }
}

impl Offer {
    /// Creates an offer from two cells.
    pub fn selling(id: &str, goods: &Reward, price: &Reward) -> Self {
        Self { id: id.to_owned(), goods: goods.to_vec(), price: price.to_vec(), ..Self::default() }
    }
}
