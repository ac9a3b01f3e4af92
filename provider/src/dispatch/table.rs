//! The handlers of all modules, by request type id.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use base::{ModuleId, ProtocolId, TypeId};
use net::machine::{Usage, report};

use super::interceptor::AllInterceptors;
use super::methods::Methods;
use super::module::{Entry, HandlerList, Handlers, Hook, LifecycleHook, Module};
use super::raw::{RawHandlers, RawModule};
use super::released::Released;
use super::{bans, ranges, session_module};
use crate::api::cx::Cx;
use crate::functions::entry;
use crate::gateway::auth::AuthHandler;
use crate::gateway::connection::ModuleHooks;
use crate::gateway::job;
use crate::gateway::session::Session;
use crate::presence::service::Service;
use crate::redirect::{MethodTable, method};
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;
use crate::shared::fast_map::FastMap;
use crate::shared::metrics::{HandlerIndex, Metrics};
use crate::shared::overload::policy::Class;
use crate::shared::request_field::Purpose;
use crate::shared::start_error::StartError;
use crate::timers::recurring;
use crate::timers::schedule::Every;

/// The `#[on_start]` and `#[on_stop]` hooks of a module that has at least one of them.
#[derive(Clone)]
pub(crate) struct Lifecycle {
    pub module: &'static str,
    /// It is a module of the framework or the kit, whose start has no effect outside the records.
    pub is_built_in: bool,
    pub on_start: Option<LifecycleHook>,
    pub on_stop: Option<LifecycleHook>,
}

/// A dispatch table. That of the modules in Rust is built at the start, and each release of scripts builds another.
#[derive(Default)]
pub(crate) struct Table {
    entries: FastMap<TypeId, (Entry, Class)>,
    /// Session-end hooks, in module order.
    pub hooks: Vec<(&'static str, Hook)>,
    /// In module order.
    pub lifecycles: Vec<Lifecycle>,
    /// The `#[every]` methods with their module's name, until the timers take them.
    pub recurring: Vec<(&'static str, Every, recurring::Method)>,
    /// The game-master functions, each with its module's name.
    pub functions: Vec<(&'static str, Arc<entry::Entry<Cx>>)>,
    /// Those of versions that are not current yet. A call may arrive before this provider has seen the change.
    pub unlisted_functions: Vec<Arc<entry::Entry<Cx>>>,
    pub modules: Vec<Descriptor>,
    /// The names of the game's handlers. Until their metrics are registered, an entry's index is its position here.
    names: Vec<&'static str>,
    /// The tags of `route_by` fields that are given by name, by module and protocol id.
    pub route_tags: BTreeMap<(i32, i32), u32>,
    /// They apply to the modules that are added after this is set.
    pub interceptors: AllInterceptors,
    /// Some handlers are transactions.
    pub transactional: bool,
    /// The redirect methods.
    pub methods: MethodTable,
    /// Set before the first module, if the game enables cluster-wide sessions.
    pub presence: Option<Arc<Service>>,
    /// The game's authenticator, which lives as long as its modules.
    pub auth_handler: Option<Arc<AuthHandler>>,
    /// The protocols that run without the fence of cluster-wide sessions.
    pub unfenced: Vec<TypeId>,
    /// The table of the scripts' modules.
    pub released: Arc<Released>,
    /// The owner of the scripts' versions, which lives as long as the modules in Rust.
    pub versions: Option<Arc<dyn Any + Send + Sync>>,
}

impl Table {
    /// Returns an empty table with the same interceptors and sessions.
    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    pub fn sibling(&self) -> Self {
        Self { interceptors: self.interceptors.clone(), presence: self.presence.clone(), ..Self::default() }
    }

    pub fn get(&self, type_id: TypeId) -> Option<&Entry> {
        self.route(type_id).map(|(entry, _)| entry)
    }

    /// Returns a handler and how its requests are scheduled.
    pub fn route(&self, type_id: TypeId) -> Option<&(Entry, Class)> {
        self.entries.get(&type_id)
    }

    /// Returns the protocols whose requests go straight to matches.
    pub fn input_ids(&self) -> Vec<TypeId> {
        self.entries.iter().filter(|(_, (entry, _))| entry.inputs.is_some()).map(|(id, _)| *id).collect()
    }

    /// Refuses a second module of the same id or name.
    pub fn add<M: Module>(&mut self, module: M) -> Result<(), StartError> {
        self.require_free(&M::DESCRIPTOR)?;
        self.add_as(module, M::DESCRIPTOR)
    }

    /// Like [`add`](Self::add), with another ID and name. The caller checks that the ID is free.
    pub fn add_as<M: Module>(&mut self, module: M, descriptor: Descriptor) -> Result<(), StartError> {
        let module = Arc::new(module);
        let handlers =
            Handlers::of(module.clone(), descriptor.id, self.interceptors.of_module(descriptor.id));
        self.add_lists(descriptor, handlers, Methods::of(module).entries)
    }

    /// Like [`add`](Self::add). `fill` adds the handlers.
    pub fn add_raw(
        &mut self,
        module: &RawModule,
        fill: impl FnOnce(&mut RawHandlers) -> Result<()>,
    ) -> Result<(), StartError> {
        self.require_free(&module.descriptor)?;
        let Descriptor { id, name, .. } = module.descriptor;
        let list =
            HandlerList::new(id, module.codes, module.request_fields(), self.interceptors.of_module(id));
        let mut handlers = RawHandlers(list);

        fill(&mut handlers).map_err(|error| StartError::Module { name, why: error.to_string() })?;
        self.add_lists(module.descriptor, handlers.0, Vec::new())
    }

    /// Fails if a module has the same ID or name.
    pub fn require_free(&self, &Descriptor { id, name, .. }: &Descriptor) -> Result<(), StartError> {
        match self.modules.iter().find(|other| other.id == id || other.name == name) {
            Some(other) => {
                Err(StartError::DuplicateModule { name, id, other: other.name, other_id: other.id })
            }
            None => Ok(()),
        }
    }

    pub(super) fn add_lists(
        &mut self,
        descriptor: Descriptor,
        handlers: HandlerList,
        methods: Vec<method::Entry>,
    ) -> Result<(), StartError> {
        let Descriptor { id, name, .. } = descriptor;
        for field in handlers.fields {
            let tag = field.tag.map_err(|why| StartError::Module { name, why })?;
            if field.purpose == Purpose::RouteBy {
                self.route_tags.insert((id, field.protocol), tag);
            }
        }

        self.methods.add(methods);
        self.transactional |=
            handlers.transactional || descriptor.methods.iter().any(|method| method.transaction);

        // A handler that has the reserved id replaces this entry.
        if !handlers.deduplicated.is_empty() {
            self.insert(ranges::entry(id, descriptor.name, handlers.deduplicated));
        }
        if !handlers.views.is_empty() {
            super::views::entries(id, handlers.views).into_iter().for_each(|entry| self.insert(entry));
        }

        for entry in handlers.entries {
            let index = HandlerIndex(self.names.len() as u32);
            self.names.push(entry.protocol.name);
            self.insert(Entry { index, ..entry });
        }
        for protocol in handlers.transactions {
            if let Some((_, class)) = self.entries.get_mut(&type_id(id, protocol)) {
                class.transaction = true;
            }
        }

        let HandlerList { on_start, on_stop, recurring, functions, hook, .. } = handlers;
        if on_start.is_some() || on_stop.is_some() {
            self.lifecycles.push(Lifecycle {
                module: name,
                is_built_in: (11_000..12_000).contains(&id),
                on_start,
                on_stop,
            });
        }
        self.recurring.extend(recurring.into_iter().map(|(every, method)| (name, every, method)));
        self.functions.extend(functions.into_iter().map(|function| (name, Arc::new(function))));
        if let Some(hook) = hook {
            report("hook", &format_args!("{name}.on_broken"), Usage::Declared);
            self.hooks.push((name, hook));
        }
        self.modules.push(descriptor);
        Ok(())
    }

    /// Adds the session module, and fences the requests of all modules.
    pub fn enable_sessions(&mut self, service: Arc<Service>, choice: Option<&'static str>) {
        let entries = session_module::entries(&service);
        self.presence = Some(service);
        entries.into_iter().for_each(|entry| self.insert(entry));
        let module = session_module::DESCRIPTOR;
        self.modules.push(Descriptor { choice: choice.unwrap_or(module.choice), ..module });
    }

    /// Makes the requests of all modules check for a ban, unless the login does.
    pub fn enforce_bans(&mut self) {
        if self.presence.is_none() {
            let entries = std::mem::take(&mut self.entries).into_iter();
            self.entries = entries.map(|(id, (entry, class))| (id, (bans::guarded(entry), class))).collect();
        }
    }

    /// Gives each handler its metrics. Call it once, after the last module.
    pub fn register_metrics(&mut self, metrics: &Metrics) {
        let indexes: Vec<_> = self.names.iter().map(|name| metrics.register_handler(name)).collect();
        for (entry, _) in self.entries.values_mut() {
            entry.index = indexes.get(entry.index.0 as usize).copied().unwrap_or(HandlerIndex::NONE);
        }
    }

    fn insert(&mut self, entry: Entry) {
        let entry = match &self.presence {
            Some(service) if !self.unfenced.contains(&entry.type_id) => {
                session_module::fenced(service.clone(), entry)
            }
            _ => entry,
        };
        let class = Class::of(entry.protocol.level, false);
        self.entries.insert(entry.type_id, (entry, class));
    }

    /// Returns the sorted lines of `protocols.lock`.
    pub fn lock(modules: &[Descriptor]) -> Vec<String> {
        let mut lines: Vec<String> = modules.iter().flat_map(Descriptor::lock_lines).collect();
        lines.sort();
        lines
    }

    /// Returns the number of handlers.
    pub fn len(&self) -> usize {
        self.names.len()
    }
}

/// The type id of a protocol given as two numbers.
pub const fn type_id(module: i32, protocol: i32) -> TypeId {
    TypeId::new(ModuleId(module), ProtocolId(protocol))
}

impl ModuleHooks for Table {
    fn protocol_name(&self, type_id: TypeId) -> &'static str {
        let name_in = |table: &Self| table.get(type_id).map(|entry| entry.protocol.name);
        name_in(self).or_else(|| name_in(&self.released.table())).unwrap_or_default()
    }

    fn session_ended(self: Arc<Self>, session: Arc<Session>) {
        let conn = session.conn.clone();
        if let Some(service) = &self.presence {
            service.ended(session.account.clone(), session.link(), session.end().unwrap_or_default());
        }

        let released = self.released.table();
        if self.hooks.is_empty() && released.hooks.is_empty() {
            let data = session.data.close();
            if !data.is_empty() {
                // Destructors are the game's code, which may panic.
                conn.spawn(async move { drop(data) });
            }
            return;
        }

        conn.spawn(async move {
            for (module, hook) in self.hooks.iter().chain(&released.hooks) {
                report("hook", &format_args!("{module}.on_broken"), Usage::Ran);
                if let Err(panic) =
                    job::run(hook(Cx::new(session.clone())), session.conn.scope(session.sid)).await
                {
                    session.conn.metrics().panics.add(1);
                    tracing::error!(module, panic, "the hook of an ended session panicked");
                }
            }
            session.data.close();
        });
    }
}
