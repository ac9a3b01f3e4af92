//! Game logic in TypeScript. A script declares modules, tables and timers, and each of its handlers is one transaction
//! together with its calls of the kit. The code is published with the data tables, so it changes while players play.
//!
//! This crate is a binding with no game logic, on the public API of `linkstead` and its kit. Scripts are trusted code:
//! its limits contain mistakes, and not attacks.
//!
//! ```no_run
//! use linkstead_kit::Kit;
//! use linkstead_script::Scripts;
//!
//! # fn main() -> Result<(), linkstead_script::LoadError> {
//! let scripts = Scripts::load("scripts")?;
//! let kit = scripts.add_hooks(Kit::all());
//! scripts.add_to(linkstead::provider("game").data("design", linkstead::data::Schema::new()).with(kit));
//! # Ok(()) }
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `fault`, `thrown`, `values`, `codec`, `keys` | errors and values at the border |
//! | `vm`, `stack`, `budget`, `log` | the engine and its limits |
//! | `runtime`, `host_calls`, `standard` | the JavaScript of `js/`, and the calls that it makes |
//! | `source`, `edition`, `source_map`, `loading`, `manifest`, `program` | one version of the code |
//! | `declarations`, `messages`, `records`, `record_shape`, `data_tables`, `row_checks` | the declarations of a version |
//! | `binding`, `opened` | the versions that a provider serves |
//! | `provider`, `modules`, `transaction`, `caller`, `functions`, `kit` | calls in a transaction |
//! | `matches`, `rooms` | match types, the rules of turn-based ones, and the Node processes that run those of rooms |
//! | `task`, `actions`, `fetch` | async functions |
//! | `bots`, `kit_requests`, `steps`, `stand_in`, `test_kit` | simulations and tests |
//! | `routes`, `services`, `work` | the work that no client starts |
//! | `project`, `inputs`, `typings`, `type_check` | the sources, and their build |

#![warn(missing_docs)]

// The macros name the engine as a game does. The tests have the whole package `linkstead`.
#[cfg(not(test))]
extern crate linkstead_provider as linkstead;

mod actions;
mod binding;
mod bots;
mod budget;
mod caller;
mod codec;
mod data_tables;
mod declarations;
mod definition;
mod edition;
mod fault;
mod fetch;
mod functions;
mod host_calls;
mod inputs;
mod keys;
mod kit;
mod kit_requests;
mod loading;
mod log;
mod manifest;
mod matches;
mod messages;
mod modules;
mod opened;
mod program;
mod project;
mod provider;
mod record_shape;
mod records;
mod rooms;
mod routes;
mod row_checks;
mod runtime;
mod services;
mod settings;
mod source;
mod source_map;
mod stack;
mod stand_in;
mod standard;
mod steps;
mod task;
mod test_kit;
mod thrown;
mod transaction;
mod type_check;
mod typings;
mod values;
mod vm;
mod work;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use linkstead::data::{Code, CodeFiles, Schema};
use linkstead::{Builder, Setup};
use linkstead_kit::Kit;

use self::binding::ScriptBinding;
use self::program::{Process, Program};
use self::project::Project;
use self::provider::Provider;
pub use self::settings::Settings;

/// The scripts could not be built or loaded. The text names the file and the line.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
#[non_exhaustive]
pub struct LoadError(String);

/// A game's scripts, as they are in its folder. A provider runs the published version, which they may become.
#[derive(Clone)]
pub struct Scripts {
    process: Arc<Process>,
    files: Arc<CodeFiles>,
    /// `None` if the code was given.
    project: Option<Project>,
}

impl Scripts {
    /// Loads the scripts in a project's directory. If it has its sources and esbuild, they are built first; otherwise
    /// it needs the `dist` of an earlier build.
    ///
    /// # Errors
    ///
    /// Fails if the code does not build, throws at its top level, or has an invalid declaration.
    pub fn load(directory: impl Into<PathBuf>) -> Result<Self, LoadError> {
        if let Some(files) = Project::read_rollback() {
            return Self::from_files(files.map_err(LoadError)?);
        }

        let project = Project::new(directory.into());
        let scripts = project.read().map_err(LoadError).and_then(Self::from_files);
        let scripts = scripts.inspect_err(|_| project.report_sources())?;
        if let Ok(dist) = std::path::absolute(project.dist()) {
            scripts.process.dist.get_or_init(|| dist);
        }
        Ok(Self { project: Some(project), ..scripts })
    }

    /// Loads code that is already built.
    ///
    /// # Errors
    ///
    /// As [`load`](Self::load).
    pub fn from_files(files: CodeFiles) -> Result<Self, LoadError> {
        let folder = Program::load(&files, None).map_err(LoadError)?;
        let process = Process {
            folder,
            is_development: false.into(),
            saved: Default::default(),
            workers: Default::default(),
            dist: Default::default(),
            type_check: Default::default(),
        };
        Ok(Self { process: Arc::new(process), files: Arc::new(files), project: None })
    }

    /// Makes the scripts' `hooks` those of the kit, if they have any. A game has its hooks in only one language.
    pub fn add_hooks(&self, kit: Kit) -> Kit {
        let process = self.process.clone();
        let open = move |setup: &Setup| {
            let provider = Provider::open(setup, &process)?;
            provider.has_kit_hooks.store(true, Ordering::Relaxed);
            Ok(kit::ScriptHooks(provider))
        };
        // The published code may have hooks.
        if self.process.folder.manifest.hooks.is_empty() { kit.fallback_hooks(open) } else { kit.hooks(open) }
    }

    /// Makes the provider run the published scripts, and adds the bot and the invariants of these. The game must declare
    /// data tables, which carry the code.
    pub fn add_to(&self, mut builder: Builder) -> Builder {
        let folder = &self.process.folder;
        if !folder.manifest.bots.is_empty() {
            let kit = Arc::new(kit_requests::enabled(&builder));
            let process = self.process.clone();
            builder = builder.bots(move || bots::Script { process: process.clone(), kit: kit.clone() });
        }

        let process = self.process.clone();
        matches::add_kinds(builder)
            .binding(&folder.declarations.description, move |setup| {
                Ok(Arc::new(ScriptBinding::new(Provider::open(setup, &process)?)?))
            })
            .settings::<Settings>(settings::SECTION)
            .check_settings(Settings::check)
            .extend_data(data_tables::schema(folder).code(self.clone()))
    }
}

impl Code for Scripts {
    fn read(&self) -> Result<CodeFiles, String> {
        self.project.as_ref().map_or_else(|| Ok(CodeFiles::clone(&self.files)), Project::read)
    }

    fn read_started(&self) -> Result<CodeFiles, String> {
        self.project.iter().try_for_each(Project::require_current)?;
        Ok(CodeFiles::clone(&self.files))
    }

    fn read_to_publish(&self) -> Result<CodeFiles, String> {
        self.project.iter().try_for_each(Project::require_current)?;
        self.read()
    }

    fn sources(&self) -> Vec<PathBuf> {
        self.project.iter().flat_map(Project::sources).collect()
    }

    fn load(&self, files: &CodeFiles) -> Result<Arc<dyn std::any::Any + Send + Sync>, String> {
        let mut program = Program::load(files, Some(self.process.clone()))?;
        if self.project.as_ref().is_some_and(|project| project.is_latest(files)) {
            program.built = Some(files.clone());
        }
        Ok(Arc::new(program))
    }

    fn definition(&self, loaded: &dyn std::any::Any) -> linkstead::crates::release::Definition {
        loaded.downcast_ref().map(definition::of).unwrap_or_default()
    }

    fn tables(&self, loaded: &dyn std::any::Any) -> Option<Schema> {
        loaded.downcast_ref().map(data_tables::schema)
    }
}
