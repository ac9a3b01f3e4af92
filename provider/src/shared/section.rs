//! `[provider]` for the resolver. The `linkstead` command and a game's program both use it.

use node::config::{
    BadSetting, Findings, Loaded, NodeConfig, Problem, Section, Time, print_section, schema_of,
};
use schemars::Schema;

use super::config::{Config, Overload};
use super::control_config::ControlConfig;

/// The settings, and the game that they are checked for.
#[derive(Clone, Default)]
pub struct ProviderSection {
    /// The values.
    pub config: Config,
    /// `None` in the `linkstead` command, which knows no game.
    pub(crate) game: Option<GameOutline>,
}

/// The facts of a game that the checks of `[provider]` need.
#[derive(Clone)]
pub(crate) struct GameOutline {
    pub name: String,
    pub modules: Vec<&'static str>,
    pub has_routes: bool,
}

impl ProviderSection {
    /// Adds the layer that every mode has: a default threshold follows the other one, so that one explicit value
    /// cannot put them in the wrong order.
    ///
    /// # Errors
    ///
    /// Returns the bad values of `[provider.overload]`.
    pub fn order_thresholds(loaded: &mut Loaded<()>) -> Result<(), Vec<Problem>> {
        let Overload { threshold, overload, .. } = loaded.section("provider.overload")?;
        let lower = threshold.min(overload);
        let upper = overload.max(Time(threshold.0.saturating_mul(2)));
        loaded.add_defaults(&format!("[provider.overload]\nthreshold = '{lower}'\noverload = '{upper}'"));
        Ok(())
    }
}

impl Section for ProviderSection {
    fn schemas(&self) -> Vec<(&'static str, Schema)> {
        vec![("provider", schema_of::<Config>())]
    }

    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>> {
        self.config = loaded.section("provider")?;
        self.config.records.files = loaded.files();

        // The name of an environment variable has lost its case.
        let modules = &mut self.config.modules;
        for name in self.game.iter().flat_map(|game| &game.modules) {
            let respelt = modules.keys().find(|key| key.eq_ignore_ascii_case(name) && key != name);
            if let Some(settings) = respelt.cloned().and_then(|key| modules.remove(&key)) {
                modules.insert((*name).to_owned(), settings);
            }
        }
        Ok(())
    }

    fn check(&self, node: &NodeConfig) -> Vec<BadSetting> {
        let name = self.game.as_ref().map_or("game", |game| &game.name);
        let scope = self.config.control.scope(name, &node.cluster);
        self.config.errors().chain(scope.err()).collect()
    }

    fn prepare(&mut self, node: &NodeConfig, found: &mut Findings) {
        let has_routes = self.game.as_ref().is_some_and(|game| game.has_routes);
        found.listeners.push(("provider.mesh.listen", self.config.mesh_listen()));
        found.listeners.push(("provider.http.listen", has_routes.then_some(self.config.http.listen)));
        found.errors.extend(self.config.check_start(node));
    }

    fn warnings(&self, loaded: &Loaded<()>) -> Vec<Problem> {
        let mut found = Vec::new();
        let mut warn = |key: &str, why| found.push(loaded.problem(&format!("provider.{key}"), why));

        let is_unknown =
            |name: &&String| self.game.as_ref().is_some_and(|it| !it.modules.contains(&name.as_str()));
        for name in self.config.modules.keys().filter(is_unknown) {
            warn(&format!("modules.{name}"), "no module has this name, so its settings are ignored");
        }

        if self.config.propose_max_online == 0 {
            warn(
                "propose_max_online",
                "linkd ignores load reports with a capacity of 0; set it to at least 1",
            );
        }

        let arena::Config { launcher, command, .. } = &self.config.matches;
        match command.first() {
            Some(_) if *launcher != arena::Launcher::Process => {
                warn("matches.command", "it is ignored unless launcher is \"process\"");
            }
            Some(program)
                if program.contains(std::path::is_separator) && !std::path::Path::new(program).is_file() =>
            {
                warn("matches.command", "this program does not exist, so every match will fail to start");
            }
            _ => {}
        }

        let ControlConfig { address, game, env, .. } = &self.config.control;
        let unused =
            [("control.game", game), ("control.env", env)].into_iter().find(|(_, name)| !name.is_empty());
        if let Some((key, _)) = unused.filter(|_| address.is_empty()) {
            warn(key, "it is ignored unless provider.control.address is set");
        }
        found
    }

    fn risks(&self) -> Vec<BadSetting> {
        // Those of the storage need a connection.
        Vec::new()
    }

    fn print(&self, printed: &str) -> Result<String, String> {
        print_section(printed, "provider", &self.config)
    }
}
