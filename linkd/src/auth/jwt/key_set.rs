//! A JSON Web Key Set that one task keeps current. A failed reload leaves the last good keys in use.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use net::InOrder;
use net::Network;
use node::config::BadSetting;
use node::signal::ReloadTrigger;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout};

use super::keys::{Key, parse_set};
use super::source::Source;
use crate::auth::ticket::count_bad_reload;

/// Minimum interval between reloads for an unknown `kid`, which any client can send.
const REQUEST_INTERVAL: Duration = Duration::from_secs(5);
/// How long a login waits for a reload.
const WAIT_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum logins waiting for a reload, so that they leave part of `linkd.auths_max` to others.
const WAITING_MAX: usize = 256;

/// The keys, and the state of their reloads.
pub struct KeySet {
    source: Source,
    pub keys: ArcSwap<Vec<Key>>,
    status: watch::Sender<Status>,
    waiting: Semaphore,
}

#[derive(Default)]
struct Status {
    /// A reload was requested and has not finished.
    pending: bool,
    requested: Option<Instant>,
    /// The cause of the last reload's failure.
    failure: Option<String>,
}

impl KeySet {
    /// Reads a file now. A URL is first fetched by [`run`](Self::run), so that a gateway can start during an
    /// outage of the identity provider.
    pub fn new(source: Source) -> Result<Self, BadSetting> {
        let keys = source.read_file().map(|bytes| parse_set(&bytes?)).transpose();
        let keys = keys
            .map_err(|why| BadSetting::new("linkd.jwt", "jwks_file", format!("{}: {why}", source.name())))?;
        let status = watch::Sender::new(Status { pending: keys.is_none(), ..Status::default() });
        let keys = ArcSwap::from_pointee(keys.unwrap_or_default());
        Ok(Self { source, keys, status, waiting: Semaphore::new(WAITING_MAX) })
    }

    /// Requests a reload, unless one was requested recently. Returns whether one is pending.
    pub fn request(&self) -> bool {
        self.status.send_if_modified(|status| {
            let due = !status.pending && status.requested.is_none_or(|at| at.elapsed() >= REQUEST_INTERVAL);
            if due {
                (status.pending, status.requested) = (true, Some(Instant::now()));
            }
            due
        }) || self.status.borrow().pending
    }

    /// Waits for the pending reload, within the limits on waiting logins.
    pub async fn reloaded(&self) {
        let Ok(_permit) = self.waiting.try_acquire() else { return };
        // After a timeout, `is_current` is false.
        let _ = timeout(WAIT_TIMEOUT, self.status.subscribe().wait_for(|status| !status.pending).in_order())
            .await;
    }

    /// Returns whether the last reload has finished and succeeded.
    pub fn is_current(&self) -> bool {
        let status = self.status.borrow();
        !status.pending && status.failure.is_none()
    }

    /// Reloads on request, every `every` and on SIGHUP, until the task is dropped.
    pub async fn run(self: Arc<Self>, net: Network, every: Duration) {
        let (mut trigger, mut status) = (ReloadTrigger::new(every), self.status.subscribe());
        loop {
            // A request during a periodic reload gets its own, because its key may be newer than that one.
            let requested = tokio::select! {
                biased;
                _ = status.wait_for(|status| status.pending).in_order() => true,
                _ = trigger.next() => false,
            };
            let keys = self.source.fetch(&net).await.and_then(|bytes| parse_set(&bytes));
            let failure = keys.map(|keys| self.install(keys)).err();
            if let Some(why) = &failure {
                count_bad_reload();
                if self.status.borrow().failure != failure {
                    let jwks = self.source.name();
                    tracing::error!(
                        jwks,
                        why,
                        "failed to load the JSON Web Key Set; keeping the previous keys and retrying"
                    );
                }
            }
            self.status.send_modify(|status| {
                (status.pending, status.failure) = (status.pending && !requested, failure)
            });
        }
    }

    fn install(&self, keys: Vec<Key>) {
        let ids =
            |keys: &[Key]| keys.iter().map(|key| key.kid.clone()).collect::<std::collections::BTreeSet<_>>();
        let kids = ids(&keys);
        if kids != ids(&self.keys.swap(Arc::new(keys))) || self.status.borrow().failure.is_some() {
            tracing::info!(jwks = self.source.name(), ?kids, "loaded the JSON Web Key Set");
        }
    }
}
