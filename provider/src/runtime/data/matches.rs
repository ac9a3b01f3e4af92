//! Gives a match the version of the data tables that it started with, on any host and in a child process.

use std::sync::{Arc, Weak};

use arena::host::{DataError, LoadedData, MatchData, MatchType};
use arena::{Context, Match};
use game_data::{Bundle, Data};

use super::{TABLES, describe, permanent};
use crate::api::db::DbExt;
use crate::runtime::parts::Parts;
use crate::runtime::program::load::SourceArgs;
use crate::runtime::start::Builder;

pub(crate) type MatchDataResult = Result<Option<MatchData>, DataError>;

/// The data tables in the rules of a match.
pub trait ContextExt {
    /// Returns the version that was current when the match started: `cx.data().get::<Card, _>(&id)`.
    ///
    /// # Panics
    ///
    /// Panics if the match started without data tables.
    fn data(&self) -> Data;
}

impl<M: Match> ContextExt for Context<M> {
    fn data(&self) -> Data {
        let data = self.loaded_data().and_then(|data| data.downcast_ref::<Data>());
        data.cloned().unwrap_or_else(|| {
            panic!("the match has no data tables; use `Builder::data` or `MatchTester::with_data`")
        })
    }
}

/// Returns the version with this hash, or else the current one.
pub(crate) async fn for_match(parts: &Weak<Parts>, hash: Option<&str>) -> MatchDataResult {
    let parts = parts.upgrade().ok_or_else(|| DataError::Temporary("the provider has stopped".to_owned()))?;
    let Some(subject) = parts.data.get().and_then(|subjects| subjects.find(TABLES).ok()) else {
        return Ok(None);
    };
    let loaded = match hash {
        Some(hash) => subject.load(hash).await,
        None => subject.db.transact(|tx| subject.current(tx)).await,
    };
    match loaded {
        Ok(it) => Ok(Some(MatchData {
            hash: it.bundle.hash().to_owned(),
            bundle: it.bundle.bytes().clone(),
            loaded: it.value.clone(),
        })),
        Err(error) if permanent(&error).is_some() => Err(DataError::Permanent(describe(error))),
        Err(error) => Err(DataError::Temporary(describe(error))),
    }
}

pub(crate) async fn keep_for_match(parts: &Weak<Parts>, data: &MatchData) -> Result<(), DataError> {
    let parts = parts.upgrade().ok_or_else(|| DataError::Temporary("the provider has stopped".to_owned()))?;
    let Some(subject) = parts.data.get().and_then(|subjects| subjects.find(TABLES).ok()) else {
        return Ok(());
    };
    subject.keep(&data.hash, &data.bundle).await.map_err(|error| DataError::Temporary(describe(error)))
}

impl Builder {
    /// Reads the game's own data files for a replay, if it declares any. Returns them with their hash.
    pub(crate) fn read_match_data(
        &self,
        sources: &SourceArgs,
    ) -> Result<Option<(LoadedData, String)>, String> {
        let Ok(files) = self.program.data.files() else { return Ok(None) };
        let config = self.read_data_config(sources.clone()).map_err(|error| error.to_string())?;
        let options = config.options().map_err(|bad| bad.why)?;
        let built = files.schema.build(files.path(&config), &options);
        let built =
            built.map_err(|problems| format!("failed to read the tables in game.data.path:\n{problems}"))?;
        Ok(Some((Arc::new(built.data), built.bundle.hash().to_owned())))
    }

    pub(crate) fn serve_match_process(&self, game: &MatchType, instance: u64) -> std::io::Result<()> {
        arena::host::serve_process_with(game, instance, &|bytes| {
            let schema = &self.program.data.files()?.schema;
            let loaded = Bundle::from_bytes(bytes).and_then(|bundle| schema.load(&bundle));
            loaded.map(|(data, _)| Arc::new(data) as LoadedData).map_err(|problems| problems.to_string())
        })
    }
}
