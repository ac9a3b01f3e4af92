//! The task of one kind of durable timer: it scans the storage for timers that are due soon, and fires them.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::agenda::{Agenda, HORIZON_MS, SCAN_INTERVAL_MS};
use super::durable::Kind;
use super::scan::{self, Found, is_near};
use super::{SLEEP_MAX, failures, is_stopping, now_millis};
use crate::api::cx::Cx;
use crate::shared::common::Common;
use crate::shared::error::Result;

/// A kind without a timer that is due soon waits this long, unless the scan of all kinds finds one.
const IDLE_PAUSE_MS: u64 = 3_600_000;

/// Runs until the provider drains.
pub(super) async fn run(kind: Arc<Kind>, cx: Cx) {
    let mut soon = kind.soon_receiver.lock().await;
    let (common, mut agenda) = (cx.common(), Agenda::default());
    let failed_scans = metrics::counter!("linkstead_timer_scan_failures_total", "timer" => kind.name);
    let mut running = JoinSet::new();
    let hurry = &kind.hurry;
    let scan_after = |delay_ms, absent| Box::pin(scan_after(&kind, common, delay_ms, absent, hurry));
    let mut scanning = scan_after(0, Vec::new());
    let mut advanced = Box::pin(common.game.clock.advanced());
    while !is_stopping(common) {
        let now = now_millis(common);
        while let Some(id) = agenda.take_due(now) {
            let (kind, cx) = (kind.clone(), cx.clone());
            // A shutdown waits for the transaction, even though this task ends.
            let firing = common.spawn(async move { kind.fire(&cx, id).await });
            running.spawn(async move { (id, firing.await.ok().and_then(Result::ok)) });
        }
        let wait_max = common.clock.until_multiple(SLEEP_MAX);
        let wait = agenda.wake_at().map_or(wait_max, |at| Duration::from_millis(at - now).min(wait_max));
        tokio::select! {
            biased;
            Some(Ok((id, fired))) = running.join_next() => match fired {
                Some(fired) => agenda.done(now_millis(common), id, fired),
                None => agenda.failed(now_millis(common), id),
            },
            found = &mut scanning => {
                if is_stopping(common) {
                    return;
                }
                let found = found.inspect_err(|error| {
                    failures(kind.name).increment(1);
                    failed_scans.increment(1);
                    tracing::warn!(timer = kind.name, %error, "failed to scan timers; retrying");
                });
                let now = now_millis(common);
                let is_idle = found.as_ref().is_ok_and(Vec::is_empty);
                for (id, node) in found.into_iter().flatten().filter(|(id, _)| is_near(*id, now)) {
                    agenda.found(now, id, Some(node.as_str()).filter(|node| *node != kind.node.as_str()));
                }
                let delay_ms = if is_idle { IDLE_PAUSE_MS } else { SCAN_INTERVAL_MS };
                scanning = scan_after(delay_ms, agenda.absent(now));
            }
            () = &mut advanced => {
                advanced.set(common.game.clock.advanced());
                hurry.notify_one();
            }
            Some(id) = soon.recv() => {
                let now = now_millis(common);
                if is_near(id, now) {
                    agenda.found(now, id, None);
                }
                hurry.notify_one();
            }
            () = tokio::time::sleep(wait) => {}
        }
    }
}

async fn scan_after(
    kind: &Kind,
    common: &Common,
    delay_ms: u64,
    absent: Vec<String>,
    hurry: &Notify,
) -> Result<Found> {
    pause(delay_ms, hurry).await;
    let now = now_millis(common);
    scan::share(kind, absent, now, now + HORIZON_MS).await
}

/// Waits for a delay, which `hurry` shortens to the usual interval.
async fn pause(delay_ms: u64, hurry: &Notify) {
    let earliest = tokio::time::sleep(Duration::from_millis(delay_ms.min(SCAN_INTERVAL_MS)));
    if tokio::time::timeout(Duration::from_millis(delay_ms), hurry.notified()).await.is_ok() {
        earliest.await;
    }
}

/// Fires the timers that are due, in order. Returns whether there were any.
pub(super) async fn fire_due(kind: &Arc<Kind>, cx: &Cx) -> Result<bool> {
    let now = now_millis(cx.common());
    let due = scan::all(kind, now, now).await?;
    for (id, _) in &due {
        kind.fire(cx, *id).await?;
    }
    Ok(!due.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timers::agenda::IDLE_SCAN_INTERVAL_MS;

    /// A commit during a scan notifies before the next pause begins.
    #[tokio::test(start_paused = true)]
    async fn new_timer_shortens_one_idle_pause() {
        let hurry = Notify::new();
        hurry.notify_one();
        for expected_ms in [SCAN_INTERVAL_MS, IDLE_SCAN_INTERVAL_MS] {
            let began = tokio::time::Instant::now();
            pause(IDLE_SCAN_INTERVAL_MS, &hurry).await;
            assert_eq!(began.elapsed(), Duration::from_millis(expected_ms));
        }
    }
}
