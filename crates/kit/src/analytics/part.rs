//! Registers analytics.

use std::sync::Arc;

use linkstead::Result;
use linkstead::embedding::BadSetting;

use super::destination::Destination;
use super::support::AnalyticsSupport;
use super::{Activity, Analytics};
use crate::common::Common;
use crate::common::error::misconfigured;
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};
use crate::settings::{AnalyticsSettings, Settings};

impl Kit {
    /// Enables analytics: the console's daily counts, and events for the destination in `[game.kit.analytics]`.
    pub fn analytics(self) -> Self {
        self.part::<Analytics>()
    }

    /// Enables [analytics](Self::analytics) with the `directory`, or the `url` and `authorization`, of these settings,
    /// unless `[game.kit.analytics]` names a destination. That section has the other values. `dev`, tests and simulations ignore this one.
    pub fn analytics_to(self, settings: AnalyticsSettings) -> Self {
        self.declare(settings).analytics()
    }
}

impl AnalyticsSettings {
    /// Validates the argument of [`Kit::analytics_to`], as a provider's start does. Only the start reports an unreadable
    /// `ca_file`, since another machine may have it.
    ///
    /// # Errors
    ///
    /// Its `key` is the name of a field, such as `url`.
    pub fn validate(&self) -> Result<(), BadSetting> {
        let opened = self.check().and_then(|()| Destination::open(self, 0));
        let Err(BadSetting { key, why }) = opened else { return Ok(()) };
        match key.trim_start_matches("game.kit.analytics.") {
            "ca_file" => Ok(()),
            field => Err(BadSetting { key: field.to_owned(), why }),
        }
    }

    /// Returns the settings that apply to a provider.
    pub(super) fn of(common: &Common, is_development: bool) -> Result<Self> {
        let configured = &common.settings.analytics;
        let has_destination = configured.directory.is_some() || configured.url.is_some();
        let declared = common.registry.declared::<Self>().last();
        let Some(declared) = declared.filter(|_| !has_destination) else { return Ok(configured.clone()) };

        declared.validate().map_err(|bad| misconfigured("Kit::analytics_to", bad.to_string()))?;
        Ok(if is_development { configured.clone() } else { configured.with_destination_of(declared) })
    }

    fn with_destination_of(&self, other: &Self) -> Self {
        let Self { directory, url, authorization, .. } = other.clone();
        Self { directory, url, authorization, ..self.clone() }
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
