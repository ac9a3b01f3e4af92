//! The one reader of a process's configuration, for every role and mode. From the top, a value comes from the mode's
//! replacements, the user's sources, the mode's defaults or its type. The sections have the checks.

use std::net::SocketAddr;

use net::hello::Role;
use node::config::{
    self, BadSetting, Findings, Loaded, NodeConfig, Problem, Section, Sources, print_section,
};
use node::startup::{self, Prepared, print_warnings};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::traces::check_tracing;

/// Adds the layers of a mode, or refuses a setting that the mode cannot follow.
pub type Mode<'a> = &'a dyn Fn(&mut Loaded<()>) -> Result<(), Vec<Problem>>;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Root {
    node: NodeConfig,
}

/// A configuration whose values are valid. The sections have theirs.
pub struct Resolved {
    pub node: NodeConfig,
    pub loaded: Loaded<()>,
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
    mode: Mode<'_>,
    sections: &mut [&mut dyn Section],
) -> Result<Resolved, Vec<Problem>> {
    let schemas: Vec<_> = sections.iter().flat_map(|section| section.schemas()).collect();
    let mut problems = Vec::new();
    let mut loaded = config::gather::<Root>(sources, &schemas, &mut problems);

    let refused = mode(&mut loaded);

    let Root { node } = loaded.read_root(&mut problems).unwrap_or_default();
    // After any of these faults, a check could blame a value that the user has not chosen.
    let can_check = problems.is_empty() && refused.is_ok();
    let mut bad = startup::check(&node);
    bad.extend(check_tracing(&node.tracing).err());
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
    refused.map(|()| Resolved { node, loaded })
}

impl Resolved {
    /// Returns the warnings of `[node]` and of these sections.
    pub fn warnings(&self, sections: &[&mut dyn Section]) -> Vec<Problem> {
        let own = startup::warnings(&self.loaded, &self.node);
        own.into_iter().chain(sections.iter().flat_map(|section| section.warnings(&self.loaded))).collect()
    }

    /// Returns the effective configuration as TOML.
    ///
    /// # Errors
    ///
    /// Fails if a value has no form in TOML.
    pub fn print(&self, sections: &[&mut dyn Section]) -> Result<String, String> {
        let node = print_section("", "node", &self.node)?;
        sections.iter().try_fold(node, |text, section| section.print(&text))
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
        found.listeners.extend([("node.ops", Some(ops)), ("node.probes", self.node.probes)]);
        // Of two keys with one port, the later one is blamed. That should be the one which the user has set.
        found.listeners.sort_by_key(|(key, _)| self.loaded.is_set(key));

        match startup::prepare(&self.node, role, &self.node.id, &found.listeners) {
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

    /// Returns the risks for a live game.
    pub fn check_production(&self, sections: &[&mut dyn Section]) -> Vec<BadSetting> {
        let node = &self.resolved.node;

        let ports: Vec<_> = self.found.listeners.iter().map(|(_, addr)| *addr).collect();
        let own = node::production::check(node, &ports);
        own.into_iter().chain(sections.iter().flat_map(|section| section.risks())).collect()
    }
}
