//! Durable timers: scheduled and cancelled in transactions, and fired once.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use base::NodeId;
use prost::Message;
use tables::tx::RUN_TIMEOUT;
use tables::{AutoKey, Db, Dependents, OpenError, Record, Shape, Table};
use tokio::sync::{Mutex, Notify, mpsc};
use wire::code;

use super::agenda::{HORIZON_MS, QUEUED_MAX};
use super::{Running, time_of, transact, unix_millis};
use crate::api::cx::Cx;
use crate::shared::error::{Error, Result};
use crate::tx::Tx;

const NAME_BYTES_MAX: usize = 64;
const MESSAGE_BYTES_MAX: usize = 64 * 1024;
/// The end of the year 9999.
const DUE_MAX_MS: u64 = 253_402_300_799_999;

/// A pending timer, keyed by its kind, due time and number.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_timers", id = 0xF000_0040, key = (String, u64, u64))]
#[doc(hidden)]
pub struct Pending {
    #[prost(bytes = "vec", tag = "1")]
    pub message: Vec<u8>,
    /// The provider that scheduled it, which gets the first chance to fire it.
    #[prost(string, tag = "2")]
    pub node: String,
    /// Whether it has an [`Owned`] record. A small cluster needs none.
    #[prost(bool, tag = "3")]
    pub is_listed: bool,
}

/// The kind, the provider, the due time and the number of a timer.
pub(super) type OwnedKey = (String, String, u64, u64);

/// Lists a timer under the provider that scheduled it, which then need not read the timers of all others.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_timer_owners", id = 0xF000_0043, key = (String, String, u64, u64))]
pub(crate) struct Owned {}

/// The records of all kinds of timers.
#[derive(Clone)]
pub(crate) struct Tables {
    db: Db,
    pending: Table<(String, u64, u64), Pending>,
    owned: Dependents<OwnedKey, Owned>,
    numbers: AutoKey,
}

impl Tables {
    pub fn open(db: &Db, pending: Table<(String, u64, u64), Pending>) -> Result<Self, OpenError> {
        let owned = db.always_dependents::<Owned, _>(&pending, |(kind, _, due_ms, number)| {
            Some((kind.clone(), *due_ms, *number))
        })?;
        Ok(Self { db: db.clone(), pending, owned, numbers: db.auto_key("_timers") })
    }
}

/// Identifies one scheduled timer in the cluster. It is a message, so a record can hold it in order to cancel the
/// timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Message, Shape)]
#[record(crate = "tables")]
#[non_exhaustive]
pub struct TimerId {
    #[prost(uint64, tag = "1")]
    pub(super) due_ms: u64,
    #[prost(uint64, tag = "2")]
    pub(super) number: u64,
}

impl TimerId {
    /// Returns the game time at which the timer is due.
    pub fn due(&self) -> SystemTime {
        time_of(self.due_ms.min(DUE_MAX_MS))
    }
}

/// A kind of durable timer, with messages of type `T`. Create it with [`Setup::timer`](crate::Setup::timer).
pub struct Timer<T> {
    kind: Arc<Kind>,
    message: PhantomData<fn(T)>,
}

/// A timer that is due, as its handler receives it.
#[non_exhaustive]
pub struct Fired<T> {
    /// The id that scheduling returned.
    pub id: TimerId,
    /// The message that was scheduled.
    pub message: T,
    /// Its kind, for scheduling the next one.
    pub timer: Timer<T>,
}

type Handler = Box<dyn Fn(&mut Tx, Arc<Kind>, TimerId, &[u8]) -> Result<()> + Send + Sync>;

/// The state that a kind's handles and its task share.
pub(crate) struct Kind {
    pub name: &'static str,
    pub(super) node: NodeId,
    pub(super) pending: Table<(String, u64, u64), Pending>,
    pub(super) owned: Dependents<OwnedKey, Owned>,
    pub(super) db: Db,
    numbers: AutoKey,
    handler: Handler,
    /// Committed timers that may be due before the next scan would find them.
    soon: mpsc::Sender<TimerId>,
    /// Held by its task.
    pub(super) soon_receiver: Mutex<mpsc::Receiver<TimerId>>,
    /// Makes its task scan.
    pub(super) hurry: Notify,
    /// The earliest due time that the last idle scan has found, or that the storage's only user has scheduled since.
    pub(super) earliest_ms: AtomicU64,
}

impl<T> Clone for Timer<T> {
    fn clone(&self) -> Self {
        Self { kind: self.kind.clone(), message: PhantomData }
    }
}

impl<T> fmt::Debug for Timer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Timer").field(&self.kind.name).finish()
    }
}

impl<T: Message + Default + 'static> Timer<T> {
    pub(crate) fn of(kind: Arc<Kind>) -> Self {
        Self { kind, message: PhantomData }
    }

    pub(crate) fn kind(&self) -> &Arc<Kind> {
        &self.kind
    }

    /// Creates a kind whose messages have this type.
    pub(crate) fn new_kind(
        name: &'static str,
        node: NodeId,
        tables: Tables,
        handler: impl Fn(&mut Tx, Fired<T>) -> Result<()> + Send + Sync + 'static,
    ) -> Result<Arc<Kind>> {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            let text = format!("the name of timer {name:?} must have 1 to {NAME_BYTES_MAX} bytes");
            return Err(Error::framework(&code::EXCEPTION, text));
        }
        let handler: Handler = Box::new(move |tx, kind, id, bytes| {
            let unreadable =
                |error| Error::framework(&code::DECODE_ERROR, format!("the timer's message: {error}"));
            let (message, timer) =
                (T::decode(bytes).map_err(unreadable)?, Self { kind, message: PhantomData });
            handler(tx, Fired { id, message, timer })
        });
        let (soon, receiver) = mpsc::channel(QUEUED_MAX);
        let soon_receiver = Mutex::new(receiver);
        let Tables { db, pending, owned, numbers } = tables;
        Ok(Arc::new(Kind {
            name,
            node,
            pending,
            owned,
            db,
            numbers,
            handler,
            soon,
            soon_receiver,
            hurry: Notify::new(),
            earliest_ms: AtomicU64::new(0),
        }))
    }

    /// Schedules a timer for `delay` after [`tx.now()`](tables::Tx::now). It exists only if the transaction commits.
    ///
    /// # Errors
    ///
    /// `LIMIT` for a message above 64 KiB or a time after the year 9999, and the errors of table operations.
    pub fn schedule(&self, tx: &mut tables::Tx, delay: Duration, message: T) -> Result<TimerId> {
        let due = tx.now().checked_add(delay).unwrap_or(time_of(DUE_MAX_MS + 1));
        self.schedule_at(tx, due, message)
    }

    /// Schedules a timer for a point in game time. One in the past fires at once.
    ///
    /// # Errors
    ///
    /// As [`schedule`](Self::schedule).
    pub fn schedule_at(&self, tx: &mut tables::Tx, due: SystemTime, message: T) -> Result<TimerId> {
        let kind = &self.kind;
        // Rounded up, so that a timer never fires early.
        let due_ms = unix_millis(due.checked_add(Duration::from_nanos(999_999)).unwrap_or(due));
        if due_ms > DUE_MAX_MS || message.encoded_len() > MESSAGE_BYTES_MAX {
            let text = format!(
                "timer {} needs a message of at most 64 KiB and a time before the year 10000",
                kind.name
            );
            return Err(Error::framework(&code::LIMIT, text));
        }
        let id = TimerId { due_ms, number: kind.numbers.next(tx)? };
        kind.insert(tx, id, message.encode_to_vec())?;
        // Retries keep the time of the first attempt, so the commit may be that much later.
        if due_ms <= unix_millis(tx.now() + Duration::from(RUN_TIMEOUT)) + HORIZON_MS {
            let soon = kind.soon.clone();
            // If the channel is full, a scan finds the timer.
            tx.on_commit(move || _ = soon.try_send(id));
        }
        if kind.db.is_exclusive() {
            let kind = kind.clone();
            tx.on_commit(move || _ = kind.earliest_ms.fetch_min(due_ms, Ordering::AcqRel));
        }
        Ok(id)
    }

    /// Cancels a timer of this kind, if the transaction commits. Returns false if it has fired or was cancelled.
    ///
    /// # Errors
    ///
    /// Those of table operations.
    pub fn cancel(&self, tx: &mut tables::Tx, id: TimerId) -> Result<bool> {
        Ok(self.kind.remove(tx, id)?.is_some())
    }
}

impl Kind {
    pub(super) fn key(&self, id: TimerId) -> (String, u64, u64) {
        (self.name.to_owned(), id.due_ms, id.number)
    }

    pub(super) fn owned_key(&self, node: &str, id: TimerId) -> OwnedKey {
        (self.name.to_owned(), node.to_owned(), id.due_ms, id.number)
    }

    fn insert(&self, tx: &mut tables::Tx, id: TimerId, message: Vec<u8>) -> Result<(), tables::Error> {
        let is_listed = self.db.turns().are_taken();
        self.pending.put_new(
            tx,
            &self.key(id),
            Pending { message, node: self.node.to_string(), is_listed },
        )?;
        if is_listed {
            self.owned.put(tx, &self.owned_key(self.node.as_str(), id), Owned {})?;
        }
        Ok(())
    }

    /// Removes a timer and returns it, if it exists.
    fn remove(&self, tx: &mut tables::Tx, id: TimerId) -> Result<Option<Arc<Pending>>, tables::Error> {
        let key = self.key(id);
        // A cache miss acquires it for writing at once.
        if self.pending.get_mut(tx, &key)?.is_none() {
            return Ok(None);
        }

        let pending = self.pending.get(tx, &key)?;
        self.pending.remove(tx, &key)?;
        if let Some(listed) = pending.as_ref().filter(|pending| pending.is_listed) {
            self.owned.remove(tx, &self.owned_key(&listed.node, id))?;
        }
        Ok(pending)
    }

    /// Fires a timer. Returns false if it no longer exists.
    pub(super) async fn fire(self: &Arc<Self>, cx: &Cx, id: TimerId) -> Result<bool> {
        let attempt = |mut tx: Tx| -> Running<Option<u64>> {
            let kind = self.clone();
            Box::pin(async move {
                let Some(pending) = kind.remove(&mut tx, id)? else { return Ok(None) };
                (kind.handler)(&mut tx, kind.clone(), id, &pending.message).map(|()| Some(id.due_ms))
            })
        };
        transact(cx, self.name, attempt).await
    }
}

impl Tx {
    /// Schedules a durable timer. See [`Timer::schedule`].
    ///
    /// # Errors
    ///
    /// As [`Timer::schedule`].
    pub fn schedule<T>(&mut self, timer: &Timer<T>, delay: Duration, message: T) -> Result<TimerId>
    where
        T: Message + Default + 'static,
    {
        timer.schedule(self, delay, message)
    }
}
