//! Changes the overload thresholds of a running provider. No other setting is reloaded.

use std::time::Duration;

use game_program::defaults::Defaults;
use node::config::{self, BadSetting, Problem, Sources, Time};
use node::signal::ReloadTrigger;
use schemars::Schema;

use crate::runtime::defaults::{self, Settings};
use crate::runtime::handle::Running;
use crate::runtime::program::Root;
use crate::shared::common::GameInputs;
use crate::shared::config::Overload;
use crate::shared::http_config::ProviderExtra;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::program::reload";
/// Only SIGHUP reloads the thresholds, so the trigger's timer is idle.
const TIMER: Duration = Duration::from_secs(86_400);

impl Running {
    /// Replaces the settings of `[provider.overload]`, also for queued requests. A `request_age_max` of zero
    /// means no limit.
    ///
    /// # Errors
    ///
    /// Names the invalid key. The old settings stay in force.
    pub fn set_overload(&self, overload: &Overload, request_age_max: Duration) -> Result<(), BadSetting> {
        overload.check()?;
        self.parts.common.scheduler.set_thresholds(overload.thresholds(request_age_max.into()));
        Ok(())
    }
}

/// The sources from which a provider was configured.
pub(crate) struct Reload {
    pub sources: Sources,
    /// The game's sections, which the files may contain.
    pub sections: Vec<(&'static str, Schema)>,
    pub defaults: Option<Defaults>,
}

impl Reload {
    /// Takes SIGHUP over. A signal during the start is handled once the provider runs.
    pub fn trigger() -> ReloadTrigger {
        ReloadTrigger::new(TIMER)
    }

    /// Reloads the thresholds on each SIGHUP. Never returns.
    pub async fn follow(&self, trigger: &mut ReloadTrigger, running: &Running) {
        loop {
            if !trigger.next().await {
                continue;
            }
            match self.read() {
                Ok((overload, request_age_max)) => {
                    let scheduler = &running.parts.common.scheduler;
                    let thresholds = overload.thresholds(request_age_max.span());
                    let changed = scheduler.thresholds() != thresholds;
                    scheduler.set_thresholds(thresholds);
                    let Overload { threshold, overload, in_flight_max } = overload;
                    tracing::info!(
                        target: LOG_TARGET,
                        %threshold, %overload, in_flight_max, %request_age_max, changed,
                        "reloaded provider.overload; other settings need a restart"
                    );
                }
                Err(problems) => {
                    let cause = problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("; ");
                    tracing::error!(
                        target: LOG_TARGET,
                        "failed to reload provider.overload: {cause}; keeping the old values; correct the \
                         configuration and send SIGHUP again"
                    );
                }
            }
        }
    }

    fn read(&self) -> Result<(Overload, Time), Vec<Problem>> {
        let loaded = config::load_with::<Root>(&self.sources, &self.sections)?;
        let extra = loaded.section::<ProviderExtra>("provider")?;

        let game = GameInputs { overload: extra.overload, ..GameInputs::default() };
        let mut settings = Settings { config: loaded.config.provider.clone(), game };
        defaults::entries().apply(self.defaults, &|key| loaded.is_set(key), &mut settings);

        let overload = settings.config.overload;
        overload.check().map_err(|bad| vec![loaded.problem(&bad.key, &bad.why)])?;
        Ok((overload, settings.game.overload.request_age_max))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reload_keeps_the_dated_thresholds() {
        let defaults = Some(Defaults::V2027_01);
        let (limits, _) =
            Reload { sources: Sources::default(), sections: Vec::new(), defaults }.read().unwrap();
        assert_eq!((limits.threshold, limits.overload), (Time::millis(20), Time::millis(40)));
    }
}
