//! Delivers a match's events and its result to the game's transactions, and then closes the match.
//!
//! The allocation stores the number of the last delivered event, and each hook runs in the transaction that advances
//! it. A repeated delivery, by any owner, therefore changes nothing.

use std::time::Duration;

use client::arena::message::MatchResult;
use tables::Tx;
use tokio::sync::watch;

use crate::config::{duration, millis};
use crate::error::Error;
use crate::hooks::AbortCause;
use crate::host::{Connection, Push, Shared};
use crate::storage::journal::Journal;
use crate::storage::records::StoredResult;
use crate::storage::{Part, ReadError};

/// How long the notification waits for the rewards, so that a player usually has them on seeing the result.
const REWARDS_WAIT: Duration = Duration::from_millis(500);

/// Returns a result at the journal's tick, without players or summary.
pub(crate) fn result_of(journal: &Journal, aborted: &str, public: bool) -> StoredResult {
    let (head, aborted) = (&journal.head, aborted.to_owned());
    let (generation, epoch, tick) = (head.generation, head.epoch, head.tick);
    let result =
        MatchResult { match_id: journal.id, generation, epoch, tick, aborted, ..MatchResult::default() };
    StoredResult { result, public, ..StoredResult::default() }
}

/// Delivers events as they are committed, until the match's task drops the sender.
pub(crate) async fn follow_events(shared: &Shared, id: u64, mut committed: watch::Receiver<u64>) {
    loop {
        let count = *committed.borrow_and_update();
        if count > 0 {
            shared.persist(id, "deliver an event of a match", || deliver(shared, id, count)).await;
        }
        if committed.changed().await.is_err() {
            return;
        }
    }
}

/// Delivers the events up to number `last`, in order.
pub(crate) async fn deliver(shared: &Shared, id: u64, last: u64) -> Result<(), Error> {
    let (allocator, hooks) = (&shared.allocator, shared.hooks()?);
    // Without its allocation, the match was settled long ago.
    let delivered = |tx: &mut Tx| Ok::<_, Error>(allocator.get(tx, id)?.map_or(u64::MAX, |it| it.delivered));
    for number in shared.db().run(delivered).await?.saturating_add(1)..=last {
        let event = match shared.store.part::<Vec<u8>>(id, Part::Event(number)).await {
            Ok(event) => Some(event),
            Err(ReadError::Storage(error)) => return Err(error.into()),
            Err(ReadError::Fatal(cause)) => {
                shared.stats.failed_deliveries.increment(1);
                tracing::error!(match_id = id, number, %cause, "failed to read an event of a match; skipping it");
                None
            }
        };
        let apply = |tx: &mut Tx| {
            // A commit that this loop has seen may have been lost with the provider's lease.
            let Some(record) = allocator.get(tx, id)?.filter(|it| it.delivered < number) else {
                return Ok(());
            };
            if record.delivered + 1 < number {
                return Err(Error::Unavailable(format!("event {} is not delivered yet", number - 1)));
            }
            if let Some((hook, event)) = hooks.event.as_ref().zip(event.as_ref()) {
                hook(tx, (id, number), event)?;
            }
            allocator.tables.allocations.get_or_default(tx, &(allocator.module, id))?.delivered = number;
            Ok(())
        };
        shared.db().run(apply).await.inspect_err(|_| shared.stats.failed_deliveries.increment(1))?;
    }
    Ok(())
}

/// Delivers the remaining events and the result.
async fn apply_result(shared: &Shared, events: u64, result: &MatchResult) -> Result<(), Error> {
    let (allocator, id, hooks) = (&shared.allocator, result.match_id, shared.hooks()?);
    deliver(shared, id, events).await?;
    let apply = |tx: &mut Tx| {
        let Some(record) = allocator.get(tx, id)? else { return Ok(()) };
        if record.delivered < events {
            return Err(Error::Unavailable(format!("event {events} is not delivered yet")));
        }
        if !record.settled {
            allocator.end(tx, id)?;
            hooks.result.iter().try_for_each(|hook| hook(tx, result))?;
            allocator.expire(tx, id, record.request.clone())?;
        }
        // The write also makes a repeated attempt wait until the first is durable.
        allocator.tables.allocations.get_or_default(tx, &(allocator.module, id))?.settled = true;
        Ok(())
    };
    shared.db().run(apply).await.inspect_err(|_| shared.stats.failed_deliveries.increment(1))
}

/// Settles a match whose result is durable, notifies `viewers`, and removes the head.
pub(crate) async fn settle(
    shared: &Shared,
    journal: Journal,
    result: &MatchResult,
    viewers: Vec<Connection>,
) {
    let (id, events) = (journal.id, journal.head.events);
    let mut settling = Box::pin(async {
        // A separate transaction, so that a failing hook blocks no player and no capacity.
        shared.transact(id, "end the allocation of a match", |tx| shared.allocator.end(tx, id)).await;
        shared.persist(id, "settle a match", || apply_result(shared, events, result)).await;
    });
    let waiting = tokio::time::timeout(REWARDS_WAIT, &mut settling);
    let unbinding = tokio::time::timeout(REWARDS_WAIT, shared.env.unbind(viewers.clone()));
    let (settled, _) = tokio::join!(waiting, unbinding);
    viewers.iter().for_each(|connection| shared.env.push(connection, Push::Ended(result)));
    if settled.is_err() {
        settling.await;
    }
    let is_retained = AbortCause::from_name(&result.aborted).retains_data();
    let expires = shared.now_ms() + millis(duration(shared.config.replay_retention));
    // If a successor has taken the match meanwhile, it closes it.
    let _ = journal.close((!is_retained).then_some(expires)).await;
}
