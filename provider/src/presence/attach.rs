//! Serves a linkd's Attach, follows the connections that open and end here, and serves the session module's requests.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Account, AppVersion, LinkSid};
use node::trace::{Context, Kind, Span, fail_current};
use prost::Message;
use tables::Durability;
use wire::code::{self, Code};
use wire::hello::Refusal;
use wire::node::Frame;
use wire::session::message::{self, Attach, Attached, DynamicBind, LoginOptions, LoginResult};
use wire::session::{DEVICE_BYTES_MAX, SECRET_BYTES, SECRETS_MAX};

use super::hooks::LogoutReason;
use super::machine::{Attachment, Digest, Loss, Machine};
use super::pacer::Change;
use super::records::Bind;
use super::service::{Flush, Service, TxStore, count, kick};
use super::watch::Cause;
use crate::gateway::connection::Conn;
use crate::gateway::kick_sender::Notice;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::{delivery, kick_sender};
use crate::shared::ban::Ban;
use crate::shared::error::{Error, Result};

/// A login that is overtaken by this many others of its account gets BUSY.
const CONFIRMATIONS_MAX: usize = 64;

/// The operation that an Attach requests.
pub(super) enum Request {
    Login { device: String, follows: u64, secret: Option<[u8; SECRET_BYTES]>, version: AppVersion },
    Resume { id: u64, offered: Vec<Digest>, next: Digest, received: u64 },
    Reattach { id: u64 },
}

impl Request {
    pub fn of(attach: Attach) -> Result<Self, &'static Code> {
        let LoginOptions { resumable, device, resume, follows, .. } = attach.options.unwrap_or_default();
        let request = match resume {
            _ if attach.session != 0 => Self::Reattach { id: attach.session },
            Some(resume)
                if resume.secrets.len() <= SECRETS_MAX && resume.next_secret.len() == SECRET_BYTES =>
            {
                let offered = resume.secrets.iter().map(|secret| digest(secret)).collect();
                let next = digest(&resume.next_secret);
                Self::Resume { id: resume.session, offered, next, received: resume.received }
            }
            None if device.len() <= DEVICE_BYTES_MAX => {
                let secret = resumable.then(net::machine::random);
                Self::Login { device, follows, secret, version: AppVersion(attach.app_version) }
            }
            _ => return Err(&code::DECODE_ERROR),
        };
        Ok(request)
    }
}

impl Service {
    /// Replies to an Attach exactly once, unless the connection ends first.
    pub fn attach(self: &Arc<Self>, conn: &Arc<Conn>, frame: &Frame<'_>) {
        let call = frame.meta.call;
        // Queueing fails only on a closing connection, which the linkd notices.
        let refuse = |code: &Code, text: &str| {
            let _ = conn.link.refuse(call, code, text);
        };
        let (to, request) = match self.read(conn, frame.body) {
            Ok(read) => read,
            Err(code) => return refuse(code, "failed to read an Attach message"),
        };
        if self.gateways.common.draining.load(Ordering::Acquire) {
            return refuse(&code::BUSY, "the provider is shutting down");
        }
        let Ok(permit) = self.attaching.clone().try_acquire_owned() else {
            return refuse(&code::BUSY, "too many concurrent logins");
        };
        let (service, link) = (self.clone(), conn.link.clone());
        let trace = frame.meta.trace.and_then(Context::from_bytes);
        self.gateways.common.spawn(async move {
            let _permit = permit;
            let mut span = Span::under(trace, "attach", Kind::Server);
            span.set("linkstead.session", &to.link);
            let serving =
                async { service.serve(&to, &request).await.inspect_err(|error| fail_current(error)) };
            let result = span.around(std::pin::pin!(serving)).await;
            let (cause, replay) = match request {
                Request::Login { .. } => (Cause::Unopened, None),
                Request::Resume { received, .. } => (Cause::Unopened, Some(received)),
                Request::Reattach { .. } => (Cause::Doubtful, Some(0)),
            };
            // Also after an error, because the outcome of a commit may be unknown.
            service.watches.lock().insert(service.now(), to.clone(), cause, replay);
            let _ = match result {
                Ok(attached) => link.reply(call, &attached),
                Err(error) => link.refuse_with(call, &refusal(&to, &request, &error)),
            };
        });
    }

    async fn serve(self: &Arc<Self>, to: &Attachment, request: &Request) -> Result<Attached> {
        match request {
            Request::Login { .. } => self.pace(Change::Login).await,
            Request::Resume { .. } => self.pace(Change::Resume).await,
            // The linkd holds the requests of this established session meanwhile.
            Request::Reattach { .. } => {}
        }
        let mut older = Vec::new();
        for _ in 0..CONFIRMATIONS_MAX {
            // A replaced session is kicked, so it must not come back after a crash.
            let is_only_login = matches!(request, Request::Login { .. }) && older.is_empty();
            let durability = if is_only_login { self.login_durability } else { Durability::Sync };

            let mut ban = None;
            let transition = self.transition_with(durability, Flush::Now, |machine| {
                ban = self.ban(machine, to, request)?;
                match &ban {
                    Some(ban) => Err(Error::framework(&code::KICKED, ban.notice())),
                    None => self.apply(machine, to, request, &older),
                }
            });
            let result = transition.await;
            if let Some(ban) = ban {
                // A refusal has no text for the client. The kick continues after an error.
                let _ = kick_sender::kick_with(&self.gateways, &to.link, Notice::of_ban(&ban)).await;
            }
            older = match result? {
                ControlFlow::Break(attached) => return Ok(attached),
                ControlFlow::Continue(others) => others,
            };
            let checked = delivery::check(&self.gateways, std::slice::from_ref(&to.link)).await;
            if !checked.gone.is_empty() || !checked.unknown.is_empty() {
                count("login_abandoned");
                return Err(Error::framework(
                    &code::BUSY,
                    "the linkd did not confirm the login's connection",
                ));
            }
        }
        Err(Error::framework(&code::BUSY, "too many concurrent logins of one account"))
    }

    fn read(&self, conn: &Conn, body: &[u8]) -> Result<(Attachment, Request), &'static Code> {
        let attach = Attach::decode(body).map_err(|_| &code::DECODE_ERROR)?;
        let account = Account::new(&attach.account).map_err(|_| &code::DECODE_ERROR)?;
        Ok((self.here(account, conn.link_ref(LinkSid(attach.link_sid))), Request::of(attach)?))
    }

    /// Returns the ban that refuses a login. A ban ends the account's sessions, so there is none to resume.
    pub(super) fn ban(
        &self,
        machine: &mut Machine<TxStore<'_>>,
        to: &Attachment,
        request: &Request,
    ) -> Result<Option<Ban>> {
        let (Some(bans), Request::Login { .. }) = (self.gateways.common.bans.get(), request) else {
            return Ok(None);
        };
        let (tx, account) = (&mut *machine.store.tx, std::slice::from_ref(&to.account));
        // Both cache misses are fetched in one batch.
        bans.prefetch(tx, account).and(self.accounts.prefetch_mut(tx, account))?;
        Ok(Ban::find(bans, tx, &to.account)?)
    }

    /// Applies the request, or returns the result of [`Machine::possibly_newer`] for a login.
    pub(super) fn apply(
        self: &Arc<Self>,
        machine: &mut Machine<TxStore<'_>>,
        to: &Attachment,
        request: &Request,
        older: &[LinkRef],
    ) -> Result<ControlFlow<Attached, Vec<LinkRef>>> {
        let mut result = LoginResult {
            protection_ms: self.rules.protection_ms as u32,
            secret_life_ms: self.rules.secret_life_ms as u32,
            ..LoginResult::default()
        };
        // A first read for sharing would cost a second round trip to the global cache. An unverified resume must
        // not take the record from its owner, however.
        if !matches!(request, Request::Resume { .. }) {
            self.accounts.prefetch_mut(machine.store.tx, std::slice::from_ref(&to.account))?;
        }
        match request {
            Request::Login { device, follows, secret, version } => {
                if let Some(others) = machine.possibly_newer(to, older)? {
                    return Ok(ControlFlow::Continue(others));
                }
                let id = self.ids.next(machine.store.tx)?;
                machine.store.client_version = *version;
                machine.login(to, id, *follows, device, secret.map(|secret| digest(&secret)).as_ref())?;
                result.account = to.account.to_string();
                result.secret = secret.map(Vec::from).unwrap_or_default().into();
            }
            Request::Resume { id, offered, next, .. } => {
                let previous = machine.find(&to.account, *id)?.and_then(|session| session.link());
                machine.resume(to, *id, offered, next)?;
                if let Some(link) = previous.filter(|link| *link != to.link) {
                    // The watch of the lost connection would run a transaction that finds nothing to do.
                    let lost = self.here(to.account.clone(), link);
                    let service = self.clone();
                    machine.store.tx.add_effect(move || service.watches.lock().remove(&lost));
                }
                result.resumed = true;
            }
            Request::Reattach { id } => machine.reattach(to, *id)?,
        }
        // Read again, because a hook may have changed it.
        let session = machine.current(&to.account, &to.link)?;
        let binds =
            session.binds.into_iter().map(|Bind { module, node }| DynamicBind { module, node }).collect();
        let result = Some(LoginResult { session: session.id, ..result });
        Ok(ControlFlow::Break(Attached { result, role: session.role, channels: session.channels, binds }))
    }

    /// Handles a connection that has opened at this provider, or whose Attach the linkd confirms.
    pub fn opened(self: &Arc<Self>, account: Account, link: LinkRef) {
        let of = self.here(account, link);
        let Some(received) = self.watches.lock().opened(&of) else { return };
        let service = self.clone();
        self.gateways.common.spawn(async move {
            let sync = message::Sync { received, replay: true, ..message::Sync::default() };
            if service.sync(&of.account, &of.link, &sync).await.is_err() {
                service.resend_soon(of.account, of.link);
            }
        });
    }

    /// Handles a connection that has ended at this provider. `cause` is 0 or a registry code.
    pub fn ended(&self, account: Account, link: LinkRef, cause: i32) {
        let cause = match cause {
            0 => Cause::Ended(Loss::Closed),
            _ if cause == code::KICKED.number => Cause::Ended(Loss::Kicked),
            _ => Cause::Doubtful,
        };
        self.acknowledged.lock().remove(&link);
        self.watches.lock().insert(self.now(), self.here(account, link), cause, None);
        self.watch_ticker.wake();
    }

    /// Serves a Sync.
    pub async fn sync(
        self: &Arc<Self>,
        account: &Account,
        link: &LinkRef,
        sync: &message::Sync,
    ) -> Result<()> {
        let next = match sync.next_secret.len() {
            0 => None,
            SECRET_BYTES => Some(digest(&sync.next_secret)),
            _ => {
                return Err(Error::framework(
                    &code::DECODE_ERROR,
                    format!("a secret has {SECRET_BYTES} bytes"),
                ));
            }
        };
        let is_kept =
            !sync.replay && self.acknowledged.lock().get_mut(link).is_some_and(|it| it.keep(sync.received));
        let transition = self.transition(|machine| {
            let session = machine.current(account, link)?;
            if let Some(next) = &next {
                machine.rotate(account, link, next)?;
            }
            if is_kept || !session.is_resumable() {
                return Ok(None);
            }

            let tx = &mut *machine.store.tx;
            let queue = self.queues.get(tx, &session.id)?.unwrap_or_default();
            if sync.replay && queue.has_trimmed_beyond(sync.received) {
                tx.on_commit(|| count("overflow"));
            }

            let is_new = queue.is_advanced_by(sync.received);
            if is_new && !sync.replay {
                return Ok(Some(
                    self.queues.get_or_default(tx, &session.id)?.acknowledge_ahead(sync.received),
                ));
            }
            if is_new {
                self.queues.get_or_default(tx, &session.id)?.acknowledge(sync.received);
            }
            if sync.replay { self.replay(tx, account, &session).map(|()| None) } else { Ok(None) }
        });

        // Only a request of the connection gets here, so this precedes its end.
        if let Some(written) = transition.await? {
            self.acknowledged.lock().insert(link.clone(), written);
        }
        Ok(())
    }

    /// Serves a Logout. The caller replies, and then calls [`close`](Self::close).
    pub async fn logout(&self, account: &Account, link: &LinkRef) -> Result<()> {
        let transition = self.transition(|machine| {
            let session = machine.current(account, link)?;
            machine.end(account, session.id, LogoutReason::Requested)
        });
        transition.await
    }

    /// Closes a connection whose session has ended.
    pub fn close(&self, link: LinkRef) {
        kick(&self.gateways, link, code::SESSION_ENDED.number, "logged out".to_owned());
    }

    /// Stores that a dynamic module is now bound to this provider, or no longer is, so that a resume restores it.
    pub async fn record_bind(&self, links: &[LinkRef], module: i32, is_bound: bool) -> Result<()> {
        /// Sessions per transaction.
        const BATCH: usize = 64;
        let open: Vec<_> = links.iter().filter_map(|link| Some((self.account_on(link)?, link))).collect();
        let node = self.home.node.as_str();
        for batch in open.chunks(BATCH) {
            let accounts: Vec<_> = batch.iter().map(|(account, _)| account.clone()).collect();
            let record = |tx: &mut tables::Tx| {
                // The linkd has the binds already, and a resume needs none to a provider without its storage.
                tx.set_background();
                self.accounts.prefetch_mut(tx, &accounts)?;
                for (account, link) in batch {
                    let sessions = self.accounts.get_mut(tx, account)?.map(|record| &mut record.sessions);
                    for session in sessions.into_iter().flatten().filter(|session| session.is_on(link)) {
                        session
                            .binds
                            .retain(|bind| bind.module != module || (!is_bound && bind.node != node));
                        session.binds.extend(is_bound.then(|| Bind { module, node: node.to_owned() }));
                    }
                }
                Ok::<_, Error>(())
            };
            self.db.run(record).await?;
        }
        Ok(())
    }
}

/// Logs a failed Attach, and returns the reply. It has no text, which would help to guess tickets.
fn refusal(to: &Attachment, request: &Request, error: &Error) -> Refusal {
    let code = match (error, request) {
        (Error::Framework { code, .. }, _) => code,
        (_, Request::Login { .. }) => &code::AUTH_REFUSED,
        (_, Request::Resume { .. }) => &code::RESUME_REFUSED,
        (_, Request::Reattach { .. }) => &code::SESSION_ENDED,
    };
    let Attachment { account, link, .. } = to;
    if code.number == code::RESUME_REFUSED.number {
        count("resume_refused");
        tracing::info!(%account, %link, %error, "refused a resume");
    } else if [code::EXCEPTION, code::PROVIDER_BROKEN].contains(code) {
        tracing::warn!(%account, %link, %error, "failed to attach a connection; replying {}", code.name);
    } else {
        tracing::debug!(%account, %link, %error, "refused to attach a connection");
    }
    let game =
        if let (Error::Game { code, .. }, Request::Login { .. }) = (error, request) { *code } else { 0 };
    Refusal { game, ..net::link::refusal(code, "") }
}

fn digest(secret: &[u8]) -> Digest {
    let mut digest = Digest::default();
    digest.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, secret).as_ref());
    digest
}
