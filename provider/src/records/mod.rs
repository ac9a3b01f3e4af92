//! Opens and closes the provider's database, as configured in `[provider.records]`.

use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use base::Epoch;
use node::config::BadSetting;
use tables::backend::Claim;
use tables::global_cache_client::client::{self, Addresses, Client};
use tables::jobs::JobStatus;
use tables::outbox::OutboxStatus;
use tables::{Backend, Db, OpenError, Settings};
use tokio_util::sync::CancellationToken;

use self::metrics::Metrics;
use crate::shared::common::Common;
use crate::shared::records_config::GlobalCache;
use crate::shared::start_error::StartError;

mod defaults;
mod discovery;
mod metrics;
mod open;
pub(crate) mod ownership;

pub(crate) use defaults::apply_defaults;
pub use discovery::global_caches;
pub use open::connect;
pub(crate) use open::{RETRY_DELAY, Unopened, own, shared};

/// A provider's database and its global-cache client.
pub(crate) struct Records {
    db: Db,
    /// The database owns it.
    backend: Weak<dyn Backend>,
    client: Option<Arc<Client>>,
    metrics: Metrics,
}

impl Records {
    /// Opens the storage, unless a shared one is given, and connects to the global cache.
    pub fn begin(common: &Common, shared: Option<Arc<dyn Backend>>) -> Result<Self, Unopened> {
        let (config, identity) = (&common.config.records, &common.identity);
        let backend = match shared {
            Some(backend) => backend,
            None => open::own(config, &identity.cluster)?,
        };
        let settings = Settings {
            node: identity.node.clone(),
            cache_bytes_max: usize::try_from(config.cache_max.0).unwrap_or(usize::MAX),
            flush_interval: Duration::from(config.flush_interval.span()),
            ..Settings::new(identity.node.clone())
        };
        if config.global_cache == GlobalCache::Embedded {
            let claim = common.game.claim.as_deref();
            let epoch = claim.map_or_else(|| epoch_above_stored(&*backend, identity.epoch), Claim::epoch);
            let weak = Arc::downgrade(&backend);
            let db = Db::embedded(settings, backend.clone(), epoch).map_err(no_thread)?;
            if let Some(claim) = claim {
                db.follow_claim(claim, &*backend);
            }
            db.set_game_clock(common.game.clock.clone());
            return Ok(Self { db, backend: weak, client: None, metrics: Metrics::new() });
        }
        let Some(service_manager) = &common.service_manager else {
            let why = "this provider has no service manager through which to find the global cache";
            return Err(Unopened::Other(BadSetting::new("provider", "records.global_cache", why).into()));
        };
        let storages = backend.id().map(|id| (backend.name().to_owned(), id)).into_iter().collect();
        let env = client::Env {
            cluster: identity.cluster.clone(),
            node: identity.node.clone(),
            epoch: identity.epoch,
            security: common.security.clone(),
            clock: common.clock,
            storages,
            place: Addresses::Watched(discovery::global_caches(service_manager)),
        };
        let client = Arc::new(Client::new(env).with_groups(client::groups(service_manager)));
        let backend = client.guard_storage(backend, service_manager);
        let weak = Arc::downgrade(&backend);
        let opening = Db::with(settings, backend, client.clone(), common.clock).map_err(no_thread)?;
        client.start(opening.listener()).map_err(StartError::from)?;
        let db = opening.done();
        db.set_game_clock(common.game.clock.clone());
        Ok(Self { db, backend: weak, client: Some(client), metrics: Metrics::new() })
    }

    pub fn db(&self) -> &Db {
        &self.db
    }

    pub fn backend(&self) -> Weak<dyn Backend> {
        self.backend.clone()
    }

    /// Returns whether other providers can acquire these records.
    pub fn is_shared(&self) -> bool {
        self.client.is_some()
    }

    /// Waits until all tables are registered in the storage, however long it is unavailable. The provider is
    /// not advertised before that.
    ///
    /// # Errors
    ///
    /// Fails on a schema mismatch or cancellation; the database is stopped in that case.
    pub async fn registered(&self, cancel: &CancellationToken) -> Result<(), StartError> {
        let registered = tokio::select! {
            biased;
            registered = self.db.registered() => registered,
            () = cancel.cancelled() => Err(tables::Error::Stopping),
        };
        let Err(error) = registered else { return Ok(()) };
        self.end().await;
        Err(match error {
            tables::Error::Schema(words) => StartError::Schema(words),
            _ => StartError::Stopped,
        })
    }

    /// Call it once the scripts have opened their tables too.
    pub fn warn_about_write_back(&self) {
        for table in self.db.unmatched_write_back() {
            tracing::warn!(
                table,
                "provider.records.write_back lists a table that this provider does not store; check its name"
            );
        }
    }

    /// Returns why handlers cannot currently use records, or `None` if they can.
    pub fn unavailable(&self) -> Option<String> {
        let why = self.db.unavailable().or_else(|| self.client.as_ref()?.unavailable())?;
        let refusal = self.client.as_ref().and_then(|client| client.status().refused);
        if refusal == Some(wire::code::OTHER_STORAGE.number) {
            return Some(format!(
                "{why}, because the cluster uses another storage; give all providers the same provider.records.url"
            ));
        }
        Some(why)
    }

    /// Waits until the storage is found to be a diverged copy, and returns the error to exit with.
    pub async fn diverged(&self) -> BadSetting {
        let Some(client) = &self.client else { return std::future::pending().await };
        let why = format!(
            "this storage is a diverged copy of the cluster's: {}; configure the storage that the cluster uses, or, \
             to restore this copy deliberately, stop all providers and then restart all global caches",
            client.diverged().await
        );
        let key = if matches!(self.db.status().storage, "postgres" | "mysql" | "mongodb") {
            "url"
        } else {
            "data_dir"
        };
        BadSetting::new("provider", &format!("records.{key}"), why)
    }

    /// Waits until the global cache has a session of a newer incarnation, after which this one gets none.
    pub async fn outlived(&self) {
        match &self.client {
            Some(client) => client.outlived().await,
            None => std::future::pending().await,
        }
    }

    /// Flushes commits and releases all records.
    pub async fn end(&self) {
        self.db.stop().await;
        self.log_out().await;
    }

    /// Releases all records, and discards the commits that are not written yet.
    pub async fn log_out(&self) {
        if let Some(client) = &self.client {
            client.leave().await;
        }
    }

    /// Updates the metrics. Called periodically, by one caller.
    pub fn update(&self) {
        self.metrics.update(&self.db.status());
    }

    /// Returns the status for `/status`.
    pub fn json(&self) -> serde_json::Value {
        let status = self.db.status();
        let global_cache = self.client.as_ref().map(|client| {
            let status = client.status();
            serde_json::json!({
                "connected": status.connected,
                "fence": status.fence.map(|fence| fence.to_string()),
                "lease_left_ms": status.left.as_millis(),
                "words_dropped": status.words_dropped,
            })
        });
        let outbox = |outbox: &OutboxStatus| {
            serde_json::json!({
                "name": outbox.name,
                "delivered": outbox.delivered,
                "failed": outbox.failed,
                "waiting": outbox.waiting,
                "failing": outbox.failing,
                "last_error": outbox.last_error,
            })
        };
        let outboxes: Vec<_> = status.outboxes.iter().map(outbox).collect();
        let commit_log = self.db.commit_log().map(
            |log| serde_json::json!({ "active": log.active, "changes": log.changes, "write_backs": log.write_backs }),
        );
        serde_json::json!({
            "backend": status.storage,
            "arbiter": global_cache,
            "records": status.records,
            "bytes": status.bytes,
            "leased": status.leased,
            "unwritten": status.unwritten,
            "commit_log": commit_log,
            "flush_lag_ms": status.flush_lag.as_millis(),
            "write_errors": status.write_errors,
            "failing": status.failing,
            "unavailable": self.unavailable(),
            "asked": status.asked,
            "reduced": status.reduced,
            "loads": status.loads,
            "load_errors": status.load_errors,
            "evicted": status.evicted,
            "losses": status.losses,
            "lost_commits": status.lost,
            "refused_batches": status.refused,
            "schema": { "revision": status.schema.revision, "tables": status.schema.tables },
            "jobs": self.db.jobs().iter().map(JobStatus::json).collect::<Vec<_>>(),
            "outboxes": outboxes,
            "outbox_unclaimed": status.unclaimed,
            "removals": {
                "removed": status.removals.removed,
                "late": status.removals.late,
                "failed": status.removals.failed,
                "left": status.removals.left,
            },
        })
    }
}

/// Returns an epoch for the embedded global cache that the storage accepts. The node's own is too low if the
/// service manager has lost its data and its clock is behind. No other process has a local storage open, and a
/// local storage responds at once.
fn epoch_above_stored(backend: &dyn Backend, epoch: Epoch) -> Epoch {
    match backend.newest_epoch().as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(Ok(Some(stored))) => epoch.max(stored.next()),
        _ => epoch,
    }
}

fn no_thread(error: OpenError) -> StartError {
    StartError::Threads(error.to_string())
}
