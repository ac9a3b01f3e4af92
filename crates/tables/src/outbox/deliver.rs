//! Delivers one entry: either in the transaction that removes it, or externally before it is removed.

use std::fmt::{self, Display};
use std::future::Future;
use std::marker::PhantomData;
use std::panic::AssertUnwindSafe;
use std::pin::{Pin, pin};
use std::time::Duration;

use base::NodeId;
use base::fault::panic_text;
use futures_util::FutureExt;

use super::scheduler::Name;
use super::{Entry, EntryId, Outboxes};
use crate::error::Error;
use crate::table::Table;
use crate::tx::{Attempt, CacheHandle, Options, RUN_TIMEOUT, Tx, in_background};

/// How long a delivery keeps other providers from its entry. A handler that takes longer may be hung.
const HOLD_MAX: Duration = Duration::from_secs(300);

/// Resolves to whether the entry still existed, or to the reason that delivery failed.
pub(super) type Delivery = Pin<Box<dyn Future<Output = Result<bool, String>> + Send>>;

/// Delivers the entries of one outbox. A missing entry counts as delivered.
pub(super) trait Deliver: Send + Sync {
    fn deliver(&self, name: Name) -> Delivery;
}

/// Access to one outbox's stored entries.
#[derive(Clone)]
struct EntryStore {
    cache_handle: CacheHandle,
    entries: Table<(String, NodeId, u64), Entry>,
    outbox: String,
}

impl EntryStore {
    fn new(outboxes: &Outboxes, name: &str) -> Self {
        let (cache_handle, entries) = (outboxes.cache_handle.clone(), outboxes.entries.clone());
        Self { cache_handle, entries, outbox: name.to_owned() }
    }

    fn key(&self, (sender, number): &Name) -> (String, NodeId, u64) {
        (self.outbox.clone(), sender.clone(), *number)
    }

    fn attempt(&self) -> Attempt {
        Attempt::new(self.cache_handle.clone(), Options::default())
    }
}

/// Why a transactional delivery failed.
enum DeliveryError<E> {
    Handler(E),
    Message(prost::DecodeError),
}

impl<E: From<Error>> From<Error> for DeliveryError<E> {
    fn from(error: Error) -> Self {
        Self::Handler(error.into())
    }
}

impl<E: Display> Display for DeliveryError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Handler(error) => error.fmt(f),
            Self::Message(error) => write!(f, "failed to decode the message: {error}"),
        }
    }
}

/// Converts a panic into a delivery failure.
async fn caught(delivery: impl Future<Output = Result<bool, String>>) -> Result<bool, String> {
    AssertUnwindSafe(delivery).catch_unwind().await.unwrap_or_else(|panic| {
        Err(format!("the handler panicked: {}", panic_text(&*panic).unwrap_or("no message")))
    })
}

/// Runs the handler and removes the entry in one transaction.
pub(super) struct TransactionalDelivery<H, T, E> {
    store: EntryStore,
    handler: std::sync::Arc<H>,
    types: PhantomData<fn(T) -> E>,
}

impl<H, T, E> TransactionalDelivery<H, T, E>
where
    H: Fn(&mut Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
{
    pub fn new(outboxes: &Outboxes, name: &str, handler: H) -> Self {
        Self {
            store: EntryStore::new(outboxes, name),
            handler: std::sync::Arc::new(handler),
            types: PhantomData,
        }
    }
}

impl<H, T, E> Deliver for TransactionalDelivery<H, T, E>
where
    H: Fn(&mut Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
    T: prost::Message + Default + 'static,
    E: From<Error> + Display + Send + 'static,
{
    fn deliver(&self, name: Name) -> Delivery {
        let (store, handler, key) = (self.store.clone(), self.handler.clone(), self.store.key(&name));
        Box::pin(caught(async move {
            let deliver = |tx: &mut Tx| -> Result<bool, DeliveryError<E>> {
                store.entries.prefetch_mut(tx, std::slice::from_ref(&key))?;
                let Some(entry) = store.entries.get(tx, &key)? else { return Ok(false) };
                let message = T::decode(entry.message.as_slice()).map_err(DeliveryError::Message)?;
                store.entries.remove(tx, &key)?;
                handler(tx, EntryId(name.1), &message).map(|()| true).map_err(DeliveryError::Handler)
            };
            // No need to wait for durability: if the commit is lost, so is the removal, and the entry is
            // redelivered.
            let (_, result) =
                store.attempt().run_to_commit(in_background(deliver)).await.map_err(|e| e.to_string())?;
            result.map_err(|error| error.to_string())
        }))
    }
}

/// Runs a handler with external effects, then removes the entry.
pub(super) struct ExternalDelivery<H, T, F> {
    store: EntryStore,
    handler: std::sync::Arc<H>,
    types: PhantomData<fn(T) -> F>,
}

impl<H, T, F> ExternalDelivery<H, T, F>
where
    H: Fn(EntryId, T) -> F + Send + Sync + 'static,
{
    pub fn new(outboxes: &Outboxes, name: &str, handler: H) -> Self {
        Self {
            store: EntryStore::new(outboxes, name),
            handler: std::sync::Arc::new(handler),
            types: PhantomData,
        }
    }
}

impl<H, T, F, E> Deliver for ExternalDelivery<H, T, F>
where
    H: Fn(EntryId, T) -> F + Send + Sync + 'static,
    T: prost::Message + Default + 'static,
    F: Future<Output = Result<(), E>> + Send + 'static,
    E: Display + Send + 'static,
{
    fn deliver(&self, name: Name) -> Delivery {
        let (store, handler, key) = (self.store.clone(), self.handler.clone(), self.store.key(&name));
        Box::pin(caught(async move {
            // A provider that takes the entry over during a slow delivery must not send it too.
            let hold =
                store.entries.hold(&key, RUN_TIMEOUT.into()).await.map_err(|error| error.to_string())?;

            let mut delivery = pin!(async {
                // The read waits until the entry is durable, so nothing is sent for a transaction that may be
                // lost.
                let entry = store.attempt().run(|tx| store.entries.get(tx, &key)).await;
                let Some(entry) = entry.map_err(|error: Error| error.to_string())? else { return Ok(false) };
                let message = T::decode(entry.message.as_slice())
                    .map_err(|error| format!("failed to decode the message: {error}"))?;
                handler(EntryId(name.1), message).await.map_err(|error| error.to_string())?;

                let removed = store.attempt().run_to_commit(|tx| store.entries.remove(tx, &key)).await;
                removed.and_then(|(_, result)| result).map(|_| true).map_err(|error: Error| error.to_string())
            });
            if let Ok(delivered) = tokio::time::timeout(HOLD_MAX, &mut delivery).await {
                return delivered;
            }

            drop(hold);
            delivery.await
        }))
    }
}
