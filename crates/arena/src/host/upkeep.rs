//! The periodic work of a host: starting its allocations and removing expired data.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tables::Tx;
use tokio::time::Instant;

use super::Shared;
use crate::allocation::request::AllocationState;
use crate::config::duration;
use crate::error::Error;
use crate::running::{self, Beginning};
use crate::storage::records::HostRecord;

/// The shortest time between two reads of the reservations, and the retry interval of a start or a cancellation.
const RESERVATIONS_INTERVAL: Duration = Duration::from_millis(25);
pub(super) const HOSTS_MAX: usize = 10_000;

/// Starts the matches that are allocated to this host, and passes cancellations on to the running ones.
pub(super) async fn follow_reservations(shared: Arc<Shared>) {
    let key = (shared.game.module, shared.node.to_string());
    loop {
        tokio::time::sleep(RESERVATIONS_INTERVAL).await;
        let read = |tx: &mut Tx| shared.allocator.tables.reservations.get(tx, &key);
        // The provider reports unavailable records.
        let Ok((Ok(reserved), watch)) = shared.db().watch(read).await else { continue };

        let mut is_idle = true;
        for reservation in reserved.iter().flat_map(|reserved| &reserved.matches) {
            match AllocationState::of(reservation.state) {
                AllocationState::Allocated => running::spawn(&shared, reservation.match_id, Beginning::Start),
                AllocationState::Draining => {
                    let inbox = shared.inbox(reservation.match_id);
                    inbox.iter().for_each(|inbox| inbox.is_cancelled.store(true, Ordering::Relaxed));
                }
                _ => continue,
            }
            is_idle = false;
        }

        // A start may fail, and a cancelled match may still be loading, so both are repeated.
        if is_idle {
            watch.invalidated().await;
        }
    }
}

impl Shared {
    /// Returns whether this host does the cluster's periodic work for its build. Two that do only waste effort.
    pub(super) fn is_leader(&self) -> bool {
        let membership = self.membership.lock();
        let peers =
            membership.responsive(Instant::now()).filter(|it| it.has_build(self.game.build, self.content));
        let leader = peers.min_by_key(|host| (!host.available, host.slow, &host.node));
        leader.is_some_and(|host| host.node == self.node.as_str())
    }
}

pub(super) async fn clean_up(shared: Arc<Shared>) {
    loop {
        shared.dormancy().next_poll(duration(shared.config.lease).min(Duration::from_secs(2)) / 2).await;
        let cleaning = async {
            fail_lost_starts(&shared).await?;
            while shared.store.remove_expired(shared.now_ms()).await? {}
            Ok::<_, Error>(())
        };
        if shared.is_leader()
            && let Err(error) = Box::pin(cleaning).await
        {
            shared.dormancy().wake();
            tracing::debug!(%error, "failed to clean up after matches; retrying");
        }
    }
}

/// Releases the reservations of matches whose host died or was replaced before Ready.
async fn fail_lost_starts(shared: &Shared) -> Result<(), Error> {
    let allocator = &shared.allocator;
    let reserved = allocator.tables.reservations.scan_prefix(&(allocator.module,), None, HOSTS_MAX).await?;
    shared.scan_hosts().await?;
    let can_start = |host: &&HostRecord| !(host.cut_off && host.slow);
    let able: Vec<_> = shared.membership.lock().alive().filter(can_start).map(|it| it.node.clone()).collect();

    for ((_, node), reserved) in reserved.iter().filter(|((_, node), _)| !able.contains(node)) {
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
            match shared.db().run(fail).await {
                // The game's refund hook has failed, which must not hold back the others.
                Err(Error::Unavailable(error)) => {
                    shared.dormancy().wake();
                    tracing::warn!(match_id = id, error, "failed to release a reservation; retrying")
                }
                outcome => outcome?,
            }
        }
    }
    Ok(())
}
