//! Reads a provider's configuration, and runs the checks that need no other node.

use std::net::SocketAddr;

use game_program::defaults::{self, DefaultsKey, node_entries};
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
    pub key: DefaultsKey,
}

/// A configuration that has passed every check of a start.
pub(crate) struct Start {
    pub root: Root,
    pub http: HttpConfig,
    pub prepared: Prepared,
    pub probes: Option<SocketAddr>,
    /// The addresses of all ports.
    pub listeners: Vec<Option<SocketAddr>>,
    pub warnings: Vec<Problem>,
    pub reload: Reload,
    pub tracing: config::Tracing,
    pub watchdog: config::Watchdog,
    pub missed: MissedDefaults,
}

/// The entries of the newest dated defaults that a provider has neither selected nor set.
pub(crate) struct MissedDefaults {
    pub node: Vec<&'static str>,
    game: Vec<&'static str>,
}

impl MissedDefaults {
    pub fn advise(&self) {
        defaults::advise_key(&self.node);
        defaults::advise_call(&self.game);
    }
}

impl Builder {
    /// Reads the configuration, including the sections `more`, and stores the game's settings in this builder.
    pub(crate) fn load(
        &mut self,
        sources: &Sources,
        more: &[(&'static str, Schema)],
    ) -> Result<Configuration, StartError> {
        self.program.check_file()?;

        let mut sections = self.game_sections()?;
        sections.extend_from_slice(more);
        let mut loaded = config::load_with::<Root>(sources, &sections).map_err(StartError::Config)?;

        let mut problems = self.read_settings(&loaded);
        let extra = loaded.section::<ProviderExtra>("provider").unwrap_or_else(|bad| {
            problems.extend(bad);
            ProviderExtra::default()
        });

        let key = DefaultsKey::of(&loaded).unwrap_or_else(|bad| {
            problems.extend(bad);
            DefaultsKey::default()
        });
        let scope = extra.control.scope(&self.name, &loaded.config.node.cluster);

        // A value from `Builder::control` stays unless the configuration has its own.
        if extra.control != ControlConfig::default() {
            self.game.control = extra.control;
        }
        self.game.matches = extra.matches;
        self.game.sessions = extra.sessions;
        self.game.overload = extra.overload;
        self.game.records = extra.records;
        self.game.exit_watcher = extra.exit_watcher;

        let mut root = std::mem::take(&mut loaded.config);
        node_entries().apply(key.selected(), &|key| loaded.is_set(key), &mut root.node);
        self.apply_defaults(&mut root.provider, &|key| loaded.is_set(key));
        loaded.config = root;

        let mut bad = startup::check(&loaded.config.node);
        let game = &self.game;
        let provider = &loaded.config.provider;
        bad.extend(game.records.check_backend(&provider.records).and_then(|()| provider.check()).err());
        bad.extend(check_tracing(loaded.tracing()).err());
        bad.extend(game.settings.violations());
        bad.extend(extra.http.check().err());
        bad.extend(game.sessions.check().err());
        bad.extend(game.records.check().err());
        bad.extend(game.matches.check().err());
        bad.extend(game.exit_watcher.check().err());
        bad.extend(scope.err());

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

        Ok(Configuration { loaded, http: extra.http, key })
    }

    /// Like [`load`](Self::load), for a process that brings its own global cache and has a default data directory.
    #[cfg(feature = "serve")]
    pub(crate) fn load_with_services(
        &mut self,
        mut sources: Sources,
        more: &[(&'static str, Schema)],
    ) -> Result<Configuration, StartError> {
        sources.set.push("provider.records.global_cache=service_manager".to_owned());
        let lacks_dir = |problem: &Problem| matches!(problem, Problem::BadValue { key, .. } if key == "provider.records.data_dir");

        match self.load(&sources, more) {
            Err(StartError::Config(problems)) if problems.iter().any(lacks_dir) => {
                sources.set.push(format!("provider.records.data_dir={}", game_program::sources::DATA_DIR));
                self.load(&sources, more)
            }
            loaded => loaded,
        }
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
        let text = text.and_then(|text| config::print_extra(&text, &configuration.key));
        let text = self.print_settings(text.map_err(|error| error.to_string())?)?;

        let node = node_entries().comments(configuration.key.selected(), &text);
        let game = self.program.dated.comments(self.game.storage.defaults, &text);
        Ok(node + &game + &text)
    }

    /// Returns the settings that are valid but have no effect, or probably not the intended one.
    pub(crate) fn warnings(&self, loaded: &Loaded<Root>) -> Vec<Problem> {
        let Root { node, provider } = &loaded.config;
        let mut warnings = startup::warnings(loaded, node);
        warnings.extend(self.program.file.iter().flat_map(|file| file.warnings.clone()));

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
            Some(program)
                if program.contains(std::path::is_separator) && !std::path::Path::new(program).is_file() =>
            {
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
        let configuration = self.load(&args.sources(), &[])?;
        self.check_start(configuration, args, &[])
    }

    /// `more_listeners` has the keys and addresses of the process's other ports.
    pub(super) fn check_start(
        &self,
        configuration: Configuration,
        args: &SourceArgs,
        more_listeners: &[(&str, Option<SocketAddr>)],
    ) -> Result<Start, StartError> {
        let Configuration { mut loaded, http, key } = configuration;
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
        let listeners = [&listeners, more_listeners].concat();

        let bad = provider.check_start(node);
        let prepared = startup::prepare(node, Role::Provider, &node.id, &listeners);
        match prepared.and_then(|prepared| prepared.with_ops_certificate(loaded.ops_requires_certificate())) {
            Ok(prepared) if bad.is_empty() => {
                let warnings = self.warnings(&loaded);
                let defaults = self.game.storage.defaults;
                let reload = Reload { sources: args.sources(), sections: self.game_sections()?, defaults };
                let missed = MissedDefaults {
                    node: node_entries().missed(key.selected(), &|key| loaded.is_set(key)),
                    game: self.program.dated.missed(defaults, &|key| loaded.is_set(key)),
                };
                let tracing = loaded.tracing().clone();
                let watchdog = loaded.watchdog().clone();
                Ok(Start {
                    root: loaded.config,
                    http,
                    prepared,
                    probes,
                    listeners: listeners.iter().map(|(_, addr)| *addr).collect(),
                    warnings,
                    reload,
                    tracing,
                    watchdog,
                    missed,
                })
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

    fn printed(mut builder: Builder, set: &[&str]) -> String {
        let set = set.iter().map(|setting| (*setting).to_owned()).collect();
        let configuration =
            builder.load(&SourceArgs { set, ..SourceArgs::default() }.sources(), &[]).unwrap();
        builder.print_config(&configuration).unwrap()
    }

    /// An entry whose text differs from its change is printed as overridden.
    #[test]
    fn dated_entries_are_printed_and_documented() {
        let dated = || Builder::new("game").defaults(crate::Defaults::V2027_01);
        let text = printed(dated(), &["node.defaults=2027-01"]);
        assert!(text.contains("\nthreshold = \"20ms\"\n") && !text.contains("overridden"), "{text}");

        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/defaults.md");
        let page = std::fs::read_to_string(page).unwrap().replace('`', "");
        for entry in text.lines().filter_map(|line| line.strip_prefix("# dated defaults 2027-01: ")) {
            assert!(page.contains(entry), "add this to docs/reference/defaults.md: {entry}");
        }

        let text = printed(dated(), &["provider.matches.state_gap_max=0s"]);
        assert!(text.contains("state_gap_max = \"200ms\" (overridden)") && !text.contains("json"), "{text}");
        assert!(!printed(Builder::new("game"), &[]).contains("defaults"));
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
