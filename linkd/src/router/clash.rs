//! Core: unresolved conflicts between providers' definitions of a module.

use std::collections::BTreeMap;

use base::{ModuleId, NodeId};

/// Announcements refused because of a conflict. At most one per module and connected provider.
#[derive(Debug, Default)]
pub struct Clashes(BTreeMap<(ModuleId, NodeId), String>);

impl Clashes {
    /// Records a conflict and returns whether it is new. A refused provider keeps retrying with the same
    /// result.
    pub fn note(&mut self, module: ModuleId, refused: NodeId, text: &str) -> bool {
        let known = self.0.insert((module, refused), text.to_owned());
        known.as_deref() != Some(text)
    }

    /// The provider serves the module now.
    pub fn settled(&mut self, module: ModuleId, node: &NodeId) {
        self.0.remove(&(module, node.clone()));
    }

    /// The provider is gone.
    pub fn gone(&mut self, node: &NodeId) {
        self.0.retain(|(_, refused), _| refused != node);
    }

    /// Descriptions of the conflicts, each naming both providers.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        self.0.values()
    }
}
