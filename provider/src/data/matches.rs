//! The data tables in the rules of a match: on its host, in a child process and in a replay.

use std::sync::Arc;

use arena::host::MatchType;
use arena::{Context, Match};
use bytes::Bytes;
use game_data::{Bundle, Data};
use game_program::sources::SourceArgs;
use match_commands::DataFiles;

use crate::runtime::startup::start::Builder;

/// The data tables in the rules of a match.
pub trait ContextExt {
    /// Returns the version that was current when the match started, or that a zone has last adopted:
    /// `cx.data().get::<Card, _>(&id)`.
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

impl Builder {
    /// Reads the game's own data files for a replay, if it declares any.
    pub(crate) fn read_match_data(&self, sources: &SourceArgs) -> Result<Option<DataFiles>, String> {
        let Ok(files) = self.program.data.files() else { return Ok(None) };
        let config = self.read_data_config(sources).map_err(|error| error.to_string())?;
        let options = config.options().map_err(|bad| bad.why)?;

        let mut built = files.schema.build(files.path(&config), &options);
        if !files.is_bundle(&config) {
            built = built.and_then(|tables| files.schema.add_code(tables));
        }
        let built =
            built.map_err(|problems| format!("failed to read the tables in game.data.path:\n{problems}"))?;
        Ok(Some(DataFiles { loaded: Arc::new(built.data), hash: built.bundle.hash().to_owned() }))
    }

    pub(crate) fn serve_match_process(&self, game: &MatchType, instance: u64) -> std::io::Result<()> {
        arena::host::serve_process_with(game, instance, &|bytes| Ok(self.load_match_bundle(bytes)?.loaded))
    }

    pub(crate) fn load_match_bundle(&self, bytes: Bytes) -> Result<DataFiles, String> {
        let bundle = Bundle::from_bytes(bytes).map_err(|problems| problems.to_string())?;
        let (data, _) =
            self.program.data.files()?.schema.load(&bundle).map_err(|problems| problems.to_string())?;
        Ok(DataFiles { loaded: Arc::new(data), hash: bundle.hash().to_owned() })
    }
}
