//! Updates the playground and the generated types when saved scripts have other declarations or messages.

use engine::Builder;
use engine::launch::{Factory, Status};

use crate::game_page::PageTypes;
use crate::playground::GameDescription;
use crate::{Progress, TypesFile};

/// The places that describe the game to its clients.
pub(crate) struct Outputs {
    pub playground: GameDescription,
    pub page: PageTypes,
    /// Those of `--types`.
    pub files: Vec<TypesFile>,
    pub progress: Progress,
}

impl Outputs {
    /// Follows the scripts of a provider in the background.
    pub fn follow(self, game: Factory, provider: &Status) {
        node::task::spawn(Builder::follow_scripts(game, provider, Box::new(move |game| self.update(game))));
    }

    fn update(&self, game: &Builder) {
        self.playground.replace(game.for_clients());
        self.page.replace(game.for_clients());
        for file in &self.files {
            if let Err(error) = file.update(game.for_clients(), self.progress) {
                node::output::error_line(&format!("warning: {error}"));
            }
        }
    }
}
