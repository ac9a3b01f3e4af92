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
//! let scripts = Scripts::load_with_defaults("scripts", linkstead::Defaults::V2027_02)?;
//! let kit = scripts.add_hooks(Kit::all());
//! scripts.add_to(linkstead::provider("game").data("design", linkstead::data::Schema::new()).with(kit));
//! # Ok(()) }
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `fault`, `thrown`, `values`, `codec`, `keys` | errors and values at the border |
//! | `vm`, `edition`, `standard`, `stack`, `budget`, `source_map`, `log` | the engine and its limits |
//! | `manifest`, `program` | one version of the code |
//! | `declarations`, `messages`, `records`, `data_tables` | the declarations of a process |
//! | `provider`, `modules`, `transaction`, `edits`, `functions`, `kit` | calls in a transaction |
//! | `matches` | turn-based matches |
//! | `task`, `actions`, `fetch`, `bots` | async functions |
//! | `project`, `inputs`, `typings` | the sources, and their build |

#![warn(missing_docs)]

mod actions;
mod bots;
mod budget;
mod codec;
mod data_tables;
mod declarations;
mod edition;
mod edits;
mod fault;
mod fetch;
mod functions;
mod inputs;
mod keys;
mod kit;
mod log;
mod manifest;
mod matches;
mod messages;
mod modules;
mod program;
mod project;
mod provider;
mod records;
mod settings;
mod source_map;
mod stack;
mod standard;
mod task;
mod thrown;
mod transaction;
mod typings;
mod values;
mod vm;

use std::path::PathBuf;
use std::sync::Arc;

use linkstead::data::{Code, CodeFiles, Schema};
use linkstead::{Builder, Defaults};
use linkstead_kit::Kit;

use self::declarations::Declarations;
use self::edition::Edition;
use self::program::Program;
use self::project::Project;
use self::provider::Provider;
pub use self::settings::Settings;

/// The scripts could not be built or loaded. The text names the file and the line.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
#[non_exhaustive]
pub struct LoadError(String);

/// A game's scripts, as they are at the start. Load them once per process, since their declarations are never freed.
#[derive(Clone)]
pub struct Scripts {
    declarations: &'static Declarations,
    /// The `FileDescriptorSet`.
    compiled: &'static [u8],
    /// `None` if the code was given.
    project: Option<Project>,
    files: Arc<CodeFiles>,
}

impl Scripts {
    /// Loads the scripts in a project's directory. If it has its sources and esbuild, they are built first; otherwise
    /// it needs the `dist` of an earlier build.
    ///
    /// # Errors
    ///
    /// Fails if the code does not build, throws at its top level, or has an invalid declaration.
    pub fn load(directory: impl Into<PathBuf>) -> Result<Self, LoadError> {
        Self::load_project(Project::new(directory.into(), Edition::for_build(None)))
    }

    /// Like [`load`](Self::load), and builds the sources under the game's dated defaults.
    ///
    /// # Errors
    ///
    /// As [`load`](Self::load).
    pub fn load_with_defaults(directory: impl Into<PathBuf>, defaults: Defaults) -> Result<Self, LoadError> {
        Self::load_project(Project::new(directory.into(), Edition::for_build(Some(defaults))))
    }

    fn load_project(project: Project) -> Result<Self, LoadError> {
        if let Some(files) = Project::read_rollback() {
            return Self::from_files(files.map_err(LoadError)?);
        }

        let scripts = project.read().map_err(LoadError).and_then(Self::from_files);
        let scripts = scripts.inspect_err(|_| project.report_sources())?;
        Ok(Self { project: Some(project), ..scripts })
    }

    /// Loads code that is already built.
    ///
    /// # Errors
    ///
    /// As [`load`](Self::load).
    pub fn from_files(files: CodeFiles) -> Result<Self, LoadError> {
        let program = &*Box::leak(Box::new(Program::load(&files).map_err(LoadError)?));
        let declarations = &*Box::leak(Box::new(Declarations::new(program).map_err(LoadError)?));
        let compiled = program.messages.encode_to_vec().leak();
        Ok(Self { declarations, compiled, project: None, files: Arc::new(files) })
    }

    /// Makes the scripts' `hooks` those of the kit, if they have any. A game has its hooks in only one language.
    pub fn add_hooks(&self, kit: Kit) -> Kit {
        let declarations = self.declarations;
        if declarations.program.manifest.hooks.is_empty() {
            return kit;
        }
        kit.hooks(move |setup| Provider::open(setup, declarations).map(kit::ScriptHooks))
    }

    /// Adds the modules, tables, timers, bot and invariants. The game must declare data tables, which carry the code.
    pub fn add_to(&self, mut builder: Builder) -> Builder {
        let declarations = self.declarations;
        for module in &declarations.modules {
            builder = builder.raw_module(module.raw, move |setup, handlers| {
                Provider::open(setup, declarations)
                    .map(|provider| modules::add_handlers(&provider, module, handlers))
            });
        }
        for (raw, declared) in declarations.matches.iter().zip(&declarations.program.manifest.matches) {
            builder = builder.raw_matches(*raw, move |setup| {
                Provider::open(setup, declarations).map(|provider| matches::open(&provider, declared))
            });
        }
        if !declarations.program.manifest.bots.is_empty() {
            builder = builder.bots(move || bots::Script(declarations));
        }

        let modules = declarations.modules.iter().map(|module| module.raw.descriptor.name);
        let names = modules.chain(declarations.matches.iter().map(|raw| raw.name)).collect();
        let lacks_defaults = self.project.as_ref().is_some_and(|it| it.edition != Edition::Dated);
        let open = move |setup: &linkstead::Setup| {
            if lacks_defaults && setup.has_defaults(Defaults::V2027_02) {
                return Err(fault::exception(
                    "the game has the defaults 2027-02; pass them to `Scripts::load_with_defaults`",
                ));
            }
            Provider::open(setup, declarations).map(drop)
        };
        builder
            .raw_setup("scripts", open)
            .dated_switch(
                Defaults::V2027_02,
                "scripts get true dates and locales or an error, and rules reuse their VMs",
            )
            .raw_descriptors(self.compiled, names)
            .settings::<Settings>(settings::SECTION)
            .check_settings(Settings::check)
            .extend_data(data_tables::add_to(declarations, Schema::new()).code(self.clone()))
    }
}

impl Code for Scripts {
    fn read(&self) -> Result<CodeFiles, String> {
        self.project.as_ref().map_or_else(|| Ok(CodeFiles::clone(&self.files)), Project::read)
    }

    fn sources(&self) -> Vec<PathBuf> {
        self.project.iter().flat_map(Project::sources).collect()
    }

    fn load(&self, files: &CodeFiles) -> Result<Arc<dyn std::any::Any + Send + Sync>, String> {
        let mut program = Program::load(files)?;
        program.warnings.iter().for_each(|mistake| standard::warn(mistake));
        program.process = Some(self.declarations);
        program.layouts = self.declarations.layouts(&program);

        if let Some(project) = &self.project {
            project.keep_for_rollback(files, || self.declarations.are_those_of(&program))?;
        }
        Ok(Arc::new(program))
    }

    fn lacks(&self, loaded: &dyn std::any::Any) -> Vec<String> {
        loaded.downcast_ref().map(|version| self.declarations.lacks(version)).unwrap_or_default()
    }

    fn has_same_declarations(&self, loaded: &dyn std::any::Any) -> bool {
        loaded.downcast_ref().is_some_and(|version| self.declarations.are_those_of(version))
    }
}
