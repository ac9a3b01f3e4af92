//! Core: cluster-wide sessions. Each connection is attached to one provider of the session module, its home,
//! and to another provider when that one is lost.
//!
//! The shell performs the [`SessionAction`]s after the [`Action`]s of the same step.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

use base::{Blame, Generation, LinkSid, ModuleId, Mono, Role, Span, TypeId};
use bytes::Bytes;
use wire::auth::AUTH;
use wire::code::{self, Code};
use wire::link::message::Opened;
use wire::login::GameRefusal;
use wire::session::MODULE;
use wire::session::message::{Attach, Attached, DynamicBind, LoginOptions, LoginResult};

use super::channels::ChannelOp;
use super::choice::ChoicePurpose;
use super::held::Held;
use super::login::Login;
use super::login_rate::Delayed;
use super::moves::Extent;
use super::queue::Applicant;
use super::{Action, ProviderRef, Router};

/// Attach calls for connections that are already logged in, beyond which a worker starts none by itself.
pub(super) const MOVES_MAX: usize = 64;
/// The interval between attempts to find a new home.
const RETRY_EVERY: Span = Span::secs(1);

/// An input about cluster-wide sessions, the login queue, moves or a drain.
#[derive(Debug)]
pub enum SessionEvent {
    /// The result of [`Action::Authenticate`], if it is the game's own error.
    RefusedByGame { sid: LinkSid, refusal: GameRefusal },
    /// The result of [`SessionAction::Enqueue`].
    Admitted { sid: LinkSid, result: Result<(), &'static Code> },
    /// The result of [`SessionAction::Attach`].
    Attached { to: ProviderRef, attach: Box<Attach>, result: Result<Attached, AttachError> },
    /// A membership change or a publish, which [`Event::FanOut`](super::Event::FanOut) runs in order.
    Channel(ChannelOp),
    /// Membership changes were lost on their way to this worker.
    MembershipLost,
    /// The response to [`SessionAction::Release`].
    Released { conn: Generation, sid: LinkSid },
    /// Time has passed in a drain.
    DrainTick,
}

/// Why an Attach failed.
#[derive(Debug, Clone, Copy)]
pub struct AttachError {
    pub code: &'static Code,
    /// The game's own code if the game rejected the login; otherwise 0.
    pub game: i32,
}

impl From<&'static Code> for AttachError {
    fn from(code: &'static Code) -> Self {
        Self { code, game: 0 }
    }
}

/// An instruction to the shell about cluster-wide sessions, the login queue, moves or a drain.
#[derive(Debug)]
pub enum SessionAction {
    /// An ordinary action that must keep its order among these.
    Ordinary(Action),
    /// Put the login into the queue, and report the result once, as [`SessionEvent::Admitted`].
    Enqueue { applicant: Applicant, addr: SocketAddr },
    /// A client that was waiting in the queue is gone.
    Dequeue { sid: LinkSid },
    /// A login failed after the queue, so the connection counts as unauthenticated again.
    Unauthenticated { sid: LinkSid },
    /// Call the provider, and report the result once, as [`SessionEvent::Attached`].
    Attach { to: ProviderRef, attach: Box<Attach>, addr: SocketAddr },
    /// Reply to the Auth with this RPC session id.
    Authed { sid: LinkSid, rpc: i64, result: LoginResult },
    /// Reply to that Auth with the game's own error.
    RefuseLogin { sid: LinkSid, type_id: TypeId, rpc: i64, refusal: GameRefusal },
    /// Introduce the connection and its cluster-wide session to its home.
    Opened { to: ProviderRef, opened: Box<Opened>, session: u64 },
    /// Pass a client's frame to [`Router::route_held`].
    Route { sid: LinkSid, frame: Bytes },
    /// Send a published frame to these clients.
    Deliver { sids: Vec<LinkSid>, frame: Bytes },
    /// A frame was dropped because too many are held.
    HeldFull,
    /// Send the provider a Release for a session that moves.
    Release { to: ProviderRef, sid: LinkSid, close: bool },
    /// Send the client a reconnect hint.
    Hint { sid: LinkSid, delay: Span },
}

/// An Attach in flight. A connection has at most one.
#[derive(Debug)]
pub(super) struct Call {
    pub to: ProviderRef,
    /// `None` if the connection is already logged in.
    pub login: Option<Login>,
    pub held: Held,
    pub stage: CallStage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallStage {
    /// It is a part of an Authenticate, so its login is not verified yet.
    Early,
    /// It waits for the provider's login rate.
    Delayed,
    Sent,
}

/// One worker's logins and attachments in progress.
#[derive(Debug, Default)]
pub(super) struct Attachments {
    /// A provider has bound the session module.
    pub enabled: bool,
    /// Logins pass through the login queue.
    pub has_queue: bool,
    /// The options of logins being verified, and the devices of logins that have no session yet.
    pub options: BTreeMap<LinkSid, LoginOptions>,
    pub queued: BTreeMap<LinkSid, Login>,
    pub calls: BTreeMap<LinkSid, Call>,
    /// The calls without a login.
    moves: usize,
    /// Connections that need a new home now, and those that wait for `retry_at`.
    due: BTreeSet<LinkSid>,
    failed: BTreeSet<LinkSid>,
    retry_at: Mono,
    /// The bytes that all calls hold, and the number of frames held so far.
    pub held_bytes: usize,
    pub held_frames: u64,
    pub actions: VecDeque<SessionAction>,
}

impl Attachments {
    pub fn is_idle(&self) -> bool {
        self.due.is_empty() && self.failed.is_empty()
    }
}

impl Router {
    /// Handles one event. All resulting actions come from [`next_session_action`](Self::next_session_action).
    pub fn step_session(&mut self, now: Mono, event: SessionEvent) {
        let actions = &mut Vec::new();
        match event {
            SessionEvent::RefusedByGame { sid, refusal } => self.refused_by_game(sid, refusal, actions),
            SessionEvent::Admitted { sid, result } => self.admitted(now, sid, result, actions),
            SessionEvent::Attached { to, attach, result } => {
                let sid = LinkSid(attach.link_sid);
                self.attach_ended(now, to, *attach, result, actions);
                self.defer(actions);
                self.move_attached(now, sid);
                self.start_moves(now);
            }
            SessionEvent::Channel(op) => self.queue_channel_op(op, actions),
            SessionEvent::MembershipLost => self.restore_memberships(now),
            SessionEvent::Released { conn, sid } => {
                let later = self.attachments.actions.len();
                self.released(now, conn, sid, actions);
                // The new provider must know the session before it gets the held frames.
                let routes = self.attachments.actions.split_off(later);
                self.defer(actions);
                self.attachments.actions.extend(routes);
            }
            SessionEvent::DrainTick => self.tick_drain(now, actions),
        }

        self.defer(actions);
    }

    pub(crate) fn has_session_actions(&self) -> bool {
        !self.attachments.actions.is_empty()
    }

    pub fn next_session_action(&mut self) -> Option<SessionAction> {
        self.attachments.actions.pop_front()
    }

    /// Returns whether frames of this connection are no longer held and not routed yet.
    pub(super) fn has_routes_for(&self, sid: LinkSid) -> bool {
        // A drain emits its hints after any such frames, and there may be many.
        let mut actions =
            self.attachments.actions.iter().take_while(|it| !matches!(it, SessionAction::Hint { .. }));
        actions.any(|action| matches!(action, SessionAction::Route { sid: of, .. } if *of == sid))
    }

    /// Returns whether a connection has left a provider in a planned move.
    pub(crate) fn has_moved(&self, sid: LinkSid) -> bool {
        self.sessions.get(sid).is_some_and(|session| session.has_moved)
    }

    /// Returns the id of a connection's cluster-wide session, or 0.
    pub(crate) fn cluster_session(&self, sid: LinkSid) -> u64 {
        self.sessions.get(sid).map_or(0, |session| session.cluster_session)
    }

    pub(super) fn emit(&mut self, action: SessionAction) {
        self.attachments.actions.push_back(action);
    }

    /// Moves ordinary actions behind the session actions emitted so far.
    pub(super) fn defer(&mut self, actions: &mut Vec<Action>) {
        self.attachments.actions.extend(actions.drain(..).map(SessionAction::Ordinary));
    }

    /// Chooses a home and calls it, for a login or for a connection that is logged in.
    pub(super) fn attach(
        &mut self,
        now: Mono,
        sid: LinkSid,
        login: Option<&Login>,
    ) -> Result<(), &'static Code> {
        let session = self.sessions.get(sid).ok_or(&code::UNKNOWN_SESSION)?;
        let (addr, id) = (session.addr, session.cluster_session);

        // The providers' login rates do not limit a planned move.
        let purpose = if session.has_moved { ChoicePurpose::Request } else { ChoicePurpose::Bind };
        let (player, account, options) = match login {
            Some(login) => (login.player(session), Some(&login.account), Some(login.options.clone())),
            None => {
                let options = || self.attachments.options.get(&sid).cloned().unwrap_or_default();
                (session.player(), session.account.as_ref(), (id == 0).then(options))
            }
        };

        let attach = Box::new(Attach {
            link_sid: sid.0,
            account: account.ok_or(&code::NOT_AUTHED)?.as_str().into(),
            client_addr: addr.to_string(),
            app_version: player.app_version.0,
            options,
            session: id,
        });

        let busy = |code| if code == &code::PROVIDER_BUSY { &code::BUSY } else { code };
        let to = self.choose(now, player, MODULE, None, purpose).map_err(busy)?;
        self.attachments.moves += usize::from(login.is_none());

        // Otherwise a burst of logins would follow request counts that it does not change.
        if let Some(home) = self.providers.get_mut(to) {
            home.requests.count(now);
        }

        let is_sent = purpose == ChoicePurpose::Request || !self.is_at_login_limit(to);
        let stage = if is_sent { CallStage::Sent } else { CallStage::Delayed };
        self.attachments.calls.insert(sid, Call { to, login: login.cloned(), held: Held::default(), stage });
        if is_sent {
            self.emit(SessionAction::Attach { to, attach, addr });
        } else {
            self.delayed.push(Delayed { sid, to, since: now, attach: Some(attach) });
        }
        Ok(())
    }

    /// Attaches a connection that has left its home. Returns false if that must be retried later.
    pub(super) fn attach_again(&mut self, now: Mono, sid: LinkSid) -> bool {
        let is_attaching = self.attachments.calls.contains_key(&sid) || self.attach(now, sid, None).is_ok();
        if !is_attaching {
            self.attachments.failed.insert(sid);
        }
        is_attaching
    }

    pub(super) fn take_call(&mut self, sid: LinkSid) -> Option<Call> {
        let call = self.attachments.calls.remove(&sid)?;
        self.attachments.moves -= usize::from(call.login.is_none());
        self.attachments.held_bytes -= call.held.bytes;
        Some(call)
    }

    pub(super) fn attach_ended(
        &mut self,
        now: Mono,
        to: ProviderRef,
        attach: Attach,
        result: Result<Attached, AttachError>,
        actions: &mut Vec<Action>,
    ) {
        let sid = LinkSid(attach.link_sid);
        let result = result.and_then(|mut attached| {
            self.providers.get(to).ok_or(&code::PROVIDER_BROKEN)?;
            let mut result = attached.result.take().unwrap_or_default();
            if result.session == 0 {
                result.session = Some(attach.session).filter(|&id| id != 0).ok_or(&code::EXCEPTION)?;
            }
            Ok((result, attached))
        });

        match (self.take_call(sid), result) {
            (Some(Call { login, held, .. }), Ok((result, attached))) => {
                let id = result.session;
                if let Some(Login { authing, account, options, publishes }) = login {
                    self.set_logged_in(sid, authing, account);
                    self.reply_to_auth(sid, authing.session, &options, result);
                    for frame in publishes {
                        self.emit(SessionAction::Deliver { sids: vec![sid], frame });
                    }
                }
                self.set_home(sid, to, id, attached.role.map(Role), actions);
                self.restore_binds(sid, &attached.binds, actions);
                self.channels.replace(sid, &attached.channels);
                let requests = self.release(now, sid, held, actions);
                self.defer(actions);
                requests.into_iter().for_each(|frame| self.emit(SessionAction::Route { sid, frame }));
            }
            (Some(Call { login: Some(login), held, .. }), Err(error)) => {
                held.discard(actions);
                self.login_failed(sid, login.authing, error, actions);
            }
            (Some(Call { login: None, held, .. }), Err(error)) => {
                self.move_failed(now, sid, held, error, actions)
            }
            // The client is gone, and its home has recorded it as connected.
            (None, Ok((result, attached))) => {
                let Attach { link_sid, account, client_addr, app_version, .. } = attach;
                let opened =
                    Box::new(Opened { link_sid, account, role: attached.role, client_addr, app_version });
                self.emit(SessionAction::Opened { to, opened, session: result.session });
                actions.push(Action::LinkBroken { to, sid, cause: 0 });
            }
            (None, Err(_)) => {}
        }
    }

    /// Replies to a successful Auth. At the game's own IDs, the client decodes the reply as the game's bean, whose
    /// field 1 the LoginResult would take. It gets one only if it has sent login options.
    fn reply_to_auth(&mut self, sid: LinkSid, rpc: i64, options: &LoginOptions, result: LoginResult) {
        if self.auth_id(sid) == AUTH || *options != LoginOptions::default() {
            self.emit(SessionAction::Authed { sid, rpc, result });
        } else {
            self.emit(SessionAction::Ordinary(Action::Authed { sid, session: rpc }));
        }
    }

    /// Binds the static modules to the home, restores the role, and introduces the connection there.
    fn set_home(
        &mut self,
        sid: LinkSid,
        to: ProviderRef,
        id: u64,
        role: Option<Role>,
        actions: &mut Vec<Action>,
    ) {
        let (Some(session), Some(home)) = (self.sessions.get_mut(sid), self.providers.get(to)) else {
            return;
        };

        // A role from before the session existed is not in its record.
        let role = role.or(session.role.filter(|_| session.cluster_session == 0));
        if std::mem::replace(&mut session.role, role) != role {
            actions.extend(session.opened.iter().map(|&to| Action::UserState { to, sid, role }));
        }

        session.binds.retain(|(module, _)| *module != MODULE && !home.static_modules.contains(module));
        session.binds.push((MODULE, to));
        (session.cluster_session, session.has_home) = (id, true);
        if !session.opened.contains(&to) {
            session.opened.push(to);
        }

        // Sent even if the provider knows the connection: it confirms the Attach.
        let opened = Box::new(session.introduction());
        self.emit(SessionAction::Opened { to, opened, session: id });
        self.attachments.options.remove(&sid);
        self.bind_static(sid, to);
    }

    /// Restores the dynamic binds whose providers still serve their modules.
    fn restore_binds(&mut self, sid: LinkSid, binds: &[DynamicBind], actions: &mut Vec<Action>) {
        for bind in binds {
            let module = ModuleId(bind.module);
            let provider = self.providers.iter().find(|p| p.node.as_str() == bind.node && !p.is_closing());
            if let Some(to) = provider.filter(|p| p.dynamic_modules.contains(&module)).map(|p| p.reference())
            {
                // The session is logged in, so this cannot fail.
                let _ = self.bind_session(sid, &[module], to, actions);
            }
        }
    }

    /// Handles a failed Attach of a connection that is logged in: closes it, or leaves it for a retry.
    fn move_failed(
        &mut self,
        now: Mono,
        sid: LinkSid,
        held: Held,
        error: AttachError,
        actions: &mut Vec<Action>,
    ) {
        let has_session = self.cluster_session(sid) != 0;
        let is_final = error.code == &code::SESSION_REPLACED
            || error.code == &code::SESSION_ENDED
            || !has_session && error.code.blame == Blame::Client;

        // The requests were never forwarded, so any other code would suggest an unknown outcome.
        let code = if is_final { error.code } else { &code::BUSY };
        for frame in self.release(now, sid, held, actions) {
            self.refuse_held(now, sid, &frame, code, actions);
        }

        if is_final {
            self.close(sid, code, actions);
        } else if has_session {
            self.attachments.failed.insert(sid);
        }
    }

    /// Attaches every connection again, which restores its channels from the session's record. Its home may change,
    /// so a connection with requests in flight waits for them.
    fn restore_memberships(&mut self, now: Mono) {
        let waiting = self.sessions.iter().filter(|it| it.owed.len() > 0 && self.can_begin_move(it.sid));
        let waiting: BTreeMap<_, _> = waiting.filter_map(|it| Some((it.sid, it.bound(MODULE)?))).collect();
        self.leave_homes(|sid, _| !waiting.contains_key(&sid));
        for (sid, home) in waiting {
            let modules = self.providers.get(home).map(|home| home.static_modules.clone());
            self.begin_move(now, sid, home, Extent::Modules(modules.unwrap_or_default()));
        }
    }

    /// Schedules a new Attach for each connection that matches with its home.
    pub(super) fn leave_homes(&mut self, matches: impl Fn(LinkSid, ProviderRef) -> bool) {
        if !self.attachments.enabled {
            return;
        }

        for session in self.sessions.iter_mut().filter(|session| session.has_home) {
            let Some(home) = session.bound(MODULE).filter(|&home| matches(session.sid, home)) else {
                continue;
            };

            let is_dynamic =
                |module| self.providers.get(home).is_some_and(|p| p.dynamic_modules.contains(&module));
            session.binds.retain(|&(module, at)| at != home || is_dynamic(module));
            session.has_home = false;
            self.attachments.due.insert(session.sid);
        }
    }

    pub(super) fn tick_attachments(&mut self, now: Mono) {
        if !self.attachments.enabled {
            return;
        }

        self.leave_unhealthy_homes(now);
        let Attachments { due, failed, retry_at, .. } = &mut self.attachments;
        if now >= *retry_at {
            due.append(failed);
            *retry_at = now + RETRY_EVERY;
        }

        self.start_moves(now);
    }

    fn start_moves(&mut self, now: Mono) {
        while self.attachments.moves < MOVES_MAX
            && let Some(sid) = self.attachments.due.pop_first()
        {
            if self.sessions.get(sid).is_some_and(|session| !session.has_home) {
                self.attach_again(now, sid);
            }
        }
    }

    /// Removes the state of a connection that has ended.
    pub(super) fn detach(&mut self, sid: LinkSid, actions: &mut Vec<Action>) {
        self.attachments.options.remove(&sid);
        self.attachments.due.remove(&sid);
        self.attachments.failed.remove(&sid);
        self.channels.replace(sid, &[]);
        if self.attachments.queued.remove(&sid).is_some() {
            self.emit(SessionAction::Dequeue { sid });
        }

        if let Some(call) = self.take_call(sid) {
            call.held.discard(actions);
        }
    }

    /// Asserts this part's invariants.
    pub(super) fn check_attachments(&self) {
        let Attachments { options, queued, calls, moves, due, failed, held_bytes, .. } = &self.attachments;
        let sids = options.keys().chain(queued.keys()).chain(calls.keys()).chain(due).chain(failed);
        for &sid in sids.chain(self.channels.connections()) {
            assert!(self.sessions.get(sid).is_some(), "{sid} has ended and left state behind");
        }

        assert_eq!(*moves, calls.values().filter(|call| call.login.is_none()).count());
        assert_eq!(*held_bytes, calls.values().map(|call| call.held.bytes).sum::<usize>());
        for session in self.sessions.iter().filter(|session| session.cluster_session != 0) {
            let sid = session.sid;
            let is_moving = calls.contains_key(&sid) || due.contains(&sid) || failed.contains(&sid);
            assert!(session.has_home || is_moving, "{sid} has no home and is not scheduled to get one");
        }
    }
}
