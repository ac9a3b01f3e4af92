//! The life of a loaded zone around its ticks: it goes to sleep, restarts after a failure, or closes.

mod driver;
mod exchange;
pub(crate) mod orphan;
pub(super) mod restoring;
mod seating;

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tables::Tx;
use wire::arena::Refusal;

use super::Exit;
use super::runner::{Runner, Stop};
use crate::abort::{Abort, AbortCause};
use crate::environment::Condition;
use crate::error::Error;
use crate::shared::Shared;
use crate::shared::inbox::Inbox;
use crate::storage::journal::Journal;
use crate::storage::records::Head;
use crate::storage::zone::{NEVER, Phase, ZoneHead};
use driver::{Progress, Suspect, ZoneDriver};
use exchange::Owner;

/// Failures that close a zone, if each follows the last within [`FAILURE_WINDOW_MS`].
const FAILURES_MAX: u32 = 5;
/// Also the time for which it then stays closed.
const FAILURE_WINDOW_MS: u64 = 60_000;
/// The sleep between two attempts at a snapshot grows to about an hour, since each replays the log.
const DOUBLINGS_MAX: u32 = 6;
/// Joins and handovers wait this long at most for the transactions of a zone that goes to sleep.
const SLEEP_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs a zone until it leaves this host, or must restart after a failure.
pub(super) async fn run(shared: &Shared, inbox: &Inbox, mut runner: Box<Runner>) -> Exit {
    let mut driver = ZoneDriver::new(&runner);
    match until_stop(shared, inbox, &mut runner, &mut driver).await {
        Stop::Aborted(abort) => {
            inbox.close(Refusal::Recovering);
            let failed = super::into_journal(runner);
            if Box::pin(fail(shared, inbox, failed, driver.suspect, &abort)).await {
                Exit::Restart
            } else {
                Exit::Done
            }
        }
        stop => super::leave(shared, &runner, stop),
    }
}

/// Ends a zone that this host has failed to open. An orphan has no host that could run it.
pub(super) async fn abort(shared: &Shared, inbox: &Inbox, journal: Journal, abort: &Abort, is_orphan: bool) {
    match is_orphan {
        true => Box::pin(orphan::settle(shared, inbox, journal, abort)).await,
        false => give_up(shared, inbox, journal, abort).await,
    }
}

async fn until_stop(shared: &Shared, inbox: &Inbox, runner: &mut Runner, driver: &mut ZoneDriver) -> Stop {
    let owner = Owner::new(shared, &runner.journal);
    loop {
        let committed = driver.progress.subscribe();
        let stop = tokio::select! {
            biased;
            never = Box::pin(owner.receive(inbox)) => match never {},
            Err(stop) = Box::pin(driver.run(runner)) => stop,
            never = Box::pin(owner.follow(committed)) => match never {},
        };
        if !matches!(stop, Stop::Idle) {
            return stop;
        }

        // The record may now show the zone as asleep, so no mail may be applied until it is read again.
        inbox.zone.send_replace(Default::default());
        if let Err(stop) = Box::pin(driver.save(runner)).await {
            return stop;
        }
        if runner.journal.head.zone_mut().phase().is_closing_or_closed() {
            if let Some(opens_ms) = Box::pin(close(shared, inbox, &mut runner.journal)).await {
                Box::pin(unload(shared, &mut runner.journal, opens_ms, None)).await;
            }
            return Stop::Unloaded;
        }

        let sleeping = Box::pin(fall_asleep(&owner, Progress::of(&runner.journal.head)));
        if let Ok(Ok(true)) = tokio::time::timeout(SLEEP_TIMEOUT, sleeping).await {
            Box::pin(unload(shared, &mut runner.journal, 0, None)).await;
            return Stop::Unloaded;
        }
        driver.stay_awake();
    }
}

/// Marks the zone as asleep, unless it has new mail. Later mail then lists it as due.
async fn fall_asleep(owner: &Owner<'_>, progress: Progress) -> Result<bool, Error> {
    owner.deliver(progress).await?;
    let mark = |tx: &mut Tx| {
        owner.update(tx, |zone| {
            zone.mailbox.retain(|mail| mail.number > progress.received);
            zone.is_awake = !zone.mailbox.is_empty() || zone.delivered < progress.events;
            !zone.is_awake
        })
    };
    Ok(owner.shared.db().run(mark).await?.unwrap_or(true))
}

/// Unloads a zone whose events are delivered, and leaves only the data that its next load needs. No deadline wakes it
/// before `opens_ms`.
async fn unload(shared: &Shared, journal: &mut Journal, opens_ms: u64, failure: Option<AbortCause>) {
    while journal.remove_events(u64::MAX) || journal.has_many_obsolete() {
        if journal.commit().await.is_err() {
            return;
        }
    }

    prepare_next_load(shared, &mut journal.head);

    // It must not sleep past the last host of its build. If no host can repeat the snapshot, it becomes an orphan.
    let needs_snapshot = journal.head.is_zone_bound_to_build() && failure != Some(AbortCause::Damaged);
    let zone = journal.head.zone_mut();
    let delay_ms = FAILURE_WINDOW_MS << zone.snapshot_retries;
    zone.snapshot_retries = if needs_snapshot { (zone.snapshot_retries + 1).min(DOUBLINGS_MAX) } else { 0 };

    let retry_ms = if needs_snapshot { shared.now_ms() + delay_ms } else { NEVER };
    let deadline_ms = zone.deadline_ms.filter(|_| failure != Some(AbortCause::Damaged));
    journal.unload(deadline_ms.unwrap_or(NEVER).max(opens_ms).min(retry_ms)).await;
}

fn prepare_next_load(shared: &Shared, head: &mut Head) {
    head.crashes = 0;
    let has_ticked = head.tick > 0;
    let zone = head.zone_mut();
    if has_ticked && zone.slept_at_ms == 0 {
        zone.slept_at_ms = shared.now_ms();
    }
    match zone.phase() {
        Phase::Closing => zone.set_phase(Phase::Reopening),
        Phase::Closed => zone.set_phase(Phase::Running),
        _ => {}
    }
    zone.failures = 0;
    zone.next_evicted = None;
}

/// Stores in the head how the next epoch continues after a failure. Returns false if the zone has left this host.
async fn fail(
    shared: &Shared,
    inbox: &Inbox,
    failed: Journal,
    suspect: Option<Suspect>,
    abort: &Abort,
) -> bool {
    let id = failed.id;

    // The failed tick may have changed the head in memory.
    let stored = shared.persist(id, "read the head of a zone", || shared.store.head(id)).await;
    let Some(mut journal) = stored.and_then(|stored| failed.rewind(stored)) else { return false };
    journal.head.crashes = 0;
    let zone = journal.head.zone_mut();
    match (suspect, zone.phase()) {
        (Some(Suspect::Seat(seat)), _) => zone.next_evicted = Some(seat + 1),
        (suspect, Phase::Running | Phase::Restarting) => {
            record_failure(zone, suspect, abort, shared.now_ms())
        }
        (_, Phase::Closing | Phase::Closed) if zone.next_evicted.is_none() => zone.next_evicted = Some(0),
        _ => {
            give_up(shared, inbox, journal, abort).await;
            return false;
        }
    }

    shared.stats.zone_restarts().increment(1);
    tracing::error!(
        zone = zone.name, cause = %abort.cause, details = abort.details,
        "failed to run a tick of a zone; restarting it from its last committed tick"
    );
    journal.commit().await.is_ok()
}

fn record_failure(zone: &mut ZoneHead, suspect: Option<Suspect>, abort: &Abort, now_ms: u64) {
    zone.set_phase(Phase::Restarting);
    if now_ms.saturating_sub(std::mem::replace(&mut zone.failed_at_ms, now_ms)) > FAILURE_WINDOW_MS {
        zone.failures = 0;
    }

    match suspect {
        // It also explains the failure that made it a suspect.
        Some(Suspect::Mail(number)) => {
            zone.failed_mail = number;
            zone.failures = zone.failures.saturating_sub(1);
        }
        Some(Suspect::Data(data)) => zone.data_refused = data.hash,
        Some(Suspect::AnyMail(last)) => {
            zone.suspect_mail = last;
            zone.failures += 1;
        }
        Some(Suspect::Seat(_)) | None => zone.failures += 1,
    }

    if zone.failures >= FAILURES_MAX {
        zone.start_closing(&abort.to_string());
    }
}

/// Closes a zone whose rules cannot run. If they run again, their first tick removes the players that they still have.
async fn give_up(shared: &Shared, inbox: &Inbox, mut journal: Journal, abort: &Abort) {
    journal.head.zone_mut().start_closing(&abort.to_string());
    if let Some(opens_ms) = Box::pin(close(shared, inbox, &mut journal)).await {
        unload(shared, &mut journal, opens_ms, Some(abort.cause)).await;
    }
}

/// Sends the remaining players back. Returns the end of the closure, or `None` if the zone has left this host. After a
/// crash, a successor repeats all steps.
async fn close(shared: &Shared, inbox: &Inbox, journal: &mut Journal) -> Option<u64> {
    journal.commit().await.ok()?;
    inbox.close(Refusal::Recovering);
    let owner = Owner::new(shared, journal);
    let progress = Progress::of(&journal.head);

    let failure = journal.head.zone_mut().failure.clone();
    if !failure.is_empty() {
        shared.stats.zone_failures().increment(1);
        tracing::error!(
            zone = owner.name,
            failure,
            "failed to continue a zone; closing it for a minute, and returning its players after its events; correct the cause"
        );
    }

    let opens_ms = AtomicU64::new(NEVER);
    let step = |tx: &mut Tx| {
        let delivered = owner.update(tx, |zone| {
            if !failure.is_empty() && zone.closed_until_ms != NEVER {
                zone.closed_until_ms = shared.now_ms() + FAILURE_WINDOW_MS;
                zone.closed_reason = "it has failed".to_owned();
            }
            opens_ms.store(zone.closed_until_ms, Ordering::Relaxed);
            zone.mailbox.retain(|mail| mail.number > progress.received);
            zone.is_awake = !zone.visits.is_empty() || zone.delivered < progress.events;
            zone.delivered
        })?;
        match delivered {
            None => Ok(false),
            // A departure among the events has a newer payload.
            Some(delivered) if delivered < progress.events => Ok(true),
            Some(_) => shared.zones()?.evacuate(tx, &owner.name, progress.received, 0),
        }
    };
    let mut returning = Box::pin(async {
        while shared.transact(owner.id, "return the players of a closed zone", step).await {
            shared.persist(owner.id, "deliver an event of a zone", || owner.deliver(progress)).await;
        }
    });

    // A hook may fail until a corrected build has the zone.
    while tokio::time::timeout(SLEEP_TIMEOUT, &mut returning).await.is_err() {
        if matches!(shared.condition(), Condition::Draining | Condition::Leaving) || shared.must_pass_on() {
            journal.head.released = true;
            let _ = journal.commit().await;
            return None;
        }
    }
    Some(opens_ms.load(Ordering::Relaxed))
}
