//! Detects a provider whose storage is a copy of the cluster's. A copy has the same storage ID, so only its content
//! distinguishes it.
//!
//! The provider writes a new *mark*. An admitted provider, the *witness*, then looks for that mark in its own
//! storage. Without a witness, the provider's storage must contain the last writes that were reported here. Those
//! are kept in memory only, so restarting the global cache permits a deliberate restore.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use base::{Generation, Mono, NodeId, Span};
use net::link::Link;
use tokio::task::JoinSet;
use wire::cache::{FIND_MARKS, message};

use super::hub::Hub;
use crate::lock_manager::Storage;

/// Maximum witnesses of one check. The first response decides.
const WITNESSES_MAX: usize = 3;
/// How long a provider has to look for marks.
const FIND_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a new leader waits for restored sessions to reconnect, so that they can be witnesses.
const RECONNECT_WAIT: Span = Span::secs(2);
/// Maximum providers whose last writes are remembered. The writes of further ones are not.
const REPORTERS_MAX: usize = 64;
/// Maximum marks in one report.
pub(super) const MARKS_MAX: usize = 2;

/// A logged-in provider and its storages.
#[derive(Clone)]
pub(super) struct Provider {
    pub link: Link,
    pub storages: Vec<Storage>,
}

/// A provider's storages and its last writes to them.
type Report = (Vec<Storage>, Vec<message::Mark>);

pub(super) struct StorageChecks {
    since: Mono,
    /// Held during a check, so that of two new providers the first is the witness of the second.
    running: tokio::sync::Mutex<()>,
    witnesses: RefCell<BTreeMap<Generation, Provider>>,
    marks: RefCell<BTreeMap<NodeId, Report>>,
    /// The only storages accepted until this time, after the grace period was skipped for them.
    only: RefCell<Option<(Vec<Storage>, Mono)>>,
}

impl StorageChecks {
    pub fn new(now: Mono) -> Self {
        let (witnesses, marks, only) = Default::default();
        Self { since: now, running: tokio::sync::Mutex::default(), witnesses, marks, only }
    }

    pub fn closed(&self, conn: Generation) {
        self.witnesses.borrow_mut().remove(&conn);
    }

    /// Makes an admitted provider a witness, and remembers its last writes if it reports any.
    pub fn report(&self, provider: &Provider, marks: Vec<message::Mark>) {
        self.witnesses.borrow_mut().insert(provider.link.generation, provider.clone());
        let (mut all, node) = (self.marks.borrow_mut(), &provider.link.peer.node);
        if !marks.is_empty() && (all.len() < REPORTERS_MAX || all.contains_key(node)) {
            all.insert(node.clone(), (provider.storages.clone(), marks));
        }
    }

    /// Rejects other storages until `until`, because earlier grants on their records may still be in use.
    pub fn admit_only(&self, storages: &[Storage], until: Mono) {
        self.only.replace(Some((storages.to_vec(), until)));
    }

    pub fn admits(&self, now: Mono, storages: &[Storage]) -> bool {
        self.only.borrow().as_ref().is_none_or(|(only, until)| now >= *until || only == storages)
    }

    /// Returns the first verdict of a witness, or `None` if no witness can reach its storage.
    async fn ask_witnesses(&self, provider: &Provider, mark: &message::Mark) -> Option<String> {
        let mut calls = JoinSet::new();
        let shares = |other: &&Provider| {
            other.storages == provider.storages && other.link.peer.node != provider.link.peer.node
        };
        for witness in self.witnesses.borrow().values().filter(shares).take(WITNESSES_MAX) {
            calls.spawn_local(find(witness.link.clone(), vec![mark.clone()], true));
        }
        while let Some(found) = calls.join_next().await {
            if let Ok(Some(verdict)) = found {
                return Some(verdict);
            }
        }
        None
    }

    /// Returns the provider's verdict on the remembered writes.
    async fn compare_with_reports(&self, provider: &Provider) -> Option<String> {
        let shares = |(storages, _): &&Report| *storages == provider.storages;
        let marks: Vec<_> =
            self.marks.borrow().values().filter(shares).flat_map(|(_, marks)| marks.clone()).collect();
        if marks.is_empty() { Some(String::new()) } else { find(provider.link.clone(), marks, false).await }
    }
}

async fn find(link: Link, marks: Vec<message::Mark>, witness: bool) -> Option<String> {
    let request = message::FindMarks { marks, witness };
    let verdict: message::StorageVerdict = link.call(FIND_MARKS, &request, FIND_TIMEOUT).await.ok()?;
    Some(verdict.diverged)
}

/// Checks a provider's storage. Returns `None` if the provider must repeat its request later.
pub(super) async fn check(
    hub: &Hub,
    provider: &Provider,
    request: message::CheckStorage,
) -> Option<message::StorageVerdict> {
    let (checks, mark) = (&hub.checks, request.mark.unwrap_or_default());
    let (node, conn) = (&provider.link.peer.node, provider.link.generation);
    checks.closed(conn);
    if request.empty {
        hub.skip_grace(&provider.storages);
        hub.flush();
    }
    let reconnecting = hub.now().since(checks.since) < RECONNECT_WAIT && hub.has_detached_session();
    if !request.reconnected && (hub.status().warming || reconnecting) {
        // Witnesses may be on their way.
        return None;
    }
    let _running = checks.running.lock().await;
    let diverged = match checks.ask_witnesses(provider, &mark).await {
        Some(verdict) => verdict,
        // All providers follow a failover, even to an asynchronous standby that lacks the last writes.
        None if request.reconnected => String::new(),
        None => checks.compare_with_reports(provider).await?,
    };
    if !diverged.is_empty() {
        tracing::error!(%node, cause = diverged, "rejected a provider whose storage is a diverged copy");
    } else if hub.session(conn).is_some() {
        // This mark is newer than all earlier reports.
        checks.marks.borrow_mut().retain(|_, (storages, _)| *storages != provider.storages);
        checks.report(provider, vec![mark]);
    }
    Some(message::StorageVerdict { diverged })
}
