//! Builds the dispatch table for the versions of a binding's code. A module or a function in Rust wins over a script's,
//! because a game may move one to Rust while the published code still has it.

use std::collections::BTreeSet;

use publishing::Conflicts;

use super::binding::RawVersion;
use crate::dispatch::released::VersionedModule;
use crate::dispatch::table::Table;
use crate::runtime::building::parts::Parts;
use crate::runtime::features::matches::raw::RawMatches;
use crate::runtime::operators::functions::check_function;
use crate::shared::game_codes::GameCodes;
use crate::shared::start_error::StartError;

/// The declarations of the modules in Rust.
pub(super) struct InRust {
    /// It has no handlers.
    pub table: Table,
    codes: Vec<(i32, GameCodes)>,
}

impl InRust {
    pub fn new(parts: &Parts, complete: &Table) -> Self {
        let mut table = complete.sibling();
        table.modules.clone_from(&complete.modules);
        table.functions.clone_from(&complete.functions);

        // The list also has the scripts in the folder, which an interceptor may name.
        let mut codes = parts.common.game.codes.listed.load().to_vec();
        codes.retain(|(id, _)| table.modules.iter().any(|module| module.id == *id));
        Self { table, codes }
    }

    /// Fails if new code has the ID of a module in Rust, or a module with that of a match type that is `hosted` here.
    pub fn check(
        &self,
        version: &RawVersion,
        hosted: &[RawMatches],
        conflicts: Conflicts,
    ) -> Result<(), StartError> {
        if conflicts == Conflicts::Skip {
            return Ok(());
        }

        let description = &version.description;
        for module in description.modules.iter().map(|module| module.descriptor) {
            if let Some(other) = hosted.iter().map(RawMatches::descriptor).find(|other| other.id == module.id)
            {
                let why = format!(
                    "its ID belongs to the match type {}, which may have open matches; choose another",
                    other.name
                );
                return Err(StartError::Module { name: module.name, why });
            }
        }

        let modules = description.modules.iter().map(|module| &module.descriptor);
        for module in modules.chain(description.matches.iter().map(|declared| declared.descriptor)) {
            self.table.require_free(module)?;
        }
        Ok(())
    }

    /// Where both versions have a handler, the `current` one wins.
    pub fn build(
        &self,
        current: &RawVersion,
        pending: &RawVersion,
        hosted: &[RawMatches],
        conflicts: Conflicts,
    ) -> Result<Table, StartError> {
        let mut table = self.table.sibling();
        let mut taken = BTreeSet::new();

        for module in current.modules.iter().chain(&pending.modules) {
            let descriptor = &module.module.descriptor;
            if self.table.require_free(descriptor).is_ok() && taken.insert(descriptor.id) {
                table.add_versions(current.find(descriptor.id), pending.find(descriptor.id))?;
            }
        }

        // A match type that takes the ID of a module waits until that module is gone.
        for matches in hosted.iter().filter(|matches| !taken.contains(&matches.descriptor().id)) {
            matches.add_to(&mut table)?;
        }

        let mut accepted = self.table.functions.clone();
        for (module, function) in std::mem::take(&mut table.functions) {
            match check_function(module, &function, &accepted) {
                Ok(()) => accepted.push((module, function)),
                Err(error) if conflicts == Conflicts::Refuse => return Err(error),
                Err(_) => {}
            }
        }
        table.functions = accepted.split_off(self.table.functions.len());
        Ok(table)
    }

    /// Returns the error codes of all modules.
    pub fn codes_with(&self, current: &RawVersion, pending: &RawVersion) -> Vec<(i32, GameCodes)> {
        let modules = current.description.modules.iter().chain(&pending.description.modules);
        self.codes.iter().copied().chain(modules.map(|module| (module.descriptor.id, module.codes))).collect()
    }
}

impl RawVersion {
    fn find(&self, id: i32) -> Option<&VersionedModule> {
        self.modules.iter().find(|module| module.module.descriptor.id == id)
    }
}
