//! The periodic work of a host: starting its allocations, matchmaking, and removing expired data.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tables::Tx;
use tokio::task::JoinSet;
use tokio::time::Instant;
use wire::arena::Refusal;

use super::Shared;
use super::absence::Absences;
use crate::allocation::request::AllocationState;
use crate::config::{duration, millis};
use crate::error::Error;
use crate::matchmaking::QueueRules;
use crate::matchmaking::grouping::{Waiting, group};
use crate::running::{self, Beginning};
use crate::storage::records::Spec;

/// The record is cached until another provider changes it, so this poll costs no I/O.
const RESERVATIONS_INTERVAL: Duration = Duration::from_millis(25);
const MATCHMAKING_INTERVAL: Duration = Duration::from_millis(250);
/// Parties that one round of matchmaking considers.
const PARTIES_MAX: usize = 10_000;
/// Concurrent transactions of a round. They share their flushes.
const ALLOCATIONS_MAX: usize = 16;
const HOSTS_MAX: usize = 10_000;

/// Starts the matches that are allocated to this host, and passes cancellations on to the running ones.
pub(super) async fn follow_reservations(shared: Arc<Shared>) {
    let key = (shared.game.module, shared.node.to_string());
    loop {
        tokio::time::sleep(RESERVATIONS_INTERVAL).await;
        // The provider reports unavailable records.
        let Ok(Some(reserved)) =
            shared.db().run(|tx| shared.allocator.tables.reservations.get(tx, &key)).await
        else {
            continue;
        };
        for reservation in &reserved.matches {
            match AllocationState::of(reservation.state) {
                AllocationState::Allocated => running::spawn(&shared, reservation.match_id, Beginning::Start),
                AllocationState::Draining => {
                    let inbox = shared.inbox(reservation.match_id);
                    inbox.iter().for_each(|inbox| inbox.is_cancelled.store(true, Ordering::Relaxed));
                }
                _ => {}
            }
        }
    }
}

impl Shared {
    /// Returns whether this host does the cluster's periodic work for its build. Two that do only waste effort.
    fn is_leader(&self) -> bool {
        let membership = self.membership.lock();
        let peers =
            membership.responsive(Instant::now()).filter(|it| it.has_build(self.game.build, self.content));
        let leader = peers.min_by_key(|host| (!host.available, host.slow, &host.node));
        leader.is_some_and(|host| host.node == self.node.as_str())
    }
}

pub(super) async fn clean_up(shared: Arc<Shared>) {
    loop {
        tokio::time::sleep(duration(shared.config.lease).min(Duration::from_secs(2)) / 2).await;
        let cleaning = async {
            fail_lost_starts(&shared).await?;
            while shared.store.remove_expired(shared.now_ms()).await? {}
            Ok::<_, Error>(())
        };
        if shared.is_leader()
            && let Err(error) = Box::pin(cleaning).await
        {
            tracing::debug!(%error, "failed to clean up after matches; retrying");
        }
    }
}

/// Releases the reservations of matches whose host died before Ready.
async fn fail_lost_starts(shared: &Shared) -> Result<(), Error> {
    let allocator = &shared.allocator;
    let reserved = allocator.tables.reservations.scan_prefix(&(allocator.module,), None, HOSTS_MAX).await?;
    shared.scan_hosts().await?;
    let alive = shared.membership.lock().alive_ids();
    for ((_, node), reserved) in
        reserved.iter().filter(|((_, node), _)| alive.iter().all(|host| host.0 != *node))
    {
        for reservation in reserved.matches.iter().filter(|it| it.state == AllocationState::Allocated as u32)
        {
            let id = reservation.match_id;
            let fail = |tx: &mut Tx| match allocator.get(tx, id)?.filter(|record| record.host == *node) {
                Some(record) => {
                    let cause = "its host was lost during the start";
                    allocator.fail(tx, (id, record.generation), cause, &shared.placeable_hosts())
                }
                None => Ok(()),
            };
            shared.db().run(fail).await?;
        }
    }
    Ok(())
}

pub(super) async fn match_parties(shared: Arc<Shared>) {
    let Some(hooks) = shared.hooks().ok().filter(|hooks| !hooks.queues.is_empty()) else { return };
    let mut absences = Absences::default();
    loop {
        tokio::time::sleep(MATCHMAKING_INTERVAL).await;
        if shared.is_leader()
            && let Err(error) = Box::pin(match_once(&shared, &hooks.queues, &mut absences)).await
        {
            tracing::debug!(%error, "failed to match waiting parties; retrying");
        }
    }
}

async fn match_once(
    shared: &Arc<Shared>,
    queues: &[QueueRules],
    absences: &mut Absences,
) -> Result<(), Error> {
    let allocator = &shared.allocator;
    let parties = allocator.tables.parties.scan_prefix(&(allocator.module,), None, PARTIES_MAX).await?;
    let by_id: Vec<_> = parties.iter().map(|((_, id), party)| (*id, &**party)).collect();
    absences.update(shared, &by_id).await?;
    let (now, mut pools) = (shared.now_ms(), BTreeMap::<_, Vec<Waiting>>::new());
    for ((_, id), party) in &parties {
        let waited_ms = now.saturating_sub(party.since_ms);
        let queue = queues.iter().position(|queue| queue.name == party.queue);
        // An unknown queue may belong to a newer release.
        if waited_ms > millis(queue.map_or(Duration::from_secs(3_600), |at| queues[at].wait_max)) {
            shared.db().run(|tx| allocator.remove_party(tx, *id)).await?;
        } else if let Some(queue) = queue.filter(|_| !absences.contains(*id)) {
            let waiting =
                Waiting { id: *id, size: party.accounts.len() as u32, rating: party.rating, waited_ms };
            pools.entry((queue, &party.region)).or_default().push(waiting);
        }
    }
    for ((queue, region), waiting) in pools {
        let spec = Spec { region: region.clone(), ..queues[queue].spec.clone() };
        allocate_groups(shared, &spec, &group(&queues[queue], waiting)).await?;
    }
    Ok(())
}

/// Stops when there is no capacity. A group with a cancelled party is skipped, and its other parties stay queued.
async fn allocate_groups(shared: &Arc<Shared>, spec: &Spec, groups: &[Vec<u64>]) -> Result<(), Error> {
    for groups in groups.chunks(ALLOCATIONS_MAX) {
        let mut tasks = JoinSet::new();
        for parties in groups {
            let (shared, spec, parties) = (shared.clone(), spec.clone(), parties.clone());
            tasks.spawn(async move {
                let hosts = shared.placeable_hosts();
                let allocate = |tx: &mut Tx| {
                    shared.allocator.allocate_group(tx, (&spec, &parties), (&shared.config, &hosts))
                };
                shared.db().run(allocate).await
            });
        }
        for error in tasks.join_all().await.into_iter().filter_map(Result::err) {
            match error.refusal() {
                Some(Refusal::NoMatch) => {}
                Some(Refusal::NoCapacity) => return Ok(()),
                _ => return Err(error),
            }
        }
    }
    Ok(())
}
