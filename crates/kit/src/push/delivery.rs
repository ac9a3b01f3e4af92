//! Takes due notifications to the sender. A timer puts each attempt into an outbox, and schedules the next one in
//! advance. The outbox's own retries would be sooner than push services allow.

use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer, TimerId};
use linkstead::transactions::Outbox;
use ring::digest::{SHA256, digest};
use tokio::time::{Instant, timeout};

use super::Notification;
use super::sender::{Delivery, DynSender, MakeSender, SendError};
use super::store::{Pending, Store};
use crate::common::throttle::LogLimit;
use crate::common::{account, after_ms, now_ms};

/// An outbox delivers serially, so this is a provider's number of concurrent requests. Stored entries name their
/// outbox, so it must never shrink.
const OUTBOXES: usize = 8;
const SEND_TIMEOUT: Duration = Duration::from_secs(30);
/// FCM asks for at least a minute after an exceeded quota.
const RETRY_DELAY: Duration = Duration::from_secs(60);
const DOUBLINGS_MAX: u32 = 5;

/// An entry of an outbox.
#[derive(Clone, PartialEq, prost::Message)]
struct Attempt {
    #[prost(string, tag = "1")]
    account: String,
    #[prost(message, required, tag = "2")]
    id: TimerId,
}

struct Dispatcher {
    store: Store,
    sender: Arc<dyn DynSender>,
    links: Links,
    log: LogLimit,
}

type Outcome = (Delivery, Result<(), SendError>);

/// Returns the timer of pending notifications, whose message is the account.
pub(super) fn open_timer(setup: &Setup, store: Store) -> Result<Timer<String>> {
    let sender = setup.settings::<MakeSender>()?(setup)?;
    let dispatcher = Arc::new(Dispatcher { store, sender, links: setup.links(), log: LogLimit::default() });

    let mut outboxes = Vec::new();
    for number in 0..OUTBOXES {
        let dispatcher = dispatcher.clone();
        let send = move |_, attempt| dispatcher.clone().send(attempt);
        outboxes.push(setup.outbox_to(&format!("kit_push_{number}"), send)?);
    }
    setup.timer("kit_push", move |tx, fired| dispatcher.enqueue(tx, &fired, &outboxes))
}

impl Dispatcher {
    fn enqueue(&self, tx: &mut DbTx, fired: &Fired<String>, outboxes: &[Outbox<Attempt>]) -> Result<()> {
        let player = account(&fired.message)?;
        let Some(mut pending) = self.find(tx, &player, &|it| it.timer == fired.id)? else { return Ok(()) };
        if pending.attempts == 0 {
            let Some(notification) = self.run_hook(tx, &player, &pending)? else {
                count(tx, "filtered");
                return self.store.remove_pending(tx, &player, pending.id);
            };
            pending.notification = notification;
        }

        // It spreads the players over the outboxes, and their retries over time.
        let spread = digest(&SHA256, fired.message.as_bytes()).as_ref()[0];
        if !pending.is_queued && pending.retry_ms <= now_ms(tx) {
            let attempt = Attempt { account: fired.message.clone(), id: pending.id };
            outboxes[usize::from(spread) % OUTBOXES].send(tx, attempt)?;
            pending.is_queued = true;
        }

        let delay = RETRY_DELAY * (1 << pending.attempts.min(DOUBLINGS_MAX));
        let jitter = delay * u32::from(spread) / 512;
        pending.timer = fired.timer.schedule(tx, delay + jitter, fired.message.clone())?;
        pending.attempts += 1;
        if let Some(stored) = self.store.pending_mut(tx, &player, pending.id)? {
            *stored = pending;
        }
        Ok(())
    }

    /// Returns a pending notification, or drops it if it must no longer be sent.
    fn find(
        &self,
        tx: &mut DbTx,
        player: &Account,
        is_it: &dyn Fn(&Pending) -> bool,
    ) -> Result<Option<Pending>> {
        let record = self.store.get(tx, player)?;
        let Some(pending) = record.pending.iter().find(|it| is_it(it)) else { return Ok(None) };

        let expiry = self.remaining_life(tx, pending).is_zero().then_some("expired");
        let Some(cause) = self.store.skip_cause(tx, player)?.or(expiry) else {
            return Ok(Some(pending.clone()));
        };
        count(tx, cause);
        self.store.remove_pending(tx, player, pending.id).map(|()| None)
    }

    fn remaining_life(&self, tx: &DbTx, pending: &Pending) -> Duration {
        let age = tx.now().duration_since(pending.id.due()).unwrap_or_default();
        self.store.common.settings.push.life.0.saturating_sub(age)
    }

    fn run_hook(&self, tx: &mut DbTx, player: &Account, pending: &Pending) -> Result<Option<Notification>> {
        let mut current = pending.notification.clone();
        for scheduler in self.store.common.services()?.all::<dyn super::Scheduler>() {
            let Some(revised) = scheduler.revise(tx, player, &pending.key, current)? else { return Ok(None) };
            current = revised;
        }

        let hooks = self.store.common.hooks()?;
        let filtered = tx.nested(|tx| {
            let notification = hooks.notification(tx, player, &pending.key, current.clone())?;
            notification.as_ref().map(Notification::within_limits).transpose()
        });
        match filtered {
            Err(Error::Game { .. }) => Ok(None),
            filtered => filtered,
        }
    }

    async fn send(self: Arc<Self>, attempt: Attempt) -> Result<()> {
        let db = &self.store.common.db;
        let player = account(&attempt.account)?;

        let read = |tx: &mut DbTx| -> Result<_> {
            Ok((self.deliveries(tx, &player, attempt.id)?, self.store.connections(tx, &player)?))
        };
        let (mut deliveries, connections) = db.transact(read).await?;

        // Only a gateway can confirm a connection. If it is unreachable, the next attempt checks again.
        let checked = self.links.check(&connections).await;
        if !deliveries.is_empty() && checked.gone.len() + checked.unknown.len() < connections.len() {
            counter("online").increment(1);
            deliveries.clear();
        } else if !checked.unknown.is_empty() {
            return db.transact(|tx| self.postpone(tx, &player, attempt.id)).await;
        }

        let mut outcomes = Vec::new();
        for delivery in deliveries {
            let sent = timeout(SEND_TIMEOUT, self.sender.send(&delivery)).await;
            let sent = sent.unwrap_or_else(|_| Err(SendError::unavailable("the sender has timed out")));
            self.report(&sent);
            outcomes.push((delivery, sent));
        }
        db.transact(|tx| self.complete(tx, &player, attempt.id, &outcomes)).await
    }

    fn deliveries(&self, tx: &mut DbTx, player: &Account, id: TimerId) -> Result<Vec<Delivery>> {
        let Some(pending) = self.find(tx, player, &|it| it.id == id && it.is_queued)? else {
            return Ok(Vec::new());
        };

        let record = self.store.get(tx, player)?;
        let failed = &pending.failed_devices;
        let devices = record.devices.iter().filter(|it| failed.is_empty() || failed.contains(&it.name));
        let deliveries = devices.map(|device| Delivery {
            account: player.clone(),
            device: device.name.clone(),
            token: device.token.clone(),
            key: pending.key.clone(),
            notification: pending.notification.clone(),
            life: self.remaining_life(tx, &pending),
        });
        Ok(deliveries.collect())
    }

    fn postpone(&self, tx: &mut DbTx, player: &Account, id: TimerId) -> Result<()> {
        if let Some(pending) = self.store.pending_mut(tx, player, id)? {
            pending.is_queued = false;
        }
        Ok(())
    }

    fn report(&self, sent: &Result<(), SendError>) {
        let (outcome, why, next) = match sent {
            Ok(()) => return counter("sent").increment(1),
            Err(SendError::InvalidToken) => return counter("invalid_token").increment(1),
            Err(SendError::Refused(why)) => ("refused", why, "dropping it"),
            Err(SendError::Unavailable { why, .. }) => ("unavailable", why, "retrying"),
        };

        counter(outcome).increment(1);
        if let Some(failures) = self.log.count(Instant::now()) {
            tracing::warn!(failures, "failed to send a push notification: {why}; {next}");
        }
    }

    /// Removes the rejected tokens, and the notification unless a device needs another attempt.
    fn complete(&self, tx: &mut DbTx, player: &Account, id: TimerId, outcomes: &[Outcome]) -> Result<()> {
        let mut failed_devices = Vec::new();
        let mut retry_ms = 0;
        for (delivery, sent) in outcomes {
            match sent {
                // By the token, since the device may have registered a new one meanwhile.
                Err(SendError::InvalidToken) => {
                    self.store.remove_devices(tx, player, &|it| it.token == delivery.token)?;
                }
                Err(SendError::Unavailable { retry_after, .. }) => {
                    failed_devices.push(delivery.device.clone());
                    retry_ms = retry_ms.max(after_ms(tx, *retry_after));
                }
                Ok(()) | Err(SendError::Refused(_)) => {}
            }
        }

        // The outbox may repeat an attempt that is complete.
        let Some(pending) = self.store.pending_mut(tx, player, id)?.filter(|it| it.is_queued) else {
            return Ok(());
        };
        if failed_devices.is_empty() {
            return self.store.remove_pending(tx, player, id);
        }

        pending.is_queued = false;
        pending.failed_devices = failed_devices;
        pending.retry_ms = retry_ms;
        Ok(())
    }
}

/// Counts a dropped notification if the transaction commits.
pub(super) fn count(tx: &mut DbTx, cause: &'static str) {
    tx.on_commit(move || counter(cause).increment(1));
}

fn counter(outcome: &'static str) -> metrics::Counter {
    metrics::counter!("linkstead_kit_push_total", "outcome" => outcome)
}
