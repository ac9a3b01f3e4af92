//! What a handler knows of the session it serves, and what it can do about it.

use std::sync::Arc;

use base::{Account, AppVersion, Role, ServerId};
use wire::payload::Head;
use wire::{Push, code};

use super::call_context::Called;
use super::links::Links;
use crate::gateway::broadcast::{Audience, Reached};
use crate::gateway::link_ref::LinkRef;
use crate::gateway::online::Online;
use crate::gateway::send;
use crate::gateway::session::Session;
use crate::gateway::state::Gateways;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::metrics::Drop;

/// The session a request came from. Cheap to clone, and a clone may outlive the request.
///
/// In a method that another provider called, it is the session for which that was done, whose gateway this provider may
/// reach as well; or, when no client was at the beginning, a context that has none.
///
/// What a handler sends leaves at once and in the order it was said, all of it before the reply, which is last.
///
/// ```
/// use linkstead::{Cx, Error, Result, Role, module};
///
/// #[derive(Clone, PartialEq, prost::Message)]
/// pub struct Enter { #[prost(uint64, tag = "1")] pub role: u64 }
/// #[derive(Clone, PartialEq, prost::Message)]
/// pub struct Welcome { #[prost(string, tag = "1")] pub text: String }
///
/// pub struct Hall;
///
/// #[module(id = 5, choice = "hash_account", pushes(Welcome))]
/// impl Hall {
///     #[handler]
///     async fn enter(&self, cx: &Cx, request: Enter) -> Result<()> {
///         if request.role == 0 {
///             return Err(Error::code(1, "choose a role"));
///         }
///         cx.set_role(Some(Role(request.role)))?;
///         cx.push(&Welcome { text: format!("welcome, {}", cx.account()) })
///     }
/// }
/// ```
#[derive(Clone)]
pub struct Cx(Of);

#[derive(Clone)]
enum Of {
    Session(Arc<Session>),
    Call(Arc<Called>),
}

impl Cx {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self(Of::Session(session))
    }

    pub(crate) fn of_call(called: Arc<Called>) -> Self {
        Self(Of::Call(called))
    }

    /// `None` in a call.
    pub(crate) fn session(&self) -> Option<&Arc<Session>> {
        match &self.0 {
            Of::Session(session) => Some(session),
            Of::Call(_) => None,
        }
    }

    /// `None` for a session's own request.
    pub(crate) fn called(&self) -> Option<&Arc<Called>> {
        match &self.0 {
            Of::Session(_) => None,
            Of::Call(called) => Some(called),
        }
    }

    pub(crate) fn common(&self) -> &Arc<Common> {
        &self.gateways().common
    }

    pub(crate) fn gateways(&self) -> &Arc<Gateways> {
        match &self.0 {
            Of::Session(session) => &session.conn.gateways,
            Of::Call(called) => &called.from.gateways,
        }
    }

    /// Who logged in on this session; never changes. In a call that no client began: the calling node, as `@game-1`. A client
    /// may have that name, too, if the game's logins allow it: nothing is decided by it.
    pub fn account(&self) -> &Account {
        match &self.0 {
            Of::Session(session) => &session.account,
            Of::Call(called) => called.account(),
        }
    }

    /// The role played now, as this or another provider set it last.
    pub fn role(&self) -> Option<Role> {
        match &self.0 {
            Of::Session(session) => session.role(),
            Of::Call(called) => called.within.session.as_ref().and_then(|session| session.role),
        }
    }

    /// The client's address as its linkd sees it, `host:port`; empty in a call.
    pub fn client_addr(&self) -> &str {
        self.session().map_or("", |session| &session.client_addr)
    }

    /// The client's version; 0.0.0.0 when it did not say, and in a call.
    pub fn app_version(&self) -> AppVersion {
        self.session().map(|session| session.app_version).unwrap_or_default()
    }

    /// Where this session is, to be kept and sent to later. In a call that no client began, nobody is there.
    pub fn link(&self) -> LinkRef {
        match &self.0 {
            Of::Session(session) => session.link(),
            Of::Call(called) => called.link(),
        }
    }

    /// Why the session ended: 0 when the client closed it, else a number of the code registry. `None` while it lives;
    /// in `#[on_broken]` there is always one.
    pub fn end(&self) -> Option<i32> {
        self.session().and_then(|session| session.end())
    }

    /// Sends to this session. `Ok` means queued. Errors, with nothing sent: `UNAVAILABLE` (its linkd is gone), `BUSY`
    /// (the linkd reads too slowly).
    pub fn push<P: Push>(&self, push: &P) -> Result<()> {
        let Some(session) = self.session() else { return self.push_to(&self.link(), push) };
        let conn = &session.conn;
        let sent =
            send::to_one(conn, session.sid, P::TYPE_ID, Head::PROTOCOL, P::LEVEL, send::Body::Message(push));
        let meters = &conn.gateways.common.meters;
        match sent {
            Ok(()) => meters.pushes.add(1),
            Err(net::outbox::NotQueued::Full { .. }) => meters.dropped(Drop::PushFull),
            Err(net::outbox::NotQueued::Closed) => meters.dropped(Drop::PushNoLink),
        }
        sent.map_err(Error::from)
    }

    /// See [`Links::push_to`].
    pub fn push_to<P: Push>(&self, link: &LinkRef, push: &P) -> Result<()> {
        self.links().push_to(link, push)
    }

    /// See [`Links::push_all`].
    pub fn push_all<P: Push>(&self, links: &[LinkRef], push: &P) -> usize {
        self.links().push_all(links, push)
    }

    /// See [`Links::broadcast`].
    pub fn broadcast<P: Push>(&self, push: &P) -> usize {
        self.links().broadcast(push)
    }

    /// See [`Links::broadcast_to`].
    pub fn broadcast_to<P: Push>(&self, audience: Audience, push: &P) -> usize {
        self.links().broadcast_to(audience, push)
    }

    /// See [`Links::broadcast_counted`].
    pub async fn broadcast_counted<P: Push>(&self, audience: Audience, push: &P) -> Reached {
        self.links().broadcast_counted(audience, push).await
    }

    /// Ends this session. See [`Links::kick`].
    pub async fn kick(&self, code: i32, text: &str) -> Result<()> {
        self.kick_link(&self.link(), code, text).await
    }

    /// Ends another session. See [`Links::kick`].
    pub async fn kick_link(&self, link: &LinkRef, code: i32, text: &str) -> Result<()> {
        self.links().kick(link, code, text).await
    }

    /// Logs a role in on this session, or out with `None`. Every linkd decision and provider that sees a later message of
    /// this session sees the new role. Errors: `UNKNOWN_SESSION` when the session is over and in a call, `BUSY`,
    /// `UNAVAILABLE`.
    pub fn set_role(&self, role: Option<Role>) -> Result<()> {
        match self.session() {
            Some(session) => session.set_role(role),
            None => {
                Err(Error::framework(&code::UNKNOWN_SESSION, "a role is set where its client is connected"))
            }
        }
    }

    /// Who is here, at this provider.
    pub fn online(&self) -> &Online {
        &self.gateways().online
    }

    /// For sending later, from outside a handler.
    pub fn links(&self) -> Links {
        Links(self.gateways().clone())
    }

    /// This provider's number.
    pub fn server_id(&self) -> ServerId {
        self.common().identity.server_id
    }
}
