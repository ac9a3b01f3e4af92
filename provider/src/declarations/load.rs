//! Passes a game's sections to the resolver, for every subcommand and for tests. A mode's layers are beside its command.

use std::path::{Path, PathBuf};

use game_program::ops::Target;
use game_program::resolve::{Mode, Resolved, Start, resolve};
use game_program::sources::{DATA_DIR, SourceArgs};
use net::hello::Role;
use node::config::{self, Loaded, NodeConfig, Problem, Section, Sources};
use tables::backend::{is_new_local, owner};

use super::settings::GameSection;
use crate::runtime::building::program::Root;
use crate::runtime::startup::start::Builder;
use crate::shared::records_config::{BackendKind, RecordsConfig};
use crate::shared::section::{GameOutline, ProviderSection};
use crate::shared::start_error::StartError;

/// The default ops port of a provider.
const OPS_PORT: u16 = 7703;

/// The sections that a game's program has in every mode.
#[derive(Clone)]
#[doc(hidden)]
pub struct Sections {
    pub provider: ProviderSection,
    game: GameSection,
}

#[doc(hidden)]
impl Sections {
    /// `services` has the sections of the services in this process.
    pub fn with<'a>(&'a mut self, services: Option<&'a mut dyn Section>) -> Vec<&'a mut dyn Section> {
        [&mut self.game as &mut dyn Section, &mut self.provider].into_iter().chain(services).collect()
    }

    pub fn resolve<'a>(
        &'a mut self,
        sources: &Sources,
        mode: Mode<'_>,
        services: Option<&'a mut dyn Section>,
    ) -> Result<Resolved, Vec<Problem>> {
        let layers = |loaded: &mut Loaded<()>| {
            ProviderSection::order_thresholds(loaded)?;
            mode(loaded)
        };
        resolve(sources, &layers, &mut self.with(services))
    }
}

/// The mode of `run`, which has no layers.
pub fn in_cluster(_: &mut Loaded<()>) -> Result<(), Vec<Problem>> {
    Ok(())
}

/// The mode of `check-release`. Its records are a copy in memory, whatever storage is configured.
pub fn on_a_copy(loaded: &mut Loaded<()>) -> Result<(), Vec<Problem>> {
    for key in ["provider.records.url", "provider.records.data_dir", "provider.records.journal"] {
        loaded.ignore(key);
    }
    // A game's named services need the setting. A rehearsal never starts the mesh.
    #[cfg(feature = "cluster")]
    loaded.replace("provider.mesh.listen = '127.0.0.1:0'");
    loaded.replace("[provider.records]\nbackend = 'memory'\nglobal_cache = 'embedded'");
    Ok(())
}

/// Adds the layers of a process that brings its own global cache and has a default storage. Returns the section.
pub fn with_own_storage(loaded: &mut Loaded<()>) -> Result<RecordsConfig, Vec<Problem>> {
    loaded.replace("provider.records.global_cache = 'service_manager'");
    // A printed configuration has an empty directory and no backend.
    let given = loaded.section::<RecordsConfig>("provider.records")?;
    if given.data_dir.as_os_str().is_empty() {
        loaded.ignore("provider.records.data_dir");
    }
    if given.backend == BackendKind::None {
        loaded.ignore("provider.records.backend");
    }
    loaded.add_defaults(&format!("[provider.records]\nbackend = 'redb'\ndata_dir = '{DATA_DIR}'"));
    loaded.section("provider.records")
}

/// Returns the directory of `dev` for this `provider.records.data_dir`. The default one is for `serve`, unless it has the
/// records of a `dev` of release 1859de7.
pub fn dev_dir(data_dir: &Path) -> PathBuf {
    let own = data_dir.join("dev");
    let has_earlier_records =
        is_new_local(&own) && !is_new_local(data_dir) && !owner::dir::is_of_production(data_dir);
    if data_dir != Path::new(DATA_DIR) || has_earlier_records { data_dir.to_owned() } else { own }
}

#[doc(hidden)]
impl Builder {
    /// Returns the game's sections, which have not been read yet.
    pub fn sections(&self) -> Result<Sections, StartError> {
        let game = GameOutline {
            name: self.name.clone(),
            modules: self.modules.iter().map(|module| module.name).collect(),
            has_routes: self.program.has_routes,
        };
        let provider = ProviderSection { game: Some(game), ..Default::default() };
        Ok(Sections { provider, game: self.game_section()? })
    }

    /// Resolves the configuration, and stores the game's values in this builder.
    pub fn load(
        &mut self,
        sources: &Sources,
        mode: Mode<'_>,
        services: Option<&mut dyn Section>,
    ) -> Result<(Resolved, Sections), StartError> {
        self.program.check_file()?;

        let mut sections = self.sections()?;
        let services = services.map(|services| services as &mut dyn Section);
        let resolved = sections.resolve(sources, mode, services).map_err(StartError::Config)?;

        self.game.settings = sections.game.values.clone();
        Ok((resolved, sections))
    }

    /// Reads the sources without their values, for a command that needs only one section. Its user may lack the secrets
    /// of the others.
    pub(crate) fn load_unchecked(&self, sources: &SourceArgs) -> Result<Loaded<()>, StartError> {
        let loaded = config::load_with::<Root>(&sources.sources(), &self.game_section()?.schemas());
        Ok(loaded.map_err(StartError::Config)?.with_config(()))
    }

    /// Returns the running game that a command with these sources is meant for.
    pub(crate) fn target(&self, sources: &SourceArgs) -> Result<Target, StartError> {
        let node: NodeConfig = self.load_unchecked(sources)?.section("node").map_err(StartError::Config)?;
        Ok(Target::new(Some(&self.name), &node, &sources.sources()))
    }

    /// Runs every check of a start that needs no other node.
    pub fn check_start<'a>(
        &self,
        resolved: Resolved,
        sections: &'a mut Sections,
        services: Option<&'a mut dyn Section>,
    ) -> Result<Start, StartError> {
        if self.modules.is_empty() {
            return Err(StartError::NoModules);
        }
        self.check_match_settings(&sections.provider.config)?;

        let id = format!("{}-{}", self.name, sections.provider.config.server_id);
        resolved
            .prepare(Role::Provider, &id, OPS_PORT, &mut sections.with(services))
            .map_err(StartError::Config)
    }

    /// Loads and checks the configuration of `run`.
    pub fn prepare(&mut self, args: &SourceArgs) -> Result<(Start, Sections), StartError> {
        let (resolved, mut sections) = self.load(&args.sources(), &in_cluster, None)?;
        Ok((self.check_start(resolved, &mut sections, None)?, sections))
    }
}
