//! Subscriptions to live views: the handle that a game holds.
//!
//! | module | purpose |
//! |---|---|
//! | `routes` | applies the updates that a connection's reader receives |
//! | `task` | subscribes, acknowledges, and subscribes again after a failure |

mod routes;
mod task;

use std::marker::PhantomData;

use base::TypeId;
use bytes::Bytes;
use net::InOrder;
use prost::Message;
use tokio::sync::watch;
use wire::Rpc;

pub(crate) use self::routes::Routes;
use self::task::Task;
use crate::{Cause, Client, Error};

/// The latest encoded value or the final error; `None` before the first of them.
type Latest = Option<Result<Bytes, Error>>;

/// A subscription to a view. It continues across reconnects and the loss of a provider, and keeps its last value
/// meanwhile. It keeps the client's connection open, and ends when its last clone is dropped.
#[derive(Debug, Clone)]
pub struct Subscription<A> {
    name: &'static str,
    latest: watch::Receiver<Latest>,
    value: PhantomData<fn() -> A>,
}

impl Client {
    /// Subscribes to a view, and waits for its current value for at most [`Options::deadline`](crate::Options::deadline).
    ///
    /// # Errors
    ///
    /// The view's refusal, [`Error::Timeout`], or [`Error::Closed`].
    ///
    /// ```no_run
    /// # use linkstead_client::{Client, Error, Rpc};
    /// # struct Bank;
    /// # impl Bank { const COINS: Rpc<(), u64> = Rpc::new(2, 1, "Bank.coins"); }
    /// # async fn example(client: Client) -> Result<(), Error> {
    /// let mut coins = client.subscribe(Bank::COINS, ()).await?;
    /// println!("{} coins", coins.current()?);
    /// loop {
    ///     println!("{} coins", coins.changed().await?);
    /// }
    /// # }
    /// ```
    pub async fn subscribe<Q, A>(&self, view: Rpc<Q, A>, arguments: Q) -> Result<Subscription<A>, Error>
    where
        Q: Message,
        A: Message + Default,
    {
        let arguments = arguments.encode_to_vec().into();
        let mut subscription = Subscription::start(self.clone(), view.type_id, view.name, arguments);
        let within = self.options().deadline;
        tokio::time::timeout(within, subscription.changed()).await.map_err(|_| Error::Timeout(within))??;
        Ok(subscription)
    }
}

impl<A: Message + Default> Subscription<A> {
    pub(crate) fn start(client: Client, view: TypeId, name: &'static str, arguments: Bytes) -> Self {
        Self { name, latest: Task::spawn(client, view, arguments), value: PhantomData }
    }

    pub(crate) fn encoded(&self) -> Latest {
        self.latest.borrow().clone()
    }

    /// `Closed` means that the task has ended with its runtime.
    async fn next_encoded(&mut self) -> Result<Bytes, Error> {
        let is_running = self.latest.changed().in_order().await.is_ok();
        let latest = self.latest.borrow_and_update().clone();
        latest.filter(|latest| is_running || latest.is_err()).unwrap_or(Err(Error::Closed(Cause::ByUs)))
    }

    /// Returns the latest value.
    ///
    /// # Errors
    ///
    /// The error that has ended the subscription, or [`Error::BadReply`].
    pub fn current(&self) -> Result<A, Error> {
        self.decode(self.encoded().unwrap_or(Err(Error::Closed(Cause::ByUs)))?)
    }

    /// Waits for a value that is newer than the last one that this handle has waited for. A slow caller skips to the
    /// latest. Cancel-safe.
    ///
    /// # Errors
    ///
    /// As [`current`](Self::current).
    pub async fn changed(&mut self) -> Result<A, Error> {
        let bytes = self.next_encoded().await?;
        self.decode(bytes)
    }

    /// Returns the latest value once it `matches`. Cancel-safe.
    ///
    /// # Errors
    ///
    /// As [`current`](Self::current).
    pub async fn wait_for(&mut self, mut matches: impl FnMut(&A) -> bool) -> Result<A, Error> {
        self.latest.mark_changed();
        loop {
            let value = self.changed().await?;
            if matches(&value) {
                return Ok(value);
            }
        }
    }

    fn decode(&self, bytes: Bytes) -> Result<A, Error> {
        A::decode(bytes).map_err(|error| Error::BadReply { name: self.name, reason: error.to_string() })
    }
}
