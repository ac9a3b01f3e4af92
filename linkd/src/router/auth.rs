//! Core: session login. Validates the Auth message, delegates verification of the credentials, and sets the
//! account once. A session's account never changes.

use std::net::SocketAddr;

use base::secret::Secret;
use base::{Account, AppVersion, LinkSid, Mono, hash};
use wire::auth::Auth;
use wire::code::{self, Code};
use wire::login::GameRefusal;
use wire::payload::Family;
use wire::session::message::LoginOptions;
use wire::session::{MODULE, decode_options};

use super::attach::{AttachError, SessionAction};
use super::client::Inbound;
use super::login::Login;
use super::provider::{OVERLOAD, Provider, ProviderRef};
use super::{Action, Router};

/// The result of the kit's RATE_LIMITED, which the SDKs also know.
const KIT_RATE_LIMITED: i64 = (11_200 << 32) | 1_120_002;

/// Which component verifies an Auth's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Verifier {
    /// None: every account is accepted.
    #[default]
    Nobody,
    /// The shell, by a ticket or a token.
    Shell,
    /// A provider that announced itself as an authenticator.
    Provider,
}

/// Credentials to verify. The shell responds with exactly one [`super::Event::Authenticated`].
#[derive(Debug, Clone, PartialEq)]
pub struct Proof {
    /// The claimed account; `None` takes it from the token.
    pub account: Option<Account>,
    pub token: Secret,
    pub app_version: AppVersion,
    pub addr: SocketAddr,
    /// With [`Verifier::Provider`], the provider to call.
    pub by: Option<ProviderRef>,
}

/// An Auth being verified.
#[derive(Debug, Clone, Copy)]
pub struct PendingAuth {
    /// Its RPC session id.
    pub(super) session: i64,
    pub(super) version: AppVersion,
}

impl Router {
    /// Returns the IDs with which the session sent its Auth. The response must have the same.
    pub(crate) fn auth_id(&self, sid: LinkSid) -> base::TypeId {
        let uses_alias = self.sessions.get(sid).is_some_and(|session| session.uses_auth_alias);
        if uses_alias { self.auth_alias } else { wire::auth::AUTH }
    }

    /// Returns the session's account, unless the client named it in its Auth.
    pub(crate) fn assigned_account(&self, sid: LinkSid) -> Option<Account> {
        self.sessions.get(sid).filter(|session| session.claimed_hash != session.account_hash)?.account.clone()
    }

    pub(super) fn auth(&mut self, now: Mono, frame: Inbound<'_>, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get_mut(frame.sid) else { return };
        if frame.head.family != Family::Request {
            return self.close(frame.sid, &code::BAD_FRAME, actions);
        }

        if session.account.is_some() {
            return self.refuse(frame, &code::ALREADY_AUTHED, actions);
        }

        if session.authing.is_some() {
            return self.refuse(frame, &code::AUTH_RUNNING, actions);
        }

        let addr = session.addr;
        let authing = |version| PendingAuth { session: frame.head.session, version };
        let (account, version, token) = match parse(frame.body) {
            Ok(auth) => auth,
            Err(code) => return self.auth_failed(frame.sid, authing(AppVersion(0)), code.into(), actions),
        };

        session.claimed_hash = account.as_ref().map_or(0, |it| hash::bytes(it.as_str().as_bytes()));
        // A game without sessions may use the field for something else.
        let options =
            decode_options(frame.body).or_else(|| (!self.attachments.enabled).then(LoginOptions::default));
        let Some(options) = options else {
            return self.auth_failed(frame.sid, authing(version), (&code::DECODE_ERROR).into(), actions);
        };

        // This includes a resume, whose session has had no proof either.
        if self.refuses_open_logins {
            return self.auth_failed(frame.sid, authing(version), (&code::AUTH_REFUSED).into(), actions);
        }

        if options.resume.is_some() {
            let authing = authing(version);
            return match account {
                Some(account) => self.resume(now, frame.sid, Login::new(authing, account, options), actions),
                None => self.auth_failed(frame.sid, authing, (&code::NAME_INVALID).into(), actions),
            };
        }

        self.attachments.options.insert(frame.sid, options);
        let by = match (self.rules.judge, account) {
            (Verifier::Nobody, Some(account)) => {
                return self.verified(now, frame.sid, authing(version), account, actions);
            }
            (Verifier::Nobody, None) => {
                return self.auth_failed(frame.sid, authing(version), (&code::NAME_INVALID).into(), actions);
            }
            (Verifier::Shell, account) => Ok((account, None)),
            (Verifier::Provider, account) => {
                self.authenticator(frame.sid, account.as_ref(), version).map(|to| (account, Some(to)))
            }
        };

        match by {
            Ok((account, by)) => {
                let proof = Proof { account, token, app_version: version, addr, by };
                if let Some(session) = self.sessions.get_mut(frame.sid) {
                    session.authing = Some(authing(version));
                }
                actions.push(Action::Authenticate { sid: frame.sid, proof: Box::new(proof) });
            }
            Err(code) => self.auth_failed(frame.sid, authing(version), code.into(), actions),
        }
    }

    /// Applies an authentication result. Ignored if the session has ended.
    pub(super) fn authenticated(
        &mut self,
        now: Mono,
        sid: LinkSid,
        result: Result<Account, &'static Code>,
        actions: &mut Vec<Action>,
    ) {
        let Some(authing) = self.sessions.get_mut(sid).and_then(|session| session.authing.take()) else {
            return;
        };
        match result {
            Ok(account) => self.verified(now, sid, authing, account, actions),
            Err(code) => self.auth_failed(sid, authing, code.into(), actions),
        }
    }

    /// Refuses an Auth with the authenticator's own error, and closes the connection.
    pub(super) fn refused_by_game(&mut self, sid: LinkSid, refusal: GameRefusal, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get_mut(sid) else { return };
        let Some(authing) = session.authing.take() else { return };

        // A rate limit is no wrong credential, and must not lock out the address's other players.
        let code =
            if refusal.result() == KIT_RATE_LIMITED { &code::TOO_MANY_ATTEMPTS } else { &code::AUTH_REFUSED };
        actions.push(Action::AuthFailed { addr: session.addr, code });
        self.attachments.options.remove(&sid);
        self.emit(SessionAction::RefuseLogin {
            sid,
            type_id: self.auth_id(sid),
            rpc: authing.session,
            refusal,
        });

        self.close(sid, code, actions);
    }

    fn verified(
        &mut self,
        now: Mono,
        sid: LinkSid,
        authing: PendingAuth,
        account: Account,
        actions: &mut Vec<Action>,
    ) {
        let options = self.attachments.options.remove(&sid).unwrap_or_default();
        self.enqueue(now, sid, Login::new(authing, account, options), actions);
    }

    /// Refuses an Auth. A transient server-side failure leaves the connection open for a retry; any other
    /// closes it.
    pub(super) fn auth_failed(
        &mut self,
        sid: LinkSid,
        authing: PendingAuth,
        AttachError { code, game }: AttachError,
        actions: &mut Vec<Action>,
    ) {
        let Some(session) = self.sessions.get_mut(sid) else { return };

        session.authing = None;
        self.attachments.options.remove(&sid);
        actions.push(Action::AuthFailed { addr: session.addr, code });
        let (type_id, session) = (self.auth_id(sid), authing.session);
        let result =
            if game == 0 { code.result() } else { (i64::from(MODULE.0) << 32) | i64::from(game as u32) };
        actions.push(Action::Refuse { sid, type_id, session, result });
        let may_again = matches!(code.retry, base::Retry::After(_)) && code.blame != base::Blame::Client;
        if !may_again {
            self.close(sid, code, actions);
        }
    }

    /// Picks an authenticating provider by rendezvous hash of the account, or else of the connection. One without
    /// its records is chosen only if no other has them.
    fn authenticator(
        &self,
        sid: LinkSid,
        account: Option<&Account>,
        version: AppVersion,
    ) -> Result<ProviderRef, &'static Code> {
        let connection = sid.0.to_le_bytes();
        let key = account.map_or(&connection[..], |account| account.as_str().as_bytes());
        let able = |p: &&Provider| p.announced && p.authenticator && version.matches(p.app_version);
        let weight = |p: &&Provider| hash::parts([key, p.node.as_str().as_bytes()]);
        let needs_records = self.providers.iter().any(|p| able(&p) && !p.disabled && !p.health.unavailable);
        let free = |p: &&Provider| {
            !p.disabled && p.load.overload < OVERLOAD && !(needs_records && p.health.unavailable)
        };
        match self.providers.iter().filter(able).filter(free).max_by_key(weight) {
            Some(provider) => Ok(provider.reference()),
            None if self.providers.iter().any(|p| able(&p) && !p.disabled) => Err(&code::BUSY),
            None => Err(&code::NO_PROVIDER),
        }
    }
}

/// Decodes and validates an Auth.
fn parse(body: &[u8]) -> Result<(Option<Account>, AppVersion, Secret), &'static Code> {
    let auth = Auth::decode(body).map_err(|_| &code::DECODE_ERROR)?;
    let account = match auth.account {
        b"" => None,
        bytes => {
            let account = std::str::from_utf8(bytes).ok().and_then(|text| Account::new(text).ok());
            Some(account.ok_or(&code::NAME_INVALID)?)
        }
    };

    let version = std::str::from_utf8(auth.app_version).ok().and_then(|text| text.parse().ok());
    Ok((account, version.ok_or(&code::VERSION_INVALID)?, Secret::new(auth.token)))
}
