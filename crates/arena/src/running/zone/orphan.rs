//! A zone that no host can run. Only its state has the payloads of its seated players, so they wait for a host or for
//! an operator's closure. All other players move on. It stays listed until a host of its build has taken a snapshot.

use std::time::Duration;

use tables::Tx;

use super::driver::Progress;
use super::exchange::Owner;
use super::{SLEEP_TIMEOUT, close, give_up, prepare_next_load};
use crate::abort::Abort;
use crate::allocation::zone_records::ZoneRecord;
use crate::error::Error;
use crate::shared::Shared;
use crate::shared::inbox::Inbox;
use crate::storage::journal::Journal;
use crate::storage::records::Head;
use crate::storage::zone::NEVER;

/// How long an orphan is left to the hosts that can run it.
pub(crate) const WAIT: Duration = Duration::from_secs(10);

/// Returns whether [`settle`] would do anything. It reads the storage, since a dead host may hold the record.
pub(crate) async fn has_work(shared: &Shared, head: &Head) -> bool {
    let (Ok(zones), Some(zone)) = (shared.zones(), &head.zone) else { return true };
    let Ok(found) = zones.stored_zone(&zone.name).await else { return false };

    found.is_none_or(|record| {
        let has_arrivals = record.visits.keys().any(|visit| *visit > zone.received);
        has_arrivals || record.delivered < head.events || next_step(&record, head) != Step::Wait
    })
}

/// Completes the crossings from and to an orphan, and then takes its [`Step`].
pub(in crate::running) async fn settle(shared: &Shared, inbox: &Inbox, mut journal: Journal, abort: &Abort) {
    let owner = Owner::new(shared, &journal);
    let progress = Progress::of(&journal.head);
    let return_arrivals = |tx: &mut Tx| match owner.update(tx, |_| ())? {
        Some(()) => shared.zones()?.evacuate(tx, &owner.name, progress.received, progress.received + 1),
        None => Ok(false),
    };

    let settling = async {
        owner.deliver(progress).await?;
        while shared.db().run(return_arrivals).await? {}
        let record = shared.db().run(|tx| owner.record(tx)).await?;
        Ok::<_, Error>(record.map_or(Step::Unload, |record| next_step(&record, &journal.head)))
    };
    let settled = tokio::time::timeout(SLEEP_TIMEOUT, Box::pin(settling)).await;
    match settled {
        Ok(Ok(Step::Unload)) => return give_up(shared, inbox, journal, abort).await,
        Ok(Ok(Step::ReturnPlayers)) => {
            journal.head.zone_mut().start_closing(&abort.to_string());
            if Box::pin(close(shared, inbox, &mut journal)).await.is_none() {
                return;
            }
            prepare_next_load(shared, &mut journal.head);
        }
        _ => {}
    }

    journal.head.released = true;
    // After a failure, another host has the zone.
    let _ = journal.commit().await;
}

#[derive(PartialEq)]
enum Step {
    Wait,
    /// It is closed, and then waits again.
    ReturnPlayers,
    /// It is closed, and sleeps.
    Unload,
}

fn next_step(record: &ZoneRecord, head: &Head) -> Step {
    let is_closed = record.closed_until_ms == NEVER;
    if record.is_resetting || !head.is_zone_bound_to_build() && (is_closed || record.visits.is_empty()) {
        Step::Unload
    } else if is_closed && (record.is_awake || !record.visits.is_empty()) {
        Step::ReturnPlayers
    } else {
        Step::Wait
    }
}
