//! The record storage shared by all providers of `up`. The bazaar's audit reads it before they start and
//! after they stop.

use std::sync::Arc;

use anyhow::Context;
use bazaar::audit::{Audit, audit};
use tables::Backend;
use tables::backend::{self, LocalKind};

use super::{Options, Progress};
use crate::Failed;
use crate::game::Game;

/// An open storage.
pub struct GameStorage {
    game: Game,
    storage: Arc<dyn Backend>,
}

impl GameStorage {
    /// Opens the storage that the options select; `None` if the game has no records.
    pub async fn open(options: &Options, progress: Progress) -> Result<Option<Self>, Failed> {
        let storage = match (options.game, &options.data_dir) {
            (Game::Tavern, None) => return Ok(None),
            (Game::Tavern, Some(_)) => {
                return Err(Failed::Usage("--data-dir: the tavern stores no records; see --game".to_owned()));
            }
            (Game::Bazaar | Game::Leaderboard, None) => backend::open(LocalKind::Memory, "".as_ref()),
            (Game::Bazaar | Game::Leaderboard, Some(dir)) => backend::open(LocalKind::Sled, dir),
        };
        let storage = storage.map_err(|error| Failed::Usage(format!("--data-dir: {error}")))?;
        let storage = Self { game: options.game, storage };
        if let Some(dir) = &options.data_dir {
            let audit = storage.audit().await?;
            let audit = audit.map_or_else(String::new, |audit| format!(": {audit}"));
            progress.line(&format!("records           {}{audit}", dir.display()));
        }
        Ok(Some(storage))
    }

    /// For providers, which share it.
    pub fn storage(&self) -> Arc<dyn Backend> {
        self.storage.clone()
    }

    /// Audits the records, if the game has an audit. No provider may be writing.
    pub async fn audit(&self) -> Result<Option<Audit>, Failed> {
        if self.game != Game::Bazaar {
            return Ok(None);
        }
        audit(&*self.storage)
            .await
            .context("failed to read the records for the audit")
            .map(Some)
            .map_err(Failed::from)
    }
}
