//! Core: frame routing. Each linkd worker has one router, which decides; the worker performs the I/O.
//!
//! The router holds the worker's client sessions, its connected providers and the binds between them. It does
//! no I/O, reads no clock, and derives its random choices from a seed.
//!
//! Reading order: [`Event`] and [`Action`] here, then `client` (inbound frames), `choice` (provider
//! selection), `provider` (announce, bind), `clash`, `load`, `health`, `push` (outbound frames), `rate`, `login_rate`
//! and `guard` (rate limits and load shedding), `session`, `in_flight`, `module` and `allowlist` (state),
//! `hot` and `show` (status for operators). Cluster-wide sessions are in `login`, `queue`, `attach`, `held` and
//! `channels`. `moves` takes sessions from a provider that stops, and `drain` takes the clients from this linkd.

mod allowlist;
pub mod attach;
pub mod auth;
mod binds;
pub(crate) mod channels;
mod choice;
mod clash;
mod client;
pub(crate) mod drain;
mod early_attach;
mod guard;
mod health;
mod held;
mod hot;
mod in_flight;
mod load;
mod login;
mod login_rate;
mod module;
mod moves;
mod provider;
mod push;
pub(crate) mod queue;
mod session;
mod show;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use base::generation::{Generation, Owned};
use base::{Account, AppVersion, Epoch, LinkSid, ModuleId, Mono, NodeId, Role, ServerId, Span, TypeId};
use wire::code::Code;
use wire::link::message;
use wire::{Frame, Level};

pub use allowlist::Allowlist;
pub use auth::{Proof, Verifier};
pub use base::rate::{Bucket, Rate};
pub use guard::{Bounds, Guard, Weight};
pub use hot::Hot;
pub use in_flight::Request as RequestKey;
pub use module::Choice;
pub use provider::{Load, ProviderRef};
pub use push::{Pushed, SLOTS_PER_TURN};
pub use session::{give_back_room, slot};
pub(crate) use show::Refusals;
pub use show::{Found, ProviderStatus, Summary};

use attach::Attachments;
use channels::Channels;
use clash::Clashes;
use client::NewClient;
use drain::{Drain, DrainCounts};
use guard::EgressLimiter;
use module::Module;
use moves::Moves;
use provider::Providers;
use push::{Broadcast, Broadcasts, Send};
use session::Sessions;

/// A router's limits and policies.
#[derive(Debug, Clone)]
pub struct Rules {
    pub worker: u8,
    /// Prefer providers of this region; empty: none is preferred.
    pub region: String,
    /// Which providers may serve a module here.
    pub narrow: Allowlist,
    /// Maximum sessions of this worker, which also bounds the slab.
    pub sessions_max: usize,
    /// A session must be authed this long after it opened.
    pub auth_timeout: Span,
    /// A session idle for this long is closed; zero disables the timeout.
    pub idle_timeout: Span,
    pub judge: Verifier,
    /// Whether unverified logins may reach a game with accounts.
    pub is_development: bool,
    /// Maximum in-flight requests per session. More are refused with BUSY.
    pub owed_max: usize,
    /// Application frames refused before login. The next one closes the connection.
    pub unauthed_frames_max: u8,
    /// Per-session rate limits on frames and bytes.
    pub frames: Rate,
    pub bytes: Rate,
    /// This worker's egress limit to clients, smoothed over a second; 0 is unlimited.
    pub out_bytes_per_second: u64,
    /// Maximum broadcasts in progress.
    pub broadcasts_max: usize,
    /// The largest client frame that may be broadcast.
    pub broadcast_bytes_max: usize,
    /// Chooses the fixed sequence behind weighted choices.
    pub seed: u64,
}

/// An input to the router.
#[derive(Debug)]
pub enum Event<'a> {
    /// A client connected. `token` identifies it until [`Action::Accept`] assigns a sid. `since` is the
    /// accept time, which starts the login timeout. `handshaken`: its transport had its own handshake.
    ClientOpened { token: u64, addr: SocketAddr, since: Mono, handshaken: bool },
    /// WebSocket pings, which count as activity.
    ClientBeats { sid: LinkSid, beats: u32 },
    /// A whole frame of a client.
    ClientFrame { sid: LinkSid, frame: Frame<'a> },
    /// The result of [`Action::Authenticate`].
    Authenticated { sid: LinkSid, result: Result<Account, &'static Code> },
    /// The client violated the protocol or missed a deadline that the shell tracks.
    ClientViolation { sid: LinkSid, code: &'static Code },
    /// The client's connection is gone; nothing can be sent to it any more.
    ClientClosed { sid: LinkSid },
    /// A provider completed its hello.
    ProviderOpened { conn: Generation, node: NodeId, epoch: Epoch },
    /// A provider's call; it is answered exactly once.
    ProviderCall { conn: Generation, call: u64, request: Request },
    /// A provider's load report.
    Loaded { conn: Generation, load: message::Load },
    /// A provider sends the current frame to the sessions listed in `head`. The response to `call` lists
    /// those not reached; 0 requests no response.
    Send { conn: Generation, call: u64, head: &'a [u8], pushed: Pushed },
    /// A provider sends the current frame to every authenticated session of this main version (0: all).
    /// `call` gets its response on completion; 0 requests none.
    Broadcast { conn: Generation, call: u64, version: AppVersion, pushed: Pushed },
    /// Runs one batch of a broadcast or a publish. Sent as long as [`Router::fans_out`] is true.
    FanOut,
    /// A provider sets a session's role.
    UserState { conn: Generation, sid: LinkSid, role: Option<Role> },
    /// A provider's connection is gone.
    ProviderClosed { conn: Generation },
    /// The Dispatch of this frame was not queued, and why.
    NotSent { to: ProviderRef, sid: LinkSid, frame: Frame<'a>, why: Loss },
    /// An operator ends sessions.
    Kick { who: SessionSelector, code: &'static Code, text: String },
    /// The modules registered at the service manager, to distinguish NO_PROVIDER from UNKNOWN_MODULE. `None`
    /// while the list may be incomplete.
    Registered { modules: Option<Arc<BTreeSet<ModuleId>>> },
    /// This linkd stops: every open request gets an error, and every session is closed.
    Stop,
    /// Time passed.
    Tick,
}

/// The sessions that an operator command targets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SessionSelector {
    Account(Account),
    Sid(LinkSid),
}

/// A provider's call.
#[derive(Debug)]
pub enum Request {
    Announce(message::Announce),
    Bind(message::Bind),
    Subscribe(message::Subscribe),
    UnBind(message::UnBind),
    Disable(message::Disable),
    Kick(message::Kick),
    Check(message::Check),
}

/// An instruction to the shell. Actions are performed in order.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// The client's sid; greet it.
    Accept {
        token: u64,
        sid: LinkSid,
    },
    /// At capacity or stopping: send the code and close.
    RefuseClient {
        token: u64,
        code: &'static Code,
    },
    /// Send the current frame to this provider.
    Dispatch {
        to: ProviderRef,
        sid: LinkSid,
        type_id: TypeId,
        level: Level,
    },
    /// Introduce the session to this provider.
    Opened {
        to: ProviderRef,
        opened: Box<message::Opened>,
    },
    UserState {
        to: ProviderRef,
        sid: LinkSid,
        role: Option<Role>,
    },
    LinkBroken {
        to: ProviderRef,
        sid: LinkSid,
        cause: i32,
    },
    /// Answer a client's request with this result and no body.
    Refuse {
        sid: LinkSid,
        type_id: TypeId,
        session: i64,
        result: i64,
    },
    KeepAlive {
        sid: LinkSid,
        session: i64,
    },
    /// Respond to a CHandshake that requests no encryption or compression.
    ServerHandshake {
        sid: LinkSid,
    },
    /// The session is logged in; answer its Auth.
    Authed {
        sid: LinkSid,
        session: i64,
    },
    /// Verify these credentials and report the result once, as [`Event::Authenticated`].
    Authenticate {
        sid: LinkSid,
        proof: Box<Proof>,
    },
    /// An Auth from this address was refused. Feeds the counters and the failed-login limit.
    AuthFailed {
        addr: SocketAddr,
        code: &'static Code,
    },
    /// Send the client an error report and keep it connected.
    Report {
        sid: LinkSid,
        from: wire::report::From,
        code: i32,
        text: String,
    },
    /// Send the client an error report and close.
    CloseClient {
        sid: LinkSid,
        from: wire::report::From,
        code: i32,
        text: String,
    },
    /// Send the current frame to this client.
    Forward {
        sid: LinkSid,
    },
    /// Retain the current frame under this number until its broadcast completes.
    Keep {
        broadcast: u64,
    },
    /// Send a retained frame to this client.
    ForwardKept {
        sid: LinkSid,
        broadcast: u64,
    },
    /// The broadcast is over.
    Forget {
        broadcast: u64,
    },
    /// Answer a provider's call.
    Answer {
        conn: Generation,
        call: u64,
        answer: Answer,
    },
    /// Send the provider the code and close.
    CloseProvider {
        conn: Generation,
        code: &'static Code,
        text: String,
    },
    /// Log that two providers define a module differently; once per pair.
    Clash {
        code: &'static Code,
        text: String,
    },
    /// Something was not delivered, and why.
    Dropped(Loss),
}

/// The answer to a provider's call.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    Done,
    Bound(message::BindResult),
    Sent(message::SendResult),
    Checked(message::CheckResult),
    Broadcast(message::BroadcastResult),
    Refused { code: &'static Code, text: String },
}

/// Why a frame was dropped without a response. Each cause has a counter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// For a session that ended.
    SessionGone,
    /// From a connection that was already replaced or closed.
    ConnectionGone,
    /// A client's one-way message that no provider could take.
    NoProvider,
    /// A client's one-way message that did not fit in its provider's send buffer.
    ProviderFull,
    /// A client's response that matches no request.
    StrayAnswer,
    /// A client's one-way message whose routing field could not be read.
    BadRouteKey,
    /// A client's one-way message before login.
    NotAuthed,
    /// A load report older than one already seen, or out of range.
    StaleLoad,
    /// A held load report that a newer one replaced.
    LoadCoalesced,
    /// A client's one-way message beyond the session's rate.
    RateLimited,
    /// A client's sheddable message, shed because its provider is backlogged.
    ProviderShed,
    /// A message to or from a client, shed because egress exceeds its limit.
    OutShed,
    /// For a client that was disconnected for reading too slowly.
    SlowReader,
    /// A broadcast or a publish that is too large, or one too many.
    BroadcastRefused,
    /// A frame that exceeds the maximum client frame size.
    TooLarge,
    /// A provider's reply that matches no call.
    StrayReply,
    /// A frame for which too many are already held.
    HeldFull,
}

impl Loss {
    pub(crate) const ALL: [Loss; 17] = [
        Loss::SessionGone,
        Loss::ConnectionGone,
        Loss::NoProvider,
        Loss::ProviderFull,
        Loss::StrayAnswer,
        Loss::BadRouteKey,
        Loss::NotAuthed,
        Loss::StaleLoad,
        Loss::LoadCoalesced,
        Loss::RateLimited,
        Loss::ProviderShed,
        Loss::OutShed,
        Loss::SlowReader,
        Loss::BroadcastRefused,
        Loss::TooLarge,
        Loss::StrayReply,
        Loss::HeldFull,
    ];

    /// The counter's label.
    pub const fn as_str(self) -> &'static str {
        match self {
            Loss::SessionGone => "session_gone",
            Loss::ConnectionGone => "connection_gone",
            Loss::NoProvider => "no_provider",
            Loss::ProviderFull => "provider_full",
            Loss::StrayAnswer => "stray_answer",
            Loss::BadRouteKey => "bad_route_key",
            Loss::NotAuthed => "not_authed",
            Loss::StaleLoad => "stale_load",
            Loss::LoadCoalesced => "load_coalesced",
            Loss::RateLimited => "rate_limited",
            Loss::ProviderShed => "provider_shed",
            Loss::OutShed => "out_shed",
            Loss::SlowReader => "slow_reader",
            Loss::BroadcastRefused => "broadcast_refused",
            Loss::TooLarge => "too_large",
            Loss::StrayReply => "stray_reply",
            Loss::HeldFull => "held_full",
        }
    }
}

/// The routing state of one worker.
#[derive(Debug)]
pub struct Router {
    rules: Rules,
    sessions: Sessions,
    providers: Providers,
    modules: BTreeMap<ModuleId, Module>,
    /// The current connection of each node.
    nodes: Owned<NodeId, ()>,
    /// The newest epoch seen of each node, kept after its connection: an older one is refused.
    epochs: BTreeMap<NodeId, Epoch>,
    servers: Owned<ServerId, NodeId>,
    clashes: Clashes,
    /// The modules registered at the service manager; `None` while the list may be incomplete.
    registered: Option<Arc<BTreeSet<ModuleId>>>,
    /// Sessions ordered by login deadline.
    unauthed: BTreeSet<(Mono, LinkSid)>,
    /// All sessions ordered by their next idle check; empty if the idle timeout is disabled.
    idle_deadlines: BTreeSet<(Mono, LinkSid)>,
    draws: u64,
    sends: u64,
    broadcasts: Broadcasts,
    attachments: Attachments,
    channels: Channels,
    moves: Moves,
    delayed: Vec<login_rate::Delayed>,
    drain: Option<Drain>,
    drained: DrainCounts,
    line: EgressLimiter,
    hot: Hot,
    stopping: bool,
    /// Set for good once an open gateway has met a game with accounts.
    refuses_open_logins: bool,
    /// Further IDs at which Auth is accepted.
    pub(crate) auth_alias: base::TypeId,
}

impl Router {
    pub fn new(rules: Rules) -> Self {
        Self {
            sessions: Sessions::new(rules.worker, rules.sessions_max),
            rules,
            providers: Providers::default(),
            modules: BTreeMap::new(),
            nodes: Owned::default(),
            epochs: BTreeMap::new(),
            servers: Owned::default(),
            clashes: Clashes::default(),
            registered: None,
            sends: 0,
            broadcasts: Broadcasts::default(),
            attachments: Attachments::default(),
            channels: Channels::default(),
            moves: Moves::default(),
            delayed: Vec::new(),
            drain: None,
            drained: DrainCounts::default(),
            line: EgressLimiter::default(),
            hot: Hot::default(),
            unauthed: BTreeSet::new(),
            idle_deadlines: BTreeSet::new(),
            draws: 0,
            auth_alias: wire::auth::AUTH,
            stopping: false,
            refuses_open_logins: false,
        }
    }

    /// Handles one event and appends the resulting actions.
    pub fn step(&mut self, now: Mono, event: Event<'_>, actions: &mut Vec<Action>) {
        match event {
            Event::ClientFrame { sid, frame } => self.client_frame(now, sid, frame, actions),
            Event::Send { conn, call, head, pushed } => {
                self.send(now, Send { conn, call, head, pushed }, actions)
            }
            Event::ClientOpened { token, addr, since, handshaken } => {
                self.client_opened(NewClient { token, addr, since, handshaken }, now, actions);
            }
            Event::ClientBeats { sid, beats } => self.client_beats(now, sid, beats, actions),
            Event::Authenticated { sid, result } => self.authenticated(now, sid, result, actions),
            Event::ClientViolation { sid, code } => self.close(sid, code, actions),
            Event::ClientClosed { sid } => self.end_session(sid, 0, actions),
            Event::ProviderOpened { conn, node, epoch } => self.provider_opened(conn, node, epoch, actions),
            Event::ProviderCall { conn, call, request } => self.provider_call(conn, call, request, actions),
            Event::Loaded { conn, load } => self.loaded(now, conn, load, actions),
            Event::Broadcast { conn, call, version, pushed } => {
                self.broadcast(Broadcast { conn, call, version, pushed }, actions);
            }
            Event::FanOut => {
                self.fan_out(now, actions);
                self.run_channels(now, actions);
            }
            Event::UserState { conn, sid, role } => self.user_state(conn, sid, role, actions),
            Event::ProviderClosed { conn } => self.provider_closed(conn, actions),
            Event::NotSent { to, sid, frame, why } => self.not_sent(to, sid, frame, why, actions),
            Event::Kick { who, code, text } => self.kick(&who, code, &text, actions),
            Event::Registered { modules } => self.registered = modules,
            Event::Stop => self.stop(actions),
            Event::Tick => self.tick(now, actions),
        }
    }

    /// The slab slot of a provider's connection, until it closes.
    pub fn reference(&self, conn: Generation) -> Option<ProviderRef> {
        self.providers.find(conn).map(|p| p.reference())
    }

    /// Asserts the router's invariants, for tests and simulation. Scans all state.
    pub fn check(&self) {
        self.sessions.check();
        self.check_attachments();
        self.check_moves();
        let watched = if self.rules.idle_timeout == Span::ZERO { 0 } else { self.sessions.len() };
        assert_eq!(self.idle_deadlines.len(), watched, "idle deadlines do not match the sessions");

        for session in self.sessions.iter() {
            let deadline = (session.idle_due, session.sid);
            assert!(
                watched == 0 || self.idle_deadlines.contains(&deadline),
                "{} has no idle deadline",
                session.sid
            );

            for &(module, to) in &session.binds {
                assert!(self.providers.get(to).is_some(), "{} is bound to a gone provider", session.sid);
                let count = session.binds.iter().filter(|(m, _)| *m == module).count();
                assert_eq!(count, 1, "{} has two binds for module {module}", session.sid);
            }

            for &to in &session.opened {
                assert!(self.providers.get(to).is_some(), "{} is open at a gone provider", session.sid);
            }

            assert!(
                session.owed.len() <= self.in_flight_max(Level::CriticalPlus),
                "{} has too many in-flight requests",
                session.sid
            );

            for conn in session.owed.conns() {
                let open = session.opened.iter().any(|to| to.conn == conn);
                assert!(open, "{} has a request in flight at {conn}, which does not know it", session.sid);
            }

            assert!(
                session.account.is_none() || session.authing.is_none(),
                "{} is authenticating after login",
                session.sid
            );

            assert!(
                session.account.is_some() || session.binds.is_empty(),
                "{} bound before login",
                session.sid
            );
        }

        for (id, module) in &self.modules {
            for &p in &module.providers {
                let provider = self.providers.get(p);
                assert!(
                    provider.is_some_and(|p| p.serves(*id)),
                    "module {id} lists a provider that doesn't serve it"
                );
            }

            let is_current = module.ring.get().is_none_or(|ring| ring.len() == module.providers.len());
            assert!(is_current, "the ring of module {id} is stale");
        }
    }
}
