//! The task of one kind of durable timer: it scans the storage for timers that are due soon, and fires them.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use super::agenda::{Agenda, LOOKAHEAD_MS, QUEUED_MAX};
use super::durable::{Kind, Pending, TimerId};
use super::{POLL_INTERVAL, failures, is_stopping, now_millis};
use crate::api::cx::Cx;
use crate::shared::error::Result;

/// Timers per read of the storage.
const PAGE: usize = 1_024;

/// Runs until the provider drains.
pub(super) async fn run(kind: Arc<Kind>, cx: Cx) {
    let Some(mut soon) = kind.soon_receiver.lock().take() else { return };
    let (common, mut agenda) = (cx.common(), Agenda::default());
    let failed_scans = metrics::counter!("linkstead_timer_scan_failures_total", "timer" => kind.name);
    let mut running = JoinSet::new();
    let scan_after = |delay| {
        let kind = &kind;
        Box::pin(async move {
            tokio::time::sleep(delay).await;
            scan(kind, now_millis(common) + LOOKAHEAD_MS).await
        })
    };
    let mut scanning = scan_after(Duration::ZERO);
    while !is_stopping(common) {
        let now = now_millis(common);
        while let Some(id) = agenda.take_due(now) {
            let (kind, cx) = (kind.clone(), cx.clone());
            // A shutdown waits for the transaction, even though this task ends.
            let firing = common.spawn(async move { kind.fire(&cx, id).await });
            running.spawn(async move { (id, firing.await.ok().and_then(Result::ok)) });
        }
        // The game clock may jump, so it is read again at least once per poll.
        let wait =
            agenda.wake_at().map_or(POLL_INTERVAL, |at| Duration::from_millis(at - now).min(POLL_INTERVAL));
        tokio::select! {
            biased;
            Some(Ok((id, fired))) = running.join_next() => match fired {
                Some(fired) => agenda.done(now_millis(common), id, fired),
                None => agenda.failed(now_millis(common), id),
            },
            found = &mut scanning => {
                let found = found.inspect_err(|error| {
                    failures(kind.name).increment(1);
                    failed_scans.increment(1);
                    tracing::warn!(timer = kind.name, %error, "failed to scan timers; retrying");
                });
                let now = now_millis(common);
                for (id, pending) in found.unwrap_or_default() {
                    agenda.found(now, id, Some(pending.node.as_str()).filter(|node| *node != kind.node.as_str()));
                }
                scanning = scan_after(POLL_INTERVAL);
            }
            Some(id) = soon.recv() => agenda.found(now, id, None),
            () = tokio::time::sleep(wait) => {}
        }
    }
}

/// Returns the earliest timers that are due by `until`, at most as many as the agenda holds.
async fn scan(kind: &Kind, until: u64) -> Result<Vec<(TimerId, Arc<Pending>)>> {
    let mut found = Vec::new();
    let mut from = Bound::Included(kind.key(TimerId::default()));
    while found.len() < QUEUED_MAX {
        let to = Bound::Included(kind.key(TimerId { due_ms: until, number: u64::MAX }));
        let page = kind.pending.scan((from, to), PAGE).await?;
        let Some((last, _)) = page.last() else { break };
        from = Bound::Excluded(last.clone());
        found.extend(
            page.into_iter().map(|((_, due_ms, number), pending)| (TimerId { due_ms, number }, pending)),
        );
    }
    Ok(found)
}

/// Fires the timers that are due, in order. Returns whether there were any.
#[cfg(feature = "dev")]
pub(super) async fn fire_due(kind: &Arc<Kind>, cx: &Cx) -> Result<bool> {
    let due = scan(kind, now_millis(cx.common())).await?;
    for (id, _) in &due {
        kind.fire(cx, *id).await?;
    }
    Ok(!due.is_empty())
}
