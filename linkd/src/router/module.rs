//! Core: a module's routing rules and providers.

use std::sync::{Arc, OnceLock};

use base::{AppVersion, ModuleId, NodeId, ProtocolId, Ring};
use wire::Level;
use wire::link::message;

use super::provider::{ProviderRef, Providers};

/// How a provider is chosen among the eligible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    HashAccount,
    HashRole,
    HashSource,
    FeedFull,
    Load,
    Request,
}

impl Choice {
    /// Returns the name used in configuration and macros.
    pub const fn as_str(self) -> &'static str {
        match self {
            Choice::HashAccount => "hash_account",
            Choice::HashRole => "hash_role",
            Choice::HashSource => "hash_source",
            Choice::FeedFull => "feed_full",
            Choice::Load => "load",
            Choice::Request => "request",
        }
    }

    /// Parses a name. The empty name is the default, `request`.
    pub fn parse(name: &str) -> Option<Self> {
        Some(match name {
            "hash_account" => Choice::HashAccount,
            "hash_role" => Choice::HashRole,
            "hash_source" => Choice::HashSource,
            "feed_full" => Choice::FeedFull,
            "load" => Choice::Load,
            "request" | "" => Choice::Request,
            _ => return None,
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Protocol {
    pub id: ProtocolId,
    /// The field by whose value it is routed; 0 is none.
    pub route_by: u32,
    pub level: Level,
}

/// One module, as the first live announcement defined it.
#[derive(Debug)]
pub struct Module {
    pub id: ModuleId,
    pub name: String,
    pub dynamic: bool,
    pub choice: Choice,
    pub contract: u64,
    /// Sorted by id.
    protocols: Vec<Protocol>,
    /// The provider that defined it, for conflict errors.
    pub definer: NodeId,
    pub definer_version: AppVersion,
    /// In the order they came.
    pub providers: Vec<ProviderRef>,
    /// Its last provider has withdrawn it. The protocols stay, since sessions may still be bound for it.
    pub is_withdrawn: bool,
    /// Built on first use, and shared by the modules with the same `providers`. A linkd that starts would
    /// otherwise build one ring for each module of each provider that connects.
    pub ring: Arc<OnceLock<Ring<ProviderRef>>>,
}

impl Module {
    /// `None`: the choice has no such name.
    pub(crate) fn define(
        spec: &message::Module,
        definer: NodeId,
        definer_version: AppVersion,
    ) -> Option<Self> {
        let mut protocols: Vec<_> = spec
            .protocols
            .iter()
            .map(|p| Protocol { id: ProtocolId(p.id), route_by: p.route_by, level: Level::of(p.level) })
            .collect();
        protocols.sort_by_key(|p| p.id);
        Some(Self {
            id: ModuleId(spec.id),
            name: spec.name.clone(),
            dynamic: spec.dynamic,
            choice: Choice::parse(&spec.choice)?,
            contract: spec.contract,
            protocols,
            definer,
            definer_version,
            providers: Vec::new(),
            is_withdrawn: false,
            ring: Arc::default(),
        })
    }

    /// Returns the hash ring of the module's providers.
    pub(crate) fn ring(&self, all: &Providers) -> &Ring<ProviderRef> {
        let member = |&p: &ProviderRef| all.get(p).map(|provider| (provider.node.to_string(), p));
        self.ring.get_or_init(|| Ring::new(self.providers.iter().filter_map(member)))
    }

    pub fn protocol(&self, id: ProtocolId) -> Option<Protocol> {
        let index = self.protocols.binary_search_by_key(&id, |p| p.id).ok()?;
        Some(self.protocols[index])
    }

    /// Whether another announcement means the same routing.
    pub fn agrees(&self, other: &Module) -> bool {
        self.choice == other.choice && self.dynamic == other.dynamic
    }

    /// Takes the protocols of a later announcement, and keeps those that it lacks. A rolling restart thus brings the
    /// routing keys and levels of the new build, although the module is never without a provider.
    pub(crate) fn add_protocols(&mut self, later: Module) {
        let earlier = std::mem::replace(&mut self.protocols, later.protocols);
        self.protocols.extend(earlier);
        self.protocols.sort_by_key(|p| p.id);
        self.protocols.dedup_by_key(|p| p.id);
    }

    /// Takes over the definition of another announcement and keeps its own providers.
    pub(crate) fn redefine(&mut self, other: Module) {
        let providers = std::mem::take(&mut self.providers);
        let ring = std::mem::take(&mut self.ring);
        *self = Module { providers, ring, ..other };
    }
}
