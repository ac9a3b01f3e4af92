//! The transactional outbox: entries commit atomically with a transaction and are delivered afterwards, even
//! across crashes.
//!
//! | module | purpose |
//! |---|---|
//! | [`scheduler`] | the delivery scheduler (a core) |
//! | `deliver` | one delivery |
//! | `pump` | the task of one outbox |
//! | `watch` | scans the storage for orphaned entries |

mod deliver;
mod pump;
pub mod scheduler;
mod watch;

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::NodeId;
use net::InOrder;
use node::lock::Mutex;
use redirect_macros::Record;
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, watch as channel};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::auto_key::{AutoKey, Given};
use crate::error::{Error, OpenError};
use crate::lock_order;
use crate::raw_record::RawMessage;
use crate::table::{Registrar, Table};
use crate::tx::{CacheHandle, Tx};
use deliver::Deliver;
use scheduler::{Name, WAITING_MAX};

/// Maximum length of an outbox name, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// How long shutdown waits for running deliveries.
const STOP: Duration = Duration::from_secs(5);

/// An entry's id, unique in the cluster and the same for every delivery attempt. Use it as an idempotency
/// key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId(pub u64);

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// An undelivered entry, keyed by outbox, sender and number.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_outbox", id = 0xF000_0006, key = (String, NodeId, u64), durability = "outbox")]
pub struct Entry {
    #[prost(bytes = "vec", tag = "1")]
    pub message: Vec<u8>,
    /// Increases in the sender's send order.
    #[prost(fixed64, tag = "2")]
    pub order: u64,
}

/// Statistics of one outbox.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OutboxStatus {
    /// The outbox's name.
    pub name: String,
    /// Entries delivered by this provider.
    pub delivered: u64,
    /// Failed delivery attempts, which are retried.
    pub failed: u64,
    /// Entries that wait or are being delivered.
    pub waiting: usize,
    /// Entries whose delivery has failed so far.
    pub failing: usize,
    /// The error of the last failed delivery.
    pub last_error: Option<String>,
    /// Whether no known work remains.
    pub(crate) idle: bool,
}

/// A transactional outbox for messages of type `T`. Clones share the same outbox. Open one with
/// [`Db::outbox`](crate::Db::outbox) or [`Db::outbox_to`](crate::Db::outbox_to).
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

/// State shared between an outbox's senders and its task.
struct Named {
    name: String,
    node: NodeId,
    entries: Table<(String, NodeId, u64), Entry>,
    numbers: AutoKey,
    committed: mpsc::Sender<u64>,
    /// Notified when the `committed` channel overflows.
    behind: Notify,
    found: mpsc::Sender<Vec<Name>>,
    /// Held by its task. One that is started again waits for the deliveries of the previous one.
    receivers: Arc<tokio::sync::Mutex<pump::Receivers>>,
    deliver: Arc<dyn Deliver>,
    is_unordered: AtomicBool,
    status: channel::Sender<OutboxStatus>,
}

/// An outbox whose entries this provider delivers.
#[derive(Clone)]
struct Running {
    named: Arc<Named>,
    /// Ends its task after the deliveries that have begun.
    stop: CancellationToken,
}

#[derive(Default)]
struct Registry {
    running: BTreeMap<String, Running>,
    /// The outboxes that a binding starts and stops.
    raw: BTreeMap<String, Weak<Named>>,
    /// The scan for orphaned entries, from the first outbox on, and the task of each.
    tasks: Vec<JoinHandle<()>>,
}

impl Named {
    fn committed(&self, number: u64) {
        // If the channel is full, a scan finds the entry.
        if self.committed.try_send(number).is_err() {
            self.behind.notify_one();
        }
    }
}

impl<T: prost::Message> Outbox<T> {
    /// Adds a message to the transaction. It is delivered only if the transaction commits, and has no
    /// external effect before the commit is durable.
    ///
    /// # Errors
    ///
    /// As for table operations; propagate them with `?`.
    pub fn send(&self, tx: &mut Tx, message: T) -> Result<EntryId, Error> {
        let named = &self.named;
        let (number, order) = named.numbers.next_in_order(tx)?;
        let key = (named.name.clone(), named.node.clone(), number);
        named.entries.put_new(tx, &key, Entry { message: message.encode_to_vec(), order })?;
        let there = named.clone();
        tx.on_commit(move || there.committed(number));
        Ok(EntryId(number))
    }

    /// Makes a raw outbox that has not started deliver its entries concurrently, and so in any order.
    #[doc(hidden)]
    #[must_use]
    pub fn unordered(self) -> Self {
        self.named.is_unordered.store(true, Ordering::Relaxed);
        self
    }

    /// Removes an entry, and returns whether it was still there. An external handler thereby changes records exactly once.
    #[doc(hidden)]
    pub fn take(&self, tx: &mut Tx, sender: &NodeId, id: EntryId) -> Result<bool, Error> {
        self.named.entries.remove(tx, &(self.named.name.clone(), sender.clone(), id.0))
    }

    /// Delivers an entry now, possibly again. For tests of duplicate delivery.
    #[doc(hidden)]
    pub async fn deliver(&self, sender: &NodeId, id: EntryId) -> Result<(), String> {
        self.named.deliver.deliver((sender.clone(), id.0)).await.map(drop)
    }

    /// Waits until no known work remains. For tests.
    #[doc(hidden)]
    pub async fn idle(&self) {
        let mut status = self.named.status.subscribe();
        // The sender lives as long as the outbox.
        let _ = status.wait_for(|status| status.idle).in_order().await;
    }
}

/// The outboxes of one database.
pub(crate) struct Outboxes {
    cache_handle: CacheHandle,
    node: NodeId,
    interval: Duration,
    is_exclusive: bool,
    entries: Table<(String, NodeId, u64), Entry>,
    numbers: AutoKey,
    registry: Mutex<Registry, { lock_order::DECLARATIONS }>,
    /// Entries at the storage whose outbox is not registered here.
    unclaimed: AtomicU64,
    /// Cancelled to stop starting deliveries.
    close: CancellationToken,
    /// The database is gone.
    gone: CancellationToken,
}

impl Outboxes {
    pub fn new(
        cache_handle: CacheHandle,
        node: NodeId,
        interval: Duration,
        registrar: &Registrar,
        given: Table<String, Given>,
    ) -> Arc<Self> {
        let entries = registrar.table();
        let numbers = AutoKey::new("_outbox", given, cache_handle.clone());
        Arc::new(Self {
            cache_handle,
            node,
            interval,
            is_exclusive: registrar.is_exclusive(),
            entries,
            numbers,
            registry: Mutex::default(),
            unclaimed: AtomicU64::new(0),
            close: CancellationToken::new(),
            gone: CancellationToken::new(),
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
        self.open(name, Arc::new(deliver::TransactionalDelivery::new(self, name, handler)))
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
        self.open(name, Arc::new(deliver::ExternalDelivery::new(self, name, handler)))
    }

    /// See [`Db::raw_outbox`](crate::Db::raw_outbox).
    pub fn raw<E, F>(
        self: &Arc<Self>,
        name: &str,
        handler: impl Fn(EntryId, RawMessage) -> F + Send + Sync + 'static,
    ) -> Result<Option<Outbox<RawMessage>>, OpenError>
    where
        E: fmt::Display + Send + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
    {
        let new = self.create(name, Arc::new(deliver::ExternalDelivery::new(self, name, handler)))?;
        let mut registry = self.registry.lock();
        registry.raw.retain(|_, named| named.strong_count() > 0);

        let named = match registry.raw.get(name).and_then(Weak::upgrade) {
            Some(open) => open,
            None if registry.running.contains_key(name) => return Ok(None),
            None => {
                registry.raw.insert(name.to_owned(), Arc::downgrade(&new));
                new
            }
        };
        Ok(Some(Outbox { named, message: PhantomData }))
    }

    /// See [`Db::run_raw_outboxes`](crate::Db::run_raw_outboxes).
    pub fn run_raw(self: &Arc<Self>, outboxes: &[Outbox<RawMessage>], runtime: &Handle) {
        let mut registry = self.registry.lock();
        let Registry { running, raw, .. } = &mut *registry;
        let is_removed = |name: &String, _: &mut Running| {
            raw.contains_key(name) && outboxes.iter().all(|outbox| outbox.named.name != *name)
        };
        let removed: Vec<_> = running.extract_if(.., is_removed).collect();

        for outbox in outboxes {
            if !registry.running.contains_key(&outbox.named.name) {
                self.start(&mut registry, &outbox.named, runtime);
            }
        }
        drop(registry);

        for (_, running) in removed {
            running.stop.cancel();
        }
    }

    fn open<T>(self: &Arc<Self>, name: &str, deliver: Arc<dyn Deliver>) -> Result<Outbox<T>, OpenError> {
        let bad = |what| OpenError::Outbox { name: name.to_owned(), what };
        let named = self.create(name, deliver)?;
        let runtime = Handle::try_current().map_err(|_| bad("there is no tokio runtime to deliver on"))?;

        let mut registry = self.registry.lock();
        if registry.running.contains_key(name) || registry.raw.contains_key(name) {
            return Err(bad("it is already open; clone the existing handle"));
        }
        self.start(&mut registry, &named, &runtime);
        Ok(Outbox { named, message: PhantomData })
    }

    fn create(&self, name: &str, deliver: Arc<dyn Deliver>) -> Result<Arc<Named>, OpenError> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            return Err(OpenError::Outbox {
                name: name.to_owned(),
                what: "the name must have 1 to 64 bytes",
            });
        }

        let (committed, commits) = mpsc::channel(WAITING_MAX);
        let (found, finds) = mpsc::channel(1);
        let status = OutboxStatus { name: name.to_owned(), ..OutboxStatus::default() };
        Ok(Arc::new(Named {
            name: name.to_owned(),
            node: self.node.clone(),
            entries: self.entries.clone(),
            numbers: self.numbers.clone(),
            committed,
            behind: Notify::new(),
            found,
            receivers: Arc::new(pump::Receivers { commits, finds }.into()),
            deliver,
            is_unordered: AtomicBool::new(false),
            status: channel::Sender::new(status),
        }))
    }

    fn start(self: &Arc<Self>, registry: &mut Registry, named: &Arc<Named>, runtime: &Handle) {
        if self.close.is_cancelled() {
            return;
        }

        registry.tasks.retain(|task| !task.is_finished());
        if registry.tasks.is_empty() {
            registry.tasks.push(runtime.spawn(watch::watch(self.clone())));
        }

        let running = Running { named: named.clone(), stop: self.close.child_token() };
        let pump = pump::Pump::new(self, running.clone());
        registry.running.insert(named.name.clone(), running);
        registry
            .tasks
            .push(runtime.spawn(node::watchdog::essential("the delivery of an outbox", pump.run())));
    }

    fn running(&self) -> Vec<Running> {
        self.registry.lock().running.values().cloned().collect()
    }

    /// Stops starting deliveries and waits for the running ones.
    pub async fn close(&self) {
        self.close.cancel();
        let tasks = std::mem::take(&mut self.registry.lock().tasks);
        let all = async {
            for task in tasks {
                // A panicked task has also finished.
                let _ = task.await;
            }
        };
        if tokio::time::timeout(STOP, all).await.is_err() {
            tracing::warn!("timed out waiting for outbox deliveries; they are retried at the next start");
        }
        self.gone.cancel();
        // Handlers may hold references to this database; break the cycle.
        let running = std::mem::take(&mut self.registry.lock().running);
        drop(running);
    }

    /// Cancels all tasks because the database was dropped.
    pub fn abandon(&self) {
        self.gone.cancel();
    }

    /// Returns each outbox's status and the number of unclaimed entries.
    pub fn status(&self) -> (Vec<OutboxStatus>, u64) {
        let all = self.running().iter().map(|running| running.named.status.borrow().clone()).collect();
        (all, self.unclaimed.load(Ordering::Relaxed))
    }
}
