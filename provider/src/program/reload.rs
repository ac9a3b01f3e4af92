//! Changes the overload thresholds of a running provider. No other setting is reloaded.

use std::time::Duration;

use node::config::{self, BadSetting, Problem, Sources, Time};
use node::signal::ReloadTrigger;
use schemars::Schema;

use crate::runtime::handle::Running;
use crate::runtime::program::Root;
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
}

impl Reload {
    /// Takes SIGHUP over. A signal during the start is handled once the provider runs.
    pub fn trigger() -> ReloadTrigger {
        ReloadTrigger::new(TIMER)
    }

    /// Reloads the thresholds on each SIGHUP. Never returns.
    pub async fn follow(&self, mut trigger: ReloadTrigger, running: &Running) {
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
        let overload = &loaded.config.provider.overload;
        overload.check().map_err(|bad| vec![loaded.problem(&bad.key, &bad.why)])?;
        Ok((overload.clone(), extra.overload.request_age_max))
    }
}
