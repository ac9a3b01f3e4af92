//! The context of a handler: its session and the operations on it.

use std::sync::Arc;

use base::{Account, AppVersion, Role, ServerId};
use wire::payload::Head;
use wire::{Push, code};

use super::call_context::CallContext;
use super::links::Links;
use crate::gateway::broadcast::{Audience, BroadcastReport};
use crate::gateway::link_ref::LinkRef;
use crate::gateway::online::Online;
use crate::gateway::send;
use crate::gateway::session::Session;
use crate::gateway::size_limits;
use crate::gateway::state::Gateways;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::metrics::Drop;

/// The context of a request: the session it came from. Cheap to clone, and a clone may outlive the request.
///
/// In a redirect method it is the session on whose behalf the call was made; this provider may reach that
/// session's gateway too. If no client started the call, the context has no session.
///
/// Pushes are sent immediately and in order, all before the reply.
///
/// ```
/// use linkstead::prelude::*;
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
///         cx.change_role(Some(Role(request.role))).await?;
///         cx.push(&Welcome { text: format!("welcome, {}", cx.account()) })
///     }
/// }
/// ```
#[derive(Clone)]
pub struct Cx(Source);

#[derive(Clone)]
enum Source {
    Session(Arc<Session>),
    Call(Arc<CallContext>),
}

impl Cx {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self(Source::Session(session))
    }

    pub(crate) fn of_call(called: Arc<CallContext>) -> Self {
        Self(Source::Call(called))
    }

    /// Returns `None` in a redirect call.
    pub(crate) fn session(&self) -> Option<&Arc<Session>> {
        match &self.0 {
            Source::Session(session) => Some(session),
            Source::Call(_) => None,
        }
    }

    /// Returns `None` in a client's request.
    pub(crate) fn called(&self) -> Option<&Arc<CallContext>> {
        match &self.0 {
            Source::Session(_) => None,
            Source::Call(called) => Some(called),
        }
    }

    pub(crate) fn common(&self) -> &Arc<Common> {
        &self.gateways().common
    }

    pub(crate) fn gateways(&self) -> &Arc<Gateways> {
        match &self.0 {
            Source::Session(session) => &session.conn.gateways,
            Source::Call(called) => &called.from.gateways,
        }
    }

    /// Returns the account logged in on this session, which never changes. In a call without a client it is
    /// the calling node, such as `@game-1`. A client can have that name too if the game's logins allow it, so
    /// the framework bases no decision on it.
    pub fn account(&self) -> &Account {
        match &self.0 {
            Source::Session(session) => &session.account,
            Source::Call(called) => called.account(),
        }
    }

    /// Returns the current role, as last set by this or another provider.
    pub fn role(&self) -> Option<Role> {
        match &self.0 {
            Source::Session(session) => session.role(),
            Source::Call(called) => called.scope.session.as_ref().and_then(|session| session.role),
        }
    }

    /// The client's address as its linkd sees it, `host:port`; empty in a call.
    pub fn client_addr(&self) -> &str {
        self.session().map_or("", |session| &session.client_addr)
    }

    /// The client's version; 0.0.0.0 if it sent none, and in a call.
    pub fn app_version(&self) -> AppVersion {
        self.session().map(|session| session.app_version).unwrap_or_default()
    }

    /// Returns this session's address, for sending to it later. In a call without a client it addresses no
    /// session.
    pub fn link(&self) -> LinkRef {
        match &self.0 {
            Source::Session(session) => session.link(),
            Source::Call(called) => called.link(),
        }
    }

    /// Returns why the session ended: 0 if the client closed it, otherwise a registry code. `None` while it
    /// is open; always `Some` in `#[on_broken]`.
    pub fn end(&self) -> Option<i32> {
        self.session().and_then(|session| session.end())
    }

    /// Pushes to this session. `Ok` means queued.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE` if its linkd is gone, `BUSY` if the linkd reads too slowly, `LIMIT` if the push is too large.
    /// Nothing is sent in these cases.
    pub fn push<P: Push>(&self, push: &P) -> Result<()> {
        let Some(session) = self.session() else { return self.push_to(&self.link(), push) };
        size_limits::check_push(push.encoded_len())?;

        let conn = &session.conn;
        let sent =
            send::to_one(conn, session.sid, P::TYPE_ID, Head::PROTOCOL, P::LEVEL, send::Body::Message(push));
        let metrics = conn.metrics();
        match sent {
            Ok(()) => metrics.pushes.add(1),
            Err(net::outbox::NotQueued::Full { .. }) => metrics.dropped(Drop::PushFull),
            Err(net::outbox::NotQueued::Closed) => metrics.dropped(Drop::PushNoLink),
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
    pub async fn broadcast_counted<P: Push>(&self, audience: Audience, push: &P) -> BroadcastReport {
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

    /// Logs a role in, or out with `None`, in a game without cluster-wide sessions. Every linkd decision and
    /// provider that sees a later message of this session sees the new role.
    ///
    /// # Errors
    ///
    /// `UNKNOWN_SESSION` if the session has ended or in a call; `BUSY`; `UNAVAILABLE`. With cluster-wide sessions a
    /// role is part of a record, so this fails with `EXCEPTION`: use [`change_role`](Self::change_role) or
    /// [`Tx::set_role`](crate::Tx::set_role).
    pub fn set_role(&self, role: Option<Role>) -> Result<()> {
        if self.session().is_some() && self.gateways().presence.get().is_some() {
            let text = "`Cx::set_role` cannot change a cluster-wide session; \
                        call `cx.change_role(role).await`, or `tx.set_role(role)` in a transaction";
            return Err(Error::framework(&code::EXCEPTION, text));
        }
        self.send_role(role)
    }

    /// Sets the role on the connection only.
    pub(crate) fn send_role(&self, role: Option<Role>) -> Result<()> {
        match self.session() {
            Some(session) => session.set_role(role),
            None => Err(Error::framework(
                &code::UNKNOWN_SESSION,
                "a role can only be set in a client's request, not in a redirect call",
            )),
        }
    }

    /// Returns the sessions on this provider.
    pub fn online(&self) -> &Online {
        &self.gateways().online
    }

    /// Returns a handle for sending later, outside a handler.
    pub fn links(&self) -> Links {
        Links(self.gateways().clone())
    }

    /// Returns this provider's server id.
    pub fn server_id(&self) -> ServerId {
        self.common().identity.server_id
    }
}
