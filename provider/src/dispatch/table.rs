//! The handlers of all modules, by request type id.

use std::sync::Arc;

use base::{ModuleId, ProtocolId, TypeId};

use super::methods::Methods;
use super::module::{Entry, Handlers, Hook, Module};
use crate::api::cx::Cx;
use crate::gateway::connection::ModuleHooks;
use crate::gateway::job;
use crate::gateway::session::Session;
use crate::redirect::MethodTable;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;
use crate::shared::fast_map::FastMap;
use crate::shared::start_error::StartError;

/// The dispatch table. Never changes after the start.
#[derive(Default)]
pub(crate) struct Table {
    entries: FastMap<TypeId, Entry>,
    /// Session-end hooks, in module order.
    pub hooks: Vec<(&'static str, Hook)>,
    pub modules: Vec<Descriptor>,
    /// Some handlers are transactions.
    pub transactional: bool,
    /// The redirect methods.
    pub methods: MethodTable,
}

impl Table {
    pub fn get(&self, type_id: TypeId) -> Option<&Entry> {
        self.entries.get(&type_id)
    }

    /// Refuses a second module of the same id or name.
    pub fn add<M: Module>(&mut self, module: M) -> Result<(), StartError> {
        let descriptor = M::DESCRIPTOR;
        let same = |other: &&Descriptor| other.id == descriptor.id || other.name == descriptor.name;
        if let Some(other) = self.modules.iter().find(same) {
            let (name, id) = (descriptor.name, descriptor.id);
            return Err(StartError::DuplicateModule { name, id, other: other.name, other_id: other.id });
        }
        let Handlers { entries, hook, transactional, module } = Handlers::of(module);
        self.methods.add(Methods::of(module).entries);
        self.transactional |= transactional || descriptor.methods.iter().any(|method| method.transaction);
        for entry in entries {
            self.entries.insert(entry.type_id, entry);
        }
        self.hooks.extend(hook.map(|hook| (descriptor.name, hook)));
        self.modules.push(descriptor);
        Ok(())
    }

    /// Returns the sorted lines of `protocols.lock`.
    pub fn lock(modules: &[Descriptor]) -> Vec<String> {
        let mut lines: Vec<String> = modules.iter().flat_map(Descriptor::lock_lines).collect();
        lines.sort();
        lines
    }

    /// Returns the number of handlers.
    pub fn len(&self) -> usize {
        self.entries.len()
    }
}

/// The type id of a protocol given as two numbers.
pub const fn type_id(module: i32, protocol: i32) -> TypeId {
    TypeId::new(ModuleId(module), ProtocolId(protocol))
}

impl ModuleHooks for Table {
    fn protocol_name(&self, type_id: TypeId) -> &'static str {
        self.get(type_id).map_or("", |entry| entry.protocol.name)
    }

    fn session_ended(self: Arc<Self>, session: Arc<Session>) {
        if self.hooks.is_empty() {
            return;
        }
        let common = session.conn.gateways.common.clone();
        common.spawn(async move {
            for (module, hook) in &self.hooks {
                if let Err(panic) = job::run(hook(Cx::new(session.clone()))).await {
                    session.conn.gateways.common.metrics.panics.add(1);
                    tracing::error!(module, panic, "the hook of an ended session panicked");
                }
            }
        });
    }
}
