//! The I/O side of authentication. Each request from the router gets exactly one result.
//!
//! Signatures are verified on the worker that read the frame, which is cheaper than a thread handover. Steps
//! that wait for another node (the service manager consuming a ticket, or an authenticating provider) run as
//! separate tasks, at most `linkd.auths_max` at once.

pub mod attempts;
pub mod config;
pub mod jwt;
pub(crate) mod module;
pub mod ticket;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base::{Account, Blame, LinkSid};
use net::link::Link;
use node::Clock;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use wire::code::{self, Code};
use wire::session::message::Attach;

use crate::router::{Proof, Verifier};
use attempts::Attempts;
use module::Outcome;

/// The authenticated account, or the refusal code.
pub type AuthResult = Result<Account, &'static Code>;
/// A result that depends on another node.
pub type Pending = Pin<Box<dyn Future<Output = AuthResult> + Send>>;

/// An authentication that finished immediately or waits for another node.
pub enum AuthStep {
    Judged(AuthResult),
    Waits(Pending),
}

impl From<&'static Code> for AuthStep {
    fn from(code: &'static Code) -> Self {
        Self::Judged(Err(code))
    }
}

/// How a linkd authenticates players.
#[derive(Debug)]
pub enum AuthMode {
    Open,
    Ticket(Arc<ticket::Tickets>),
    Jwt(Arc<jwt::Tokens>),
    /// Calls a provider, with this timeout.
    Module {
        timeout: Duration,
    },
}

/// Authenticates logins. Shared by all workers of a linkd.
#[derive(Debug)]
pub struct Authenticator {
    mode: AuthMode,
    attempts: Attempts,
    running: Arc<Semaphore>,
    failures: Mutex<BTreeMap<&'static str, u64>>,
    clock: Clock,
}

impl Authenticator {
    /// At most `auths_max` authentications may wait for other nodes at once.
    pub fn new(mode: AuthMode, attempts: Attempts, auths_max: usize) -> Self {
        let running = Arc::new(Semaphore::new(auths_max.min(Semaphore::MAX_PERMITS)));
        Self { mode, attempts, running, failures: Mutex::default(), clock: Clock::start() }
    }

    pub fn judge(&self) -> Verifier {
        match self.mode {
            AuthMode::Open => Verifier::Nobody,
            AuthMode::Ticket(_) | AuthMode::Jwt(_) => Verifier::Shell,
            AuthMode::Module { .. } => Verifier::Provider,
        }
    }

    /// Starts an authentication. `provider` is the connection that the router chose, if still open.
    pub fn begin(&self, sid: LinkSid, proof: Proof, provider: Option<Link>) -> AuthStep {
        if !self.allows(proof.addr.ip()) {
            return (&code::TOO_MANY_ATTEMPTS).into();
        }
        let begun = match &self.mode {
            // The router never requests authentication in this mode.
            AuthMode::Open => (&code::AUTH_REFUSED).into(),
            AuthMode::Ticket(tickets) => tickets.begin(sid, &proof),
            AuthMode::Jwt(tokens) => tokens.begin(sid, &proof),
            AuthMode::Module { .. } => {
                return match self.call_provider(proof, provider, None) {
                    Ok(call) => AuthStep::Waits(Box::pin(async { call.await.into_result() })),
                    Err(code) => code.into(),
                };
            }
        };
        let AuthStep::Waits(pending) = begun else { return begun };
        match self.limited(pending) {
            Ok(pending) => AuthStep::Waits(Box::pin(pending)),
            Err(code) => code.into(),
        }
    }

    /// Like [`begin`](Self::begin) in the mode `Module`, with the details that an [`AuthResult`] cannot hold.
    pub(crate) fn call_provider(
        &self,
        proof: Proof,
        provider: Option<Link>,
        attach: Option<Box<Attach>>,
    ) -> Result<impl Future<Output = Outcome> + use<>, &'static Code> {
        let AuthMode::Module { timeout } = self.mode else { return Err(&code::AUTH_REFUSED) };
        if !self.allows(proof.addr.ip()) {
            return Err(&code::TOO_MANY_ATTEMPTS);
        }
        self.limited(module::call(provider.ok_or(&code::NO_PROVIDER)?, proof, attach, timeout))
    }

    /// Counts `pending` against `auths_max` until it ends.
    fn limited<F: Future>(
        &self,
        pending: F,
    ) -> Result<impl Future<Output = F::Output> + use<F>, &'static Code> {
        let permit = self.running.clone().try_acquire_owned().map_err(|_| &code::BUSY)?;
        Ok(async move {
            let outcome = pending.await;
            drop(permit);
            outcome
        })
    }

    /// Returns whether an address is within its limit of failed logins.
    pub(crate) fn allows(&self, address: std::net::IpAddr) -> bool {
        self.attempts.allowed(self.clock.now(), address)
    }

    /// Counts a refused Auth. Client errors also count against the address's rate limit.
    pub fn failed(&self, address: std::net::IpAddr, code: &'static Code) {
        metrics::counter!("linkstead_linkd_auth_failures_total", "code" => code.name).increment(1);
        *self.failures.lock().entry(code.name).or_default() += 1;
        if code.blame == Blame::Client && code.number != code::TOO_MANY_ATTEMPTS.number {
            self.attempts.failed(self.clock.now(), address);
        }
    }

    /// Refused Auths by code.
    pub(crate) fn failures(&self) -> BTreeMap<&'static str, u64> {
        self.failures.lock().clone()
    }

    /// Returns whether there are key files to reload.
    pub(crate) fn has_keys(&self) -> bool {
        matches!(self.mode, AuthMode::Ticket(_) | AuthMode::Jwt(_))
    }

    /// Returns the JSON Web Key Set, which needs a task of its own.
    pub(crate) fn key_set(&self) -> Option<Arc<jwt::KeySet>> {
        let AuthMode::Jwt(tokens) = &self.mode else { return None };
        tokens.key_set()
    }

    /// Reloads the key files. If any is unreadable, all keys stay unchanged.
    pub(crate) fn reload(&self) {
        match &self.mode {
            AuthMode::Open | AuthMode::Module { .. } => {}
            AuthMode::Ticket(tickets) => tickets.reload(),
            AuthMode::Jwt(tokens) => tokens.reload(),
        }
    }
}

/// Reloads the key files every `every` and on SIGHUP.
pub(crate) async fn reload_keys_periodically(gate: Arc<Authenticator>, every: Duration) {
    let mut looks = node::signal::ReloadTrigger::new(every);
    loop {
        looks.next().await;
        let gate = gate.clone();
        // File reads may block.
        let reloaded = tokio::task::spawn_blocking(move || gate.reload()).await;
        if let Err(error) = reloaded {
            tracing::error!(%error, "failed to reload authentication keys; keeping the previous keys");
        }
    }
}
