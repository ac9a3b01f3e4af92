//! Changes the overload thresholds of a running provider.

use node::config::BadSetting;

use crate::runtime::serving::handle::Running;
use crate::shared::config::Overload;

impl Running {
    /// Replaces the settings of `[provider.overload]`, also for queued requests.
    ///
    /// # Errors
    ///
    /// Names the invalid key. The old settings stay in force.
    pub fn set_overload(&self, overload: &Overload) -> Result<(), BadSetting> {
        overload.check()?;
        self.replace_thresholds(overload);
        Ok(())
    }

    /// Applies settings that have been checked. Returns whether they differ from the old ones.
    #[doc(hidden)]
    pub fn replace_thresholds(&self, overload: &Overload) -> bool {
        let scheduler = &self.parts.common.scheduler;
        let thresholds = overload.thresholds();
        let has_changed = scheduler.thresholds() != thresholds;
        scheduler.set_thresholds(thresholds);
        has_changed
    }
}
