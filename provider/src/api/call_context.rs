//! What a call is made in: for whom, within which calls, and until when.

use std::sync::Arc;
use std::time::Duration;

use base::id::ACCOUNT_BYTES_MAX;
use base::{Account, Epoch, LinkSid, NodeId};
use tokio::time::Instant;
use wire::redirect::{Chain, For};

use super::cx::Cx;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::state::Gateways;

/// A node that calls, and the provider that it calls.
pub(crate) struct Neighbour {
    pub gateways: Arc<Gateways>,
    pub node: NodeId,
    #[cfg_attr(not(feature = "cluster"), expect(dead_code, reason = "nobody else calls"))]
    pub epoch: Epoch,
    /// [`Cx::account`] where there is no session.
    nobody: Account,
}

/// The surroundings of a method that runs for a call, or of whoever calls without a client.
pub(crate) struct Called {
    pub from: Arc<Neighbour>,
    pub within: Within,
}

/// What a call inherits from where it is made.
#[derive(Debug, Clone, Default)]
pub(crate) struct Within {
    /// The session at the beginning.
    pub session: Option<For>,
    /// Calls before it, each made within the one before.
    pub depth: u8,
    /// What they have to themselves.
    pub chain: Chain,
    /// When the caller no longer waits.
    pub until: Option<Instant>,
}

impl Neighbour {
    pub fn new(gateways: Arc<Gateways>, node: NodeId, epoch: Epoch) -> Self {
        let nobody = nobody(&node);
        Self { gateways, node, epoch, nobody }
    }

    /// This provider, which calls itself.
    pub fn ourselves(gateways: &Arc<Gateways>) -> Arc<Self> {
        Arc::new(Self::new(
            gateways.clone(),
            gateways.common.identity.node.clone(),
            gateways.common.identity.epoch,
        ))
    }
}

impl Called {
    /// A context of no client and no call.
    pub fn of_nobody(gateways: &Arc<Gateways>) -> Cx {
        Cx::of_call(Arc::new(Self { from: Neighbour::ourselves(gateways), within: Within::default() }))
    }

    pub fn account(&self) -> &Account {
        self.within.session.as_ref().map_or(&self.from.nobody, |session| &session.account)
    }

    pub fn link(&self) -> LinkRef {
        match &self.within.session {
            Some(For { linkd, epoch, sid, .. }) => LinkRef { linkd: linkd.clone(), epoch: *epoch, sid: *sid },
            None => LinkRef { linkd: self.from.node.clone(), epoch: Epoch::NONE, sid: LinkSid(0) },
        }
    }
}

/// `@node`.
#[expect(clippy::expect_used, reason = "a sign is an account")]
fn nobody(node: &NodeId) -> Account {
    let mut text = format!("@{node}");
    let end = (0..=ACCOUNT_BYTES_MAX.min(text.len())).rev().find(|at| text.is_char_boundary(*at));
    text.truncate(end.unwrap_or(0));
    Account::new(&text).or_else(|_| Account::new("@")).expect("a sign is an account")
}

impl Within {
    /// What a call made with this context inherits.
    pub fn of(cx: &Cx) -> Self {
        if let Some(session) = cx.session() {
            let LinkRef { linkd, epoch, sid } = session.link();
            let (account, role) = (session.account.clone(), session.role());
            let session = Some(For { account, linkd, epoch, sid, role });
            return Self { session, ..Self::default() };
        }
        cx.called().map_or_else(Self::default, |called| called.within.clone())
    }

    /// For a call after the commit, which nobody waits for: it is within no other.
    pub fn after(cx: &Cx) -> Self {
        Self { session: Self::of(cx).session, ..Self::default() }
    }

    /// How long a call may take that is made now.
    pub fn left(&self, timeout: Duration) -> Duration {
        match self.until {
            Some(until) => timeout.min(until.saturating_duration_since(Instant::now())),
            _ => timeout,
        }
    }
}
