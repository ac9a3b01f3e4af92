//! Reads a provider's configuration, and runs the checks that need no other node.

use std::net::SocketAddr;

use game_program::sources::SourceArgs;
use game_program::traces::check_tracing;
use net::hello::Role;
use node::config::{self, BadSetting, Loaded, Problem, Sources};
use node::startup::{self, Prepared, print_warnings};
use schemars::{Schema, json_schema};

use super::reload::Reload;
use super::settings::SECTION;
use crate::runtime::program::Root;
use crate::runtime::start::Builder;
use crate::shared::control_config::ControlConfig;
use crate::shared::http_config::{HttpConfig, ProviderExtra};
use crate::shared::start_error::StartError;

/// The default ops port of a provider.
pub(super) const OPS_PORT: u16 = 7703;

/// A configuration whose values are valid.
pub(crate) struct Configuration {
    pub loaded: Loaded<Root>,
    pub http: HttpConfig,
}

/// A configuration that has passed every check of a start.
pub(crate) struct Start {
    pub root: Root,
    pub http: HttpConfig,
    pub prepared: Prepared,
    pub probes: Option<SocketAddr>,
    pub warnings: Vec<Problem>,
    pub reload: Reload,
    pub tracing: config::Tracing,
    pub watchdog: config::Watchdog,
}

impl Builder {
    /// Reads the configuration, including the sections `more`, and stores the game's settings in this builder.
    pub(crate) fn load(
        &mut self,
        sources: &Sources,
        more: &[(&'static str, Schema)],
    ) -> Result<Configuration, StartError> {
        let mut sections = self.game_sections()?;
        sections.extend_from_slice(more);
        let mut loaded = config::load_with::<Root>(sources, &sections).map_err(StartError::Config)?;

        let mut problems = self.read_settings(&loaded);
        let extra = loaded.section::<ProviderExtra>("provider").unwrap_or_else(|bad| {
            problems.extend(bad);
            ProviderExtra::default()
        });

        let mut bad = startup::check(&loaded.config.node);
        let provider = &loaded.config.provider;
        bad.extend(extra.records.check_backend(&provider.records).and_then(|()| provider.check()).err());
        bad.extend(check_tracing(loaded.tracing()).err());
        bad.extend(self.game.settings.violations());
        bad.extend(extra.http.check().err());
        bad.extend(extra.sessions.check().err());
        bad.extend(extra.records.check().err());
        bad.extend(extra.matches.check().err());
        bad.extend(extra.exit_watcher.check().err());
        bad.extend(extra.control.scope(&self.name, &loaded.config.node.cluster).err());

        // A value from `Builder::control` stays unless the configuration has its own.
        if extra.control != ControlConfig::default() {
            self.game.control = extra.control;
        }
        self.game.matches = extra.matches;
        self.game.sessions = extra.sessions;
        self.game.overload = extra.overload;
        self.game.records = extra.records;
        self.game.exit_watcher = extra.exit_watcher;

        problems.extend(bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why)));
        if !problems.is_empty() {
            return Err(StartError::Config(problems));
        }

        // The name of an environment variable has lost its case.
        let modules = &mut loaded.config.provider.modules;
        for module in &self.modules {
            let respelt =
                modules.keys().find(|key| key.eq_ignore_ascii_case(module.name) && *key != module.name);
            if let Some(settings) = respelt.cloned().and_then(|key| modules.remove(&key)) {
                modules.insert(module.name.to_owned(), settings);
            }
        }

        Ok(Configuration { loaded, http: extra.http })
    }

    /// Reads the configuration without checking its values, for a command that needs only one section. Its user may
    /// lack the secrets of the others.
    pub(crate) fn load_unchecked(&self, sources: &SourceArgs) -> Result<Loaded<Root>, StartError> {
        config::load_with::<Root>(&sources.sources(), &self.game_sections()?).map_err(StartError::Config)
    }

    fn game_sections(&self) -> Result<Vec<(&'static str, Schema)>, StartError> {
        let mut sections = self.settings_schemas()?;
        if sections.is_empty() {
            // Several games may share a file.
            sections.push((SECTION, json_schema!({})));
        }
        Ok(sections)
    }

    /// Returns the effective configuration as TOML.
    pub(crate) fn print_config(&self, configuration: &Configuration) -> Result<String, String> {
        let extra = std::collections::BTreeMap::from([(
            "provider",
            ProviderExtra::new(&configuration.http, &self.game),
        )]);
        let text = configuration.loaded.print().and_then(|text| config::print_extra(&text, &extra));
        self.print_settings(text.map_err(|error| error.to_string())?)
    }

    /// Returns the settings that are valid but have no effect, or probably not the intended one.
    pub(crate) fn warnings(&self, loaded: &Loaded<Root>) -> Vec<Problem> {
        let Root { node, provider } = &loaded.config;
        let mut warnings = startup::warnings(loaded, node);

        let unknown = provider.modules.keys().filter(|key| self.modules.iter().all(|it| it.name != *key));
        let why = "no module has this name, so its settings are ignored";
        warnings.extend(unknown.map(|name| loaded.problem(&format!("provider.modules.{name}"), why)));

        if provider.propose_max_online == 0 {
            let why = "linkd ignores load reports with a capacity of 0; set it to at least 1";
            warnings.push(loaded.problem("provider.propose_max_online", why));
        }

        let arena::Config { launcher, command, .. } = &self.game.matches;
        let why = match command.first() {
            Some(_) if *launcher != arena::Launcher::Process => {
                Some("it is ignored unless launcher is \"process\"")
            }
            Some(program) if program.contains('/') && !std::path::Path::new(program).is_file() => {
                Some("this program does not exist, so every match will fail to start")
            }
            _ => None,
        };
        warnings.extend(why.map(|why| loaded.problem("provider.matches.command", why)));

        let ControlConfig { address, game, env, .. } = &self.game.control;
        let unused = [("game", game), ("env", env)].into_iter().find(|(_, name)| !name.is_empty());
        if let Some((key, _)) = unused.filter(|_| address.is_empty()) {
            let why = "it is ignored unless provider.control.address is set";
            warnings.push(loaded.problem(&format!("provider.control.{key}"), why));
        }

        if self.program.sections.is_empty() && loaded.is_set(SECTION) {
            let why =
                "this game declares no settings, so the section is ignored; add `.settings::<T>(\"game\")`";
            warnings.push(loaded.problem(SECTION, why));
        }

        warnings
    }

    /// Loads the configuration and runs every check that needs no other node. A start and `check-config` both
    /// use it.
    pub(crate) fn prepare(&mut self, args: &SourceArgs) -> Result<Start, StartError> {
        let Configuration { mut loaded, http } = self.load(&args.sources(), &[])?;
        if self.modules.is_empty() {
            return Err(StartError::NoModules);
        }

        let Root { node, provider } = &mut loaded.config;
        if node.id.is_empty() {
            node.id = format!("{}-{}", self.name, provider.server_id);
        }

        let Root { node, provider } = &loaded.config;
        let probes = loaded.probes();
        let listeners = [
            ("provider.mesh.listen", provider.mesh_listen()),
            ("provider.http.listen", self.program.has_routes.then_some(http.listen)),
            ("node.ops", Some(node.ops_or(OPS_PORT))),
            ("node.probes", probes),
        ];

        let bad = provider.check_start(node);
        match startup::prepare(node, Role::Provider, &node.id, &listeners) {
            Ok(prepared) if bad.is_empty() => {
                let warnings = self.warnings(&loaded);
                let reload = Reload { sources: args.sources(), sections: self.game_sections()? };
                let tracing = loaded.tracing().clone();
                let watchdog = loaded.watchdog().clone();
                Ok(Start { root: loaded.config, http, prepared, probes, warnings, reload, tracing, watchdog })
            }
            prepared => {
                // An ignored variable may be the cause.
                print_warnings(loaded.warnings());
                Err(refusal(&loaded, &[prepared.err().unwrap_or_default(), bad].concat()))
            }
        }
    }
}

fn refusal(loaded: &Loaded<Root>, bad: &[BadSetting]) -> StartError {
    StartError::Config(bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::records_config::Arbiter;

    #[test]
    fn unusable_match_command_gets_a_warning() {
        for (launcher, words) in [("provider", "it is ignored"), ("process", "does not exist")] {
            let set = ["command=/not/there".to_owned(), format!("launcher={launcher}")];
            let set = set.map(|setting| format!("provider.matches.{setting}")).to_vec();
            let mut builder = Builder::new("game");
            let loaded =
                builder.load(&SourceArgs { set, ..SourceArgs::default() }.sources(), &[]).unwrap().loaded;
            assert!(builder.warnings(&loaded).iter().any(|it| it.to_string().contains(words)), "{launcher}");
        }
    }

    /// The loader takes its keys from the schema, so the alias must be known there too.
    #[test]
    fn loader_accepts_the_global_cache_aliases() {
        for value in ["directory", "service_manager", "service-manager"] {
            let set = vec![format!("provider.records.global_cache={value}")];
            let sources = SourceArgs { set, ..SourceArgs::default() }.sources();
            let root = Builder::new("game").load(&sources, &[]).unwrap().loaded.config;
            assert_eq!(root.provider.records.arbiter, Arbiter::Directory);
        }
    }
}
