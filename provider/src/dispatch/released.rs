//! The dispatch table of the scripts' modules, which each release replaces. It knows no code, only declarations.

#![cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::{ArcSwap, ArcSwapOption};
use base::TypeId;

use super::module::HandlerList;
use super::raw::{RawHandlers, RawModule};
use super::table::Table;
use crate::shared::descriptor::{Descriptor, Protocol};
use crate::shared::start_error::StartError;

/// The latest table.
#[derive(Default)]
pub(crate) struct Released {
    table: ArcSwapOption<Table>,
    /// Counts the replacements, so that a reader needs one load to know that its table is the latest.
    generation: AtomicU64,
    /// The table's [`input_ids`](Table::input_ids), for a gateway in this process, which must not keep it alive.
    pub input_ids: Arc<ArcSwap<Vec<TypeId>>>,
}

/// One reader's reference to the latest table.
#[derive(Default)]
pub(super) struct Cached {
    generation: u64,
    pub table: Arc<Table>,
}

/// A module as one version of a binding's code declares it.
#[derive(Clone)]
pub struct VersionedModule {
    pub(crate) module: RawModule,
    fill: Arc<dyn Fn(&mut RawHandlers) + Send + Sync>,
}

impl Released {
    pub fn table(&self) -> Arc<Table> {
        self.table.load_full().unwrap_or_default()
    }

    pub fn replace(&self, table: Table) {
        self.input_ids.store(Arc::new(table.input_ids()));
        self.table.store(Some(Arc::new(table)));
        self.generation.fetch_add(1, Ordering::Release);
    }
}

impl Cached {
    pub fn refresh(&mut self, released: &Released) {
        let generation = released.generation.load(Ordering::Acquire);
        if generation != self.generation {
            *self = Self { generation, table: released.table() };
        }
    }
}

impl VersionedModule {
    /// `fill` adds the handlers, again for each table. They must not keep the code alive.
    pub fn new(module: RawModule, fill: impl Fn(&mut RawHandlers) + Send + Sync + 'static) -> Self {
        Self { module, fill: Arc::new(fill) }
    }

    fn add_to(&self, handlers: &mut RawHandlers) {
        handlers.0.fields = self.module.request_fields();
        (self.fill)(handlers);
    }
}

impl Table {
    /// Adds one module with the handlers of two versions. The `current` one wins, and only it gives its schedules and
    /// lists its functions.
    pub fn add_versions(
        &mut self,
        current: Option<&VersionedModule>,
        pending: Option<&VersionedModule>,
    ) -> Result<(), StartError> {
        let all = || current.into_iter().chain(pending);
        let Some(first) = all().next() else { return Ok(()) };

        let mut codes = Vec::new();
        let mut protocols = Vec::new();
        for VersionedModule { module, .. } in all() {
            codes.extend(module.codes);
            for protocol in module.descriptor.protocols {
                if !protocols.iter().any(|known: &Protocol| known.id == protocol.id) {
                    protocols.push(*protocol);
                }
            }
        }

        let id = first.module.descriptor.id;
        let list =
            HandlerList::new(id, tables::intern::slice(codes), Vec::new(), self.interceptors.of_module(id));
        let mut handlers = RawHandlers(list);
        if let Some(current) = current {
            current.add_to(&mut handlers);
        }

        let schedule_count = handlers.0.recurring.len();
        let function_count = handlers.0.functions.len();
        if let Some(pending) = pending {
            pending.add_to(&mut handlers);
        }
        handlers.0.recurring.truncate(schedule_count);
        self.unlisted_functions.extend(handlers.0.functions.drain(function_count..).map(Arc::new));

        let descriptor =
            Descriptor { protocols: tables::intern::slice(protocols), ..first.module.descriptor };
        self.add_lists(descriptor, handlers.0, Vec::new())
    }
}
