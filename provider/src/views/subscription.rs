//! The task of one subscription: takes each new value, authorises the subscriber, and sends it.

use std::convert::Infallible;
use std::future::{pending, ready};
use std::pin::pin;
use std::sync::Arc;

use base::Role;
use bytes::Bytes;
use net::InOrder;

use super::feed::Feeds;
use super::subscriber::Subscriber;
use super::updates::{self, Updates};
use super::view::{self, Compute, Reads, View};
use crate::gateway::session::Session;
use crate::gateway::window::Slot;
use crate::shared::error::{Error, Result};

/// The inputs of a subscription.
pub(crate) struct Subscription {
    pub session: Arc<Session>,
    pub view: Arc<View>,
    pub feeds: Arc<Feeds>,
    pub arguments: Bytes,
}

/// The inputs of the last evaluation for one subscriber.
struct Inputs {
    reads: Reads,
    role: Option<Role>,
}

impl Subscription {
    /// Sends updates, and returns the error that ends them.
    pub(super) async fn run(&self, mut updates: Updates) -> Error {
        let Err(error) = match self.view.compute {
            Compute::PerSubscriber(_) => self.evaluate(&mut updates).await,
            Compute::Shared(_) => self.follow_feed(updates).await,
        };
        error
    }

    async fn evaluate(&self, updates: &mut Updates) -> Result<Infallible> {
        let common = self.session.conn.provider();
        loop {
            updates.ready().await;
            let slot = self.reserve().await;
            let subscriber = Subscriber::of(&self.session);
            // Boxed, so that an idle subscription does not hold the memory of a transaction.
            let evaluation = Box::pin(self.view.evaluate(common, &subscriber, &self.arguments));
            let ((bytes, reads), slot) = self.run_in_slot(slot, evaluation).await;
            let bytes = bytes?;
            if updates.is_new(&bytes) {
                updates.send(bytes).await;
                slot.consume();
            } else {
                drop(slot);
            }

            let interval = subscriber.interval.get().filter(|interval| !interval.is_zero());
            let earliest = interval.map(|interval| tokio::time::Instant::now() + *interval);
            self.outdated(Some(&Inputs { reads, role: subscriber.role() })).await;
            if let Some(earliest) = earliest {
                tokio::time::sleep_until(earliest).await;
            }
        }
    }

    /// The value and the authorisation are separate transactions. The subscriber is therefore authorised both before
    /// a value is read and after it, and sees nothing from before joining or after leaving.
    async fn follow_feed(&self, mut updates: Updates) -> Result<Infallible> {
        let mut authorized = self.authorize().await?;
        let feed = self.feeds.join(&self.view, self.session.conn.provider(), &self.arguments);
        let mut snapshots = feed.current().await;
        let group = self.view.authorize.is_none().then(|| feed.group(&self.session.conn));
        loop {
            updates.ready().await;
            let slot = self.reserve().await;
            let latest = snapshots.borrow_and_update().as_ref().map(|snapshot| snapshot.value.clone());
            let is_known = matches!(&latest, Some(Ok(value)) if !updates.is_new(&value.bytes));
            if let Some(value) = latest.filter(|_| !is_known) {
                let (authorization, slot) = self.run_in_slot(slot, pin!(self.authorize())).await;
                authorized = authorization?;
                updates.send_shared(&*value?).await;
                slot.consume();
            } else {
                drop(slot);
            }

            if let Some(group) = &group {
                updates = group.serve(updates).await;
                continue;
            }
            tokio::select! {
                biased;
                () = self.outdated(authorized.as_ref()) => authorized = self.authorize().await?,
                // The sender is a part of the feed, so it is still there.
                _ = snapshots.changed().in_order() => {}
            }
        }
    }

    async fn reserve(&self) -> Slot<'_> {
        updates::reserve(&self.session.conn, &self.view).await
    }

    /// Runs a transaction. One that waits gives up its slot and queues for another afterwards, so that an
    /// unavailable record does not stop the other views.
    async fn run_in_slot<'a, T>(
        &'a self,
        slot: Slot<'a>,
        mut transaction: impl Future<Output = T> + Unpin,
    ) -> (T, Slot<'a>) {
        tokio::select! {
            biased;
            result = &mut transaction => return (result, slot),
            () = ready(()) => drop(slot),
        }
        let result = transaction.await;
        (result, self.reserve().await)
    }

    /// Returns `None` if the view has no `authorize`.
    async fn authorize(&self) -> Result<Option<Inputs>> {
        let Some(authorize) = &self.view.authorize else { return Ok(None) };
        let subscriber = Subscriber::of(&self.session);
        let code = |tx: &mut tables::Tx| authorize(tx, &subscriber, &self.arguments);
        let (result, reads) = Box::pin(view::run(self.session.conn.provider(), &code)).await;
        result.map(|()| Some(Inputs { reads, role: subscriber.role() }))
    }

    /// Waits until the evaluation with these inputs must be repeated.
    async fn outdated(&self, inputs: Option<&Inputs>) {
        let Some(Inputs { reads, role }) = inputs else { return pending().await };
        tokio::select! {
            biased;
            () = reads.outdated(self.session.conn.provider()) => {}
            () = self.session.role_differs(*role) => {}
        }
    }
}
