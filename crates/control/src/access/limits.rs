//! Rate limits: failed logins across all instances, and calls at this instance.

use std::net::IpAddr;

use base::rate::Rate;
use control_store::Update;
use node::Clock;
use node::rate_limiter::RateLimiter;
use serde::{Deserialize, Serialize};

use super::{Access, expiry};
use crate::api_error::{ApiError, Result};
use crate::now_ms;
use crate::secret::sha256_hex;

pub(super) const PREFIX: &str = "login/";
/// The most operators whose recent calls are remembered.
const OPERATORS_MAX: usize = 65_536;

#[derive(Serialize, Deserialize)]
struct Attempts {
    count: u32,
    expires_ms: u64,
}

/// The calls of each operator at this instance.
pub(super) struct CallRates {
    limiter: RateLimiter,
    clock: Clock,
}

impl CallRates {
    /// An operator may make a second's calls at once. A rate of 0 allows every call.
    pub(super) fn new(per_second: u32) -> Self {
        let rate = Rate::new(per_second.into(), per_second.into());
        Self { limiter: RateLimiter::new(rate, OPERATORS_MAX), clock: Clock::start() }
    }
}

/// The name is hashed, since it may be a password that was typed into the wrong field.
pub(super) fn name_key(name: &str) -> String {
    format!("{PREFIX}name/{}", &sha256_hex(name)[..32])
}

fn address_key(address: IpAddr) -> String {
    format!("{PREFIX}address/{}", net::admission::network(address))
}

impl Access {
    /// Counts an attempt as failed before it is checked, so that concurrent guesses cannot exceed the limits.
    pub(super) async fn begin_attempt(&self, name: Option<&str>, address: IpAddr) -> Result<()> {
        self.count(&address_key(address), self.config.login_failures_per_address, "from this address")
            .await?;
        let Some(name) = name else { return Ok(()) };
        self.count(&name_key(name), self.config.login_failures_per_name, "for this name").await
    }

    /// Resets the name's count. The address keeps its other failures, which may concern other names.
    pub(super) async fn attempt_succeeded(&self, name: &str, address: IpAddr) -> Result<()> {
        let delete = |attempts: Option<Attempts>| (attempts.map_or(Update::Keep, |_| Update::Delete), ());
        self.store.update(&name_key(name), delete).await?;
        let refund = |attempts: Option<Attempts>| match attempts {
            Some(Attempts { count: count @ 2.., expires_ms }) => {
                (Update::Put(Attempts { count: count - 1, expires_ms }), ())
            }
            attempts => delete(attempts),
        };
        Ok(self.store.update(&address_key(address), refund).await?)
    }

    async fn count(&self, key: &str, max: u32, whose: &str) -> Result<()> {
        let (now, window_end) = (now_ms(), expiry(self.config.login_window));
        let count = |attempts: Option<Attempts>| {
            let attempts = attempts.filter(|attempts| attempts.expires_ms > now);
            match attempts.unwrap_or(Attempts { count: 0, expires_ms: window_end }) {
                Attempts { count, expires_ms } if count >= max => (Update::Keep, Some(expires_ms - now)),
                Attempts { count, expires_ms } => {
                    (Update::Put(Attempts { count: count + 1, expires_ms }), None)
                }
            }
        };
        match self.store.update(key, count).await? {
            Some(ms) => {
                Err(ApiError::rate_limited(&format!("too many failed logins {whose}"), ms.div_ceil(1_000)))
            }
            None => Ok(()),
        }
    }

    /// Counts one call of an operator. The owner of a forwarded call does not count it again.
    pub fn count_call(&self, operator: &str) -> Result<()> {
        if self.calls.limiter.take(self.calls.clock.now(), operator) {
            return Ok(());
        }

        let rate = self.config.calls_per_second;
        Err(ApiError::rate_limited(&format!("{operator} exceeds {rate} calls per second"), 1))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::access::AccessConfig;

    #[tokio::test(start_paused = true)]
    async fn call_rate_refills_per_operator() {
        let config = AccessConfig { calls_per_second: 4, ..AccessConfig::default() };
        let access = Access::new(control_store::Store::memory().unwrap(), config);
        let accepted = |name| (0..10).filter(|_| access.count_call(name).is_ok()).count();
        assert_eq!((accepted("ann"), accepted("bob"), accepted("ann")), (4, 4, 0));
        tokio::time::advance(Duration::from_millis(500)).await;
        assert_eq!(accepted("ann"), 2);
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!(accepted("ann"), 4);
    }
}
