//! Authentication and authorization of operators. All state is in the store, so any instance serves any request;
//! only the call rate is counted per instance.
//!
//! | module | purpose |
//! |---|---|
//! | `roles` | roles, grants and the permissions of one request |
//! | `operators` | changes of operators and roles, and set-up links |
//! | `password` | Argon2id, off the runtime's threads |
//! | `sessions` | logins and their cookies |
//! | `tokens` | API tokens |
//! | `limits` | login and call rate limits |
//! | `approvals` | a second operator's approval of `danger` calls |

pub(crate) mod approvals;
mod limits;
pub(crate) mod operators;
mod password;
pub(crate) mod roles;
mod sessions;
pub(crate) mod tokens;

use std::sync::Arc;

use control_store::{Store, Write};
use node::config::Time;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

use crate::api_error::{ApiError, Result};
pub use crate::config::AccessConfig;
use crate::now_ms;

/// Prefixes whose rows have an `expires_ms`, after which they are deleted.
const EXPIRING: [&str; 6] = [
    sessions::PREFIX,
    tokens::PREFIX,
    limits::PREFIX,
    operators::LINK_PREFIX,
    approvals::PENDING_PREFIX,
    approvals::KEY_PREFIX,
];
const SWEEP_PAGE: usize = 500;
const DAY_MS: u64 = 86_400_000;

/// One instance's view of operators and their credentials.
pub(crate) struct Access {
    store: Store,
    pub config: AccessConfig,
    hashing: Arc<Semaphore>,
    calls: limits::CallRates,
}

/// The part that all expiring rows share.
#[derive(Serialize, Deserialize)]
struct Expiring {
    expires_ms: u64,
}

impl Access {
    pub fn new(store: Store, config: AccessConfig) -> Self {
        let hashing = Arc::new(Semaphore::new(password::CONCURRENT_MAX));
        let calls = limits::CallRates::new(config.calls_per_second);
        Self { store, config, hashing, calls }
    }

    /// Deletes the rows that have expired at `now_ms`. Several instances may do so at once.
    pub async fn sweep(&self, now_ms: u64) -> Result<()> {
        for prefix in EXPIRING {
            let mut after = None;
            loop {
                let rows = self.store.scan::<Expiring>(prefix, after.as_deref(), SWEEP_PAGE).await?;
                for row in rows.iter().filter(|row| row.value.expires_ms <= now_ms) {
                    self.store.commit(Write::delete(&row.key, row.version)).await?;
                }
                let Some(last) = rows.into_iter().nth(SWEEP_PAGE - 1) else { break };
                after = Some(last.key);
            }
        }
        self.sweep_approvals(now_ms).await
    }
}

/// Returns the time at which `lifetime` from now ends.
fn expiry(lifetime: Time) -> u64 {
    now_ms() + lifetime.0.as_millis() as u64
}

/// Validates the name of an operator, a role or a token. Lower case only, so that two names cannot look alike.
pub(crate) fn check_name(what: &str, name: &str) -> Result<()> {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"._-@".contains(&byte);
    if name.len() <= 64 && name.starts_with(char::is_alphanumeric) && name.bytes().all(allowed) {
        return Ok(());
    }
    Err(ApiError::invalid(format!(
        "invalid {what} name: use 1 to 64 lower-case letters, digits, '.', '_', '-' and '@', and begin with a letter \
         or digit"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn sweep_deletes_only_expired_rows() {
        let access = Access::new(Store::memory().unwrap(), AccessConfig::default());
        let mut write = Write::put("session/live", 0, &Expiring { expires_ms: 11 });
        for (prefix, number) in EXPIRING.iter().flat_map(|prefix| (0..=SWEEP_PAGE).map(move |n| (prefix, n)))
        {
            if number == 0 || *prefix == sessions::PREFIX {
                write = write.and_put(&format!("{prefix}{number}"), &Expiring { expires_ms: 10 });
            }
        }
        assert!(access.store.commit(write).await.unwrap());
        access.sweep(10).await.unwrap();
        let mut left = Vec::new();
        for prefix in EXPIRING {
            left.extend(
                access.store.scan_all::<Expiring>(prefix).await.unwrap().into_iter().map(|row| row.key),
            );
        }
        assert_eq!(left, ["session/live"]);
    }
}
