//! The disk of a persistent service manager, laid out as in `service_manager::server`: the latest value of
//! each key. It survives restarts.

use std::collections::BTreeMap;

use service_manager::registry::Save;

#[derive(Debug, Default)]
pub struct Disk(BTreeMap<String, Save>);

impl Disk {
    /// Writes atomically.
    pub fn write(&mut self, saves: Vec<Save>) {
        for save in saves {
            let key = match &save {
                Save::Epoch { node, .. } | Save::ForgetEpoch { node } => format!("e{node}"),
                Save::EpochMax { .. } => "m".to_owned(),
                Save::Claim { key, .. } | Save::Unclaim { key } => format!("c{key}"),
                Save::Ids { name, .. } => format!("i{name}"),
                Save::Offline { node, .. } => format!("o{node}"),
            };
            match &save {
                Save::ForgetEpoch { .. } | Save::Unclaim { .. } => drop(self.0.remove(&key)),
                Save::Offline { ids, .. } if ids.is_empty() => drop(self.0.remove(&key)),
                _ => drop(self.0.insert(key, save)),
            }
        }
    }

    /// Returns all saved state.
    pub fn read(&self) -> Vec<Save> {
        self.0.values().cloned().collect()
    }
}
