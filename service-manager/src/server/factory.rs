//! Creates the core and its hub, once at startup or for each Raft leadership.

use std::path::PathBuf;
use std::sync::Arc;

use node::Clock;
use parking_lot::Mutex;
use store::StoreError;
use tokio::sync::mpsc;

use super::dialer::Dial;
use super::disk::Disk;
use super::hub::Hub;
use super::persistence::{ClaimStore, Persistence};
use super::saved_state::Reading;
use super::{Parts, ServeError};
use crate::config::{ServiceManagerConfig, StoreKind};
use crate::registry::{Directory, Save, Settings, Status};

/// The resources that all hubs of this process share.
#[derive(Debug)]
pub(super) struct HubFactory {
    /// The settings for an empty store.
    settings: Settings,
    store: StoreKind,
    data_dir: PathBuf,
    /// The node and cluster that own the store.
    owner: String,
    clock: Clock,
    dials: mpsc::Sender<Dial>,
    pub status: Arc<Mutex<Status>>,
}

impl HubFactory {
    pub fn new(config: &ServiceManagerConfig, parts: &Parts, dials: mpsc::Sender<Dial>) -> Self {
        Self {
            settings: config.settings(&parts.cluster, parts.epoch_start),
            store: config.store_kind(),
            data_dir: config.data_dir.clone(),
            owner: format!("node {} of cluster {}", parts.node, parts.cluster),
            clock: parts.clock,
            dials,
            status: Arc::default(),
        }
    }

    /// A new store's initial state: epochs start above any that were issued without a store.
    pub fn first(&self) -> Vec<Save> {
        vec![Save::EpochMax { epoch: self.settings.epoch_start }]
    }

    /// Creates a hub from the saved state.
    pub fn hub(&self, saved: Vec<Save>, persistence: Persistence) -> Hub {
        let mut settings = self.settings.clone();
        settings.remembers |= matches!(persistence, Persistence::Host(_));
        if !saved.is_empty() {
            // Continue from the saved epoch.
            settings.epoch_start = 0;
        }
        let now = self.clock.now();
        let mut core = Directory::new(settings, now);
        core.restore(now, saved);
        // `serve` has a claim on its database instead.
        if !matches!(persistence, Persistence::Host(_)) {
            // The time of this process's start in microseconds.
            core.propose_identity(self.settings.epoch_start);
        }
        Hub::new(core, self.clock, persistence, self.dials.clone(), self.status.clone())
    }

    /// Creates the hub of an unreplicated service manager, opening its store if it has one.
    pub async fn open(&self, host_store: Option<Arc<dyn ClaimStore>>) -> Result<Hub, ServeError> {
        if let Some(store) = host_store {
            let mut reading = Reading::default();
            let _ = store.load().await.iter().try_for_each(|(key, value)| reading.take(key, value));
            let mut saved = reading.end().map_err(|error| StoreError::Failed(error.to_string()))?;
            saved.extend(self.first());
            return Ok(self.hub(saved, Persistence::Host(store)));
        }

        let Some(kind) = self.store.on_disk() else {
            tracing::warn!(
                "service_manager.store is \"memory\": state is lost on a restart, and nodes must \
                     register again"
            );
            return Ok(self.hub(Vec::new(), Persistence::Nowhere));
        };
        let (dir, owner) = (self.data_dir.clone(), self.owner.clone());
        let opening = tokio::task::spawn_blocking(move || Disk::open(&dir, kind, owner)).await;
        let (disk, saved) = opening.map_err(|error| StoreError::Failed(error.to_string()))??;
        if saved.is_empty() {
            disk.save(self.first()).await?;
        }
        tracing::info!(store = self.store.as_str(), facts = saved.len(), "service manager store opened");
        Ok(self.hub(saved, Persistence::Disk(disk)))
    }
}
