//! Live handover: the owner freezes the match, the successor proves that it can restore it, the owner releases it, and
//! the successor claims it. After a crash at any step, the head is either owned by a dead host or released, and the
//! next scan finds it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use prost::Message;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::Instant;
use wire::arena::Refusal;

use super::takeover::{fits, has_space, preference};
use super::{Condition, Host, Shared};
use crate::environment::PeerAction;
use crate::error::Error;
use crate::running::{self, Beginning, opening};
use crate::shared::inbox::{FailedTrial, Handover, Inbox, received};
use crate::storage::StoredHead;
use crate::storage::records::{Head, HostRecord};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Delay before a drain tries again to hand over the matches that have stayed.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Concurrent handovers of a drain. More would lengthen each one's pause.
const CONCURRENT_MAX: usize = 32;
/// Hosts that one handover tries.
const CANDIDATES_MAX: usize = 3;
/// How long a match is not offered again to a host that has failed its trial, because each trial pauses the match.
const TRIAL_BACKOFF: Duration = Duration::from_secs(30);

/// Hands the matches over while the provider is leaving, or cannot serve beside a healthy host.
pub(super) async fn drain(shared: Arc<Shared>) {
    loop {
        shared.until_hosting().await;
        tokio::time::sleep(POLL_INTERVAL).await;
        let condition = shared.condition();
        // A zone would never finish.
        let is_leaving =
            condition == Condition::Leaving || condition == Condition::Draining && shared.game.is_zone();
        if (is_leaving || shared.must_pass_on()) && !shared.hand_over_all(CONCURRENT_MAX, false).await {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

impl Host {
    /// Hands every match over, or releases it for the next host that starts. Returns when none is left.
    pub async fn suspend(&self) {
        self.0.suspended.store(true, Ordering::Relaxed);
        while !self.0.matches.lock().is_empty() {
            if !self.0.hand_over_all(usize::MAX, true).await {
                tokio::time::sleep(POLL_INTERVAL / 5).await;
            }
        }
    }
}

impl Shared {
    /// Returns whether all matches have left. `or_release` also releases those without a successor.
    pub(super) async fn hand_over_all(self: &Arc<Self>, concurrent_max: usize, or_release: bool) -> bool {
        let mut tasks = JoinSet::new();
        for (id, inbox) in self.inboxes().into_iter().filter(|(_, inbox)| inbox.opened().is_ok()) {
            if tasks.len() >= concurrent_max {
                tasks.join_next().await;
            }
            let shared = self.clone();
            let task = async move {
                let moved = shared.hand_over(id, &inbox, "").await;
                if let Err(error) =
                    if moved.is_err() && or_release { inbox.hand_over(String::new()).await } else { moved }
                {
                    tracing::debug!(match_id = id, %error, "failed to hand a match over; it continues here");
                }
            };
            tasks.spawn_on(task, &self.runtime);
        }
        while tasks.join_next().await.is_some() {}
        self.matches.lock().is_empty()
    }

    /// Moves a match to `wanted`, or to any host if that is empty. Returns its new epoch.
    pub(super) async fn hand_over(&self, id: u64, inbox: &Inbox, wanted: &str) -> Result<u64, Error> {
        inbox.opened()?;
        if wanted == self.node.as_str() {
            return Err(Error::Unavailable(format!("{wanted} already owns it")));
        }
        let is_other = |HostRecord { node, .. }: &&HostRecord| {
            node != self.node.as_str() && (wanted.is_empty() || node == wanted)
        };
        let mut hosts: Vec<_> =
            self.membership.lock().responsive(Instant::now()).filter(is_other).cloned().collect();
        // Two hosts without records would pass the match back and forth.
        if wanted.is_empty() && self.condition() == Condition::WithoutRecords {
            hosts.retain(HostRecord::can_substitute);
        }
        if !hosts.is_empty() {
            let head = self.store.head(id).await?.ok_or(Refusal::Ended)?.head;
            hosts.retain(|host| has_space(host) && fits(host, &head, true));
            hosts.sort_by_cached_key(|host| preference(id, &head, host));
        }
        let why = format!(
            "no other host fits match {id}; it needs free capacity, the match's region, and build {:?} as its own or in \
             Match::CONTINUES",
            self.game.build
        );
        let mut refusal = Error::Refused(Refusal::NoCapacity, why);
        {
            let mut failed = inbox.failed_trials.lock();
            failed.retain(|_, trial| trial.at.elapsed() < TRIAL_BACKOFF);
            refusal = hosts
                .iter()
                .find_map(|host| failed.get(&host.id()))
                .map_or(refusal, |trial| trial.error.clone());
            hosts.retain(|host| !wanted.is_empty() || !failed.contains_key(&host.id()));
        }
        let mut has_unreachable = false;
        for host in hosts.into_iter().take(CANDIDATES_MAX) {
            if let Err(error) = self.call(&host.node, id, PeerAction::Prepare).await {
                has_unreachable |= error.refusal().is_none();
                refusal = error;
                continue;
            }
            match inbox.hand_over(host.node.clone()).await {
                Err(error @ Error::Unavailable(_)) if !inbox.is_closed() => {
                    tracing::warn!(match_id = id, successor = host.node, %error, "failed to hand a match over; it continues here");
                    refusal = error.clone();
                    inbox.failed_trials.lock().insert(host.id(), FailedTrial { at: Instant::now(), error });
                }
                outcome => return outcome,
            }
        }
        // The mesh is cut too. The others find the match in the storage, and claim it only if they can restore it.
        let must_leave = self.condition() == Condition::Unreachable || self.must_pass_on();
        if has_unreachable && wanted.is_empty() && must_leave {
            return inbox.hand_over(String::new()).await;
        }
        Err(refusal)
    }

    /// Restores another host's match and discards the result. It writes nothing.
    pub(super) async fn restore_on_trial(self: &Arc<Self>, id: u64, head: &[u8]) -> Result<(), Error> {
        let head = Head::decode(head).map_err(|error| Error::invalid(error.to_string()))?;
        let (reply, restored) = oneshot::channel();
        let shared = self.clone();
        // The game's code must not run on the mesh's thread.
        self.spawn(async move {
            let outcome = opening::restore(&shared, id, &head).await.map(drop).map_err(|error| {
                shared.stats.failed_restores.increment(1);
                let remedy = match head.build == shared.game.build {
                    true => "if the game's state has changed, change `BUILD`",
                    false => "correct `Match::migrate`",
                };
                Error::Unavailable(format!("{} cannot restore the match: {error}; {remedy}", shared.node))
            });
            // The owner may have stopped waiting.
            drop(reply.send(outcome));
        });
        received(restored).await
    }

    /// Checks that this host can take one more match.
    pub(super) fn prepare(&self) -> Result<(), Error> {
        match has_space(&self.record()) {
            true => Ok(()),
            false => Err(Error::Refused(Refusal::NoCapacity, format!("{} is full or draining", self.node))),
        }
    }

    /// Passes a released match to its successor, or resumes it here if that fails.
    pub async fn complete_handover(self: &Arc<Self>, id: u64, Handover { successor, reply }: Handover) {
        if successor.is_empty() {
            return drop(reply.send(Ok(0)));
        }
        let adopted = self.call(&successor, id, PeerAction::Adopt).await;
        let adopted = adopted.map(|epoch| u64::decode(&epoch[..]).unwrap_or_default());
        if let Err(error) = &adopted {
            tracing::warn!(match_id = id, successor, %error, "failed to hand a match over; another host or this one resumes it");
            if !self.is_suspended() {
                // If this fails, the successor has the match after all, or the next scan finds it.
                drop(self.adopt(id, 0).await);
            }
        }
        // The operator may have stopped waiting.
        drop(reply.send(adopted));
    }

    /// Resumes a match that is released or is this host's, after `crashes` more crashes. Returns its new epoch.
    pub async fn adopt(self: &Arc<Self>, id: u64, crashes: u32) -> Result<u64, Error> {
        let is_free = |StoredHead { head, is_unloaded, .. }: &StoredHead| {
            *is_unloaded
                || head.released
                || head.node == self.node.as_str() && head.incarnation == self.incarnation
        };
        let mut old = self.store.find_head(id).await?.filter(is_free).ok_or(Refusal::Recovering)?;
        old.head.crashes += crashes;
        let (opened, epoch) = oneshot::channel();
        running::spawn(
            self,
            id,
            Beginning::TakeOver { old: Box::new(old), verdict: None, opened: Some(opened) },
        );
        match (received(epoch).await, self.inbox(id)) {
            // A scan has claimed it first.
            (Err(_), Some(inbox)) => {
                while inbox.opened().is_err() && !inbox.is_closed() {
                    tokio::time::sleep(POLL_INTERVAL / 5).await;
                }
                Ok(inbox.opened()?.epoch)
            }
            (epoch, _) => epoch,
        }
    }
}
