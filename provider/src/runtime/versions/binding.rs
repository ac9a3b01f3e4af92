//! The interface between a provider and the code of another language, which is published with the data tables.

use std::sync::Arc;

use arena::Match;
use axum::Router;
use client_types::shapes::PluginMessages;
use game_data::{Data, Schema};
use match_commands::DeclaredMatch;
use node::task::Boxed;
use publishing::Conflicts;
use tables::Tx;
use tables::raw::RawSchema;

use super::Versions;
use crate::dispatch::matches;
use crate::dispatch::raw::RawModule;
use crate::dispatch::released::VersionedModule;
use crate::runtime::building::setup::Setup;
use crate::runtime::features::matches::raw::RawMatchType;
use crate::runtime::startup::start::Builder;
use crate::shared::descriptor::ModuleDetails;
use crate::shared::error::Result;

pub(crate) type MakeBinding = Box<dyn FnOnce(&Setup) -> Result<Arc<dyn Binding>> + Send>;

/// Runs the versions of a game's code. A provider calls one method at a time.
pub trait Binding: Send + Sync {
    /// Describes the code in the provider's folder, which the start checks.
    fn folder(&self) -> RawVersion;

    /// Describes the code of a version. It has no effect.
    fn describe(&self, version: &Data) -> RawVersion;

    /// Opens the tables, the stored work and the match types of a version, beside those of the current one.
    fn prepare<'a>(&'a self, version: &'a Data, conflicts: Conflicts) -> Boxed<'a, Result<()>>;

    /// Makes a prepared version the only one whose work runs.
    fn activate(&self, version: &Arc<Data>) -> Result<()>;

    /// Returns the indexes of a prepared version that cannot be read yet, each with the name of its table.
    fn unready_indexes(&self, tx: &mut Tx, version: &Data) -> Result<Vec<(String, String)>>;

    /// Describes the tables of a version. It has no effect.
    fn tables(&self, version: &Data) -> Vec<RawSchema>;

    /// Opens one match type of an earlier version, for its open matches.
    fn host_matches<'a>(&'a self, version: &'a Data, module: i32) -> Boxed<'a, Result<()>>;

    /// Returns a fallback that serves the HTTP routes of the current version.
    fn routes(&self) -> Router;
}

/// The declarations of one version that its clients need.
#[derive(Default)]
#[non_exhaustive]
pub struct RawDescription {
    /// Those that are no match types.
    pub modules: Vec<RawModule>,
    /// The `FileDescriptorSet` of its messages.
    pub descriptors: Vec<u8>,
    /// Its data tables.
    pub tables: Schema,
    /// Whether it has an HTTP route.
    pub has_routes: bool,
    pub(super) matches: Vec<DeclaredMatch>,
}

/// One version of the code, without that code.
#[derive(Clone, Default)]
pub struct RawVersion {
    pub(super) description: Arc<RawDescription>,
    pub(super) modules: Vec<VersionedModule>,
}

/// The positions of a binding's description in the lists of a builder, which a later description takes.
#[derive(Clone, Copy)]
pub(crate) struct Described {
    module: usize,
    match_type: usize,
    plugin: usize,
}

impl RawDescription {
    /// Adds a match type that `M` runs.
    pub fn add_match_type<M: Match>(&mut self, raw: RawMatchType) {
        self.matches.push(raw.declared::<M>());
    }
}

impl RawVersion {
    /// `modules` has the handlers for the modules of the description.
    pub fn new(description: Arc<RawDescription>, modules: Vec<VersionedModule>) -> Self {
        Self { description, modules }
    }
}

impl Builder {
    /// Adds the binding, which `open` builds after all modules. It needs [data tables](Self::data). `folder` describes
    /// the code on this machine, for the commands that do not run the game, such as `types`. In development, the clients
    /// of such a game receive the text of an `EXCEPTION`.
    pub fn binding(
        mut self,
        folder: &RawDescription,
        open: impl FnOnce(&Setup) -> Result<Arc<dyn Binding>> + Send + 'static,
    ) -> Self {
        self.game.codes.has_binding = true;
        self.program.has_routes |= folder.has_routes;
        self.program.binding = Some(Box::new(open));
        self.describe_binding(folder);
        self
    }

    /// Replaces the description of the binding's code, for [`for_clients`](Self::for_clients).
    pub(crate) fn describe_binding(&mut self, description: &RawDescription) {
        let RawDescription { modules, descriptors, matches, .. } = description;
        let end = Described {
            module: self.modules.len(),
            match_type: self.match_types.len(),
            plugin: self.plugins.len(),
        };
        let first = self.program.described.replace(self.program.described.unwrap_or(end));
        let at = first.unwrap_or(end);

        let descriptors_of_matches = matches.iter().map(|declared| *declared.descriptor);
        let all: Vec<_> =
            modules.iter().map(|module| module.descriptor).chain(descriptors_of_matches).collect();
        let of_matches = matches.iter().map(|declared| ModuleDetails {
            id: declared.game.module,
            codes: matches::CODES,
            fields: Vec::new(),
            views: &[],
            comments: &[],
        });
        let messages = PluginMessages {
            prefix: "",
            compiled: descriptors.clone().into(),
            modules: all.iter().map(|module| module.name).collect(),
        };

        let before =
            std::mem::replace(&mut self.program.raw_modules, all.iter().map(|module| module.id).collect());
        let replaced = at.module..at.module + before.len();
        let match_count = self.modules[replaced.clone()].iter().filter(|module| module.dynamic).count();
        self.modules.splice(replaced.clone(), all);
        self.details.splice(replaced, modules.iter().map(RawModule::details).chain(of_matches));
        self.match_types.splice(at.match_type..at.match_type + match_count, matches.iter().copied());
        self.plugins.splice(at.plugin..at.plugin + usize::from(first.is_some()), [messages]);
        self.push_messages.extend(modules.iter().flat_map(RawModule::named_pushes));
    }

    /// Removes the description. A provider has these modules only while the current version has them.
    pub(crate) fn forget_description(&mut self) {
        if self.program.described.is_some() {
            self.describe_binding(&RawDescription::default());
        }
    }
}

impl Setup {
    /// Returns whether the provider can offer named services.
    #[doc(hidden)]
    pub fn has_mesh(&self) -> bool {
        self.parts.common.config.mesh_listen().is_some()
    }

    /// Returns whether a module in Rust has this ID or this name. Call it after the modules are built.
    #[doc(hidden)]
    pub fn has_rust_module(&self, id: i32, name: &str) -> bool {
        let Some(versions) = Versions::of(&self.parts) else { return false };
        versions.in_rust.table.modules.iter().any(|module| module.id == id || module.name == name)
    }
}
