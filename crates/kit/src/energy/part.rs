//! Registers energy.

use std::sync::Arc;

use linkstead::data::Schema;

use super::rows::{EnergyRow, changes, check_if_empty, goods_cells, has_kind};
use super::support::EnergySupport;
use super::{Energy, EnergyRequests, reward};
use crate::common::part::{Erasure, Kit, Part, Rate, Step};
use crate::common::rows::{CounterSubjects, DataRule, list_parts};
use crate::common::services::{Services, handle};
use crate::rewards::GoodsCells;

impl Kit {
    /// Enables [`Energy`] and [rewards](Self::rewards), and adds `energy` to the game's data tables.
    pub fn energy(self) -> Self {
        self.rewards().part::<Energy>()
    }
}

handle!(Energy, energy of "energy");

impl Part for Energy {
    const NAME: &str = "energy";
    const MODULES: fn(Kit) -> Kit =
        |kit| list_parts(kit.module(|setup| Energy::open(setup).map(EnergyRequests)));
    const SUPPORT: Step = |builder| builder.module(|setup| Energy::open(setup).map(EnergySupport));
    const TABLES: Step = |builder| {
        builder.extend_data(
            Schema::new()
                .optional_table::<EnergyRow>()
                .warn_of_changes(changes)
                .context(reward::KIND)
                .context(DataRule(check_if_empty))
                .context(CounterSubjects("kit.energy.", has_kind)),
        )
    };
    const RATES: &[(&str, Rate)] = &[(EnergyRequests::REFILL.name, Rate::Postings)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((130, "energy", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| {
        services.add(Arc::new(GoodsCells(goods_cells)));
        services.add(Arc::new(reward::KIND));
        #[cfg(feature = "push")]
        services.add::<dyn crate::push::Scheduler>(it);
    };
}
