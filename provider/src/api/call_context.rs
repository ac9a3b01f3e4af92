//! The context of a redirect call: its client session, enclosing calls and deadline.

use std::sync::Arc;
use std::time::Duration;

use base::id::ACCOUNT_BYTES_MAX;
use base::{Account, Epoch, LinkSid, NodeId};
use node::trace;
use tokio::time::Instant;
use wire::redirect::{Chain, ClientSession};

use super::cx::Cx;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::state::Gateways;

/// A calling node, with the gateways of the called provider.
pub(crate) struct CallOrigin {
    pub gateways: Arc<Gateways>,
    pub node: NodeId,
    #[cfg_attr(not(feature = "cluster"), expect(dead_code, reason = "there are no remote callers"))]
    pub epoch: Epoch,
    /// [`Cx::account`] where there is no session.
    node_account: Account,
    /// In a game-master function, the operator and the reason as the history of records stores them.
    pub operator: Option<String>,
}

/// The context of a redirect method, or of a caller without a client.
pub(crate) struct CallContext {
    pub from: Arc<CallOrigin>,
    pub scope: CallScope,
}

/// The state that a call inherits from its caller.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallScope {
    /// The session that started the call chain.
    pub session: Option<ClientSession>,
    /// Number of enclosing calls.
    pub depth: u8,
    /// The hashes that the enclosing calls hold.
    pub chain: Chain,
    /// The caller's deadline.
    pub until: Option<Instant>,
}

impl CallOrigin {
    pub fn new(gateways: Arc<Gateways>, node: NodeId, epoch: Epoch) -> Self {
        let node_account = node_account(&node);
        Self { gateways, node, epoch, node_account, operator: None }
    }

    /// Returns the origin of this provider's calls to itself.
    pub fn ourselves(gateways: &Arc<Gateways>) -> Arc<Self> {
        Arc::new(Self::new(
            gateways.clone(),
            gateways.common.identity.node.clone(),
            gateways.common.identity.epoch,
        ))
    }
}

impl CallContext {
    /// Returns a context without a client or enclosing call.
    pub fn without_client(gateways: &Arc<Gateways>) -> Cx {
        Cx::of_call(Arc::new(Self { from: CallOrigin::ourselves(gateways), scope: CallScope::default() }))
    }

    /// Returns the context of a game-master function.
    pub fn of_operator(gateways: &Arc<Gateways>, function: &str, caller: &agent::protocol::Caller) -> Cx {
        let identity = &gateways.common.identity;
        let operator =
            Some(format!("operator {} {function}: {}", caller.name.replace(' ', "_"), caller.reason));
        let from = CallOrigin {
            operator,
            ..CallOrigin::new(gateways.clone(), identity.node.clone(), identity.epoch)
        };
        Cx::of_call(Arc::new(Self { from: Arc::new(from), scope: CallScope::default() }))
    }

    pub fn account(&self) -> &Account {
        self.scope.session.as_ref().map_or(&self.from.node_account, |session| &session.account)
    }

    pub fn link(&self) -> LinkRef {
        match &self.scope.session {
            Some(ClientSession { linkd, epoch, sid, .. }) => {
                LinkRef { linkd: linkd.clone(), epoch: *epoch, sid: *sid }
            }
            None => LinkRef { linkd: self.from.node.clone(), epoch: Epoch::NONE, sid: LinkSid(0) },
        }
    }
}

/// `@node`.
#[expect(clippy::expect_used, reason = "`@` is a valid account")]
fn node_account(node: &NodeId) -> Account {
    let mut text = format!("@{node}");
    let end = (0..=ACCOUNT_BYTES_MAX.min(text.len())).rev().find(|at| text.is_char_boundary(*at));
    text.truncate(end.unwrap_or(0));
    Account::new(&text).or_else(|_| Account::new("@")).expect("`@` is a valid account")
}

impl CallScope {
    /// Returns the scope that a call made with this context inherits.
    pub fn of(cx: &Cx) -> Self {
        if let Some(session) = cx.session() {
            let LinkRef { linkd, epoch, sid } = session.link();
            let (account, role) = (session.account.clone(), session.role());
            let session = Some(ClientSession { account, linkd, epoch, sid, role });
            return Self { session, ..Self::default() };
        }
        cx.called().map_or_else(Self::default, |called| called.scope.clone())
    }

    /// Returns the scope of a post-commit call, which is not awaited and so has no enclosing call.
    pub fn after(cx: &Cx) -> Self {
        Self { session: Self::of(cx).session, ..Self::default() }
    }

    /// Returns the ids that the log lines of a call carry.
    pub fn for_logs(&self) -> trace::Scope {
        let session = |it: &ClientSession| trace::Session {
            linkd: trace::intern(&it.linkd),
            epoch: it.epoch,
            sid: it.sid,
        };
        trace::Scope { session: self.session.as_ref().map(session), ..trace::Scope::NONE }
    }

    /// Returns the timeout for a call made now.
    pub fn left(&self, timeout: Duration) -> Duration {
        match self.until {
            Some(until) => timeout.min(until.saturating_duration_since(Instant::now())),
            _ => timeout,
        }
    }
}
