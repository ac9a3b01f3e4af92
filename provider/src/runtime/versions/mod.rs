//! Serves the versions of a binding's code: the current one, and beside it the one that this provider has voted on. The
//! crate `publishing` decides which those are, and the binding opens their tables, work and match types.
//!
//! | module | purpose |
//! |---|---|
//! | `binding` | the interface of a binding, and its place in the builder |
//! | `modules` | the dispatch table of several versions, and their conflicts with the modules in Rust |
//! | `routes` | the HTTP port, which the first route opens |

pub(crate) mod binding;
mod modules;
pub(crate) mod routes;

use std::sync::Arc;

use game_data::Data;
use node::lock::Mutex;
use publishing::Conflicts;
use tables::raw::RawSchema;
use tokio::sync::watch;

use self::binding::{Binding, MakeBinding, RawDescription, RawVersion};
use self::modules::InRust;
use self::routes::Routes;
use crate::dispatch::released::Released;
use crate::dispatch::table::Table;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::runtime::serving::discovery;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;
use crate::shared::start_error::StartError;
use crate::timers::recurring::{self, Recurring};

/// The dispatch table of the modules in Rust owns it.
pub(crate) struct Versions {
    pub binding: Arc<dyn Binding>,
    setup: Setup,
    in_rust: InRust,
    released: Arc<Released>,
    progress: tables::Table<String, recurring::Progress>,
    pub routes: Routes,
    /// That of the current version.
    pub description: watch::Sender<Arc<RawDescription>>,
    state: Mutex<State, { lock_order::VERSIONS }>,
}

#[derive(Default)]
struct State {
    current: RawVersion,
    pending: RawVersion,
    schedules: Vec<Arc<Recurring>>,
    /// Before the end of the start, and in a rehearsal, no schedule fires.
    has_started: bool,
}

impl Versions {
    /// Builds the binding, and checks its folder. Runs after the modules in Rust are built.
    pub fn open(setup: &Setup, make: MakeBinding, table: &mut Table) -> Result<(), StartError> {
        let failed = |error: Error| StartError::Module { name: "scripts", why: error.to_string() };
        let binding = make(setup).map_err(failed)?;
        let versions = Arc::new(Self {
            routes: Routes::new(binding.routes()),
            binding,
            setup: setup.for_later().map_err(failed)?,
            in_rust: InRust::new(&setup.parts, table),
            released: table.released.clone(),
            progress: setup.table().map_err(failed)?,
            description: watch::Sender::default(),
            state: Mutex::default(),
        });
        versions.check(&versions.binding.folder(), Conflicts::Refuse)?;

        setup.parts.versions.get_or_init(|| Arc::downgrade(&versions));
        table.versions = Some(versions);
        Ok(())
    }

    /// Returns `None` in a game without a binding, and after the provider has stopped.
    pub fn of(parts: &Parts) -> Option<Arc<Self>> {
        parts.versions.get()?.upgrade()
    }

    /// Lets the schedules fire.
    pub fn start(&self) {
        let mut state = self.state.lock();
        state.has_started = true;
        for schedule in &state.schedules {
            schedule.clone().spawn(&self.setup.cx());
        }
    }

    /// Makes this provider able to serve a version beside the current one. It replaces the one that was prepared before.
    pub async fn prepare(&self, data: &Data, conflicts: Conflicts) -> Result<()> {
        let version = self.binding.describe(data);
        self.check(&version, conflicts)?;
        self.binding.prepare(data, conflicts).await?;

        let mut state = self.state.lock();
        state.pending = version;
        Ok(self.install(&mut state)?)
    }

    /// Waits until requests to the prepared version reach this provider. Fails with the cause if they cannot.
    pub async fn offer(&self) -> Result<(), String> {
        if self.state.lock().pending.description.has_routes {
            self.routes.open_port().map_err(|setting| setting.to_string())?;
        }
        self.setup.parts.gateways.until_released_are_routed().await
    }

    /// Makes a prepared version the only one.
    pub fn activate(&self, data: &Arc<Data>) -> Result<()> {
        let version = self.binding.describe(data);
        let description = version.description.clone();
        self.binding.activate(data)?;

        let mut state = self.state.lock();
        state.current = version;
        state.pending = RawVersion::default();
        self.install(&mut state)?;
        drop(state);

        // Only a provider that has missed the vote can fail here, and it should still serve its players.
        if let Err(error) = self.routes.activate(description.has_routes) {
            tracing::error!(%error, "failed to open the port of the scripts' HTTP routes; correct it and restart this provider");
        }
        let agent = self.setup.parts.agent.borrow().clone();
        if let Some((agent, _)) = agent {
            agent.reload_functions();
        }
        self.description.send_replace(description);
        Ok(())
    }

    /// Serves a match type of an earlier version.
    pub async fn host_matches(&self, data: &Data, module: i32) -> Result<()> {
        self.binding.host_matches(data, module).await?;
        Ok(self.install(&mut self.state.lock())?)
    }

    /// Returns the IDs of all modules that this provider serves.
    pub fn module_ids(&self) -> Vec<i32> {
        let released = self.released.table();
        self.in_rust.table.modules.iter().chain(&released.modules).map(|module| module.id).collect()
    }

    /// Returns the IDs of the modules in Rust.
    pub fn rust_module_ids(&self) -> Vec<i32> {
        self.in_rust.table.modules.iter().map(|module| module.id).collect()
    }

    /// Returns the tables of a version that Rust code has not taken over.
    pub fn tables(&self, data: &Data) -> Vec<RawSchema> {
        let mut schemas = self.binding.tables(data);
        schemas.retain(|schema| !self.setup.has_rust_table(schema.id));
        schemas
    }

    /// Fails if a version cannot be served. It changes nothing.
    fn check(&self, version: &RawVersion, conflicts: Conflicts) -> Result<(), StartError> {
        let hosted = self.setup.raw_match_types();
        self.in_rust.check(version, &hosted, conflicts)?;

        let mut table = self.in_rust.build(version, &RawVersion::default(), &[], conflicts)?;
        self.take_schedules(&mut table).map(drop)
    }

    /// Replaces the dispatch table and all that follows from it.
    fn install(&self, state: &mut State) -> Result<(), StartError> {
        let parts = &self.setup.parts;
        let common = &parts.common;
        let hosted = self.setup.raw_match_types();
        let mut table = self.in_rust.build(&state.current, &state.pending, &hosted, Conflicts::Skip)?;
        let schedules = self.take_schedules(&mut table)?;

        table.register_metrics(&common.metrics);
        if common.bans.get().is_some() {
            table.enforce_bans();
        }
        if table.presence.is_some() {
            crate::runtime::features::presence::route_by_role(&mut table.modules, parts);
        }
        common.game.codes.listed.store(Arc::new(self.in_rust.codes_with(&state.current, &state.pending)));

        // The handlers come first, since a gateway routes to a module as soon as it knows of it.
        let modules = table.modules.clone();
        self.released.replace(table);
        parts.gateways.announce_released(modules.iter().map(|module| common.describe(module)).collect());
        if let Some(service_manager) = &common.service_manager {
            parts.listing.register_released(service_manager, discovery::services(&common.config, &modules));
        }

        self.replace_schedules(state, schedules);
        Ok(())
    }

    fn take_schedules(&self, table: &mut Table) -> Result<Vec<Recurring>, StartError> {
        let now = self.setup.parts.common.game.clock.now();
        let mut schedules = Vec::new();
        for (name, every, method) in std::mem::take(&mut table.recurring) {
            let schedule = Recurring::new(every, method, self.progress.clone(), now);
            schedules.push(schedule.map_err(|why| StartError::Module { name, why })?);
        }
        Ok(schedules)
    }

    /// An unchanged schedule goes on, since its method runs the current code.
    fn replace_schedules(&self, state: &mut State, wanted: Vec<Recurring>) {
        let timers = &self.setup.parts.timers;
        let is_removed = |old: &mut Arc<Recurring>| !wanted.iter().any(|new| new.has_schedule_of(old));
        for removed in state.schedules.extract_if(.., is_removed) {
            timers.remove_recurring(&removed);
        }

        for schedule in wanted {
            if !state.schedules.iter().any(|old| old.has_schedule_of(&schedule)) {
                let schedule = Arc::new(schedule);
                timers.add_recurring(schedule.clone(), &self.setup.cx(), state.has_started);
                state.schedules.push(schedule);
            }
        }
    }
}
