//! The owner's transactions on a zone's record: it reads the mail, delivers the events and makes payments. Ticks wait for
//! none of them.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use net::InOrder;
use tables::Tx;
use tokio::sync::watch;
use wire::arena::Refusal;

use super::driver::Progress;
use super::seating::Request;
use crate::allocation::zone_records::ZoneRecord;
use crate::error::Error;
use crate::game::zone::ZoneEvent;
use crate::running::settle::{Events, count_failure, deliver_batches};
use crate::shared::Shared;
use crate::shared::inbox::Inbox;
use crate::storage::journal::Journal;
use crate::storage::records::StoredEvent;
use crate::zones::Unpaid;
use crate::zones::refused_events::{is_refusal, run_hooks};

/// The shortest time between two reads of the mailbox. Each takes the record away from its senders.
const READ_INTERVAL: Duration = Duration::from_millis(10);
/// Applied mail that is worth a transaction of its own. Less of it is removed with the next event.
const APPLIED_MAX: usize = 16;
/// A player's later inputs wait this long at most for a payment.
const PAYMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// One epoch of a zone on this host.
pub(super) struct Owner<'a> {
    pub shared: &'a Shared,
    pub name: String,
    pub id: u64,
    epoch: u64,
}

impl<'a> Owner<'a> {
    pub fn new(shared: &'a Shared, journal: &Journal) -> Self {
        let name = journal.head.zone.as_ref().map(|zone| zone.name.clone()).unwrap_or_default();
        Self { shared, name, id: journal.id, epoch: journal.head.epoch }
    }

    /// Returns `None` if the zone has been reset or has a later owner.
    pub fn record(&self, tx: &mut Tx) -> Result<Option<Arc<ZoneRecord>>, Error> {
        let zone = self.shared.zones()?.zone(tx, &self.name)?;
        Ok(Some(zone).filter(|zone| zone.match_id == self.id && zone.epoch <= self.epoch))
    }

    /// Changes the record, unless it is no longer this owner's.
    pub fn update<T>(
        &self,
        tx: &mut Tx,
        change: impl FnOnce(&mut ZoneRecord) -> T,
    ) -> Result<Option<T>, Error> {
        let zones = self.shared.zones()?;
        zones.tables.zones.prefetch_mut(tx, &[zones.key(&self.name)])?;
        if self.record(tx)?.is_none() {
            return Ok(None);
        }

        zones.update(tx, &self.name, |zone| {
            zone.epoch = self.epoch;
            Some(change(zone))
        })
    }

    /// Marks the zone as awake, and then passes each durable version of its record to the tick loop.
    pub async fn receive(&self, inbox: &Inbox) -> Infallible {
        let wake = |tx: &mut Tx| self.update(tx, |zone| zone.is_awake = true);
        self.shared.transact(self.id, "wake a zone", wake).await;

        loop {
            let next_read = tokio::time::Instant::now() + READ_INTERVAL;
            let read = || async {
                let (record, watch) = self.shared.db().watch(|tx| self.record(tx)).await?;
                Ok::<_, Error>((record?, watch))
            };
            let (record, watch) = self.shared.persist(self.id, "read the mail of a zone", read).await;

            inbox.zone.send_replace(record.unwrap_or_default());
            watch.invalidated().await;
            tokio::time::sleep_until(next_read).await;
        }
    }

    /// Delivers the events as they are committed.
    pub async fn follow(&self, mut committed: watch::Receiver<Progress>) -> Infallible {
        loop {
            // Each attempt takes the latest progress. Otherwise two zones with full mailboxes would wait for each other.
            let deliver = || self.deliver(*committed.borrow_and_update());
            self.shared.persist(self.id, "deliver an event of a zone", deliver).await;
            if committed.changed().in_order().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Delivers the committed events in order, and removes applied mail.
    pub async fn deliver(&self, progress: Progress) -> Result<(), Error> {
        let Some(zone) = self.shared.db().run(|tx| self.record(tx)).await? else { return Ok(()) };
        let delivered = zone.delivered;
        if zone.mailbox.partition_point(|mail| mail.number <= progress.received) >= APPLIED_MAX {
            self.apply(progress, delivered, &[]).await?;
        }

        let apply = |after, events: Events| async move { self.apply(progress, after, &events).await };
        deliver_batches(self.shared, self.id, delivered, progress.events, apply).await
    }

    /// Applies the events that follow number `after` in one transaction, except those that are already delivered.
    async fn apply(
        &self,
        progress: Progress,
        after: u64,
        events: &[Option<StoredEvent>],
    ) -> Result<(), Error> {
        let zones = self.shared.zones()?;
        let hooks = self.shared.hooks()?;
        let apply = |tx: &mut Tx| {
            let delivered = self.advance(tx, progress, after, events.len() as u64)?;
            let new = (after + 1..).zip(events).filter(|(number, _)| *number > delivered);
            tx.each(
                new.filter_map(|(number, event)| Some((number, &event.as_ref()?.body))),
                |tx, (number, event)| {
                    run_hooks(|| match ZoneEvent::from_event(event) {
                        Some(event) => zones.apply(tx, &self.name, event),
                        None => hooks.event.iter().try_for_each(|hook| hook(tx, (self.id, number), event)),
                    })
                },
            )
        };

        let applied = match (Box::pin(self.shared.db().run(apply)).await, events) {
            (Err(error), [Some(event)]) if is_refusal(&error) => {
                Box::pin(self.skip(progress, after, event, error)).await
            }
            (applied, _) => applied.map(drop),
        };
        applied.inspect_err(|error| count_failure(self.shared, error))
    }

    /// Passes an event that has failed for good. Returns the error for a departure, a refund or a message.
    async fn skip(
        &self,
        progress: Progress,
        after: u64,
        event: &StoredEvent,
        error: Error,
    ) -> Result<(), Error> {
        let zones = self.shared.zones()?;
        let is_summary = match ZoneEvent::from_event(&event.body) {
            Some(ZoneEvent { summary: Some(_), .. }) => true,
            None if self.shared.config.set_aside_refused_events => false,
            _ => return Err(error),
        };

        let skip = |tx: &mut Tx| match self.advance(tx, progress, after, 1)? {
            delivered if delivered > after => Ok(()),
            _ if is_summary => {
                zones.report_loss(tx, &self.name, &format!("store a summary: {error}"));
                Ok(())
            }
            _ => zones.set_aside(tx, &self.name, after + 1, event, &error.to_string()),
        };
        self.shared.db().run(skip).await
    }

    /// Marks `count` events after number `after` as delivered. Returns the last one that was, or the highest number if the
    /// zone is no longer this owner's.
    fn advance(&self, tx: &mut Tx, progress: Progress, after: u64, count: u64) -> Result<u64, Error> {
        let advance = |zone: &mut ZoneRecord| {
            zone.mailbox.retain(|mail| mail.number > progress.received);
            let last = zone.delivered.max(after + count);
            std::mem::replace(&mut zone.delivered, last)
        };

        match self.update(tx, advance)?.unwrap_or(u64::MAX) {
            // An earlier commit may have been lost with the provider's lease.
            delivered if delivered < after => Err(tables::Error::Unknown.into()),
            delivered => Ok(delivered),
        }
    }
}

/// Makes a payment once the events so far are delivered, since they may refund an earlier one or earn its price.
pub(in crate::running) fn spawn_payment(
    shared: &Arc<Shared>,
    inbox: &Inbox,
    journal: &Journal,
    request: Request,
) {
    let Request { visit, payment, reply } = request;
    let Owner { name, id, epoch, .. } = Owner::new(shared, journal);
    let events = journal.head.events;
    let mut record = inbox.zone.subscribe();
    let host = shared.clone();

    shared.spawn(async move {
        let owner = Owner { shared: &host, name, id, epoch };
        let pay = |tx: &mut Tx| {
            owner.update(tx, |_| ())?.ok_or(Error::from(Refusal::Recovering))?;
            host.zones()?.pay(tx, &owner.name, visit, &payment)
        };
        let paying = async {
            record.wait_for(|zone| zone.delivered >= events).in_order().await.ok().map(drop)?;
            Some(Box::pin(host.db().run(pay)).await.map_err(|Unpaid(rejection)| rejection))
        };

        // After a timeout it may have committed. The rejection then refunds it.
        let outcome = tokio::time::timeout(PAYMENT_TIMEOUT, paying).await.ok().flatten();
        // The zone may have left this host.
        let _ = reply.send(outcome.unwrap_or(Err(Refusal::Recovering.into())));
    });
}
