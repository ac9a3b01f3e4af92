//! The transitions of a session: connected, protected after a disconnect, and ended.
//!
//! Core: each method of [`Machine`] is one transaction on a [`Store`], and an error undoes all of it. The state is
//! saved before each event, because the game's hooks read and change it.

use base::{Account, Epoch, NodeId};
use wire::code::{self, Code};

use super::hooks::LogoutReason;
use super::records::Session;
use crate::gateway::link_ref::LinkRef;
use crate::shared::error::{Error, Result};

/// The hash of a resume secret.
pub(crate) type Digest = [u8; 32];

/// One incarnation of a provider.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Home {
    pub node: NodeId,
    pub epoch: Epoch,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules {
    pub protection_ms: u64,
    pub secret_life_ms: u64,
    pub devices_max: usize,
}

/// The records, as one transaction sees them, and the receiver of its events.
pub(crate) trait Store {
    fn sessions(&mut self, account: &Account) -> Result<Vec<Session>>;
    fn set_sessions(&mut self, account: &Account, sessions: Vec<Session>) -> Result<()>;
    fn role_owner(&mut self, role: u64) -> Result<Option<Account>>;
    fn set_role_owner(&mut self, role: u64, account: Option<&Account>) -> Result<()>;
    fn emit(&mut self, account: &Account, session: &Session, event: Event) -> Result<()>;
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Event {
    Login,
    Disconnect,
    Reconnect,
    Logout(LogoutReason),
    RoleLogin(u64),
    RoleLogout(u64),
    /// Close the session's connection. Correctness does not depend on it, because its requests are fenced.
    Close(Closing),
}

/// Why a connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Closing {
    /// Another login has replaced its session.
    Replaced,
    /// Its client has resumed on another connection.
    Abandoned,
    /// Its session counts as disconnected.
    Lapsed,
}

/// A connection, and the provider that it attaches to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Attachment {
    pub account: Account,
    pub link: LinkRef,
    pub home: Home,
}

/// The state of a watched connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remaining {
    /// Its session has ended or moved.
    Nothing,
    Connected,
    Protected {
        until: u64,
    },
}

/// How a connection ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Loss {
    Closed,
    /// The game or an operator closed it, so it must not resume.
    Kicked,
    /// It may still be open.
    Presumed,
}

pub(crate) struct Machine<S> {
    pub store: S,
    pub rules: Rules,
    pub now: u64,
}

impl<S: Store> Machine<S> {
    /// Returns the connections of the account's other sessions, unless all are in `older`. A login may have been
    /// delayed until after its client gave up and logged in elsewhere. The caller must therefore confirm that the
    /// login's connection is still open, which makes the returned ones `older`, and try again.
    pub fn possibly_newer(&mut self, login: &Attachment, older: &[LinkRef]) -> Result<Option<Vec<LinkRef>>> {
        let sessions = self.store.sessions(&login.account)?;
        let others: Vec<_> =
            sessions.iter().filter_map(Session::link).filter(|link| *link != login.link).collect();
        Ok(others.iter().any(|link| !older.contains(link)).then_some(others))
    }

    /// Begins session `id`. It replaces that of the same device and, at the limit, the oldest; a disconnected one
    /// goes first.
    ///
    /// `follows` is 0, or the session that the client has failed to resume. The player did not choose such a login,
    /// so it replaces only that session, or an earlier attempt whose reply was lost.
    pub fn login(
        &mut self,
        to: &Attachment,
        id: u64,
        follows: u64,
        device: &str,
        digest: Option<&Digest>,
    ) -> Result<()> {
        let Attachment { account, link, .. } = to;
        let mut sessions = loop {
            let sessions = self.store.sessions(account)?;
            let same = sessions.iter().find(|old| old.device == device || old.is_on(link));
            let oldest = sessions.iter().min_by_key(|old| old.is_connected());
            let Some(old) = same.or(oldest.filter(|_| sessions.len() >= self.rules.devices_max)) else {
                break sessions;
            };
            if follows != 0 && old.id != follows && old.follows != follows {
                return Err(Error::framework(&code::SESSION_REPLACED, "the account has a newer login"));
            }
            if old.is_connected() && !old.is_on(link) {
                self.store.emit(account, old, Event::Close(Closing::Replaced))?;
            }
            self.end(account, old.id, LogoutReason::Replaced)?;
        };
        let mut session =
            Session { id, device: device.to_owned(), since: self.now, follows, ..Session::default() };
        session.move_to(to);
        digest.inspect(|digest| self.set_secret(&mut session, digest));
        // The record stays cached while the player is online.
        sessions.reserve_exact(1);
        sessions.push(session.clone());
        self.store.set_sessions(account, sessions)?;
        self.store.emit(account, &session, Event::Login)
    }

    /// Moves session `id` to a new connection, if one of `offered` is its current secret. `next` replaces that.
    pub fn resume(&mut self, to: &Attachment, id: u64, offered: &[Digest], next: &Digest) -> Result<()> {
        let refused = |why: &str| Err(Error::framework(&code::RESUME_REFUSED, why));
        let Some(mut session) = self.find(&to.account, id)? else {
            return refused("the session does not exist");
        };
        if !offered.iter().fold(false, |found, digest| found | is_equal(digest, &session.digest)) {
            return refused("the secret is wrong or has been used");
        }
        if is_equal(next, &session.digest) {
            return refused("the next secret repeats the current one");
        }
        if self.now >= session.secret_expires || session.is_expired(self.now) {
            return refused("the ticket has expired");
        }
        if session.is_connected() {
            if !session.is_on(&to.link) {
                self.store.emit(&to.account, &session, Event::Close(Closing::Abandoned))?;
            }
            // The client noticed the loss first. The hooks still come in pairs.
            self.protect(&to.account, session)?;
            let Some(protected) = self.find(&to.account, id)? else {
                return refused("the disconnect hook ended the session");
            };
            session = protected;
        }
        self.set_secret(&mut session, next);
        self.reconnect(to, session)
    }

    /// Gives the session of a connection another home.
    pub fn reattach(&mut self, to: &Attachment, id: u64) -> Result<()> {
        let sessions = self.store.sessions(&to.account)?;
        let found = sessions.iter().find(|session| session.id == id && session.is_on(&to.link));
        let Some(mut session) = found.filter(|session| !session.is_expired(self.now)).cloned() else {
            return Err(fenced(&sessions, &to.link));
        };
        if !session.is_connected() {
            return self.reconnect(to, session);
        }
        session.move_to(to);
        self.save(&to.account, &session)
    }

    /// Applies the `loss` of a connection, if its session still has that home, and the end of its protection period.
    pub fn settle(&mut self, of: &Attachment, loss: Option<Loss>) -> Result<Remaining> {
        let sessions = self.store.sessions(&of.account)?;
        let Some(session) = sessions.into_iter().find(|session| session.is_on(&of.link)) else {
            return Ok(Remaining::Nothing);
        };
        let (account, id) = (&of.account, session.id);
        if session.is_expired(self.now) {
            self.end(account, id, LogoutReason::Expired)?;
            return Ok(Remaining::Nothing);
        }
        if let Some(until) = session.protected_until {
            return Ok(Remaining::Protected { until });
        }
        if !session.has_home(&of.home) {
            return Ok(Remaining::Nothing);
        }
        let Some(loss) = loss else { return Ok(Remaining::Connected) };
        if loss == Loss::Presumed {
            self.store.emit(account, &session, Event::Close(Closing::Lapsed))?;
        }
        match loss {
            Loss::Kicked => self.end(account, id, LogoutReason::Kicked)?,
            _ if !session.is_resumable() => self.end(account, id, LogoutReason::Disconnected)?,
            _ => self.protect(account, session)?,
        }
        self.settle(of, None)
    }

    /// Replaces the secret of the session on `link`. Repeating a secret does not extend its life.
    pub fn rotate(&mut self, account: &Account, link: &LinkRef, next: &Digest) -> Result<()> {
        let mut session = self.current(account, link)?;
        if !session.is_resumable() || is_equal(next, &session.digest) {
            return Ok(());
        }
        self.set_secret(&mut session, next);
        self.save(account, &session)
    }

    /// Logs a role in or out on the session on `link`. Another session that has the role ends.
    pub fn set_role(&mut self, account: &Account, link: &LinkRef, role: Option<u64>) -> Result<()> {
        let mut session = self.current(account, link)?;
        if session.role == role {
            return Ok(());
        }
        if let Some(old) = session.role.take() {
            self.save(account, &session)?;
            self.store.set_role_owner(old, None)?;
            self.store.emit(account, &session, Event::RoleLogout(old))?;
        }
        let Some(role) = role else { return Ok(()) };
        if let Some(owner) = self.store.role_owner(role)?
            && let Some(other) = self.store.sessions(&owner)?.iter().find(|other| other.role == Some(role))
        {
            if other.is_connected() {
                self.store.emit(&owner, other, Event::Close(Closing::Replaced))?;
            }
            self.end(&owner, other.id, LogoutReason::Replaced)?;
        }
        let session = Session { role: Some(role), ..self.current(account, link)? };
        self.save(account, &session)?;
        self.store.set_role_owner(role, Some(account))?;
        self.store.emit(account, &session, Event::RoleLogin(role))
    }

    /// Ends a session, if it exists.
    pub fn end(&mut self, account: &Account, id: u64, reason: LogoutReason) -> Result<()> {
        let mut sessions = self.store.sessions(account)?;
        let Some(at) = sessions.iter().position(|session| session.id == id) else { return Ok(()) };
        let session = sessions.remove(at);
        self.store.set_sessions(account, sessions)?;
        if let Some(role) = session.role {
            self.store.set_role_owner(role, None)?;
            self.store.emit(account, &session, Event::RoleLogout(role))?;
        }
        self.store.emit(account, &session, Event::Logout(reason))
    }

    /// Returns the session whose current connection is `link`.
    pub fn current(&mut self, account: &Account, link: &LinkRef) -> Result<Session> {
        current(&self.store.sessions(account)?, link).cloned()
    }

    /// Replaces the stored state of a session.
    pub fn save(&mut self, account: &Account, session: &Session) -> Result<()> {
        let mut sessions = self.store.sessions(account)?;
        sessions.iter_mut().filter(|old| old.id == session.id).for_each(|old| old.clone_from(session));
        self.store.set_sessions(account, sessions)
    }

    pub fn find(&mut self, account: &Account, id: u64) -> Result<Option<Session>> {
        Ok(self.store.sessions(account)?.into_iter().find(|session| session.id == id))
    }

    /// Begins the protection period. Only a connection that lasted for a whole period earns a new one.
    fn protect(&mut self, account: &Account, mut session: Session) -> Result<()> {
        if self.now.saturating_sub(session.since) >= self.rules.protection_ms {
            session.absent_ms = 0;
        }
        let left = self.rules.protection_ms.saturating_sub(session.absent_ms);
        (session.protected_until, session.since) = (Some(self.now.saturating_add(left)), self.now);
        self.save(account, &session)?;
        self.store.emit(account, &session, Event::Disconnect)
    }

    fn reconnect(&mut self, to: &Attachment, mut session: Session) -> Result<()> {
        session.absent_ms = session.absent_ms.saturating_add(self.now.saturating_sub(session.since));
        (session.protected_until, session.since) = (None, self.now);
        session.move_to(to);
        self.save(&to.account, &session)?;
        self.store.emit(&to.account, &session, Event::Reconnect)
    }

    fn set_secret(&self, session: &mut Session, digest: &Digest) {
        session.digest = digest.to_vec();
        session.secret_expires = self.now.saturating_add(self.rules.secret_life_ms);
    }
}

impl Session {
    pub fn has_home(&self, home: &Home) -> bool {
        self.home_epoch == home.epoch.0 && self.home == home.node.as_str()
    }

    pub fn home(&self) -> Option<Home> {
        Some(Home { node: NodeId::new(&self.home).ok()?, epoch: Epoch(self.home_epoch) })
    }

    pub fn is_expired(&self, now: u64) -> bool {
        self.protected_until.is_some_and(|until| now >= until)
    }

    fn move_to(&mut self, Attachment { link, home, .. }: &Attachment) {
        (self.linkd, self.linkd_epoch, self.sid) = (link.linkd.to_string(), link.epoch.0, link.sid.0);
        (self.home, self.home_epoch) = (home.node.to_string(), home.epoch.0);
    }
}

/// Returns the session whose current connection is `link`. This is the fence of every request.
pub(crate) fn current<'a>(sessions: &'a [Session], link: &LinkRef) -> Result<&'a Session> {
    let found = sessions.iter().find(|session| session.is_connected() && session.is_on(link));
    found.ok_or_else(|| fenced(sessions, link))
}

/// A client logs in again by itself after `SESSION_ENDED`, so it gets that only if this displaces no other.
fn fenced(sessions: &[Session], link: &LinkRef) -> Error {
    let is_replaced = !sessions.is_empty() && !sessions.iter().any(|session| session.is_on(link));
    let code: &'static Code = if is_replaced { &code::SESSION_REPLACED } else { &code::SESSION_ENDED };
    Error::framework(code, format!("connection {link} is not the current one of a session"))
}

/// Compares in constant time.
fn is_equal(digest: &Digest, stored: &[u8]) -> bool {
    let difference = digest.iter().zip(stored).fold(0, |all, (a, b)| std::hint::black_box(all | (a ^ b)));
    stored.len() == digest.len() && difference == 0
}
