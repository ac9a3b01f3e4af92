//! Effects that follow a transaction for certain: entries that are committed with it, or not at all, and delivered after it
//! whatever crashes.
//!
//! | module | is |
//! |---|---|
//! | [`lanes`] | the core: what is delivered now |
//! | [`deliver`] | one delivery |
//! | [`open`] | how it is had |
//! | [`pump`] | the task of one outbox |
//! | [`watch`] | looks for what others left at the storage |

mod deliver;
pub mod lanes;
mod open;
mod pump;
mod watch;

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::NodeId;
use parking_lot::Mutex;
use redirect_macros::Record;
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, watch as channel};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::auto_key::{AutoKey, Given};
use crate::db::OpenError;
use crate::error::Error;
use crate::schema::registry::Registrar;
use crate::table::Table;
use crate::tx::{Home, Tx};
use deliver::Deliver;
use lanes::{Name, WAITING_MAX};

/// A name has at most these bytes.
const NAME_BYTES_MAX: usize = 64;
/// How long a stop waits for deliveries that have begun.
const STOP: Duration = Duration::from_secs(5);

/// Which entry it is: a number that no other entry of the whole cluster has or will have, the same for each delivery of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId(pub u64);

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// What is to be delivered, by outbox, sender and number.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_outbox", id = 0xF000_0006, key = (String, NodeId, u64), durability = "outbox")]
pub struct Entry {
    #[prost(bytes = "vec", tag = "1")]
    pub message: Vec<u8>,
    /// Larger for what its sender has sent later.
    #[prost(fixed64, tag = "2")]
    pub order: u64,
}

/// How an outbox stands.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OutboxStatus {
    pub name: String,
    /// Entries that were delivered here.
    pub delivered: u64,
    /// Deliveries that failed; they are tried again.
    pub failed: u64,
    /// Entries that wait or are being delivered.
    pub waiting: usize,
    /// Entries whose delivery has failed so far.
    pub failing: usize,
    /// Why the last one failed.
    pub last_error: Option<String>,
    /// Nothing is left that is known of.
    pub(crate) idle: bool,
}

/// Entries of one kind. A clone is the same outbox. Had by [`Db::outbox`](crate::Db::outbox) and
/// [`Db::outbox_to`](crate::Db::outbox_to).
pub struct Outbox<T> {
    named: Arc<Named>,
    message: PhantomData<fn(T)>,
}

impl<T> Clone for Outbox<T> {
    fn clone(&self) -> Self {
        Self { named: self.named.clone(), message: PhantomData }
    }
}

impl<T> fmt::Debug for Outbox<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Outbox").field("name", &self.named.name).finish_non_exhaustive()
    }
}

/// One outbox, as its senders and its task know it.
struct Named {
    name: String,
    node: NodeId,
    entries: Table<(String, NodeId, u64), Entry>,
    numbers: AutoKey,
    committed: mpsc::Sender<u64>,
    /// More was committed than could be said.
    behind: Notify,
    found: mpsc::Sender<Vec<Name>>,
    deliver: Arc<dyn Deliver>,
    status: channel::Sender<OutboxStatus>,
}

impl Named {
    fn committed(&self, number: u64) {
        // What there is no room for is found at the storage.
        if self.committed.try_send(number).is_err() {
            self.behind.notify_one();
        }
    }
}

impl<T: prost::Message> Outbox<T> {
    /// The message is delivered if the transaction is committed, which is durable before anybody hears of it.
    ///
    /// Errors are to be given on with `?`, as a table's.
    pub fn send(&self, tx: &mut Tx, message: T) -> Result<EntryId, Error> {
        let named = &self.named;
        let (number, order) = named.numbers.next_in_order(tx)?;
        let key = (named.name.clone(), named.node.clone(), number);
        named.entries.put(tx, &key, Entry { message: message.encode_to_vec(), order })?;
        let there = named.clone();
        tx.on_commit(move || there.committed(number));
        Ok(EntryId(number))
    }

    /// Delivers an entry now, once more if need be: for tests of what comes twice.
    #[doc(hidden)]
    pub async fn deliver(&self, sender: &NodeId, id: EntryId) -> Result<(), String> {
        self.named.deliver.deliver((sender.clone(), id.0)).await.map(drop)
    }

    /// Waits until nothing is left that is known of: for tests.
    #[doc(hidden)]
    pub async fn idle(&self) {
        let mut status = self.named.status.subscribe();
        // It is told for as long as the outbox is there.
        let _ = status.wait_for(|status| status.idle).await;
    }
}

/// The outboxes of one database.
pub(crate) struct Outboxes {
    home: Home,
    node: NodeId,
    interval: Duration,
    entries: Table<(String, NodeId, u64), Entry>,
    numbers: AutoKey,
    named: Mutex<BTreeMap<String, Arc<Named>>>,
    /// Entries at the storage whose outbox is not registered here.
    unclaimed: AtomicU64,
    /// Nothing more is begun.
    close: CancellationToken,
    /// The database is gone.
    gone: CancellationToken,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl Outboxes {
    pub fn new(
        home: Home,
        node: NodeId,
        interval: Duration,
        registrar: &Registrar,
        given: Table<String, Given>,
    ) -> Arc<Self> {
        let entries = registrar.table();
        let numbers = AutoKey::new("_outbox", given, home.clone());
        Arc::new(Self {
            home,
            node,
            interval,
            entries,
            numbers,
            named: Mutex::default(),
            unclaimed: AtomicU64::new(0),
            close: CancellationToken::new(),
            gone: CancellationToken::new(),
            tasks: Mutex::default(),
        })
    }

    /// See [`Db::outbox`](crate::Db::outbox).
    pub fn within<T, E>(
        self: &Arc<Self>,
        name: &str,
        handler: impl Fn(&mut Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
    ) -> Result<Outbox<T>, OpenError>
    where
        T: prost::Message + Default + 'static,
        E: From<Error> + fmt::Display + Send + 'static,
    {
        self.open(name, Arc::new(deliver::Within::new(self, name, handler)))
    }

    /// See [`Db::outbox_to`](crate::Db::outbox_to).
    pub fn to<T, E, F>(
        self: &Arc<Self>,
        name: &str,
        handler: impl Fn(EntryId, T) -> F + Send + Sync + 'static,
    ) -> Result<Outbox<T>, OpenError>
    where
        T: prost::Message + Default + 'static,
        E: fmt::Display + Send + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
    {
        self.open(name, Arc::new(deliver::Outside::new(self, name, handler)))
    }

    fn open<T>(self: &Arc<Self>, name: &str, deliver: Arc<dyn Deliver>) -> Result<Outbox<T>, OpenError> {
        let bad = |what| OpenError::Outbox { name: name.to_owned(), what };
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            return Err(bad("a name has 1 to 64 bytes"));
        }
        let runtime = Handle::try_current().map_err(|_| bad("there is no tokio runtime to deliver on"))?;
        let mut all = self.named.lock();
        if all.contains_key(name) {
            return Err(bad("there is one of this name; clone it"));
        }
        let (committed, commits) = mpsc::channel(WAITING_MAX);
        let (found, finds) = mpsc::channel(1);
        let status = OutboxStatus { name: name.to_owned(), ..OutboxStatus::default() };
        let named = Arc::new(Named {
            name: name.to_owned(),
            node: self.node.clone(),
            entries: self.entries.clone(),
            numbers: self.numbers.clone(),
            committed,
            behind: Notify::new(),
            found,
            deliver,
            status: channel::Sender::new(status),
        });
        let mut tasks = self.tasks.lock();
        if all.is_empty() {
            tasks.push(runtime.spawn(watch::watch(self.clone())));
        }
        all.insert(name.to_owned(), named.clone());
        tasks.push(runtime.spawn(pump::Pump::new(self, named.clone(), commits, finds).run()));
        Ok(Outbox { named, message: PhantomData })
    }

    /// Begins no delivery any more, and waits for those that have begun.
    pub async fn close(&self) {
        self.close.cancel();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        let all = async {
            for task in tasks {
                // One that has panicked has ended too.
                let _ = task.await;
            }
        };
        if tokio::time::timeout(STOP, all).await.is_err() {
            tracing::warn!("deliveries of outboxes are cut off; they are made again at the next start");
        }
        self.gone.cancel();
        // Handlers may hold what holds this database.
        self.named.lock().clear();
    }

    /// The database is gone.
    pub fn abandon(&self) {
        self.gone.cancel();
    }

    /// Each outbox, and how many entries belong to none.
    pub fn status(&self) -> (Vec<OutboxStatus>, u64) {
        let all = self.named.lock().values().map(|named| named.status.borrow().clone()).collect();
        (all, self.unclaimed.load(Ordering::Relaxed))
    }
}
