//! The builder's side of the `match` subcommand, and of the child process that simulates one match.

use game_program::ops::Target;
use game_program::output::{exit, usable};
use game_program::sources::SourceArgs;
use match_commands::{BundleReader, Catalog, DataFiles, Game, Location};

use super::load::{dev_dir, with_own_storage};
use crate::runtime::startup::start::Builder;
use crate::shared::records_config::BackendKind;
use crate::shared::start_error::StartError;

#[cfg(not(feature = "data"))]
const WITHOUT_DATA: &str = "this program was built without the feature `data`";

impl Builder {
    /// `raw` has the name and the build of a binding's type, whose rules come with the match's data.
    #[doc(hidden)]
    pub fn run_match_process(&self, module: i32, instance: u64, raw: Option<(&str, &str)>) {
        let declared =
            self.match_types.iter().map(|declared| declared.game).find(|game| game.module == module);
        let game = raw.and_then(|(name, build)| self.raw_match_type(module, name, build)).or(declared);
        let game = usable(game.ok_or(format!("this program has no match type with module id {module}")));

        #[cfg(feature = "data")]
        let served = self.serve_match_process(&game, instance);
        #[cfg(not(feature = "data"))]
        let served = arena::host::serve_process(&game, instance);
        served.unwrap_or_else(|error| exit(1, &error));
    }
}

impl Game for Builder {
    fn catalog(&self) -> Catalog {
        self.match_catalog()
    }

    #[cfg(feature = "data")]
    fn data_files(&self, sources: &SourceArgs) -> Result<Option<DataFiles>, String> {
        self.read_match_data(sources)
    }

    #[cfg(not(feature = "data"))]
    fn data_files(&self, _: &SourceArgs) -> Result<Option<DataFiles>, String> {
        Ok(None)
    }

    #[cfg(feature = "data")]
    fn load_bundle(&self, bytes: Vec<u8>) -> Result<DataFiles, String> {
        self.load_match_bundle(bytes.into())
            .map_err(|why| format!("failed to load the match's version: {why}"))
    }

    #[cfg(not(feature = "data"))]
    fn load_bundle(&self, _: Vec<u8>) -> Result<DataFiles, String> {
        Err(WITHOUT_DATA.to_owned())
    }

    #[cfg(feature = "data")]
    fn bundle_reader(&self) -> BundleReader {
        |backend, hash| {
            Box::pin(async move {
                let bundle = publishing::read_stored_bundle(backend, hash).await;
                bundle.map(|bundle| bundle.bytes().to_vec()).map_err(|error| error.to_string())
            })
        }
    }

    #[cfg(not(feature = "data"))]
    fn bundle_reader(&self) -> BundleReader {
        |_, _| Box::pin(async { Err(WITHOUT_DATA.to_owned()) })
    }

    fn target(&self, sources: &SourceArgs) -> Result<Target, String> {
        Builder::target(self, sources).map_err(|error| error.to_string())
    }

    /// Reads `[provider.records]` with the defaults of `dev`.
    fn location(&self, sources: &SourceArgs) -> Result<Location, String> {
        let mut loaded = self.load_unchecked(sources).map_err(|error| error.to_string())?;
        let config = with_own_storage(&mut loaded).map_err(|bad| StartError::Config(bad).to_string())?;

        Ok(match config.database().map_err(|bad| bad.to_string())? {
            Some(settings) => Location::Database(settings),
            None if config.backend == BackendKind::Memory => Location::Memory,
            None if tables::backend::is_new_local(&config.data_dir) => {
                Location::Local(dev_dir(&config.data_dir))
            }
            None => Location::Local(config.data_dir),
        })
    }
}
