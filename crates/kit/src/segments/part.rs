//! Registers segments and experiments.

use std::sync::Arc;

use linkstead::data::Schema;
use linkstead::prelude::*;

use super::Segments;
use super::operators::SegmentSupport;
use super::rows::{ExperimentRow, OverrideRow, SegmentRow, check_reward_audience, names_counter};
use crate::common::part::{Erasure, Kit, Part, Rate, Step};
use crate::common::rows::AudienceRule;
use crate::common::services::{Audiences, Services, handle};
use crate::counters::NamesCounter;

impl Kit {
    /// Enables [`Segments`] and [counters](Self::counters), and adds `segments`, `experiments` and `overrides` to the
    /// game's data tables.
    pub fn segments(self) -> Self {
        self.counters().part::<Segments>()
    }
}

handle!(Segments, segments of "segments");

impl Part for Segments {
    const NAME: &str = "segments";
    const MODULES: fn(Kit) -> Kit = |kit| kit;
    const SUPPORT: Step = |builder| builder.module(SegmentSupport::open);
    const TABLES: Step = |builder| {
        let schema = Schema::new().optional_table::<SegmentRow>().optional_table::<ExperimentRow>();
        let schema = schema.later_columns::<ExperimentRow>(&["layer"]);
        let schema = schema.warn_of_changes(super::changes::changes);
        builder
            .extend_data(schema.optional_table::<OverrideRow>().context(AudienceRule(check_reward_audience)))
    };
    const RATES: &[(&str, Rate)] = &[];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((140, "segments", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| {
        services.add(Arc::new(NamesCounter(names_counter)));
        services.add::<dyn Audiences>(it);
    };
}

impl Audiences for Segments {
    fn includes(&self, tx: &mut DbTx, player: &Account, audience: &str) -> Result<bool> {
        self.includes(tx, player, audience)
    }
}
