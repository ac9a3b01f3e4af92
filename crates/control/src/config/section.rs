//! `[control]` for the resolver, with the values that it takes from `[provider.records]`.

use std::path::PathBuf;

use node::config::{BadSetting, Findings, Loaded, NodeConfig, Problem, Section, print_section, schema_of};
use node::startup;
use schemars::Schema;
use serde::Deserialize;

use super::{Config, StoreKind};

/// The whole section.
#[derive(Debug, Clone, Default)]
pub struct ControlSection {
    pub config: Config,
    /// Without the game's database, so that a printed configuration still follows it.
    own: Config,
}

/// The keys of `[provider.records]` that a registry without a URL uses.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GameDatabase {
    url: String,
    password_file: PathBuf,
    ca_file: PathBuf,
}

impl ControlSection {
    /// Returns why the embedded store cannot use its directory.
    pub fn check_data_dir(&self) -> Option<BadSetting> {
        let Config { registry, data_dir, .. } = &self.config;
        let is_used = registry.store == StoreKind::Memory && !data_dir.as_os_str().is_empty();
        let why = startup::refuse_data_dir(data_dir).filter(|_| is_used)?;
        Some(BadSetting::new("control", "data_dir", why))
    }
}

impl Section for ControlSection {
    fn schemas(&self) -> Vec<(&'static str, Schema)> {
        vec![("control", schema_of::<Config>())]
    }

    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>> {
        self.own = loaded.section("control")?;
        self.config = self.own.clone();
        let registry = &mut self.config.registry;
        registry.files = loaded.files();
        if registry.store != StoreKind::Db || !registry.url.is_empty() {
            return Ok(());
        }

        // The provider's section reports a bad value.
        let game: GameDatabase = loaded.section("provider.records").unwrap_or_default();
        registry.url = game.url;
        for (own, inherited) in
            [(&mut registry.password_file, game.password_file), (&mut registry.ca_file, game.ca_file)]
        {
            if own.as_os_str().is_empty() {
                *own = inherited;
            }
        }
        Ok(())
    }

    fn check(&self, _: &NodeConfig) -> Vec<BadSetting> {
        Vec::from_iter(self.config.check().err())
    }

    fn prepare(&mut self, node: &NodeConfig, found: &mut Findings) {
        let Config { http, agents, cluster, .. } = &self.config;
        let for_nodes = [
            ("control.agents", Some(*agents)),
            ("control.cluster.listen", cluster.enabled.then_some(cluster.listen)),
        ];
        // The HTTP port has its own rule, since operators have no certificates.
        found.listeners.push(("control.http.listen", Some(http.listen)));
        found.listeners.extend(for_nodes);

        found.errors.extend(for_nodes.into_iter().filter_map(|(key, addr)| node.check_listener(key, addr?)));
        found.errors.extend(self.check_data_dir());
    }

    fn warnings(&self, loaded: &Loaded<()>) -> Vec<Problem> {
        let warnings = self.config.warnings().into_iter().chain(self.config.http.warnings());
        // Each warning begins with its key.
        let place = |why: &str| loaded.place(why.split([' ', ':']).next().unwrap_or_default());
        warnings.map(|why| Problem::BadValue { place: place(&why), key: "control".to_owned(), why }).collect()
    }

    fn risks(&self) -> Vec<BadSetting> {
        self.config.check_production()
    }

    fn print(&self, printed: &str) -> Result<String, String> {
        print_section(printed, "control", &self.own)
    }
}
