//! The cache's I/O shell: a thread that reads and writes the storage.

mod flusher;
mod probe;
mod survey;
mod write_back;

use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use base::backoff::Exponential;
use base::{Mono, Span};
use futures_util::FutureExt;
use node::lock::Mutex;
use node::ticker::Ticker;
use node::watchdog::essential;
use storage::{Answer, Backend, BackendError, StoreError};
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot};

use crate::cache::io::{Count, Order, Page};
use crate::cache::{Cache, CacheIo, Load};
use crate::global_cache_client::{Arbiter, Evicted};
use crate::schema::Registered;
use crate::schema::registry::{Waiting, register};

/// Retry backoff for failed writes, fence raises and registrations.
pub(crate) const BACKOFF: Exponential = Exponential::new(Span::millis(10), Span::secs(1));
/// Fences that are raised at once.
const RAISES_MAX: usize = 16;
/// Retry delay after a stale read.
const STALE: Duration = Duration::from_millis(5);
/// Interval of the periodic recheck and eviction.
const LOOK: Duration = Duration::from_millis(50);
/// The same without a backlog, until the cache requests any I/O.
const IDLE_LOOK: Duration = Duration::from_secs(4);

/// The cache's handle for requesting I/O.
pub(crate) struct IoHandle {
    shared: Arc<Shared>,
    global_cache: Arc<dyn Arbiter>,
    /// Weak, so that a stopped database releases the storage.
    backend: Weak<dyn Backend>,
    /// The cache, set once it has been created.
    cache: OnceLock<Weak<Cache>>,
}

/// State shared between the cache's handle and the I/O thread.
#[derive(Default)]
pub(crate) struct Shared {
    /// Bounded by one load per cached record, plus the scan limit.
    jobs: Mutex<Vec<Job>>,
    /// Notified for new jobs or an earlier recheck time.
    wakeup: Notify,
    /// The next recheck time by the cache's clock, or `u64::MAX` for none.
    look_at: AtomicU64,
    looks: Ticker,
    /// Notified when the storage begins to fail.
    pub failed: Notify,
    /// See [`Backend::is_exclusive`].
    pub is_exclusive: bool,
    flush: Notify,
    soon: AtomicBool,
    /// Failed writes of the storage, since the start.
    write_errors: AtomicU64,
    /// Latency from the last batch's first commit until it was durable, in microseconds.
    lag_us: AtomicU64,
    failing: Mutex<Option<String>>,
    /// Why the last write-back failed.
    log_failing: Mutex<Option<String>>,
    /// Why the last probe of the storage failed.
    unresponsive: Mutex<Option<String>>,
    /// Tables that are to be registered, at most one for each that the game has.
    waiting: Mutex<Vec<Waiting>>,
    /// Held during a registration, so that no table is stored before one that was opened earlier. A starting provider
    /// would take a game's table without the framework's for the storage of an earlier release.
    registering: tokio::sync::Mutex<()>,
    registered: Mutex<Registered>,
}

impl Shared {
    pub fn write_errors(&self) -> u64 {
        self.write_errors.load(Ordering::Relaxed)
    }

    pub fn lag(&self) -> Span {
        Span(self.lag_us.load(Ordering::Relaxed))
    }

    /// The current error, if the storage rejects writes or does not respond.
    pub fn failing(&self) -> Option<String> {
        [&self.failing, &self.log_failing, &self.unresponsive].iter().find_map(|why| why.lock().clone())
    }

    /// A table is to be registered.
    pub fn register(&self, waiting: Waiting) {
        self.waiting.lock().push(waiting);
        self.jobs.lock().push(Job::Register);
        self.wakeup.notify_one();
    }

    /// The schema at the time this provider registered its tables.
    pub fn registered(&self) -> Registered {
        *self.registered.lock()
    }
}

enum Job {
    Load(Load),
    Raise(Vec<Evicted>),
    /// Registers all tables that are pending by then.
    Register,
    Read(Read),
    ApplyLogs(oneshot::Sender<Result<(), BackendError>>),
}

/// A read of the storage that bypasses the cache.
enum Read {
    Scan(Page, Order),
    Count(Count),
}

impl IoHandle {
    /// Sets the cache, so that the backend can deliver loads to it directly.
    pub fn of(&self, cache: &Arc<Cache>) {
        // There is one cache.
        let _ = self.cache.set(Arc::downgrade(cache));
    }

    fn job(&self, job: Job) {
        self.shared.jobs.lock().push(job);
        self.shared.wakeup.notify_one();
    }

    /// Reads on the backend's thread, if it has one, which saves two thread wake-ups.
    fn read(&self, read: Read) {
        match self.backend.upgrade().and_then(|backend| Some((backend.runtime()?, backend))) {
            Some((runtime, backend)) => drop(runtime.spawn(read.perform(backend))),
            None => self.job(Job::Read(read)),
        }
    }
}

impl CacheIo for IoHandle {
    fn load(&self, load: Load) {
        self.shared.looks.wake();
        // A first load goes straight to the backend, which saves a thread hop. A stale one is retried after a
        // delay.
        let cache = self.cache.get().filter(|_| load.stale == 0).cloned();
        let (Some(cache), Some(backend)) = (cache, self.backend.upgrade()) else {
            return self.job(Job::Load(load));
        };
        let (table, key, read) = (load.table, load.key.clone(), load.clone());
        let then = move |result| {
            if let Some(cache) = cache.upgrade() {
                cache.loaded(read, result);
            }
        };
        if backend.load_then(table, key, Box::new(then)).is_err() {
            self.job(Job::Load(load));
        }
    }

    /// The backend's own thread queues them, so it sends none before it has all.
    fn load_all(&self, loads: Vec<Load>) {
        let runtime =
            self.backend.upgrade().filter(|_| loads.len() > 1).and_then(|backend| backend.runtime());
        let Some((runtime, cache)) = runtime.zip(self.cache.get().cloned()) else {
            return loads.into_iter().for_each(|load| self.load(load));
        };

        runtime.spawn(async move {
            if let Some(cache) = cache.upgrade() {
                loads.into_iter().for_each(|load| cache.io.load(load));
            }
        });
    }

    fn raise(&self, evicted: Vec<Evicted>) {
        self.job(Job::Raise(evicted));
    }

    fn scan(&self, page: Page) {
        self.read(Read::Scan(page, Order::Ascending));
    }

    fn scan_reverse(&self, page: Page) {
        self.read(Read::Scan(page, Order::Descending));
    }

    fn count_keys(&self, count: Count) {
        self.read(Read::Count(count));
    }

    fn apply_logs(&self, answer: oneshot::Sender<Result<(), BackendError>>) {
        self.job(Job::ApplyLogs(answer));
    }

    fn look_at(&self, at: Mono) {
        self.shared.looks.wake();
        if self.shared.look_at.fetch_min(at.0, Ordering::AcqRel) > at.0 {
            self.shared.wakeup.notify_one();
        }
    }

    fn flush(&self, soon: bool) {
        self.shared.looks.wake();
        if soon && self.shared.soon.swap(true, Ordering::AcqRel) {
            // An earlier caller has notified the flusher, which has yet to seal the batch.
            return;
        }
        self.shared.flush.notify_one();
    }

    fn abandon(&self) {
        self.global_cache.abandon();
    }
}

/// The I/O thread's side, before it runs.
pub(crate) struct Work {
    pub shared: Arc<Shared>,
}

/// Creates both sides.
pub(crate) fn pair(global_cache: Arc<dyn Arbiter>, backend: &Arc<dyn Backend>) -> (IoHandle, Work) {
    let shared = Arc::new(Shared {
        look_at: AtomicU64::new(u64::MAX),
        is_exclusive: backend.is_exclusive(),
        ..Shared::default()
    });
    (
        IoHandle {
            shared: shared.clone(),
            global_cache,
            backend: Arc::downgrade(backend),
            cache: OnceLock::new(),
        },
        Work { shared },
    )
}

impl Work {
    /// Works until `stop`, and then until everything that was committed is written, or can't be.
    pub async fn run(
        self,
        cache: Arc<Cache>,
        backend: Arc<dyn Backend>,
        interval: Duration,
        stop: Arc<Notify>,
    ) {
        let shared = self.shared;
        let flusher = flusher::flush(cache.clone(), backend.clone(), shared.clone(), interval, stop);
        let flusher = run_on(backend.runtime(), essential("the flusher", flusher));
        let flusher = write_back::beside(flusher, cache.clone(), backend.clone(), shared.clone());
        tokio::pin!(flusher);
        // Both end with the runtime.
        tokio::spawn(survey::respond(cache.clone(), backend.clone()));
        let clock = node::Clock::start();
        tokio::spawn(probe::run(cache.clone(), backend.clone(), shared.clone(), clock));
        let mut look = std::pin::pin!(shared.looks.tick(LOOK, LOOK));
        loop {
            tokio::select! {
                biased;
                () = &mut flusher => return,
                () = shared.wakeup.notified() => {
                    let jobs = std::mem::take(&mut *shared.jobs.lock());
                    jobs.into_iter().for_each(|job| begin(job, &cache, &backend, &shared));
                }
                () = until(&cache, &shared) => {
                    shared.look_at.store(u64::MAX, Ordering::Release);
                    cache.look();
                }
                () = &mut look => {
                    cache.look();
                    cache.evict_backlog();
                    let idle_time = if cache.has_backlog() { LOOK } else { clock.until_multiple(IDLE_LOOK) };
                    look.set(shared.looks.tick(LOOK, idle_time));
                }
            }
        }
    }
}

/// Runs the flusher on the backend's thread, if it has one, which saves two thread wake-ups per batch.
async fn run_on(runtime: Option<Handle>, flusher: impl Future<Output = ()> + Send + 'static) {
    let Some(runtime) = runtime else { return flusher.await };
    if let Err(error) = runtime.spawn(node::task::boxed(flusher)).await {
        tracing::error!(%error, "failed to flush commits: the storage's thread has failed; restart the provider");
    }
}

/// Sleeps until the next recheck.
async fn until(cache: &Cache, shared: &Shared) {
    match shared.look_at.load(Ordering::Acquire) {
        u64::MAX => std::future::pending().await,
        at => tokio::time::sleep(Mono(at).since(cache.now()).into()).await,
    }
}

fn begin(job: Job, cache: &Arc<Cache>, backend: &Arc<dyn Backend>, shared: &Arc<Shared>) {
    let (cache, backend) = (cache.clone(), backend.clone());
    match job {
        Job::Load(load) => drop(tokio::spawn(async move {
            if load.stale > 0 {
                tokio::time::sleep(STALE).await;
            }
            // A backend panic becomes a load error for the waiters.
            let reading = AssertUnwindSafe(backend.load(load.table, &load.key)).catch_unwind().await;
            cache.loaded(load, reading.unwrap_or_else(|_| panicked()));
        })),
        Job::Read(read) => drop(tokio::spawn(read.perform(backend))),
        Job::ApplyLogs(answer) => drop(tokio::spawn(write_back::apply_all(backend, answer))),
        Job::Raise(evicted) => drop(tokio::spawn(async move {
            // A new session learns of every node that was ever evicted. A global raise locks all their rows.
            for alike in evicted.chunk_by(|a, b| a.node.is_some() && b.node.is_some()) {
                for some in alike.chunks(RAISES_MAX) {
                    let raises: Vec<_> =
                        some.iter().map(|one| raise(&cache, &*backend, one.clone())).collect();
                    futures_util::future::join_all(raises).await;
                }
            }
            let read = cache.survey.begin_read();
            let schema = write_back::recover(&cache, &*backend, &evicted).await;
            if evicted.iter().any(|one| one.node.as_ref() == Some(cache.pipeline.node())) {
                // A new session. No survey has included this provider since its last one.
                survey::check_tables(&cache, &schema, read);
            }
            cache.raised();
        })),
        Job::Register => {
            let shared = shared.clone();
            drop(tokio::spawn(async move {
                let _turn = shared.registering.lock().await;
                let waiting = std::mem::take(&mut *shared.waiting.lock());
                let on_registered = |now: Registered| {
                    let mut registered = shared.registered.lock();
                    if now.revision > registered.revision {
                        *registered = now;
                    }
                };
                let on_error = |error: &BackendError| cache.note_storage_error(error);
                register(&*backend, waiting, BACKOFF, on_registered, on_error).await;
            }));
        }
    }
}

impl Read {
    async fn perform(self, backend: Arc<dyn Backend>) {
        match self {
            Self::Scan(Page { table, from, count, answer }, order) => {
                let from = from.as_ref().map(Vec::as_slice);
                let reading = match order {
                    Order::Descending => backend.scan_reverse(table, from, count),
                    Order::Ascending => backend.scan(table, from, count),
                };
                respond(reading, answer).await;
            }
            Self::Count(Count { table, keys, count_max, answer }) => {
                respond(backend.count_keys(table, keys, count_max), answer).await;
            }
        }
    }
}

async fn respond<T>(reading: Answer<'_, T>, answer: oneshot::Sender<Result<T, BackendError>>) {
    let read = AssertUnwindSafe(reading).catch_unwind().await;
    // The caller may have stopped waiting.
    let _ = answer.send(read.unwrap_or_else(|_| panicked()));
}

fn panicked<T>() -> Result<T, BackendError> {
    Err(BackendError::Storage(StoreError::Failed("the backend panicked".to_owned())))
}

/// Raises a fence, retrying until it succeeds. Loads are blocked until then.
async fn raise(cache: &Cache, backend: &dyn Backend, evicted: Evicted) {
    let mut backoff = BACKOFF;
    while let Err(error) = backend.raise_fence(evicted.node.clone(), evicted.below).await {
        cache.note_storage_error(&error);
        tracing::warn!(%error, "failed to raise a fence in the storage; retrying, and loads are blocked until then");
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
}
