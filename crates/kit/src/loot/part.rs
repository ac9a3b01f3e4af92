//! Registers loot.

use std::sync::Arc;

use super::rows::{goods_cells, has_table};
use super::support::PitySupport;
use super::warnings::is_only_nested;
use super::{Loot, LootRequests, reward, schema};
use crate::common::part::{Erasure, Kit, Part, Rate, Step};
use crate::common::rows::{CounterSubjects, NestedOnly};
use crate::common::services::{Services, handle};
use crate::rewards::GoodsCells;

impl Kit {
    /// Enables [`Loot`] and [rewards](Self::rewards), and adds `loot` and `loot_entries` to the game's data tables.
    pub fn loot(self) -> Self {
        self.rewards().part::<Loot>()
    }
}

handle!(Loot, loot of "loot");

impl Part for Loot {
    const NAME: &str = "loot";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(|setup| Loot::open(setup).map(LootRequests));
    const SUPPORT: Step = |builder| builder.module(|setup| Loot::open(setup).map(PitySupport));
    const TABLES: Step = |builder| {
        builder.extend_data(
            schema()
                .context(reward::KIND)
                .context(CounterSubjects("kit.draws.", has_table))
                .context(NestedOnly(is_only_nested)),
        )
    };
    const RATES: &[(&str, Rate)] =
        &[(LootRequests::ODDS.name, Rate::Searches), (LootRequests::BUY.name, Rate::Postings)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((120, "loot", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, services| {
        services.add(Arc::new(GoodsCells(goods_cells)));
        services.add(Arc::new(reward::KIND));
    };
}
