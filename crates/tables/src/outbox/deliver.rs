//! One delivery of one entry: within a transaction, together with the end of the entry; or to the outside, before it.

use std::fmt::{self, Display};
use std::future::Future;
use std::marker::PhantomData;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;

use base::NodeId;
use base::fault::panic_text;
use futures_util::FutureExt;

use super::lanes::Name;
use super::{Entry, EntryId, Outboxes};
use crate::error::Error;
use crate::table::Table;
use crate::tx::{Attempt, Home, Options, Tx};

/// What comes of a delivery: true if there was something to deliver. Errors: why the entry is still there.
pub(super) type Delivery = Pin<Box<dyn Future<Output = Result<bool, String>> + Send>>;

/// Delivers entries of one outbox. An entry that is not there any more is delivered.
pub(super) trait Deliver: Send + Sync {
    fn deliver(&self, name: Name) -> Delivery;
}

/// Where entries are.
#[derive(Clone)]
struct Place {
    home: Home,
    entries: Table<(String, NodeId, u64), Entry>,
    outbox: String,
}

impl Place {
    fn new(outboxes: &Outboxes, name: &str) -> Self {
        let (home, entries) = (outboxes.home.clone(), outboxes.entries.clone());
        Self { home, entries, outbox: name.to_owned() }
    }

    fn key(&self, (sender, number): &Name) -> (String, NodeId, u64) {
        (self.outbox.clone(), sender.clone(), *number)
    }

    fn attempt(&self) -> Attempt {
        Attempt::new(self.home.clone(), Options::default())
    }
}

/// Why a delivery within a transaction is none.
enum Wrong<E> {
    Handler(E),
    Message(prost::DecodeError),
}

impl<E: From<Error>> From<Error> for Wrong<E> {
    fn from(error: Error) -> Self {
        Self::Handler(error.into())
    }
}

impl<E: Display> Display for Wrong<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Handler(error) => error.fmt(f),
            Self::Message(error) => write!(f, "the message can't be read: {error}"),
        }
    }
}

/// A panic is a failure like others.
async fn caught(delivery: impl Future<Output = Result<bool, String>>) -> Result<bool, String> {
    AssertUnwindSafe(delivery).catch_unwind().await.unwrap_or_else(|panic| {
        Err(format!("the handler panicked: {}", panic_text(&*panic).unwrap_or("no message")))
    })
}

/// In one transaction: the end of the entry, and what the handler does.
pub(super) struct Within<H, T, E> {
    place: Place,
    handler: std::sync::Arc<H>,
    types: PhantomData<fn(T) -> E>,
}

impl<H, T, E> Within<H, T, E>
where
    H: Fn(&mut Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
{
    pub fn new(outboxes: &Outboxes, name: &str, handler: H) -> Self {
        Self { place: Place::new(outboxes, name), handler: std::sync::Arc::new(handler), types: PhantomData }
    }
}

impl<H, T, E> Deliver for Within<H, T, E>
where
    H: Fn(&mut Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
    T: prost::Message + Default + 'static,
    E: From<Error> + Display + Send + 'static,
{
    fn deliver(&self, name: Name) -> Delivery {
        let (place, handler, key) = (self.place.clone(), self.handler.clone(), self.place.key(&name));
        Box::pin(caught(async move {
            let deliver = |tx: &mut Tx| -> Result<bool, Wrong<E>> {
                place.entries.want_mut(tx, std::slice::from_ref(&key))?;
                let Some(entry) = place.entries.get(tx, &key)? else { return Ok(false) };
                let message = T::decode(entry.message.as_slice()).map_err(Wrong::Message)?;
                place.entries.remove(tx, &key)?;
                handler(tx, EntryId(name.1), &message).map(|()| true).map_err(Wrong::Handler)
            };
            // It is not waited for until it is durable: if it is lost, so is the end of the entry, which is found again.
            let (_, result) = place.attempt().run_to_commit(deliver).await.map_err(|e| e.to_string())?;
            result.map_err(|error| error.to_string())
        }))
    }
}

/// First the handler, which may do anything; then the end of the entry.
pub(super) struct Outside<H, T, F> {
    place: Place,
    handler: std::sync::Arc<H>,
    types: PhantomData<fn(T) -> F>,
}

impl<H, T, F> Outside<H, T, F>
where
    H: Fn(EntryId, T) -> F + Send + Sync + 'static,
{
    pub fn new(outboxes: &Outboxes, name: &str, handler: H) -> Self {
        Self { place: Place::new(outboxes, name), handler: std::sync::Arc::new(handler), types: PhantomData }
    }
}

impl<H, T, F, E> Deliver for Outside<H, T, F>
where
    H: Fn(EntryId, T) -> F + Send + Sync + 'static,
    T: prost::Message + Default + 'static,
    F: Future<Output = Result<(), E>> + Send + 'static,
    E: Display + Send + 'static,
{
    fn deliver(&self, name: Name) -> Delivery {
        let (place, handler, key) = (self.place.clone(), self.handler.clone(), self.place.key(&name));
        Box::pin(caught(async move {
            // Who has seen an entry waits until it is durable: nothing leaves for a transaction that may be lost.
            let entry = place.attempt().run(|tx| place.entries.get(tx, &key)).await;
            let Some(entry) = entry.map_err(|error: Error| error.to_string())? else { return Ok(false) };
            let remove = |tx: &mut Tx| place.entries.remove(tx, &key);
            let message = T::decode(entry.message.as_slice())
                .map_err(|error| format!("the message can't be read: {error}"))?;
            handler(EntryId(name.1), message).await.map_err(|error| error.to_string())?;
            let removed = place.attempt().run_to_commit(remove).await;
            removed.and_then(|(_, result)| result).map(|_| true).map_err(|error: Error| error.to_string())
        }))
    }
}
