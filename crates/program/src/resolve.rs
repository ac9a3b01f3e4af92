//! The one reader of a process's configuration, for every role and mode. From the top, a value comes from the mode's
//! replacements, the user's sources, the mode's defaults, the dated defaults or its type. The sections have the checks.

use std::net::SocketAddr;
use std::path::PathBuf;

use net::hello::Role;
use node::config::{
    self, BadSetting, Findings, Loaded, NodeConfig, Problem, Section, Sources, print_section,
};
use node::startup::{self, Prepared, print_warnings};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::defaults::{self, Defaults, DefaultsKey, Entries, NEWEST, NodeKey};
use crate::settings::GameSettings;
use crate::traces::check_tracing;

/// Adds the layers of a mode, or refuses a setting that the mode cannot follow.
pub type Mode<'a> = &'a dyn Fn(&mut Loaded<()>) -> Result<(), Vec<Problem>>;

/// The dated defaults of a game.
#[derive(Clone, Default)]
pub struct GameDefaults {
    pub entries: Entries<GameSettings>,
    pub selected: Option<Defaults>,
    /// The file that selects them in place of code.
    pub file: Option<PathBuf>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Root {
    node: NodeConfig,
}

/// A configuration whose values are valid. The sections have theirs.
pub struct Resolved {
    pub node: NodeConfig,
    pub loaded: Loaded<()>,
    key: DefaultsKey,
    game: GameDefaults,
}

/// A configuration that has passed every check of a start.
pub struct Start {
    pub resolved: Resolved,
    pub role: Role,
    pub prepared: Prepared,
    pub ops: SocketAddr,
    pub warnings: Vec<Problem>,
    found: Findings,
}

/// Reads the sources into `sections`, and checks their values.
///
/// # Errors
///
/// Returns every problem: those of files, the unknown keys, the values of a wrong type and the invalid ones.
pub fn resolve(
    sources: &Sources,
    game: GameDefaults,
    mode: Mode<'_>,
    sections: &mut [&mut dyn Section],
) -> Result<Resolved, Vec<Problem>> {
    let mut schemas = vec![("node", config::schema_of::<NodeKey>())];
    schemas.extend(sections.iter().flat_map(|section| section.schemas()));
    let mut problems = Vec::new();
    let mut loaded = config::gather::<Root>(sources, &schemas, &mut problems);

    let key = DefaultsKey::of(&loaded).map_err(|bad| problems.extend(bad)).unwrap_or_default();
    let names: Vec<_> = schemas.iter().map(|(name, _)| *name).collect();
    defaults::key_entries(&names).add_layer(key.selected(), &mut loaded);
    game.entries.add_layer(game.selected, &mut loaded);
    let refused = mode(&mut loaded);

    let Root { node } = loaded.read_root(&mut problems).unwrap_or_default();
    // After any of these faults, a check could blame a value that the user has not chosen.
    let can_check = problems.is_empty() && refused.is_ok();
    let mut bad = startup::check(&node);
    bad.extend(check_tracing(loaded.tracing()).err());
    for section in sections {
        match section.read(&loaded) {
            Ok(()) if can_check => bad.extend(section.check(&node)),
            Ok(()) => {}
            Err(unreadable) => problems.extend(unreadable),
        }
    }

    if can_check {
        problems.extend(loaded.locate(bad));
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    refused.map(|()| Resolved { node, loaded, key, game })
}

fn key_entries(sections: &[&mut dyn Section]) -> Entries<()> {
    let names: Vec<_> = sections.iter().flat_map(|section| section.schemas()).map(|(name, _)| name).collect();
    defaults::key_entries(&names)
}

impl Resolved {
    /// Returns the warnings of `[node]` and of these sections.
    pub fn warnings(&self, sections: &[&mut dyn Section]) -> Vec<Problem> {
        let own = startup::warnings(&self.loaded, &self.node);
        own.into_iter().chain(sections.iter().flat_map(|section| section.warnings(&self.loaded))).collect()
    }

    /// Returns the effective configuration as TOML, after the entries of its dated defaults.
    ///
    /// # Errors
    ///
    /// Fails if a value has no form in TOML.
    pub fn print(&self, sections: &[&mut dyn Section]) -> Result<String, String> {
        let node = self.loaded.with_config(toml::Table::new()).print();
        let node =
            node.and_then(|text| config::print_extra(&text, &self.key)).map_err(|error| error.to_string())?;
        let node = print_section(&node, "node", &self.node)?;
        let text = sections.iter().try_fold(node, |text, section| section.print(&text))?;

        let keys = key_entries(sections).comments(self.key.selected(), &text);
        Ok(keys + &self.game.entries.comments(self.game.selected, &text) + &text)
    }

    /// Runs every check of a start that needs no other node. `sections` are those that the process runs. A start and
    /// `check-config` both use it. Needs a runtime.
    ///
    /// # Errors
    ///
    /// Returns every setting with which the process cannot start.
    pub fn prepare(
        mut self,
        role: Role,
        default_id: &str,
        default_ops_port: u16,
        sections: &mut [&mut dyn Section],
    ) -> Result<Start, Vec<Problem>> {
        if self.node.id.is_empty() {
            default_id.clone_into(&mut self.node.id);
        }

        let mut found = Findings::default();
        sections.iter_mut().for_each(|section| section.prepare(&self.node, &mut found));
        let ops = self.node.ops_or(default_ops_port);
        found.listeners.extend([("node.ops", Some(ops)), ("node.probes", self.loaded.probes())]);
        // Of two keys with one port, the later one is blamed. That should be the one which the user has set.
        found.listeners.sort_by_key(|(key, _)| self.loaded.is_set(key));

        let prepared = startup::prepare(&self.node, role, &self.node.id, &found.listeners);
        match prepared.and_then(|it| it.with_ops_certificate(self.loaded.ops_requires_certificate())) {
            Ok(prepared) if found.errors.is_empty() => {
                Ok(Start { warnings: self.warnings(sections), resolved: self, role, prepared, ops, found })
            }
            prepared => {
                // An ignored variable may be the cause.
                print_warnings(self.loaded.warnings());
                Err(self.loaded.locate(prepared.err().into_iter().flatten().chain(found.errors)))
            }
        }
    }
}

impl Start {
    /// Prints the warnings that a start would log.
    pub fn print_warnings(&self) {
        print_warnings(&self.warnings);
        print_warnings(&self.resolved.loaded.locate(self.found.service_warnings.clone()));
    }

    /// Recommends the dated defaults that are neither selected nor set, and returns the risks for a live game.
    pub fn check_production(&self, sections: &[&mut dyn Section]) -> Vec<BadSetting> {
        let Resolved { node, loaded, key, game } = &self.resolved;
        let is_set = |key: &str| loaded.is_set(key);
        defaults::advise_key(&key_entries(sections).missed(key.selected(), &is_set));
        let missed = game.entries.missed(game.selected, &is_set);
        match &game.file {
            Some(file) => {
                defaults::advise(&format!("set defaults to \"{NEWEST}\" in {}", file.display()), &missed)
            }
            None => defaults::advise_call(&missed),
        }
        node::production::advise_ops(node, &self.prepared.security.security);

        let ports: Vec<_> = self.found.listeners.iter().map(|(_, addr)| *addr).collect();
        let own = node::production::check(node, &ports);
        own.into_iter().chain(sections.iter().flat_map(|section| section.risks())).collect()
    }
}
