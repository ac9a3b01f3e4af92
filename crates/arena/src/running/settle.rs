//! Delivers a match's events and its result to the game's transactions, and then closes the match.
//!
//! The allocation stores the number of the last delivered event, and each hook runs in the transaction that advances
//! it. A repeated delivery, by any owner, therefore changes nothing.

use std::sync::Arc;
use std::time::Duration;

use net::InOrder;
use tables::Tx;
use tokio::sync::watch;
use wire::arena::message::{MatchResult, Participant};

use crate::abort::AbortCause;
use crate::config::{duration, millis};
use crate::environment::{Connection, Push};
use crate::error::Error;
use crate::game::decode_turn;
use crate::hooks::Turn;
use crate::shared::Shared;
use crate::storage::journal::Journal;
use crate::storage::records::{Head, StoredEvent, StoredResult};
use crate::storage::{DATA, Part, last_number, unseal};

/// Events that share a transaction, and so a flush.
const EVENTS_PER_BATCH: u64 = 32;
/// How long the notification waits for the rewards, so that a player usually has them on seeing the result.
const REWARDS_WAIT: Duration = Duration::from_millis(500);

/// Consecutive events. A missing or damaged one is `None`.
pub(super) type Events = Arc<[Option<StoredEvent>]>;

/// Returns a result at the journal's tick, without a summary. `accounts` has one item per seat.
pub(crate) fn result_of<'a>(
    journal: &Journal,
    aborted: &str,
    public: bool,
    accounts: impl Iterator<Item = &'a String>,
) -> StoredResult {
    let Head { generation, epoch, tick, ref progress, .. } = journal.head;
    let participant = |(seat, account): (u32, &String)| {
        let [session, processed] = progress.as_chunks().0.get(seat as usize).copied().unwrap_or_default();
        Participant { seat, account: account.clone(), session, processed }
    };
    let players = (0..).zip(accounts).filter(|(_, account)| !account.is_empty()).map(participant).collect();
    let (match_id, aborted) = (journal.id, aborted.to_owned());
    let result =
        MatchResult { match_id, generation, epoch, tick, aborted, players, ..MatchResult::default() };
    StoredResult { result, public, ..StoredResult::default() }
}

/// Delivers events as they are committed, until the match's task drops the sender.
pub(crate) async fn follow_events(shared: &Shared, id: u64, mut committed: watch::Receiver<u64>) {
    loop {
        let count = *committed.borrow_and_update();
        if count > 0 {
            shared.persist(id, "deliver an event of a match", || deliver(shared, id, count)).await;
        }
        if committed.changed().in_order().await.is_err() {
            return;
        }
    }
}

/// Delivers the events up to number `last`, in order.
pub(crate) async fn deliver(shared: &Shared, id: u64, last: u64) -> Result<(), Error> {
    // Without its allocation, the match was settled long ago.
    let delivered =
        |tx: &mut Tx| Ok::<_, Error>(shared.allocator.get(tx, id)?.map_or(u64::MAX, |it| it.delivered));
    let delivered = shared.db().run(delivered).await?;
    let apply = |after, events: Events| async move { apply_events(shared, id, after, &events).await };
    deliver_batches(shared, id, delivered, last, apply).await
}

/// Passes the events after number `delivered` up to `last` to `apply`, each batch with the number before it.
pub(super) async fn deliver_batches<F: Future<Output = Result<(), Error>>>(
    shared: &Shared,
    id: u64,
    mut delivered: u64,
    last: u64,
    apply: impl Fn(u64, Events) -> F,
) -> Result<(), Error> {
    while delivered < last {
        let count = (last - delivered).min(EVENTS_PER_BATCH);
        let events = read_events(shared, id, delivered, count).await?;
        match apply(delivered, events.clone()).await {
            // A failing event must not hold back the earlier ones, and a batch may exceed a transaction's limits.
            Err(_) if count > 1 => {
                for (before, event) in (delivered..).zip(events.chunks(1)) {
                    apply(before, event.into()).await?;
                }
            }
            applied => applied?,
        }
        delivered += count;
    }
    Ok(())
}

/// Reads the `count` events that follow number `after`.
async fn read_events(shared: &Shared, id: u64, after: u64, count: u64) -> Result<Events, Error> {
    let store = &shared.store;
    let first = store.part_key(id, Part::Event(after));
    let rows = store.page(DATA, &first[..first.len() - 8], Some(&first), count as usize).await?;
    let event = |number| {
        let event =
            rows.iter().find(|(key, _)| last_number(key) == number).and_then(|(_, it)| unseal(&it.value));
        if event.is_none() {
            shared.stats.failed_deliveries.increment(1);
            tracing::error!(
                match_id = id,
                number,
                "failed to read an event of a match: it is damaged; skipping it"
            );
        }
        event
    };
    Ok((after + 1..=after + count).map(event).collect())
}

/// Applies the events that follow number `after` in one transaction, except those that are already delivered.
async fn apply_events(
    shared: &Shared,
    id: u64,
    after: u64,
    events: &[Option<StoredEvent>],
) -> Result<(), Error> {
    let (allocator, hooks, last) = (&shared.allocator, shared.hooks()?, after + events.len() as u64);
    let apply = |tx: &mut Tx| {
        let Some(record) = allocator.get(tx, id)?.filter(|it| it.delivered < last) else { return Ok(()) };
        // An earlier commit may have been lost with the provider's lease.
        if record.delivered < after {
            return Err(tables::Error::Unknown.into());
        }
        allocator.tables.allocations.get_or_default(tx, &(allocator.module, id))?.delivered = last;
        for (number, event) in (after + 1..).zip(events).filter(|(number, _)| *number > record.delivered) {
            let Some(StoredEvent { body: event, .. }) = event else { continue };
            match decode_turn(event) {
                Some(seats) => apply_turn(shared, tx, id, seats)?,
                None => hooks.event.iter().try_for_each(|hook| hook(tx, (id, number), event))?,
            }
        }
        Ok(())
    };
    shared.db().run(apply).await.inspect_err(|error| count_failure(shared, error))
}

fn apply_turn(shared: &Shared, tx: &mut Tx, match_id: u64, seats: Vec<u32>) -> Result<(), Error> {
    let allocator = &shared.allocator;
    let record = allocator.tables.allocations.get_or_default(tx, &(allocator.module, match_id))?;
    record.turn = seats;
    let Some(hook) = &shared.hooks()?.turn else { return Ok(()) };
    let queue = record.queue.clone();
    for account in record.turn_accounts() {
        if allocator.player(tx, &account)?.is_in(match_id) {
            hook(tx, &Turn { match_id, queue: queue.clone(), account })?;
        }
    }
    Ok(())
}

/// Counts the failures of hooks. A wait for the records of a dead host is expected, and ends by itself.
pub(super) fn count_failure(shared: &Shared, error: &Error) {
    if matches!(
        error,
        Error::Unavailable(_) | Error::HookFailed(_) | Error::Records(tables::Error::Panicked(_))
    ) {
        shared.stats.failed_deliveries.increment(1);
    }
}

/// Delivers the remaining events and the result.
async fn apply_result(shared: &Shared, events: u64, stored: &StoredResult) -> Result<(), Error> {
    let result = &stored.result;
    let (allocator, id, hooks) = (&shared.allocator, result.match_id, shared.hooks()?);
    deliver(shared, id, events).await?;
    let apply = |tx: &mut Tx| {
        let Some(record) = allocator.get(tx, id)? else { return Ok(()) };
        if record.delivered < events {
            return Err(tables::Error::Unknown.into());
        }
        if !record.settled {
            allocator.end(tx, id)?;
            let is_refunded = allocator.refund_result(tx, result)?;
            hooks.result.iter().try_for_each(|hook| hook(tx, stored, is_refunded))?;
            allocator.expire(tx, id, record.request.clone())?;
        }
        // The write also makes a repeated attempt wait until the first is durable.
        allocator.tables.allocations.get_or_default(tx, &(allocator.module, id))?.settled = true;
        Ok(())
    };
    shared.db().run(apply).await.inspect_err(|error| count_failure(shared, error))
}

/// Settles a match whose result is durable, notifies `viewers`, and removes the head.
pub(crate) async fn settle(
    shared: &Shared,
    mut journal: Journal,
    stored: &StoredResult,
    viewers: Vec<Connection>,
) {
    let result = &stored.result;
    let (id, events) = (journal.id, journal.head.events);
    let mut settling = Box::pin(async {
        // A separate transaction, so that a failing hook blocks no player and no capacity.
        shared.transact(id, "end the allocation of a match", |tx| shared.allocator.end(tx, id)).await;
        shared.persist(id, "settle a match", || apply_result(shared, events, stored)).await;
    });
    let waiting = tokio::time::timeout(REWARDS_WAIT, &mut settling);
    let unbinding = tokio::time::timeout(REWARDS_WAIT, shared.env.unbind(viewers.clone()));
    let (settled, _) = tokio::join!(waiting, unbinding);
    viewers.iter().for_each(|connection| shared.env.push(connection, Push::Ended(result)));

    while settled.is_err() && tokio::time::timeout(REWARDS_WAIT, &mut settling).await.is_err() {
        // The next scan of a healthy host finds the match, and repeats all steps.
        if shared.must_pass_on() {
            journal.head.released = true;
            let _ = journal.commit().await;
            return;
        }
    }

    let is_retained = AbortCause::from_name(&result.aborted).retains_data();
    let expires = shared.now_ms() + millis(duration(shared.config.replay_retention));
    // If a successor has taken the match meanwhile, it closes it.
    let _ = journal.close((!is_retained).then_some(expires)).await;
}
