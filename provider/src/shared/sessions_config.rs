//! The `[provider.sessions]` section.

use std::time::Duration;

use node::config::{BadSetting, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The longest period. The wire carries 32 bits of milliseconds.
const PERIOD_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Cluster-wide sessions, for a game that enables them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct SessionsConfig {
    /// How long a disconnected session can be resumed. Disconnects share this time until the client stays
    /// connected for as long.
    pub protection: Time,
    /// How long a resume secret is valid; at least twice `protection`. Clients replace it after half of that.
    pub secret_life: Time,
    /// How long a linkd may be unreachable before its clients count as disconnected.
    pub link_grace: Time,
    /// Sessions of one account, 1 to 16. A further login replaces the oldest.
    pub devices_max: usize,
    /// Unacknowledged reliable pushes of one session, at most 4,096. Beyond that the client must resynchronise.
    pub reliable_max: usize,
    /// The same limit in bytes, at most 512 KiB. It also limits one reliable push.
    pub reliable_bytes_max: Size,
    /// Route each request of a static `hash_role` module by the session's role. Otherwise such a module is bound at
    /// the login, where no role exists.
    pub route_by_role: bool,
    /// Whether a login waits until its session is stored. Otherwise a provider's crash ends the sessions of its last
    /// milliseconds, and their clients log in again. A login that replaces a session or writes a `sync` table always waits.
    pub sync_logins: bool,
}

impl Default for SessionsConfig {
    fn default() -> Self {
        Self {
            protection: Time::secs(60),
            secret_life: Time::secs(600),
            link_grace: Time::secs(5),
            devices_max: 1,
            reliable_max: 256,
            reliable_bytes_max: Size::kib(128),
            route_by_role: false,
            sync_logins: true,
        }
    }
}

impl SessionsConfig {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let require = |holds: bool, key, why| match holds {
            true => Ok(()),
            false => Err(BadSetting::new("provider.sessions", key, why)),
        };
        let [protection, life, grace] =
            [&self.protection, &self.secret_life, &self.link_grace].map(|time| Duration::from(time.span()));
        let second = Duration::from_secs(1);
        require((second..=PERIOD_MAX).contains(&life), "secret_life", "it must be 1 s to 7 days")?;
        require(
            protection <= life / 2,
            "protection",
            "a secret could expire during it; raise provider.sessions.secret_life to twice this value",
        )?;
        require(grace <= second * 60, "link_grace", "it must be at most 60 s")?;
        require((1..=16).contains(&self.devices_max), "devices_max", "it must be 1 to 16")?;
        require((1..=4_096).contains(&self.reliable_max), "reliable_max", "it must be 1 to 4,096")?;
        let bytes = self.reliable_bytes_max.0;
        require((1..=512 * 1_024).contains(&bytes), "reliable_bytes_max", "it must be 1 byte to 512 KiB")
    }
}
