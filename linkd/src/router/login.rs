//! Core: the steps of a login after its credentials are verified: the login queue, then the Attach. A resume
//! takes the same steps, and its home verifies it.

use base::{Account, LinkSid, Mono, hash};
use bytes::Bytes;
use wire::code::{self, Code};
use wire::session::MODULE;
use wire::session::message::LoginOptions;

use super::attach::{AttachError, Attachments, CallStage, SessionAction};
use super::auth::PendingAuth;
use super::queue::{Applicant, LoginKind};
use super::session::{Player, Session};
use super::{Action, Router, Verifier};

/// The publishes that one login holds until its reply. Further ones are dropped and counted.
const PUBLISHES_MAX: usize = 64;
const PUBLISHES_BYTES_MAX: usize = 64 * 1024;
/// A provider is behind once this many of one worker's logins and resumes wait for it.
const BACKLOG_MAX: usize = 128;

/// A verified login, or a resume, that has no reply yet.
#[derive(Debug, Clone)]
pub(super) struct Login {
    pub authing: PendingAuth,
    pub account: Account,
    pub options: LoginOptions,
    /// Frames published to the channels that its login hook has joined.
    pub publishes: Vec<Bytes>,
}

impl Login {
    pub fn new(authing: PendingAuth, account: Account, options: LoginOptions) -> Self {
        Self { authing, account, options, publishes: Vec::new() }
    }

    /// Returns the inputs to provider selection that the session will have after this login.
    pub fn player(&self, session: &Session) -> Player {
        let account_hash = hash::bytes(self.account.as_str().as_bytes());
        Player { account_hash, app_version: self.authing.version, ..session.player() }
    }
}

impl Router {
    /// Sends every later login through [`SessionAction::Enqueue`].
    pub(crate) fn enable_login_queue(&mut self) {
        self.attachments.has_queue = true;
    }

    pub(crate) fn has_queued_logins(&self) -> bool {
        !self.attachments.queued.is_empty()
    }

    /// Returns whether every provider that takes sessions is behind, as when its queue delay makes it pace them. One
    /// frozen provider thus holds up no client of the others, and logins hold up no resume.
    pub(crate) fn homes_are_behind(&self, kind: LoginKind) -> bool {
        let is_ahead = |login: &Login| kind == LoginKind::Login || login.options.resume.is_some();
        let backlog = |home| {
            let calls = self
                .attachments
                .calls
                .values()
                .filter(|call| call.to == home && call.stage != CallStage::Early);
            calls.filter(|call| call.login.as_ref().is_some_and(is_ahead)).count()
        };

        let mut homes =
            self.providers.iter().filter(|it| !it.disabled && it.static_modules.contains(&MODULE)).peekable();
        homes.peek().is_some() && homes.all(|home| backlog(home.reference()) >= BACKLOG_MAX)
    }

    /// Returns whether the client whose credentials are being verified understands queue notices.
    pub(crate) fn wants_queue_notices(&self, sid: LinkSid) -> bool {
        self.attachments.options.get(&sid).is_some_and(|options| options.queue_notices)
    }

    /// Returns whether a login waits for the server, in which case the login timeout does not apply.
    pub(super) fn login_is_waiting(&self, sid: LinkSid) -> bool {
        self.attachments.queued.contains_key(&sid)
            || self.attachments.calls.get(&sid).is_some_and(|call| call.stage != CallStage::Early)
    }

    /// Returns whether a provider is attaching the connection for its login or resume.
    pub(super) fn is_logging_in(&self, sid: LinkSid) -> bool {
        self.attachments.calls.get(&sid).is_some_and(|call| call.login.is_some())
    }

    /// Takes the connections whose Auth has no reply yet out of `sids`, and holds the frame for them.
    pub(super) fn hold_publish(&mut self, sids: &mut Vec<LinkSid>, frame: &Bytes) {
        let Attachments { calls, actions, .. } = &mut self.attachments;
        if calls.is_empty() {
            return;
        }

        sids.retain(|sid| {
            let Some(Login { publishes, .. }) = calls.get_mut(sid).and_then(|call| call.login.as_mut())
            else {
                return true;
            };
            let bytes: usize = publishes.iter().map(Bytes::len).sum();
            if publishes.len() < PUBLISHES_MAX && bytes < PUBLISHES_BYTES_MAX {
                publishes.push(frame.clone());
            } else {
                actions.push_back(SessionAction::HeldFull);
            }
            false
        });
    }

    pub(super) fn resume(&mut self, now: Mono, sid: LinkSid, login: Login, actions: &mut Vec<Action>) {
        if self.attachments.enabled {
            return self.enqueue(now, sid, login, actions);
        }

        // A linkd that has just started does not know yet whether the game has sessions.
        let may_come = !self.providers.iter().any(|provider| provider.bound)
            || self.registered.as_ref().is_some_and(|modules| modules.contains(&MODULE));
        let code = if may_come { &code::NO_PROVIDER } else { &code::RESUME_REFUSED };
        self.auth_failed(sid, login.authing, code.into(), actions);
    }

    pub(super) fn enqueue(&mut self, now: Mono, sid: LinkSid, login: Login, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get_mut(sid) else { return };

        session.authing = Some(login.authing);
        if !self.attachments.has_queue {
            return self.proceed(now, sid, login, actions);
        }

        let kind = if login.options.resume.is_some() { LoginKind::Resume } else { LoginKind::Login };
        let prechecked = kind == LoginKind::Login && self.rules.judge != Verifier::Nobody;
        let (applicant, addr) =
            (Applicant { sid, kind, notices: login.options.queue_notices, prechecked }, session.addr);
        self.attachments.queued.insert(sid, login);
        self.emit(SessionAction::Enqueue { applicant, addr });
    }

    pub(super) fn admitted(
        &mut self,
        now: Mono,
        sid: LinkSid,
        result: Result<(), &'static Code>,
        actions: &mut Vec<Action>,
    ) {
        let Some(login) = self.attachments.queued.remove(&sid) else { return };
        match result {
            Ok(()) => self.proceed(now, sid, login, actions),
            Err(code) => self.login_failed(sid, login.authing, code.into(), actions),
        }
    }

    fn proceed(&mut self, now: Mono, sid: LinkSid, login: Login, actions: &mut Vec<Action>) {
        if self.attachments.enabled {
            if let Err(code) = self.attach(now, sid, Some(&login)) {
                self.login_failed(sid, login.authing, code.into(), actions);
            }
            return;
        }

        let Login { authing, account, options: LoginOptions { device, .. }, .. } = login;
        if !device.is_empty() {
            // For the Attach, if a provider binds the session module later.
            self.attachments.options.insert(sid, LoginOptions { device, ..LoginOptions::default() });
        }

        self.set_logged_in(sid, authing, account);
        actions.push(Action::Authed { sid, session: authing.session });
    }

    pub(super) fn set_logged_in(&mut self, sid: LinkSid, authing: PendingAuth, account: Account) {
        if let Some(session) = self.sessions.get_mut(sid) {
            session.authing = None;
        }
        self.sessions.set_account(sid, account, authing.version);
    }

    pub(super) fn login_failed(
        &mut self,
        sid: LinkSid,
        authing: PendingAuth,
        error: AttachError,
        actions: &mut Vec<Action>,
    ) {
        if self.attachments.has_queue {
            self.emit(SessionAction::Unauthenticated { sid });
        }
        self.channels.replace(sid, &[]);
        self.auth_failed(sid, authing, error, actions);
    }
}
