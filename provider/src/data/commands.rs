//! The part of the launchers' commands that concerns data. `no_data.rs` has the same functions.

use std::path::Path;

use game_program::output::{exit, print_line, usable};
use game_program::sources::SourceArgs;
use net::InOrder;
use node::task::Boxed;
use publishing::{DataArgs, FilesConfig};

use crate::runtime::building::program::Factory;
use crate::runtime::serving::handle::Status;
use crate::runtime::startup::start::Builder;
use crate::runtime::versions::Versions;

#[doc(hidden)]
impl Builder {
    /// Runs the `data` subcommand. Exits the process if it fails.
    pub async fn run_data(self, args: DataArgs, sources: SourceArgs) {
        let target = usable(self.target(&sources));
        let config = usable(self.read_data_config(&sources));

        let printed = args.run(&self.program.data, config, &target).await;
        print_line(&printed.unwrap_or_else(|error| exit(1, &error)));
    }

    /// Builds the game's tables and code, after it has passed the paths of their sources to `report`.
    pub fn check_data(&self, report: &dyn Fn(&Path)) -> Boxed<'static, Result<(), String>> {
        let Ok(files) = self.program.data.files().cloned() else { return Box::pin(async { Ok(()) }) };

        let config = FilesConfig::of(&self.game.settings);
        report(&files.path(&config));
        for path in files.schema.code_sources() {
            report(&path);
        }
        Box::pin(async move { files.build(&config).await.map(drop).map_err(|error| error.to_string()) })
    }

    /// Keeps a folder that has run before from being released, since no operator has chosen this start.
    pub fn note_takeover(&mut self) {
        self.program.data.is_takeover = true;
    }

    /// Publishes each saved file at once. `request_restart` is called for scripts that this process refuses.
    pub fn reload_data_on_save(&mut self, request_restart: Option<fn()>) {
        self.program.data.reloads_on_save = true;
        self.program.data.request_restart = request_restart;
    }

    /// Calls `changed` with a builder that describes each current version of a provider's scripts, until that provider ends.
    pub fn follow_scripts(
        game: Factory,
        provider: &Status,
        changed: Box<dyn Fn(&Self) + Send>,
    ) -> Boxed<'static, ()> {
        let descriptions = Versions::of(&provider.parts).map(|versions| versions.description.subscribe());
        Box::pin(async move {
            let Some(mut descriptions) = descriptions else { return };
            let mut game = game();
            descriptions.mark_changed();

            while descriptions.changed().in_order().await.is_ok() {
                let description = descriptions.borrow_and_update().clone();
                game.describe_binding(&description);
                if let Ok(files) = game.program.data.files() {
                    game.describe_columns(&files.schema.with_raw_tables(description.tables.clone()));
                }
                changed(&game);
            }
        })
    }
}
