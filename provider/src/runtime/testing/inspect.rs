//! Opens a running provider's parts to `dev`, tests and simulations, which check them and simulate their failure.

use std::sync::Arc;
use std::time::Duration;

use arena::host::Host;
use base::Account;
use tables::{Backend, Db, OpenError, Record, Table};

use crate::gateway::link_ref::LinkRef;
use crate::runtime::building::invariants::{Invariant, Records};
use crate::runtime::building::parts::Parts;
use crate::runtime::serving::handle::Running;
use crate::shared::error::Result;

#[doc(hidden)]
impl Running {
    pub fn parts(&self) -> &Arc<Parts> {
        &self.parts
    }

    /// Runs the timers, schedules and delayed removals that are due.
    pub async fn run_due(&self) -> Result<()> {
        let Some(db) = self.parts.db() else { return Ok(()) };

        let parts = self.parts.clone();
        let cx = self.cx();
        let firing = self.parts.common.pool().spawn(async move { parts.timers.fire_due(&cx).await });
        firing.await.map_err(|error| error.to_string())??;
        db.remove_due().await?;
        Ok(())
    }
}

#[doc(hidden)]
impl Parts {
    pub fn db(&self) -> Option<&Db> {
        self.common.db.get()
    }

    pub fn table<V: Record>(&self, db: &Db) -> Result<Table<V::Key, V>, OpenError> {
        self.common.table(db)
    }

    /// Returns whether the game has data tables or live settings.
    pub fn has_data(&self) -> bool {
        self.data_functions.get().is_some()
    }

    pub fn match_hosts(&self) -> &[Host] {
        self.matches.hosts()
    }

    pub fn match_host(&self, module: i32) -> Option<&Host> {
        self.matches.host(module)
    }

    pub async fn host_of_match(&self, id: u64) -> Result<&Host, arena::Error> {
        self.matches.host_of(id).await
    }

    pub fn link_of(&self, account: &Account) -> Option<LinkRef> {
        self.gateways.online.account(account)
    }

    pub fn links(&self) -> Vec<LinkRef> {
        self.gateways.online.links()
    }

    /// Returns why this provider takes no players.
    pub fn obstacle(&self) -> Option<String> {
        self.gateways.obstacle.borrow().clone()
    }

    pub fn is_timed_view(&self, view: &str) -> bool {
        self.common.timed_views.lock().contains(view)
    }

    /// Returns the invariants that modules have added.
    pub fn invariants(&self) -> Vec<Invariant> {
        self.invariants.lock().clone()
    }

    /// Returns the records as an invariant sees them.
    pub fn records_for_checks(&self, storage: Arc<dyn Backend>) -> Option<Records> {
        Some(Records { common: self.common.clone(), db: self.db()?.clone(), storage })
    }

    /// Closes the connections to gateways of a provider whose tasks have ended. The send buffers own the sockets.
    pub fn abandon_gateways(&self) {
        for conn in self.gateways.conns.all() {
            conn.link.outbox.abandon();
        }
    }

    /// Gives the records back to the global cache. Returns `false` after a timeout.
    pub async fn release_records(&self, timeout: Duration) -> bool {
        let Some(records) = self.records.get() else { return true };
        tokio::time::timeout(timeout, records.log_out()).await.is_ok()
    }

    /// Ends the threads of the records. Returns `false` after a timeout.
    pub async fn close_records(&self, timeout: Duration) -> bool {
        let Some(records) = self.records.get() else { return true };
        tokio::time::timeout(timeout, records.end()).await.is_ok()
    }
}
