//! Begins a session in the authenticator's transaction. It leaves refusals, waits and takeovers to an ordinary Attach.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Account, LinkSid};
use tables::{Durability, Tx};
use wire::login::decode_early_attach;
use wire::session::message::{Attach, Attached};

use super::attach::Request;
use super::service::Service;
use super::watch::Cause;
use crate::gateway::connection::Conn;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::login_commit::EarlySession;

struct EarlyAttach {
    service: Arc<Service>,
    link: LinkRef,
    request: Request,
}

impl Service {
    /// Returns the session that the body of an Authenticate requests, if any.
    pub fn early_attach(self: &Arc<Self>, conn: &Conn, body: &[u8]) -> Option<Box<dyn EarlySession>> {
        // Without `sync_logins`, the game has chosen a later batch for its sessions.
        if self.login_durability != Durability::Sync {
            return None;
        }

        let attach: Attach = decode_early_attach(body).ok()??;
        let link = conn.link_ref(LinkSid(attach.link_sid));
        let request = Request::of(attach).ok().filter(|it| matches!(it, Request::Login { .. }))?;
        Some(Box::new(EarlyAttach { service: self.clone(), link, request }))
    }
}

impl EarlySession for EarlyAttach {
    fn try_admit(&self) -> bool {
        let common = &self.service.gateways.common;
        !common.draining.load(Ordering::Acquire) && self.service.pacer.lock().admits(common.clock.now())
    }

    fn begin(&self, tx: &mut Tx, account: &Account) -> Option<Attached> {
        let Self { service, link, request } = self;
        let to = service.here(account.clone(), link.clone());
        let log_in = |tx: &mut Tx| {
            let machine = &mut service.machine(tx);
            if service.ban(machine, &to, request).ok()?.is_some() {
                return None;
            }
            service.apply(machine, &to, request, &[]).ok()?.break_value()
        };

        // A cache miss still retries the transaction, which has recorded it.
        let attached = tx.nested(|tx| log_in(tx).ok_or(())).ok()?;
        tx.require(Durability::Sync);
        Some(attached)
    }

    fn watch(&self, account: &Account) {
        let service = &self.service;
        let to = service.here(account.clone(), self.link.clone());
        service.watches.lock().insert(service.now(), to, Cause::Unopened, None);
    }
}
