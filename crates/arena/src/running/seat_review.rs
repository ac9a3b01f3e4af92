//! Follows a loaded match's allocation for the players that its log does not show as gone: banned ones, and those that
//! got a seat after the start and never came.

use std::collections::BTreeMap;
use std::time::Duration;

use tables::Tx;
use tokio::time::{Instant, sleep, timeout_at};

use crate::allocation::records::AllocationRecord;
use crate::error::Error;
use crate::shared::Shared;
use crate::shared::inbox::{Command, Dismissal, Inbox};

/// The shortest time between two reads of the allocation, and the delay after a failure.
const READ_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The wait for a player who has used a lobby's code, in a match that otherwise keeps the seats of absent players.
const ARRIVAL_MAX: Duration = Duration::from_secs(60);

/// When each dismissal is due; `None` once it is done.
type Plan = BTreeMap<Dismissal, Option<Instant>>;

pub(super) async fn run(shared: &Shared, inbox: &Inbox, id: u64, absence_max: Duration) {
    let mut plan = Plan::new();
    loop {
        sleep(READ_INTERVAL).await;
        // The provider reports unavailable records.
        let Ok((Ok(Some(record)), watch)) = shared.db().watch(|tx| shared.allocator.get(tx, id)).await else {
            sleep(RETRY_DELAY).await;
            continue;
        };

        let has_default = absence_max.is_zero() && record.late_joins.is_some();
        let absence_max = if has_default { ARRIVAL_MAX } else { absence_max };
        plan = update(&plan, &record, absence_max, shared.now_ms());
        for (dismissal, due) in plan.iter_mut().filter(|(_, due)| due.is_some_and(|at| at <= Instant::now()))
        {
            let grace = shared.grace(absence_max, Duration::ZERO);
            if !dismissal.is_banned && !grace.is_zero() {
                *due = Some(Instant::now() + grace);
            } else {
                let outcome = Box::pin(dismiss(shared, inbox, id, dismissal)).await;
                *due = outcome.err().map(|_| Instant::now() + RETRY_DELAY);
            }
        }

        match plan.values().flatten().min() {
            Some(due) => drop(timeout_at(*due, watch.invalidated()).await),
            None => _ = watch.invalidated().await,
        }
    }
}

fn update(plan: &Plan, record: &AllocationRecord, absence_max: Duration, now_ms: u64) -> Plan {
    let mut updated = Plan::new();
    for seat in record.seats().iter().filter(|seat| !seat.account.is_empty()) {
        let is_banned = record.expelled.contains(&seat.account);
        if !is_banned && (seat.first_ticket == 0 || absence_max.is_zero()) {
            continue;
        }

        let dismissal =
            Dismissal { account: seat.account.clone(), first_ticket: seat.first_ticket, is_banned };
        let waited_ms = if seat.seated_ms == 0 { 0 } else { now_ms.saturating_sub(seat.seated_ms) };
        let left = absence_max.saturating_sub(Duration::from_millis(waited_ms));
        let wait = if is_banned { Duration::ZERO } else { left };
        let due = plan.get(&dismissal).copied().unwrap_or(Instant::now().checked_add(wait));
        updated.insert(dismissal, due);
    }
    updated
}

async fn dismiss(shared: &Shared, inbox: &Inbox, id: u64, dismissal: &Dismissal) -> Result<(), Error> {
    let has_joined = inbox.command(|reply| Command::Dismiss(dismissal.clone(), reply)).await?;
    if has_joined {
        return Ok(());
    }

    let Dismissal { account, first_ticket, .. } = dismissal;
    let free = |tx: &mut Tx| shared.allocator.free_unused_seat(tx, id, account, *first_ticket);
    shared.db().run(free).await.inspect_err(|error| {
        tracing::debug!(%error, "failed to free the seat of a player who has not come; retrying");
    })
}
