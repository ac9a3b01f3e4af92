//! Registers analytics.

use std::sync::Arc;

use super::destination::Destination;
use super::support::AnalyticsSupport;
use super::{Activity, Analytics};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};
use crate::settings::Settings;

impl Kit {
    /// Enables analytics: the console's daily counts, and events for the destination in `[game.kit.analytics]`.
    pub fn analytics(self) -> Self {
        self.part::<Analytics>()
    }
}

handle!(Analytics, analytics of "analytics");

impl Part for Analytics {
    const NAME: &str = "analytics";
    const MODULES: fn(Kit) -> Kit = |kit| {
        kit.step(|builder| builder.session_hooks(|setup| Analytics::open(setup).map(Activity)))
            .step(|builder| builder.check_settings(|it: &Settings| Destination::check(&it.analytics)))
    };
    const SUPPORT: Step = |builder| builder.module(AnalyticsSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[];
    /// After the goods, whose removal emits events.
    const PLAYER_DATA: Option<Erasure<Self>> = Some((170, "analytics", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
