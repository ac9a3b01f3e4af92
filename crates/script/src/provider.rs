//! The shared state of one provider's scripts: its tables, timers and settings, and the current version of the code.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock, Weak};

use linkstead::arena::Arena;
use linkstead::data::{Data, Live};
use linkstead::identifiers::NodeId;
use linkstead::named_services::Nodes;
use linkstead::prelude::*;
use linkstead::raw::{RawActive, RawTable};
use linkstead::transactions::AutoKey;
use linkstead::{Error, code};
use linkstead_kit::Parts;

use crate::actions::Permits;
use crate::declarations::Declarations;
use crate::fault::{Fault, exception, misuse};
use crate::fetch::Hosts;
use crate::manifest::Work;
use crate::matches::Script;
use crate::program::Program;
use crate::records::{Table, TableType};
use crate::settings::Settings;
use crate::work::Handle;

pub(crate) struct Provider {
    pub declarations: &'static Declarations,
    pub settings: Arc<Settings>,
    /// Each call gets a new VM.
    pub is_fresh: bool,
    pub db: Db,
    pub data: Live<Data>,
    pub presence: Presence,
    pub node: NodeId,
    pub nodes: Nodes,
    /// `None` in a game without the kit.
    pub kit: Option<Parts>,
    pub ids: AutoKey,
    pub hosts: Hosts,
    /// The port of the test that answers in place of those hosts.
    pub test_kit_port: Option<u16>,
    pub permits: Permits,
    setup: Setup,
    tables: OnceLock<BTreeMap<&'static str, (RawTable, &'static TableType)>>,
    own: Opened,
    /// Those that only published code declares. They are opened last, since a module in Rust may have taken them over.
    published: OnceLock<Opened>,
}

#[derive(Default)]
struct Opened {
    /// By the key of the function.
    work: BTreeMap<String, Handle>,
}

/// A provider, for the handlers that it holds itself. They must not keep it alive.
#[derive(Clone, Default)]
pub(crate) struct Own(Arc<OnceLock<Weak<Provider>>>);

impl Own {
    pub fn of(provider: &Arc<Provider>) -> Self {
        Self(Arc::new(Arc::downgrade(provider).into()))
    }

    pub fn get(&self) -> Result<Arc<Provider>> {
        let stopped = || Error::framework(&code::BUSY, "the provider is starting or stopping");
        self.0.get().and_then(Weak::upgrade).ok_or_else(stopped)
    }
}

/// The declarations with which a provider starts, if they are not those of its folder.
pub(crate) struct Combined(pub &'static Declarations);

/// The code and the data tables of one transaction.
#[derive(Clone)]
pub(crate) struct Version {
    pub program: Arc<Program>,
    pub data: Arc<Data>,
}

impl Provider {
    /// Returns the one of this provider.
    pub fn open(setup: &Setup, declarations: &'static Declarations) -> Result<Arc<Self>> {
        let declarations = setup.settings::<Combined>().map_or(declarations, |it| it.0);
        setup.shared(|| {
            let own = Own::default();
            let provider = Arc::new(Self::new(setup, declarations, &own)?);
            own.0.get_or_init(|| Arc::downgrade(&provider));

            crate::actions::add_invariants(setup, &provider);
            crate::test_kit::add_routes(setup, &provider);
            crate::matches::follow_saves(setup, &provider);
            setup.before_start(provider.clone().open_tables());
            Ok(provider)
        })
    }

    fn new(setup: &Setup, declarations: &'static Declarations, own: &Own) -> Result<Self> {
        let mut opened = Opened::default();
        for (work, _) in declarations.work.iter().filter(|(_, is_published)| !is_published) {
            opened.add_work(setup, work, own.clone())?;
        }

        let settings = setup.settings::<Settings>()?;
        settings.check().map_err(linkstead::embedding::StartError::from)?;
        let is_fresh = settings.fresh_vms.unwrap_or_else(|| setup.is_development());
        declarations.is_development.store(is_fresh && setup.is_development(), Ordering::Relaxed);
        Ok(Self {
            declarations,
            is_fresh,
            db: setup.db()?,
            data: setup.data()?,
            presence: setup.presence(),
            node: setup.node().clone(),
            nodes: setup.nodes(),
            kit: Parts::open(setup).ok(),
            ids: setup.auto_key("scripts")?,
            hosts: Hosts::new(&settings.hosts).map_err(linkstead::embedding::StartError::from)?,
            test_kit_port: setup.test_kit_port(),
            permits: Permits::new(settings.actions_max),
            settings,
            setup: setup.for_later()?,
            tables: OnceLock::new(),
            own: opened,
            published: OnceLock::new(),
        })
    }

    async fn open_tables(self: Arc<Self>) -> Result<()> {
        let mut kinds = Vec::new();
        for (kind, is_published) in &self.declarations.tables {
            if !is_published || !self.setup.has_rust_table(kind.schema.id) {
                kinds.push(*kind);
            }
        }

        let tables = self.db.raw_tables(kinds.iter().map(|kind| kind.schema.clone()).collect()).await?;
        tables.iter().for_each(RawTable::activate);
        self.tables
            .get_or_init(|| tables.into_iter().zip(kinds).map(|both| (both.1.schema.name, both)).collect());

        let mut active = RawActive::default();
        active.matches = self.setup.raw_match_types();
        self.setup.activate_raw(active)
    }

    pub fn arena(&self, name: &str) -> Option<Arena<Script>> {
        let declared = self.declarations.matches.iter().find(|declared| declared.raw.name == name)?;
        self.setup.raw_arena(declared.raw.module).ok()
    }

    pub fn open_published(self: &Arc<Self>, setup: &Setup) {
        let mut opened = Opened::default();
        let own = Own::of(self);

        // Each fails only if a module in Rust has it.
        for (work, _) in self.declarations.work.iter().filter(|(_, is_published)| *is_published) {
            let _ = opened.add_work(setup, work, own.clone());
        }
        self.published.get_or_init(|| opened);
    }

    pub fn version(&self, tx: &mut DbTx) -> Result<Version> {
        let missing = || exception("the published data has no code; publish it with `data publish --code`");
        self.version_if_any(tx)?.ok_or_else(missing)
    }

    pub fn version_if_any(&self, tx: &mut DbTx) -> Result<Option<Version>> {
        let data = self.data.current(tx)?;
        Ok(data.code().map(|program| Version { program, data }))
    }

    pub fn table(&self, program: &Program, name: &str) -> Result<Table> {
        let outdated = || {
            exception(format_args!(
                "the published code has another table {name}; restart this provider with it"
            ))
        };
        let opened = self.tables.get().and_then(|tables| tables.get(name));
        let ((raw, kind), layout) = opened.zip(program.layouts.get(name)).ok_or_else(outdated)?;
        Ok(Table { raw: raw.clone(), kind, layout: layout.clone() })
    }

    pub fn work(&self, key: &str) -> Result<&Handle, Fault> {
        let opened = self.own.work.get(key).or_else(|| self.published.get()?.work.get(key));
        opened.ok_or_else(|| misuse(format_args!("this provider has no {key}; restart it")))
    }
}

impl Opened {
    fn add_work(&mut self, setup: &Setup, work: &'static Work, own: Own) -> Result<()> {
        self.work.extend(Handle::open(setup, work, own)?.map(|handle| (work.key(), handle)));
        Ok(())
    }
}
