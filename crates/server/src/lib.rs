//! Builds a game from a `game.toml`, on the public API of `linkstead` and its kit. The program `linkstead` runs
//! such a game, and a Rust project adds its own modules to the same file:
//!
//! ```no_run
//! use linkstead::prelude::*;
//!
//! struct Mine;
//! #[module(id = 1)]
//! impl Mine {}
//!
//! fn provider() -> Builder {
//!     linkstead_server::provider("game.toml").module(|_| Ok(Mine))
//! }
//! ```

#![warn(missing_docs)]

mod boards;
mod bots;
mod email;
mod file;
mod logins;
mod parts;
mod scripts;
mod secret;
mod services;
#[cfg(feature = "scripts")]
mod test_kit;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use linkstead::Builder;
use linkstead::crates::node::config::{Loaded, Origin, Problem, schema_of};
use linkstead::data::Schema;
use linkstead::settings::{GameFile, read_game_file};
use linkstead_kit::Kit;
use linkstead_kit::relay::Relay;

use self::bots::Player;
use self::file::{GameToml, Mistakes};
use self::scripts::Scripts;

/// Builds a provider from a `game.toml`. A mistake in the file fails the start.
pub fn provider(path: impl Into<PathBuf>) -> Builder {
    Game::read(path).provider_with(|kit| kit)
}

/// Returns the JSON schema of `game.toml`, for editors.
pub fn schema() -> String {
    let mut schema = schema_of::<GameToml>().to_value();
    remove_nulls(&mut schema);
    format!("{schema:#}\n")
}

/// A `game.toml` that was read.
///
/// ```no_run
/// struct Rules;
/// impl linkstead_kit::Hooks for Rules {}
///
/// linkstead_server::Game::read("game.toml").provider_with(|kit| kit.hooks(|_| Ok(Rules)));
/// ```
#[derive(Clone)]
pub struct Game {
    file: GameFile,
    /// `None` if the file has errors.
    loaded: Option<Arc<Loaded<GameToml>>>,
    scripts: Option<Scripts>,
}

impl Game {
    /// Reads and checks the file. Its paths are relative to its directory. The builder reports any mistake.
    pub fn read(path: impl Into<PathBuf>) -> Self {
        let mut file = GameFile::new(path);
        let mut scripts = None;
        let loaded = read_game_file::<GameToml>(&file.path).and_then(|loaded| {
            let mut mistakes = Mistakes::new(&loaded);
            loaded.config.check(&mut mistakes);
            if let Some(project) = &loaded.config.scripts {
                let found = scripts::load(&directory_of(&file.path).join(project));
                mistakes.add("scripts", found.map(|it| scripts = Some(it)));
            }
            if mistakes.found.is_empty() { Ok(Arc::new(loaded)) } else { Err(mistakes.found) }
        });

        match &loaded {
            Ok(loaded) => {
                let mut mistakes = Mistakes::new(loaded);
                loaded.config.check_services(directory_of(&file.path), &mut mistakes);
                file.start_errors = mistakes.found;
                file.warnings = loaded.warnings().to_vec();
                file.warnings.extend((!loaded.config.has_login()).then(|| no_login(&file.path)));
            }
            Err(_) if !file.path.exists() => file.errors = vec![missing(&file.path)],
            Err(errors) => file.errors = errors.iter().map(|error| explain(error, &file.path)).collect(),
        }
        Self { file, loaded: loaded.ok(), scripts }
    }

    /// Returns whether the file names a TypeScript project.
    pub fn has_scripts(&self) -> bool {
        self.scripts.is_some()
    }

    /// Builds a provider. `extend` adds to the file's kit, for example the game's hooks.
    pub fn provider_with(&self, extend: impl FnOnce(Kit) -> Kit) -> Builder {
        let mut file = self.file.clone();
        let Some(loaded) = &self.loaded else {
            return linkstead::provider("linkstead").game_file(file);
        };
        let toml = &loaded.config;
        let directory = directory_of(&self.file.path);

        // A name such as `energy/stamina` is no asset, and the start checks it.
        let assets = toml.goods().filter(|(_, asset, _)| !asset.contains('/'));
        let kit = self.scripts.iter().fold(toml.kit(directory), |kit, scripts| scripts.add_hooks(kit));
        let kit = extend(
            assets.fold(kit, |kit, (key, asset, _)| kit.needs_asset(asset, &loaded.place(&key).to_string())),
        );
        let place = Origin::File { path: file.path.as_path().into(), line: 0 };
        file.warnings
            .extend(kit.warnings().into_iter().map(|why| Problem::Syntax { place: place.clone(), why }));

        let mut builder = linkstead::provider(&toml.name).game_file(file);
        if let Some(tables) = toml.tables() {
            builder = builder.data(directory.join(tables), Schema::new());
        }
        if toml.matches.is_empty() {
            // Open matches outlast the last queue.
            builder = builder.retired_matches::<Relay>();
        }

        // The scripts' bot is the default scenario, since it comes first.
        let builder = self.scripts.iter().fold(builder.with(kit), |builder, scripts| scripts.add_to(builder));
        let loaded = loaded.clone();
        builder.bots(move || Player::new(&loaded.config))
    }
}

fn directory_of(file: &Path) -> &Path {
    file.parent().unwrap_or(Path::new(""))
}

fn missing(path: &Path) -> Problem {
    let why = "this file does not exist; start in the game's folder, or create one with \
               `linkstead new my-game --language none`";
    Problem::File { path: path.to_owned(), why: why.to_owned() }
}

fn no_login(path: &Path) -> Problem {
    let why =
        "no player can log in unless the gateway verifies tokens; for guests, add \"accounts\" to `parts`";
    Problem::File { path: path.to_owned(), why: why.to_owned() }
}

/// Adds the fix to serde's message about a required key. A key of the top level has no line.
fn explain(problem: &Problem, path: &Path) -> Problem {
    let Problem::BadValue { place, key, why } = problem.clone() else { return problem.clone() };
    let why =
        why.strip_prefix("missing field ").map_or(why.clone(), |name| format!("add the required key {name}"));
    if key.is_empty() {
        Problem::File { path: path.to_owned(), why }
    } else {
        Problem::BadValue { place, key, why }
    }
}

/// TOML has no null, and editors would offer it.
fn remove_nulls(schema: &mut serde_json::Value) {
    match schema {
        serde_json::Value::Object(keys) => {
            keys.retain(|_, value| !value.is_null());
            keys.values_mut().for_each(remove_nulls);
        }
        serde_json::Value::Array(items) => {
            items.retain(|item| !item.is_null() && *item != "null" && item["type"] != "null");
            items.iter_mut().for_each(remove_nulls);
        }
        _ => {}
    }
}
