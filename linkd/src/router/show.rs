//! Core: a worker's status for operators.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use base::{Account, AppVersion, LinkSid, ModuleId, NodeId, Role, ServerId};
use wire::Code;

use super::hot::Hot;
use super::module::Module;
use super::provider::{Load, Provider};
use super::session::Session;
use super::{ProviderRef, Router, SessionSelector};

/// A snapshot of one worker.
#[derive(Debug, Clone, Default)]
pub struct Summary {
    /// The providers of each module, by module name.
    pub modules: BTreeMap<String, Vec<NodeId>>,
    pub providers: BTreeMap<NodeId, ProviderStatus>,
    /// The prefixes of the groups that providers belong to.
    pub groups: BTreeSet<String>,
    /// Unresolved module conflicts, each naming both providers.
    pub clashes: BTreeSet<String>,
    pub sessions: usize,
    pub authed: usize,
    pub hot: Hot,
}

/// A provider as a router sees it.
#[derive(Debug, Clone)]
pub struct ProviderStatus {
    pub server: ServerId,
    pub app_version: AppVersion,
    pub region: String,
    /// The prefix of its group.
    pub group: String,
    /// Receives no new sessions.
    pub disabled: bool,
    pub load: Load,
}

/// A session returned by a lookup.
#[derive(Debug, Clone)]
pub struct Found {
    pub sid: LinkSid,
    pub account: Account,
    pub role: Option<Role>,
    pub addr: SocketAddr,
    pub app_version: AppVersion,
    /// Where its requests of a module go.
    pub binds: Vec<(ModuleId, NodeId)>,
    /// In-flight requests.
    pub owed: usize,
}

/// The providers whose registration is refused, each with the error.
pub(crate) type Refusals = BTreeMap<NodeId, (&'static Code, String)>;

impl Router {
    pub(crate) fn refusals(&self) -> Refusals {
        self.providers.iter().filter_map(|p| Some((p.node.clone(), p.refusal.clone()?))).collect()
    }

    /// Sessions now.
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    /// Where this session's requests of this module go, if it is bound.
    pub fn bound(&self, sid: LinkSid, module: ModuleId) -> Option<&NodeId> {
        let bind = self.sessions.get(sid)?.bound(module)?;
        Some(&self.providers.get(bind)?.node)
    }

    /// Returns whether the frames of this session are held for a move.
    pub fn is_moving(&self, sid: LinkSid) -> bool {
        self.moves.contains(sid)
    }

    pub fn summary(&self) -> Summary {
        let node = |&p: &ProviderRef| self.providers.get(p).map(|p| p.node.clone());
        let serves = |m: &Module| m.providers.iter().filter_map(node).collect();
        Summary {
            modules: self
                .modules
                .values()
                .filter(|m| !m.is_withdrawn)
                .map(|m| (m.name.clone(), serves(m)))
                .collect(),
            providers: self.providers.iter().map(|p| (p.node.clone(), seen(p))).collect(),
            groups: self.providers.iter().filter(|p| p.announced).map(|p| p.group.clone()).collect(),
            clashes: self.clashes.texts().cloned().collect(),
            sessions: self.sessions.len(),
            authed: self.sessions.authed(),
            hot: self.hot.clone(),
        }
    }

    /// Returns the logged-in sessions that match.
    pub(crate) fn lookup(&self, who: &SessionSelector) -> Vec<Found> {
        self.sessions.iter().filter(|session| who.means(session)).filter_map(|s| self.found(s)).collect()
    }

    fn found(&self, session: &Session) -> Option<Found> {
        let bind = |&(module, to): &(ModuleId, ProviderRef)| {
            self.providers.get(to).map(|provider| (module, provider.node.clone()))
        };

        Some(Found {
            sid: session.sid,
            account: session.account.clone()?,
            role: session.role,
            addr: session.addr,
            app_version: session.app_version,
            binds: session.binds.iter().filter_map(bind).collect(),
            owed: session.owed.len(),
        })
    }
}

fn seen(provider: &Provider) -> ProviderStatus {
    ProviderStatus {
        server: provider.server,
        app_version: provider.app_version,
        region: provider.region.clone(),
        group: provider.group.clone(),
        disabled: provider.disabled,
        load: provider.load.clone(),
    }
}

impl SessionSelector {
    pub(super) fn means(&self, session: &Session) -> bool {
        match self {
            SessionSelector::Sid(sid) => session.sid == *sid,
            SessionSelector::Account(account) => session.account.as_ref() == Some(account),
        }
    }
}
