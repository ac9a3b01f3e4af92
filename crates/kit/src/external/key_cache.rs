//! An issuer's signing keys. Logins cause the reloads, so an unused verifier sends no request.

use std::sync::Arc;
use std::time::Duration;

use linkstead::crates::net::InOrder;
use linkstead::crates::node::jwks::{self, Key};
use linkstead::{Error, Result};
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Endpoint, wrong_credential};
use crate::accounts::AccountError;

/// The shortest pause between reloads, since any client can name an unknown key.
const RELOAD_INTERVAL_MIN: Duration = Duration::from_secs(5);
/// Older keys are reloaded, so that a withdrawn one stops working.
const FRESH_AGE_MAX: Duration = Duration::from_secs(10 * 60);
/// Keys stay in use for this long while reloads fail.
const AGE_MAX: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug)]
pub(super) struct KeyCache {
    endpoint: Endpoint,
    state: watch::Sender<State>,
}

#[derive(Debug, Default)]
struct State {
    keys: Vec<Key>,
    /// The end of the last successful reload, and of the last one with any result.
    loaded: Option<Instant>,
    attempted: Option<Instant>,
    is_loading: bool,
    has_failed: bool,
}

impl KeyCache {
    pub fn new(endpoint: Endpoint) -> Arc<Self> {
        Arc::new(Self { endpoint, state: watch::Sender::default() })
    }

    /// Returns the key with this ID, once for each of its algorithms.
    pub async fn find(self: &Arc<Self>, kid: &str) -> Result<Vec<Key>> {
        if let Some(keys) = self.state.borrow().find(kid, FRESH_AGE_MAX) {
            return Ok(keys);
        }
        if self.state.send_if_modified(State::begin_reload) {
            // In its own task, so that a cancelled login does not cancel it.
            tokio::spawn(self.clone().reload());
        }
        // During an outage, a login with a known key does not wait for each further attempt.
        let is_settled =
            |state: &State| !state.is_loading || state.has_failed && state.find(kid, AGE_MAX).is_some();
        let mut states = self.state.subscribe();
        let state = states.wait_for(is_settled).in_order().await.expect("the cache owns the sender");
        state.find(kid, AGE_MAX).ok_or_else(|| match state.has_failed {
            true => Error::detailed(&AccountError::VerifierUnavailable, "failed to load the issuer's keys"),
            false => wrong_credential("the issuer does not list the token's key"),
        })
    }

    async fn reload(self: Arc<Self>) {
        let bytes = self.endpoint.get(&[]).await;
        let keys = bytes.and_then(|bytes| jwks::parse(&bytes).map_err(|why| self.endpoint.unavailable(why)));
        self.state.send_modify(|state| {
            state.is_loading = false;
            state.has_failed = keys.is_err();
            state.attempted = Some(Instant::now());
            if let Ok(keys) = keys {
                state.keys = keys;
                state.loaded = state.attempted;
            }
        });
    }
}

impl State {
    fn find(&self, kid: &str, age_max: Duration) -> Option<Vec<Key>> {
        // An issuer with a single key need not name it.
        let is_implied = kid.is_empty() && self.keys.iter().all(|key| key.kid == self.keys[0].kid);
        let keys: Vec<_> = self.keys.iter().filter(|key| is_implied || key.kid == kid).cloned().collect();
        (self.loaded?.elapsed() <= age_max && !keys.is_empty()).then_some(keys)
    }

    fn begin_reload(&mut self) -> bool {
        let is_due = !self.is_loading && self.attempted.is_none_or(|at| at.elapsed() >= RELOAD_INTERVAL_MIN);
        self.is_loading |= is_due;
        is_due
    }
}
