//! One client session at this provider, from `Opened` to its end.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64};

use base::{Account, AppVersion, Generation, LinkSid, Role};
use node::lock::Mutex;
use tokio::sync::Notify;
use wire::code;

use super::connection::Conn;
use super::link_ref::LinkRef;
use super::moves::OneWayCount;
use super::send;
use super::session_data::SessionData;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;

/// A session's immutable data and its current role.
pub(crate) struct Session {
    pub conn: Arc<Conn>,
    pub sid: LinkSid,
    /// The session's own generation, not its connection's: two sessions of one account may share a
    /// connection.
    pub generation: Generation,
    pub account: Account,
    pub client_addr: String,
    pub app_version: AppVersion,
    pub data: SessionData,
    pub one_way: OneWayCount,
    /// How often a move has stopped waiting for its requests. Those from before must no longer commit.
    pub give_ups: AtomicU32,
    /// When a request must next read the account's ban, in microseconds of the provider's clock.
    pub ban_check_due: AtomicU64,
    login: Mutex<Login, { lock_order::LOGIN }>,
    role_changes: Notify,
}

#[derive(Default)]
struct Login {
    role: Option<Role>,
    /// The cause code, once the session has ended.
    end: Option<i32>,
}

/// The content of an Opened message.
pub(crate) struct Opened {
    pub sid: LinkSid,
    pub account: Account,
    pub role: Option<Role>,
    pub client_addr: String,
    pub app_version: AppVersion,
    /// It comes from another provider, so it is not a login.
    pub moved: bool,
}

impl Session {
    /// Registers it as online.
    pub fn open(conn: Arc<Conn>, opened: Opened) -> Arc<Self> {
        let generation = conn.next_generation();
        let Opened { sid, account, role, client_addr, app_version, moved } = opened;
        let login = Mutex::new(Login { role, end: None });
        let session = Arc::new(Self {
            conn,
            sid,
            generation,
            account,
            client_addr,
            app_version,
            data: SessionData::default(),
            one_way: OneWayCount::default(),
            give_ups: AtomicU32::new(0),
            ban_check_due: AtomicU64::new(0),
            login,
            role_changes: Notify::new(),
        });

        let gateways = &session.conn.gateways;
        gateways.online.open(session.account.clone(), generation, session.link());
        if let Some(role) = role {
            gateways.online.play(role, generation, session.link());
        }

        gateways.common.metrics.logins.add((!moved).into());
        session
    }

    pub fn link(&self) -> LinkRef {
        let peer = &self.conn.link.peer;
        LinkRef { linkd: peer.node.clone(), epoch: peer.epoch, sid: self.sid }
    }

    pub fn role(&self) -> Option<Role> {
        self.login.lock().role
    }

    /// Waits until the session's role is not `role`.
    pub async fn role_differs(&self, role: Option<Role>) {
        loop {
            let changed = self.role_changes.notified();
            if self.role() != role {
                return;
            }
            changed.await;
        }
    }

    pub fn end(&self) -> Option<i32> {
        self.login.lock().end
    }

    /// Logs a role in or out. The linkd is notified on the session's queue, ahead of anything sent later.
    pub fn set_role(&self, role: Option<Role>) -> Result<()> {
        let mut login = self.login.lock();
        if login.end.is_some() {
            return Err(Error::framework(&code::UNKNOWN_SESSION, "the session has ended"));
        }
        send::user_state(&self.conn, self.sid, role)?;
        self.change(&mut login, role);
        Ok(())
    }

    /// Another provider logged a role in or out.
    pub fn role_changed(&self, role: Option<Role>) {
        let mut login = self.login.lock();
        if login.end.is_none() {
            self.change(&mut login, role);
        }
    }

    fn change(&self, login: &mut Login, role: Option<Role>) {
        let online = &self.conn.gateways.online;
        if let Some(old) = login.role.filter(|old| Some(*old) != role) {
            online.stop_playing(old, self.generation);
        }

        if let Some(role) = role {
            online.play(role, self.generation, self.link());
        }

        login.role = role;
        self.role_changes.notify_waiters();
    }

    /// Unregisters the session. No role can be set on it afterwards.
    pub fn close(&self, cause: i32) {
        let mut login = self.login.lock();
        login.end = Some(cause);
        let online = &self.conn.gateways.online;
        if let Some(role) = login.role {
            online.stop_playing(role, self.generation);
        }
        online.close(&self.account, self.generation);
    }
}
