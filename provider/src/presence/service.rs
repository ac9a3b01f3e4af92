//! A provider's part of cluster-wide sessions: the tables, and the transactions in which the state machine and the
//! game's hooks run.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::fault::panic_text;
use base::{Account, Role};
use metrics::counter;
use net::machine::{Usage, report};
use node::config::Time;
use node::lock::Mutex;
use tables::{AutoKey, Db, Durability, OpenError, Options, Table, Tx};
use tokio::sync::{Semaphore, oneshot};
use wire::code;

use super::delivery::Unconfirmed;
use super::duties::Duties;
use super::hooks::{SessionHooks, SessionInfo};
use super::machine::{self, Attachment, Closing, Event, Home, Machine, Rules, Store};
use super::pacer::Pacer;
use super::queue::{Acknowledged, Limits};
use super::records::{AccountSessions, Membership, Queue, RoleOwner, Session};
use super::watch::Watches;
use crate::gateway::kick_sender::{self, Notice};
use crate::gateway::link_ref::LinkRef;
use crate::gateway::state::Gateways;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;
use crate::shared::unix_time::unix_millis;

/// Limit on concurrent Attach calls; further ones get BUSY.
const ATTACHING_MAX: usize = 4_096;
/// Limit on concurrent background transactions; further ones wait.
const BACKGROUND_MAX: usize = 128;

pub(crate) struct Service {
    pub gateways: Arc<Gateways>,
    pub db: Db,
    /// This provider.
    pub home: Home,
    /// Set once the game's hooks are built, before anything is served.
    pub hooks: OnceLock<Vec<Box<dyn SessionHooks>>>,
    /// The names of the Transmit actions.
    pub actions: Mutex<Vec<String>>,
    pub(super) accounts: Table<Account, AccountSessions>,
    pub(super) roles: Table<u64, RoleOwner>,
    pub(super) members: Table<(String, u64), Membership>,
    pub(super) queues: Table<u64, Queue>,
    pub(super) duties: Duties,
    pub(super) ids: AutoKey,
    /// The durability of a login that replaces no session.
    pub(super) login_durability: Durability,
    pub(super) rules: Rules,
    pub(super) limits: Limits,
    pub(super) grace_ms: u64,
    pub(super) watches: Mutex<Watches>,
    /// Paces the checks of `watches`. A new watch that is due at once must wake it.
    pub(super) watch_ticker: node::ticker::Ticker,
    pub(super) unconfirmed: Mutex<Unconfirmed>,
    pub(super) acknowledged: Mutex<BTreeMap<LinkRef, Acknowledged>>,
    pub(super) pacer: Mutex<Pacer<oneshot::Sender<()>>, { lock_order::SESSION_TASKS }>,
    pub(super) attaching: Arc<Semaphore>,
    pub(super) background: Arc<Semaphore>,
}

/// The records and hooks, within one attempt of a transaction.
pub(super) struct TxStore<'a> {
    service: &'a Service,
    pub tx: &'a mut Tx,
    /// Skips the hooks that cannot refuse a change.
    skips_hooks: bool,
    /// The version of a client that logs in.
    pub client_version: base::AppVersion,
    /// The transition applies a loss that the session's home has not recorded.
    pub is_orphaned: bool,
}

/// The time at which a durable transition is written.
#[derive(Clone, Copy)]
pub(super) enum Flush {
    Now,
    /// With the next commit that starts a flush, or after the flush interval.
    Later,
}

/// Separates a failure to commit from an error of the transaction's code.
enum Failure {
    Commit(tables::Error),
    Code(Error),
}

impl From<tables::Error> for Failure {
    fn from(error: tables::Error) -> Self {
        Self::Commit(error)
    }
}

impl Service {
    /// Opens the tables, and makes the service reachable from `gateways` for as long as the result lives.
    pub fn open(gateways: &Arc<Gateways>, db: Db) -> Result<Arc<Self>, OpenError> {
        let common = &gateways.common;
        let config = &common.config.sessions;
        let millis = |time: &Time| Duration::from(time.span()).as_millis() as u64;
        let accounts = common.table(&db)?;
        let queues = common.table(&db)?;
        let service = Arc::new(Self {
            gateways: gateways.clone(),
            home: Home { node: common.identity.node.clone(), epoch: common.identity.epoch },
            hooks: OnceLock::new(),
            actions: Mutex::default(),
            duties: Duties::open(&db, &accounts, &queues)?,
            login_durability: if config.sync_logins { Durability::Sync } else { Durability::Grouped },
            accounts,
            roles: common.table(&db)?,
            members: common.table(&db)?,
            queues,
            ids: db.auto_key("_sessions"),
            rules: Rules {
                protection_ms: millis(&config.protection),
                secret_life_ms: millis(&config.secret_life),
                devices_max: config.devices_max,
            },
            limits: Limits { count: config.reliable_max, bytes: config.reliable_bytes_max.0 as usize },
            grace_ms: millis(&config.link_grace),
            watches: Mutex::default(),
            watch_ticker: node::ticker::Ticker::default(),
            unconfirmed: Mutex::default(),
            acknowledged: Mutex::default(),
            pacer: Mutex::new(Pacer::new()),
            attaching: Arc::new(Semaphore::new(ATTACHING_MAX)),
            background: Arc::new(Semaphore::new(BACKGROUND_MAX)),
            db,
        });
        let weak = Arc::downgrade(&service);
        gateways.presence.get_or_init(|| weak);
        Ok(service)
    }

    /// Returns `None` if the game has not enabled sessions.
    pub fn find(gateways: &Gateways) -> Option<Arc<Self>> {
        gateways.presence.get()?.upgrade()?.downcast().ok()
    }

    pub fn of(gateways: &Gateways) -> Result<Arc<Self>> {
        Self::find(gateways).ok_or_else(|| match gateways.presence.get() {
            Some(_) => tables::Error::Stopping.into(),
            None => Error::framework(
                &code::EXCEPTION,
                "failed to use cluster-wide sessions: the game has not enabled them; call `Builder::sessions`",
            ),
        })
    }

    /// Fails unless `link` is the current connection of one of the account's sessions.
    pub fn fence(&self, tx: &mut Tx, account: &Account, link: &LinkRef) -> Result<()> {
        let record = self.accounts.get(tx, account)?;
        machine::current(record.as_ref().map_or(&[], |record| &record.sessions), link).map(drop)
    }

    /// Checks the fence before a request, and closes a connection that fails it.
    pub async fn admit(&self, account: &Account, link: &LinkRef) -> Result<()> {
        let fenced = self.db.run(|tx| self.fence(tx, account, link)).await;
        if let Err(Error::Framework { code, .. }) = &fenced
            && [code::SESSION_REPLACED.number, code::SESSION_ENDED.number].contains(&code.number)
        {
            count("fenced");
            kick(&self.gateways, link.clone(), code.number, code.name.to_owned());
        }
        fenced
    }

    /// Changes the role in the session's record. Changes nothing if it fails.
    pub fn set_role(&self, tx: &mut Tx, account: &Account, link: &LinkRef, role: Option<Role>) -> Result<()> {
        tx.nested(|tx| self.machine(tx).set_role(account, link, role.map(|role| role.0)))
    }

    pub(super) fn machine<'a>(&'a self, tx: &'a mut Tx) -> Machine<TxStore<'a>> {
        let now = unix_millis(tx.now());
        let client_version = Default::default();
        let store = TxStore { service: self, tx, skips_hooks: false, client_version, is_orphaned: false };
        Machine { store, rules: self.rules, now }
    }

    /// Runs a transition durably. If a hook makes the commit impossible, for example with an oversized record, it is
    /// run again without the hooks that cannot refuse it, so that the session can still end.
    pub(super) async fn transition<T>(
        &self,
        code: impl FnMut(&mut Machine<TxStore<'_>>) -> Result<T>,
    ) -> Result<T> {
        self.transition_with(Durability::Sync, Flush::Now, code).await
    }

    /// Like [`transition`](Self::transition), for a change that no client waits for. It joins a later batch, unless
    /// so many are running that their waits would hold up others.
    pub(super) async fn background_transition<T>(
        &self,
        code: impl FnMut(&mut Machine<TxStore<'_>>) -> Result<T>,
    ) -> Result<T> {
        let flush = if self.background.available_permits() == 0 { Flush::Now } else { Flush::Later };
        self.transition_with(Durability::Sync, flush, code).await
    }

    pub(super) async fn transition_with<T>(
        &self,
        durability: Durability,
        flush: Flush,
        mut code: impl FnMut(&mut Machine<TxStore<'_>>) -> Result<T>,
    ) -> Result<T> {
        let options = Options { durability, ..Options::default() };
        let mut skips_hooks = false;
        loop {
            let attempt = |tx: &mut Tx| {
                let mut machine = self.machine(tx);
                machine.store.skips_hooks = skips_hooks;
                code(&mut machine).map_err(Failure::Code)
            };
            let result = match flush {
                Flush::Now => self.db.run_with(options, attempt).await,
                Flush::Later => self.db.run_in_later_batch(options, attempt).await,
            };
            match result {
                Ok(result) => return Ok(result),
                Err(Failure::Commit(error)) if !skips_hooks && is_permanent(&error) => {
                    count("hook_failed");
                    tracing::error!(%error, "failed to commit a session change; retrying without its logout and disconnect hooks");
                    skips_hooks = true;
                }
                Err(Failure::Commit(error)) => return Err(error.into()),
                Err(Failure::Code(error)) => return Err(error),
            }
        }
    }

    pub fn notify_ban(&self, tx: &mut Tx, account: &Account) {
        self.machine(tx).store.notify("ban_changed", |hooks, tx| hooks.ban_changed(tx, account));
    }

    /// Returns monotonic milliseconds.
    pub(super) fn now(&self) -> u64 {
        self.gateways.common.clock.now().since(base::Mono::ZERO).0 / 1_000
    }

    pub(super) fn game_now(&self) -> u64 {
        unix_millis(self.gateways.common.game.clock.now())
    }

    pub(super) fn here(&self, account: Account, link: LinkRef) -> Attachment {
        Attachment { account, link, home: self.home.clone() }
    }

    /// Returns the account of a connection that is open at this provider.
    pub fn account_on(&self, link: &LinkRef) -> Option<Account> {
        Some(self.gateways.conns.find(link).ok()?.session(link.sid).ok()?.account.clone())
    }
}

impl Store for TxStore<'_> {
    fn sessions(&mut self, account: &Account) -> Result<Vec<Session>> {
        let record = self.service.accounts.get(self.tx, account)?;
        Ok(record.map(|record| record.sessions.clone()).unwrap_or_default())
    }

    fn set_sessions(&mut self, account: &Account, sessions: Vec<Session>) -> Result<()> {
        let before = self.service.accounts.get(self.tx, account)?.unwrap_or_default();
        self.service.update_homes(self.tx, account, &before.sessions, &sessions)?;

        match sessions.is_empty() {
            true => drop(self.service.accounts.remove(self.tx, account)?),
            false => self.service.accounts.put(self.tx, account, AccountSessions { sessions })?,
        }
        Ok(())
    }

    fn role_owner(&mut self, role: u64) -> Result<Option<Account>> {
        Ok(self.service.roles.get(self.tx, &role)?.and_then(|owner| Account::new(&owner.account).ok()))
    }

    fn set_role_owner(&mut self, role: u64, account: Option<&Account>) -> Result<()> {
        match account {
            Some(account) => {
                self.service.roles.put(self.tx, &role, RoleOwner { account: account.to_string() })?
            }
            None => drop(self.service.roles.remove(self.tx, &role)?),
        }
        Ok(())
    }

    fn emit(&mut self, account: &Account, session: &Session, event: Event) -> Result<()> {
        let info = &SessionInfo { is_orphaned: self.is_orphaned, ..SessionInfo::new(account, session) };
        match event {
            Event::Login => {
                let version = self.client_version;
                return self.hook("login", |hooks, tx| {
                    hooks.login(tx, info)?;
                    hooks.login_version(tx, info, version)
                });
            }
            Event::Reconnect => return self.hook("reconnect", |hooks, tx| hooks.reconnect(tx, info)),
            Event::RoleLogin(role) => {
                return self.hook("role_login", |hooks, tx| hooks.role_login(tx, info, Role(role)));
            }
            Event::Disconnect => self.notify("disconnect", |hooks, tx| hooks.disconnect(tx, info)),
            Event::RoleLogout(role) => {
                self.notify("role_logout", |hooks, tx| hooks.role_logout(tx, info, Role(role)));
            }
            Event::Logout(reason) => {
                self.remove_dependents(account, session)?;
                self.notify("logout", |hooks, tx| hooks.logout(tx, info, reason));
            }
            Event::Close(why) => self.close(session, why),
        }
        Ok(())
    }
}

impl TxStore<'_> {
    /// Runs the hooks of an event until one refuses the change.
    fn hook(
        &mut self,
        name: &'static str,
        run: impl Fn(&dyn SessionHooks, &mut Tx) -> Result<()>,
    ) -> Result<()> {
        self.tx.on_commit(move || count_hook(name));
        let mut all = self.service.hooks.get().into_iter().flatten();
        self.tx.nested(|tx| all.try_for_each(|hooks| catch_panic(name, || run(&**hooks, tx))))
    }

    /// Runs the hooks of a change that they cannot refuse, each in a savepoint. A cache miss still retries the
    /// transaction, which has recorded it.
    fn notify(&mut self, name: &'static str, run: impl Fn(&dyn SessionHooks, &mut Tx) -> Result<()>) {
        if self.skips_hooks {
            return;
        }
        self.tx.on_commit(move || count_hook(name));
        for hooks in self.service.hooks.get().into_iter().flatten() {
            if let Err(error) = self.tx.nested(|tx| catch_panic(name, || run(&**hooks, tx))) {
                self.tx.on_commit(move || {
                    count("hook_failed");
                    report("hook", &format_args!("sessions.{name}"), Usage::Failed(&error));
                    tracing::error!(hook = name, %error, "a session hook failed; its changes are dropped");
                });
            }
        }
    }

    fn remove_dependents(&mut self, account: &Account, session: &Session) -> Result<()> {
        let keys: Vec<_> = session.channels.iter().map(|channel| (channel.clone(), session.id)).collect();
        self.service.members.prefetch_mut(self.tx, &keys)?;
        for key in &keys {
            self.service.members.remove(self.tx, key)?;
        }
        if session.is_resumable()
            && let Some(queue) = self.service.queues.get_mut(self.tx, &session.id)?
        {
            let senders = std::mem::take(&mut queue.senders);
            self.service.duties.remove_senders(self.tx, account, session.id, &senders)?;
            self.service.queues.remove(self.tx, &session.id)?;
        }
        Ok(())
    }

    fn close(&mut self, session: &Session, why: Closing) {
        let (gateways, Some(link)) = (self.service.gateways.clone(), session.link()) else { return };
        let code = if why == Closing::Lapsed { &code::SESSION_ENDED } else { &code::SESSION_REPLACED };
        self.tx.add_effect(move || {
            // Otherwise the death of a linkd would leave a pending kick for each of its clients.
            if why == Closing::Replaced || gateways.conns.find(&link).is_ok() {
                kick(&gateways, link, code.number, code.name.to_owned());
            }
        });
    }
}

/// Closes a connection in the background.
pub(super) fn kick(gateways: &Arc<Gateways>, link: LinkRef, code: i32, text: String) {
    kick_with(gateways, link, Notice::new(code, text));
}

/// Like [`kick`], with a notice that may have a ban.
pub(super) fn kick_with(gateways: &Arc<Gateways>, link: LinkRef, notice: Notice) {
    let there = gateways.clone();
    gateways.common.spawn(async move {
        if let Err(error) = kick_sender::kick_with(&there, &link, notice).await {
            tracing::debug!(%link, %error, "the kick of a connection without a session was not confirmed");
        }
    });
}

pub(super) fn count(event: &'static str) {
    counter!("linkstead_session_events_total", "event" => event).increment(1);
}

/// Returns whether the same code would fail again.
fn is_permanent(error: &tables::Error) -> bool {
    error.retry() == base::Retry::Never && !matches!(error, tables::Error::Stopping)
}

fn count_hook(name: &'static str) {
    count(name);
    report("hook", &format_args!("sessions.{name}"), Usage::Ran);
}

fn catch_panic(name: &str, hook: impl FnOnce() -> Result<()>) -> Result<()> {
    catch_unwind(AssertUnwindSafe(hook)).unwrap_or_else(|panic| {
        let text = panic_text(&*panic).unwrap_or("no message");
        Err(Error::framework(&code::EXCEPTION, format!("the {name} hook panicked: {text}")))
    })
}
