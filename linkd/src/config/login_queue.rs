//! The `[linkd.login_queue]` section.

use node::config::{BadSetting, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The keys of `[linkd.login_queue]`. The rates apply to one linkd, with all its workers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct LoginQueueConfig {
    /// Logins admitted per second; 0 is unlimited.
    pub logins_per_second: u32,
    /// Logins admitted at once after a quiet period.
    pub logins_burst: u32,
    /// Resumes admitted per second; 0 is unlimited. They never wait behind logins.
    pub resumes_per_second: u32,
    /// Resumes admitted at once after a quiet period.
    pub resumes_burst: u32,
    /// Connections that each TCP port accepts per second while resumes are waiting; 0 is unlimited.
    pub accepts_per_second: u32,
    /// Maximum waiting logins, and separately resumes. More are refused with LOGIN_QUEUE_FULL.
    pub waiting_max: usize,
    /// The longest estimated wait for a client that does not understand queue notices. Beyond it, that client
    /// is refused with LOGIN_QUEUE_FULL.
    pub silent_wait_max: Time,
}

impl Default for LoginQueueConfig {
    fn default() -> Self {
        Self {
            logins_per_second: 0,
            logins_burst: 100,
            resumes_per_second: 1_000,
            resumes_burst: 500,
            accepts_per_second: 1_800,
            waiting_max: 10_000,
            silent_wait_max: Time::secs(3),
        }
    }
}

impl LoginQueueConfig {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let bursts = [
            ("login_queue.logins_burst", self.logins_burst),
            ("login_queue.resumes_burst", self.resumes_burst),
        ];
        match bursts.into_iter().find(|&(_, burst)| burst == 0) {
            Some((key, _)) => Err(BadSetting::new("linkd", key, "must be at least 1")),
            None => Ok(()),
        }
    }
}
