//! Registers quests.

use std::sync::Arc;

use linkstead::data::Schema;

use super::rows::{QuestRow, goods_cells, has_group};
use super::support::StreakSupport;
use super::timetable::{Timetable, names_counter};
use super::{QuestRequests, Quests};
use crate::common::part::{Erasure, Kit, Part, Rate, Step};
use crate::common::rows::CounterSubjects;
use crate::common::services::{Services, handle};
use crate::counters::{CounterPeriods, NamesCounter};
use crate::rewards::GoodsCells;

impl Kit {
    /// Enables [`Quests`], [rewards](Self::rewards) and [counters](Self::counters), and adds `quests` to the game's data
    /// tables.
    pub fn quests(self) -> Self {
        self.rewards().counters().part::<Quests>()
    }
}

handle!(Quests, quests of "quests");

impl Part for Quests {
    const NAME: &str = "quests";
    const MODULES: fn(Kit) -> Kit = |kit| {
        kit.module(|setup| {
            Quests::open(setup).inspect(|quests| quests.add_invariant(setup)).map(QuestRequests)
        })
    };
    const SUPPORT: Step = |builder| builder.module(|setup| Quests::open(setup).map(StreakSupport));
    const TABLES: Step = |builder| {
        builder.extend_data(
            Schema::new()
                .optional_table::<QuestRow>()
                .warn_of_changes(super::warnings::changes)
                .context(CounterSubjects("kit.claims.", has_group)),
        )
    };
    const RATES: &[(&str, Rate)] = &[];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((110, "quests", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, services| {
        services.add(Arc::new(GoodsCells(goods_cells)));
        services.add(Arc::new(NamesCounter(names_counter)));
        services.add(Arc::new(CounterPeriods(|data, name, now| {
            Timetable::of(data).at(now).periods_of(name).to_vec()
        })));
    };
}
