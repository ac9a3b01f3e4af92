//! The record storage shared by all providers of `up`. The bazaar's audit reads it before they start and
//! after they stop.

use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use bazaar::audit::{Audit, audit};
use dev::Progress;
use tables::Backend;
use tables::backend::{self, LocalKind};

use crate::Failed;
use crate::game::Game;

/// An open storage.
pub struct GameStorage {
    game: Option<Game>,
    storage: Arc<dyn Backend>,
}

impl GameStorage {
    /// Opens the storage in `dir`, or in memory.
    pub async fn open(game: Option<Game>, dir: Option<&Path>, progress: Progress) -> Result<Self, Failed> {
        let storage = match (game, dir) {
            (Some(Game::Tavern), Some(_)) => {
                return Err(Failed::Usage(
                    "--data-dir: the tavern has no lasting records; see --game".to_owned(),
                ));
            }
            (_, Some(dir)) if backend::production_dir::is_marked(dir) => {
                return Err(Failed::Usage(format!("--data-dir: {}", backend::owner::OwnerError::Production)));
            }
            (_, None) => backend::open(LocalKind::Memory, "".as_ref()),
            (_, Some(dir)) => backend::open(LocalKind::Sled, dir),
        };
        let storage = storage.map_err(|error| Failed::Usage(format!("--data-dir: {error}")))?;
        let storage = Self { game, storage };
        if let Some(dir) = dir {
            let audit = storage.audit().await?;
            let audit = audit.map_or_else(String::new, |audit| format!(": {audit}"));
            progress.line(&format!("records           {}{audit}", dir.display()));
        }
        Ok(storage)
    }

    /// For providers, which share it.
    pub fn storage(&self) -> Arc<dyn Backend> {
        self.storage.clone()
    }

    /// Audits the records, if the game has an audit. No provider may be writing.
    pub async fn audit(&self) -> Result<Option<Audit>, Failed> {
        if self.game != Some(Game::Bazaar) {
            return Ok(None);
        }
        audit(&*self.storage)
            .await
            .context("failed to read the records for the audit")
            .map(Some)
            .map_err(Failed::from)
    }
}
