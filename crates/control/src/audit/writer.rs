//! Appends this instance's entries to the chain, with group commit. A batch commits only if the key of its first
//! entry is free, so of two instances that extend the same head exactly one succeeds.

use std::sync::Arc;
use std::time::Duration;

use agent::Scope;
use control_store::{Error, Store, Write};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::entry::{Entry, HEAD_KEY, Head, PREFIX, key};
use super::text::{self, Erasable, Text};

/// Entries that wait for the store. [`AuditLog::record`] uses only half, which leaves room for outcomes.
const QUEUE_MAX: usize = 8_192;
const BATCH_MAX: usize = 128;
/// How long an entry that no request waits for is held for a batch. An owner therefore seldom competes with the
/// calling instance for the head.
const LINGER: Duration = Duration::from_millis(250);
const WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// After this many clashes of one batch, the writer logs a warning and backs off.
const CLASHES_QUIET: u32 = 3;

/// This instance's handle to the audit log. The writer ends when all clones are dropped.
#[derive(Clone)]
pub struct AuditLog {
    instance: String,
    queue: mpsc::Sender<Queued>,
    write_error: Arc<Mutex<Option<Error>>>,
    erasable: Arc<Erasable>,
}

/// The entry is not in the store yet, so its action must not run.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("failed to write the audit log: the store is unavailable or too slow; check the store and retry")]
#[non_exhaustive]
pub struct NotStored;

struct Queued {
    /// `None` for a flush.
    entry: Option<Box<Entry>>,
    stored: Option<oneshot::Sender<()>>,
}

impl AuditLog {
    /// Starts the writer. Needs a runtime.
    pub fn start(store: Store, instance: &str) -> Self {
        let (queue, queued) = mpsc::channel(QUEUE_MAX);
        let write_error = Arc::new(Mutex::new(None));
        let erasable = Arc::<Erasable>::default();
        let writing = write_batches(store, queued, write_error.clone(), erasable.clone());
        node::task::spawn_essential("the writer of the audit log", writing);
        Self { instance: instance.to_owned(), queue, write_error, erasable }
    }

    /// Selects the scopes whose entries have erasable text; by default none has. Only the first call has an effect.
    pub fn set_erasable(&self, selects: impl Fn(&Scope) -> bool + Send + Sync + 'static) {
        self.erasable.selects.get_or_init(|| Box::new(selects));
    }

    pub(crate) fn is_erasable(&self, scope: &Scope) -> bool {
        self.erasable.contains(scope)
    }

    /// Returns the error of the batch that is being retried.
    pub(crate) fn write_error(&self) -> Option<Error> {
        self.write_error.lock().clone()
    }

    /// Appends an entry and waits until it is durable.
    ///
    /// # Errors
    ///
    /// The queue is half full, or 5 s have passed. In the second case the entry is stored later.
    pub async fn record(&self, entry: Entry) -> Result<(), NotStored> {
        if self.queue.capacity() < QUEUE_MAX / 2 {
            return Err(NotStored);
        }
        self.wait_for(Some(self.stamp(entry))).await
    }

    /// Appends an entry within 250 ms, without waiting. If the queue is full, the entry goes to the process log.
    pub fn note(&self, entry: Entry) {
        if let Err(full) = self.queue.try_send(Queued { entry: Some(self.stamp(entry)), stored: None }) {
            metrics::counter!("linkstead_control_audit_dropped_total").increment(1);
            let entry = serde_json::json!(full.into_inner().entry);
            tracing::error!(%entry, "failed to queue an audit entry: the queue is full; check the store");
        }
    }

    /// Waits until all earlier entries are durable.
    ///
    /// # Errors
    ///
    /// 5 s have passed.
    pub async fn flush(&self) -> Result<(), NotStored> {
        self.wait_for(None).await
    }

    fn stamp(&self, entry: Entry) -> Box<Entry> {
        Box::new(Entry { at_ms: crate::now_ms(), instance: self.instance.clone(), ..entry })
    }

    async fn wait_for(&self, entry: Option<Box<Entry>>) -> Result<(), NotStored> {
        let (stored, is_stored) = oneshot::channel();
        let storing = async {
            self.queue.send(Queued { entry, stored: Some(stored) }).await.ok()?;
            is_stored.await.ok()
        };
        timeout(WAIT_MAX, storing).await.ok().flatten().ok_or(NotStored)
    }
}

async fn write_batches(
    store: Store,
    mut queue: mpsc::Receiver<Queued>,
    write_error: Arc<Mutex<Option<Error>>>,
    erasable: Arc<Erasable>,
) {
    while let Some(first) = queue.recv().await {
        let (mut entries, mut waiters) = (Vec::new(), Vec::new());
        let (mut next, deadline) = (Some(first), Instant::now() + LINGER);
        while let Some(Queued { entry, stored }) = next {
            entries.extend(entry.map(|entry| *entry));
            waiters.extend(stored);
            next = if entries.len() + waiters.len() >= BATCH_MAX {
                None
            } else if waiters.is_empty() {
                timeout_at(deadline, queue.recv()).await.ok().flatten()
            } else {
                queue.try_recv().ok()
            };
        }
        let texts = entries.iter_mut().map(|entry| text::split(entry, &erasable)).collect();
        let mut batch = Batch { store: &store, entries, texts, clashes: 0, in_doubt: None };
        while let Err(error) = batch.append().await {
            if write_error.lock().replace(error.clone()).is_none() {
                tracing::warn!(%error, "failed to write the audit log; retrying");
            }
            if queue.is_closed() {
                let lost = batch.entries.len() + queue.len();
                metrics::counter!("linkstead_control_audit_dropped_total").increment(lost as u64);
                return tracing::error!(
                    lost,
                    "failed to write the audit log before the stop; entries are lost"
                );
            }
            sleep(RETRY_DELAY).await;
        }
        *write_error.lock() = None;
        metrics::counter!("linkstead_control_audit_entries_total").increment(batch.entries.len() as u64);
        for waiter in waiters {
            // The request may have timed out.
            let _ = waiter.send(());
        }
    }
}

struct Batch<'a> {
    store: &'a Store,
    entries: Vec<Entry>,
    /// The text of each entry.
    texts: Vec<Option<Text>>,
    clashes: u32,
    /// The first entry of a commit that returned an error, and may still have been applied.
    in_doubt: Option<Head>,
}

impl Batch<'_> {
    async fn append(&mut self) -> Result<(), Error> {
        loop {
            if self.entries.is_empty() {
                return Ok(());
            }
            // The head is read first: if it is beyond the entry in doubt, that commit can no longer be applied.
            let head = self.head().await?;
            if let Some(Head { seq, hash }) = &self.in_doubt
                && let Some(row) = self.store.get::<Value>(&key(*seq)).await?
                && row.value["hash"] == **hash
            {
                if self.store.confirm(&row.key, row.version).await? {
                    return Ok(());
                }
                self.clashed().await;
                continue;
            }
            let head = self.entries.iter_mut().fold(head, |head, entry| entry.link(head));
            let first = &self.entries[0];
            let guarded = Write::put(&key(first.seq), 0, first).and_put(HEAD_KEY, &head);
            let write =
                self.entries[1..].iter().fold(guarded, |write, next| write.and_put(&key(next.seq), next));
            let texts = self
                .entries
                .iter()
                .zip(&self.texts)
                .filter_map(|(entry, text)| Some((entry.seq, text.as_ref()?)));
            let write = texts.fold(write, |write, (seq, text)| write.and_put(&text::key(seq), text));
            match self.store.commit(write).await {
                Ok(true) => return Ok(()),
                Ok(false) => self.clashed().await,
                Err(error) => {
                    self.in_doubt = Some(Head { seq: first.seq, hash: first.hash.clone() });
                    return Err(error);
                }
            }
        }
    }

    /// Reads the head for every batch. A cached one would always be stale when two instances take turns, and a
    /// failed commit costs more than a read.
    async fn head(&self) -> Result<Head, Error> {
        let head = self.store.get::<Head>(HEAD_KEY).await?.map(|row| row.value).unwrap_or_default();
        if self.clashes < CLASHES_QUIET {
            return Ok(head);
        }
        // A head record that was removed or rolled back must not block the log.
        let newest = self.store.scan::<Head>(PREFIX, None, 1).await?.pop().map(|row| row.value);
        Ok(newest.filter(|newest| newest.seq > head.seq).unwrap_or(head))
    }

    async fn clashed(&mut self) {
        self.clashes += 1;
        metrics::counter!("linkstead_control_audit_clashes_total").increment(1);
        if self.clashes == CLASHES_QUIET + 1 {
            tracing::warn!("failed to append to the audit log: other instances keep writing first; retrying");
        }
        if self.clashes > CLASHES_QUIET {
            let spread = u32::min(self.clashes, 20);
            sleep(Duration::from_millis((getrandom::u32().unwrap_or(0) % spread).into())).await;
        }
    }
}
