//! `[global_cache]` for the resolver. The keys and their limits are in [`config`](crate::config).

use node::config::{BadSetting, Findings, Loaded, NodeConfig, Problem, Section, print_section, schema_of};
use node::{production, startup};
use schemars::Schema;

use crate::config::{Config, Mode, RAFT_PORT};

const NAME: &str = "global_cache";

impl Section for Config {
    fn schemas(&self) -> Vec<(&'static str, Schema)> {
        vec![(NAME, schema_of::<Self>())]
    }

    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>> {
        loaded.section(NAME).map(|read| *self = read)
    }

    fn check(&self, node: &NodeConfig) -> Vec<BadSetting> {
        let exposed = node.check_listener("global_cache.listen", self.listen);
        self.check().err().into_iter().flatten().chain(exposed).collect()
    }

    fn prepare(&mut self, node: &NodeConfig, found: &mut Findings) {
        found.listeners.push(("global_cache.listen", Some(self.listen)));
        if self.mode == Mode::Raft {
            found.listeners.push(("global_cache.raft.listen", Some(self.raft.listen_or(RAFT_PORT))));
            found.errors.extend(startup::check_raft(node, NAME, &self.raft, &node.id, RAFT_PORT));
        }
    }

    fn warnings(&self, _: &Loaded<()>) -> Vec<Problem> {
        Vec::new()
    }

    fn risks(&self) -> Vec<BadSetting> {
        if self.mode == Mode::Raft { production::check_raft(NAME, &self.raft) } else { Vec::new() }
    }

    fn print(&self, printed: &str) -> Result<String, String> {
        print_section(printed, NAME, self)
    }
}
