//! The shared state of one provider's scripts: its handles and settings, and the current version of the code.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;
use linkstead::data::{Data, Live};
use linkstead::identifiers::NodeId;
use linkstead::named_services::Nodes;
use linkstead::prelude::*;
use linkstead::transactions::AutoKey;
use linkstead::{Error, code};
use linkstead_kit::Parts;

use crate::actions::Permits;
use crate::caller::Caller;
use crate::fault::{Fault, exception, misuse};
use crate::fetch::Hosts;
use crate::opened::{Opened, Recent};
use crate::program::{Process, Program};
use crate::records::Table;
use crate::rooms;
use crate::settings::Settings;
use crate::work::Handle;

pub(crate) struct Provider {
    pub process: Arc<Process>,
    /// It opens the tables, the work and the match types of each version.
    pub setup: Setup,
    pub settings: Arc<Settings>,
    pub db: Db,
    pub data: Live<Data>,
    pub presence: Presence,
    pub node: NodeId,
    pub nodes: Nodes,
    /// `None` in a game without the kit.
    pub kit: Option<Parts>,
    /// Whether the kit calls the scripts' hooks.
    pub has_kit_hooks: AtomicBool,
    /// The names of the kit's hooks in the folder, and in each version that was prepared.
    pub hooks: ArcSwap<BTreeSet<String>>,
    pub ids: AutoKey,
    pub hosts: Hosts,
    /// The port of the test that answers in place of those hosts.
    pub test_kit_port: Option<u16>,
    pub permits: Permits,
    pub opened: Recent,
}

/// A provider, for the handlers that the framework holds as long as its own parts. They must not keep it alive.
#[derive(Clone)]
pub(crate) struct Own(Weak<Provider>);

impl Own {
    pub fn of(provider: &Arc<Provider>) -> Self {
        Self(Arc::downgrade(provider))
    }

    pub fn get(&self) -> Result<Arc<Provider>> {
        self.0.upgrade().ok_or_else(|| Error::framework(&code::BUSY, "the provider is stopping"))
    }
}

/// The code and the data tables of one transaction.
#[derive(Clone)]
pub(crate) struct Version {
    pub program: Arc<Program>,
    pub data: Arc<Data>,
    pub opened: Arc<Opened>,
}

impl Provider {
    /// Returns the one of this provider.
    pub fn open(setup: &Setup, process: &Arc<Process>) -> Result<Arc<Self>> {
        setup.shared(|| {
            let provider = Arc::new(Self::new(setup, process.clone())?);
            crate::actions::add_invariants(setup, &provider);
            crate::test_kit::add_routes(setup, &provider);
            Ok(provider)
        })
    }

    fn new(setup: &Setup, process: Arc<Process>) -> Result<Self> {
        let settings = setup.settings::<Settings>()?;
        settings
            .check()
            .and_then(|()| settings.check_mode(setup.is_development()))
            .map_err(linkstead::embedding::StartError::from)?;
        process
            .is_development
            .store(setup.is_development() && settings.fresh_vms != Some(false), Ordering::Relaxed);
        process.workers.configure(rooms::Options {
            memory_bytes_max: settings.room_memory_max.0,
            is_test: setup.is_development() && (!setup.reloads_on_save() || setup.test_kit_port().is_some()),
            inspect_port: setup.inspect_port(),
        });

        let hooks = process.folder.manifest.hooks.iter().map(|hook| hook.name.clone()).collect();
        Ok(Self {
            process,
            db: setup.db()?,
            setup: setup.for_later()?,
            data: setup.data()?,
            presence: setup.presence(),
            node: setup.node().clone(),
            nodes: setup.nodes(),
            kit: Parts::open(setup).ok(),
            has_kit_hooks: AtomicBool::new(false),
            hooks: ArcSwap::from_pointee(hooks),
            ids: setup.auto_key("scripts")?,
            hosts: Hosts::new(&settings.hosts).map_err(linkstead::embedding::StartError::from)?,
            test_kit_port: setup.test_kit_port(),
            permits: Permits::new(settings.actions_max),
            settings,
            opened: Recent::default(),
        })
    }

    pub fn version(&self, tx: &mut DbTx) -> Result<Version> {
        let missing = || exception("the published data has no code; publish it with `data publish --code`");
        self.version_if_any(tx)?.ok_or_else(missing)
    }

    /// A hook gets the version of its caller.
    pub fn version_if_any(&self, tx: &mut DbTx) -> Result<Option<Version>> {
        if let Some(version) = Caller::version() {
            return Ok(Some(version));
        }
        Ok(self.version_of(self.data.current(tx)?))
    }

    /// Returns `None` for data without code.
    pub fn version_of(&self, data: Arc<Data>) -> Option<Version> {
        Some(Version { program: data.code()?, opened: self.opened.find(&data), data })
    }
}

impl Version {
    pub fn table(&self, name: &str) -> Result<&Table> {
        let closed = || {
            exception(format_args!(
                "the table {name} is not open for this version; a module in Rust may have its ID"
            ))
        };
        self.opened.tables.get(name).ok_or_else(closed)
    }

    pub fn work(&self, key: &str) -> Result<&Handle, Fault> {
        let closed = || {
            misuse(format_args!("the {key} is not open for this version; a module in Rust may have its name"))
        };
        self.opened.work.get(key).ok_or_else(closed)
    }
}
