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
//! | `vm`, `edition`, `standard`, `stack`, `budget`, `source_map`, `log` | the engine and its limits |
//! | `manifest`, `program` | one version of the code |
//! | `declarations`, `published`, `stored_messages`, `messages`, `records`, `record_shape`, `data_tables` | the declarations of a process |
//! | `provider`, `modules`, `transaction`, `edits`, `functions`, `kit` | calls in a transaction |
//! | `matches` | turn-based matches and rooms |
//! | `task`, `actions`, `fetch` | async functions |
//! | `bots`, `kit_requests`, `steps`, `stand_in`, `test_kit` | simulations and tests |
//! | `routes`, `services`, `work` | the work that no client starts |
//! | `project`, `inputs`, `typings` | the sources, and their build |

#![warn(missing_docs)]

// The macros name the engine as a game does. The tests have the whole package `linkstead`.
#[cfg(not(test))]
extern crate linkstead_provider as linkstead;

mod actions;
mod bots;
mod budget;
mod codec;
mod data_tables;
mod declarations;
mod definition;
mod edition;
mod edits;
mod fault;
mod fetch;
mod functions;
mod inputs;
mod keys;
mod kit;
mod kit_requests;
mod log;
mod manifest;
mod matches;
mod messages;
mod modules;
mod program;
mod project;
mod provider;
mod published;
mod record_shape;
mod records;
mod routes;
mod services;
mod settings;
mod source_map;
mod stack;
mod stand_in;
mod standard;
mod steps;
mod stored_messages;
mod task;
mod test_kit;
mod thrown;
mod transaction;
mod typings;
mod values;
mod vm;
mod work;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use linkstead::data::{Code, CodeFiles, Schema};
use linkstead::raw::Published;
use linkstead::{Builder, Setup};
use linkstead_kit::Kit;

use self::declarations::{Declarations, Origin};
use self::program::Program;
use self::project::Project;
use self::provider::{Combined, Provider};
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
    folder: &'static Origin,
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
        Ok(Self { project: Some(project), ..scripts })
    }

    /// Loads code that is already built.
    ///
    /// # Errors
    ///
    /// As [`load`](Self::load).
    pub fn from_files(files: CodeFiles) -> Result<Self, LoadError> {
        let folder = Origin::load(files).map_err(LoadError)?;
        let declarations = &*Box::leak(Box::new(Declarations::new(folder).map_err(LoadError)?));
        let compiled = folder.program.messages.encode_to_vec().leak();
        Ok(Self { declarations, compiled, project: None, folder })
    }

    /// Makes the scripts' `hooks` those of the kit, if they have any. A game has its hooks in only one language.
    pub fn add_hooks(&self, kit: Kit) -> Kit {
        let declarations = self.declarations;
        let open = move |setup: &Setup| Provider::open(setup, declarations).map(kit::ScriptHooks);
        // The published code may have hooks.
        if declarations.hooks.is_empty() { kit.fallback_hooks(open) } else { kit.hooks(open) }
    }

    /// Adds the modules, tables, timers, bot and invariants. The game must declare data tables, which carry the code.
    pub fn add_to(&self, builder: Builder) -> Builder {
        let declarations = self.declarations;
        let mut builder = add_modules(builder, declarations);
        if !declarations.program.manifest.bots.is_empty() {
            let kit = Arc::new(kit_requests::enabled(&builder));
            builder = builder.bots(move || bots::Script { declarations, kit: kit.clone() });
        }

        if declarations.has_routes {
            builder = builder.http(move |setup| routes::router(setup, declarations));
        }

        let modules = declarations.modules.iter().map(|module| module.raw.descriptor.name);
        let names = modules.chain(declarations.matches.iter().map(|it| it.raw.name)).collect();
        let open = move |setup: &Setup| services::offer(setup, &Provider::open(setup, declarations)?);
        builder
            .raw_setup("scripts", open)
            .raw_descriptors(self.compiled, names)
            .settings::<Settings>(settings::SECTION)
            .check_settings(Settings::check)
            .extend_data(data_tables::schema(declarations.folder).code(self.clone()))
            .raw_amendment({
                let scripts = self.clone();
                move |builder, published| scripts.amend(builder, published)
            })
    }

    /// Replaces the modules of the folder by those that also serve the published code.
    fn amend(self, mut builder: Builder, published: &Published) -> Builder {
        let Some((combined, refusal)) = published::combine(self.folder, published) else { return builder };
        let declarations = &*Box::leak(Box::new(combined));

        let Declarations { modules, matches, .. } = self.declarations;
        for id in modules.iter().map(|it| it.declared.id).chain(matches.iter().map(|it| it.raw.module)) {
            builder = builder.without_raw_module(id);
        }
        if let Some(why) = refusal {
            builder = builder.refuse_folder(why);
        }
        if declarations.has_routes && !self.declarations.has_routes {
            builder = builder.http(move |setup| routes::router(setup, declarations));
        }

        add_modules(builder, declarations)
            .settings_value(Combined(declarations))
            .raw_setup("scripts", move |setup| {
                Provider::open(setup, declarations).map(|it| it.open_published(setup))
            })
            .extend_data(Schema::new().code(Self { declarations, ..self }))
    }
}

fn add_modules(mut builder: Builder, declarations: &'static Declarations) -> Builder {
    for module in &declarations.modules {
        builder = builder.raw_module(module.raw, move |setup, handlers| {
            Provider::open(setup, declarations)
                .map(|provider| modules::add_handlers(&provider, module, handlers))
        });
    }
    declarations.matches.iter().fold(builder, |builder, game| matches::add(builder, declarations, game))
}

impl Code for Scripts {
    fn read(&self) -> Result<CodeFiles, String> {
        self.project.as_ref().map_or_else(|| Ok(self.folder.files.clone()), Project::read)
    }

    fn read_started(&self) -> Result<CodeFiles, String> {
        self.project.iter().try_for_each(Project::require_current)?;
        Ok(self.folder.files.clone())
    }

    fn read_to_publish(&self) -> Result<CodeFiles, String> {
        self.project.iter().try_for_each(Project::require_current)?;
        self.read()
    }

    fn sources(&self) -> Vec<PathBuf> {
        self.project.iter().flat_map(Project::sources).collect()
    }

    fn load(&self, files: &CodeFiles) -> Result<Arc<dyn std::any::Any + Send + Sync>, String> {
        let program = self.declarations.load(files)?;
        program.warnings.iter().for_each(|mistake| standard::warn(mistake));

        if let Some(project) = &self.project {
            project.keep_for_rollback(files, || self.declarations.are_those_of(&program))?;
        }
        Ok(Arc::new(program))
    }

    fn lacks(&self, loaded: &dyn std::any::Any) -> Vec<String> {
        loaded.downcast_ref().map(|version| self.declarations.lacks(version)).unwrap_or_default()
    }

    fn needs(&self, loaded: &dyn std::any::Any) -> Vec<String> {
        loaded.downcast_ref::<Program>().iter().flat_map(|version| version.needs.iter().cloned()).collect()
    }

    fn declarations(&self, loaded: &dyn std::any::Any) -> BTreeMap<String, String> {
        loaded.downcast_ref().map(declarations::items).unwrap_or_default()
    }

    fn definition(&self, loaded: &dyn std::any::Any) -> linkstead::crates::release::Definition {
        loaded.downcast_ref().map(definition::of).unwrap_or_default()
    }

    fn tables(&self, loaded: &dyn std::any::Any) -> Option<Schema> {
        loaded.downcast_ref().map(data_tables::schema)
    }

    fn has_same_declarations(&self, loaded: &dyn std::any::Any) -> bool {
        loaded.downcast_ref().is_some_and(|version| self.declarations.are_those_of(version))
    }
}
