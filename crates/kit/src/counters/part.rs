//! Registers counters.

use std::sync::Arc;

use linkstead::data::Schema;

use super::Counters;
use super::actions::{CounterNames, CounterSessions};
use super::support::CounterSupport;
use crate::common::part::{Erasure, Kit, Part, Rate, Step};
use crate::common::rows::{FromFiles, list_parts};
use crate::common::services::{ActionCounter, Services, handle};

impl Kit {
    /// Lists the counters that the game's code advances, so that `data check` reports any other name in a table, and
    /// support cannot set a misspelt one.
    pub fn counter_names(self, names: &'static [&'static str]) -> Self {
        self.declare(CounterNames(names))
            .step(move |builder| builder.extend_data(Schema::new().context(CounterNames(names))))
    }

    /// Enables [`Counters`], as quests and segments do. The game must declare data tables.
    pub fn counters(self) -> Self {
        self.part::<Counters>()
    }
}

handle!(Counters, counters of "counters");

impl Part for Counters {
    const NAME: &str = "counters";
    const MODULES: fn(Kit) -> Kit = |kit| {
        let kit =
            kit.step(|builder| builder.session_hooks(|setup| Counters::open(setup).map(CounterSessions)));
        list_parts(kit)
    };
    const SUPPORT: Step = |builder| builder.module(CounterSupport::open);
    const TABLES: Step = |builder| builder.extend_data(Schema::new().context(FromFiles));
    const RATES: &[(&str, Rate)] = &[];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((100, "counters", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn ActionCounter>(it);
}
