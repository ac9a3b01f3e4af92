//! The `[control.access]` section.

use std::time::Duration;

use node::config::{BadSetting, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const LIFETIME_MAX: Duration = Duration::from_secs(30 * 86_400);

/// Sessions, approvals and rate limits.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct AccessConfig {
    /// How long a login lasts.
    pub session_lifetime: Time,
    /// How long a `danger` call waits for its approval.
    pub approval_lifetime: Time,
    /// The period in which failed logins are counted, on all instances together.
    pub login_window: Time,
    /// Failed logins for one name after which it is locked for the rest of the period.
    pub login_failures_per_name: u32,
    /// Failed logins from one IP address, or one IPv6 /64, after which it is locked for the rest of the period.
    pub login_failures_per_address: u32,
    /// Function calls and changes per second of one operator at one instance. 0: no limit.
    pub calls_per_second: u32,
}

impl Default for AccessConfig {
    fn default() -> Self {
        Self {
            session_lifetime: Time::secs(12 * 3_600),
            approval_lifetime: Time::secs(3_600),
            login_window: Time::secs(15 * 60),
            login_failures_per_name: 10,
            login_failures_per_address: 50,
            calls_per_second: 100,
        }
    }
}

impl AccessConfig {
    /// # Errors
    ///
    /// Returns the first invalid setting.
    pub fn check(&self) -> Result<(), BadSetting> {
        let bad = |key, why| Err(BadSetting::new("control.access", key, why));
        for (key, time) in [
            ("session_lifetime", self.session_lifetime),
            ("approval_lifetime", self.approval_lifetime),
            ("login_window", self.login_window),
        ] {
            if !(Duration::from_secs(1)..=LIFETIME_MAX).contains(&time.0) {
                return bad(key, "must be between 1s and 30 days");
            }
        }
        match (self.login_failures_per_name, self.login_failures_per_address) {
            (0, _) => bad("login_failures_per_name", "must be at least 1"),
            (_, 0) => bad("login_failures_per_address", "must be at least 1"),
            _ => Ok(()),
        }
    }
}
