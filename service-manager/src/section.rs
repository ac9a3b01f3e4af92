//! `[service_manager]` for the resolver. The keys and their limits are in [`config`](crate::config).

use node::config::{BadSetting, Findings, Loaded, NodeConfig, Problem, Section, print_section, schema_of};
use node::{production, startup};
use schemars::Schema;

use crate::config::{RAFT_PORT, ServiceManagerConfig, StoreKind};

const NAME: &str = "service_manager";

impl Section for ServiceManagerConfig {
    fn schemas(&self) -> Vec<(&'static str, Schema)> {
        vec![(NAME, schema_of::<Self>())]
    }

    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>> {
        loaded.section(NAME).map(|read| *self = read)
    }

    fn check(&self, node: &NodeConfig) -> Vec<BadSetting> {
        let exposed = node.check_listener("service_manager.listen", self.listen);
        self.check().err().into_iter().flatten().chain(exposed).collect()
    }

    fn prepare(&mut self, node: &NodeConfig, found: &mut Findings) {
        // A cluster without certificates is on one machine, for development.
        if self.store.is_none() && node.tls.is_set() {
            let why = "it is not set; use raft, or redb with a data_dir for a single instance. With memory, a crash \
                       can make used tickets valid again";
            found.errors.push(BadSetting::new(NAME, "store", why));
        }

        found.listeners.push(("service_manager.listen", Some(self.listen)));
        if self.store_kind() == StoreKind::Raft {
            found.listeners.push(("service_manager.raft.listen", Some(self.raft.listen_or(RAFT_PORT))));
            found.errors.extend(startup::check_raft(node, NAME, &self.raft, &node.id, RAFT_PORT));
        }

        let Some(kind) = self.store_kind().on_disk() else { return };
        let other_store = || Some(store::data_dir::check(&self.data_dir, kind).err()?.to_string());
        let why = startup::refuse_data_dir(&self.data_dir).or_else(other_store);
        found.errors.extend(why.map(|why| BadSetting::new(NAME, "data_dir", why)));
    }

    fn warnings(&self, _: &Loaded<()>) -> Vec<Problem> {
        Vec::new()
    }

    fn risks(&self) -> Vec<BadSetting> {
        if self.store_kind() == StoreKind::Raft {
            return production::check_raft(NAME, &self.raft);
        }

        let why = "a restart forgets used tickets and epochs; use raft, or redb for a single instance";
        production::findings(NAME, [("store", self.store_kind() == StoreKind::Memory, why)])
    }

    fn print(&self, printed: &str) -> Result<String, String> {
        print_section(printed, NAME, self)
    }
}
