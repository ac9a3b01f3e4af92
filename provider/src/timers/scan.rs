//! Finds the durable timers that are due soon. In a large cluster, a provider reads those of all others only in its turn.

use std::ops::Bound;
use std::time::Duration;

use tables::{Record, Table};

use super::agenda::{LOOKAHEAD_MS, QUEUED_MAX, TAKEOVER_MS};
use super::durable::{Kind, TimerId};
use crate::shared::error::Result;

/// Timers of the first read of the storage, and of the largest. A read also returns rows after its range.
const PAGE_FIRST: usize = 16;
const PAGE_MAX: usize = 1_024;
/// A listed timer that is overdue by this much may have been removed by release 0.1.2, which leaves the listing.
const STALE_MS: u64 = 10_000;

/// Timers, each with the provider that scheduled it.
pub(super) type Found = Vec<(TimerId, String)>;

/// Returns whether a timer belongs in the agenda yet.
pub(super) fn is_near(id: TimerId, now: u64) -> bool {
    id.due_ms <= now + LOOKAHEAD_MS
}

/// Returns the earliest timers that are due by `until`, of at least this provider and the `absent` ones.
pub(super) async fn share(kind: &Kind, absent: Vec<String>, now: u64, until: u64) -> Result<Found> {
    if kind.db.turns().is_due(Duration::from_millis(TAKEOVER_MS)) {
        return all(kind, now, until).await;
    }

    let mut found = Found::new();
    for node in std::iter::once(kind.node.to_string()).chain(absent) {
        let key = |id| kind.owned_key(&node, id);
        let read = |(_, node, due_ms, number), _: &_| (TimerId { due_ms, number }, node);
        found.extend(earliest(kind.owned.table(), key, read, now, until).await?);
    }

    // A different page each second, so that timers which keep failing hide no others.
    let overdue: Vec<_> = found.iter().filter(|(id, _)| id.due_ms + STALE_MS < now).collect();
    let page = (now / 1_000) as usize % overdue.len().div_ceil(PAGE_FIRST).max(1);
    let stale = overdue.chunks(PAGE_FIRST).nth(page).unwrap_or_default();
    let unlist = |tx: &mut tables::Tx, (id, node): &&(TimerId, String)| match kind
        .pending
        .contains(tx, &kind.key(*id))?
    {
        true => Ok(()),
        false => kind.owned.remove(tx, &kind.owned_key(node, *id)),
    };
    if let Err(error) = kind.db.run(tables::tx::in_background(|tx| tx.each(stale, unlist))).await {
        tracing::debug!(timer = kind.name, %error, "failed to check overdue timers; retrying");
    }
    Ok(found)
}

/// Returns the earliest timers of all providers that are due by `until`.
pub(super) async fn all(kind: &Kind, now: u64, until: u64) -> Result<Found> {
    let read = |(_, due_ms, number), pending: &super::durable::Pending| {
        // Its owner would not find a timer without a listing, so waiting for the owner would only delay it.
        let is_free = !pending.is_listed && kind.db.turns().are_taken();
        (TimerId { due_ms, number }, if is_free { kind.node.to_string() } else { pending.node.clone() })
    };
    earliest(&kind.pending, |id| kind.key(id), read, now, until).await
}

/// Stops after a page whose last timer the agenda would not take.
async fn earliest<V: Record>(
    table: &Table<V::Key, V>,
    key: impl Fn(TimerId) -> V::Key,
    read: impl Fn(V::Key, &V) -> (TimerId, String),
    now: u64,
    until: u64,
) -> Result<Found> {
    let mut found = Found::new();
    let mut from = Bound::Included(key(TimerId::default()));
    while found.len() < QUEUED_MAX && found.last().is_none_or(|(id, _)| is_near(*id, now)) {
        let to = Bound::Included(key(TimerId { due_ms: until, number: u64::MAX }));
        let count = (4 * found.len()).clamp(PAGE_FIRST, PAGE_MAX);
        let page = table.scan((from, to), count).await?;
        let Some((last, _)) = page.last() else { break };

        from = Bound::Excluded(last.clone());
        found.extend(page.into_iter().map(|(key, value)| read(key, &value)));
    }
    Ok(found)
}
