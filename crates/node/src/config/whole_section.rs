//! The interface between a section and the resolver in `linkstead-program`, so that every reader applies the same
//! checks.

use std::net::SocketAddr;

use schemars::Schema;
use serde::Serialize;

use super::{BadSetting, Loaded, NodeConfig, Problem};

/// A section other than `[node]`, with all its keys.
pub trait Section: Send + Sync {
    /// Returns the dotted name and the schema of each table.
    fn schemas(&self) -> Vec<(&'static str, Schema)>;

    /// Takes its values, or returns those of a wrong type.
    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>>;

    /// Returns the values that are wrong on any machine.
    fn check(&self, node: &NodeConfig) -> Vec<BadSetting>;

    /// Checks the files and directories for a start on this machine, and changes none.
    fn prepare(&mut self, node: &NodeConfig, found: &mut Findings);

    /// Returns the valid settings that have no effect, or probably not the intended one.
    fn warnings(&self, loaded: &Loaded<()>) -> Vec<Problem>;

    /// Returns the findings of `check-config --production` that need no other process.
    fn risks(&self) -> Vec<BadSetting>;

    /// Adds its values to a printed configuration.
    fn print(&self, printed: &str) -> Result<String, String>;
}

/// The result of [`Section::prepare`].
#[derive(Debug, Default)]
pub struct Findings {
    /// The key and the address of each port.
    pub listeners: Vec<(&'static str, Option<SocketAddr>)>,
    pub errors: Vec<BadSetting>,
    /// The warnings that a service logs by itself when it starts.
    pub service_warnings: Vec<BadSetting>,
}

/// Adds the table with this dotted name to a printed configuration.
///
/// # Errors
///
/// Fails if a value has no form in TOML.
pub fn print_section(printed: &str, name: &str, values: &impl Serialize) -> Result<String, String> {
    let failed = |error: &dyn std::error::Error| format!("failed to print [{name}]: {error}");
    let mut added = toml::Table::try_from(values).map_err(|error| failed(&error))?;
    for key in name.rsplit('.') {
        added = toml::Table::from_iter([(key.to_owned(), added.into())]);
    }

    let mut all: toml::Table = printed.parse().map_err(|error| failed(&error))?;
    merge(&mut all, added);
    toml::to_string_pretty(&all).map_err(|error| failed(&error))
}

/// A game's section may contain another one.
fn merge(into: &mut toml::Table, from: toml::Table) {
    for (name, value) in from {
        match (into.get_mut(&name), value) {
            (Some(toml::Value::Table(into)), toml::Value::Table(from)) => merge(into, from),
            (_, value) => drop(into.insert(name, value)),
        }
    }
}

impl NodeConfig {
    /// Like [`refuse_beyond_loopback`](Self::refuse_beyond_loopback), as an error of the full `key`.
    #[doc(hidden)]
    pub fn check_listener(&self, key: &str, addr: SocketAddr) -> Option<BadSetting> {
        Some(BadSetting { key: key.to_owned(), why: self.refuse_beyond_loopback(addr)? })
    }
}
