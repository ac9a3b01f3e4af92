//! What the cache asks of its surroundings: a thread that reads and writes the storage for it.

use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use base::{Mono, Span};
use futures_util::FutureExt;
use parking_lot::Mutex;
use store::StoreError;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::arbiter::{Arbiter, Evicted};
use crate::backend::{Backend, BackendError};
use crate::cache::{Cache, Load, Outward};
use crate::flush::pipeline::Cut;
use crate::scan::Page;
use crate::schema::Registered;
use crate::schema::registry::{Waiting, register};

/// The waits after a failed write, a fence that could not be raised, or tables that could not be registered.
pub(crate) const AGAIN_FIRST: Duration = Duration::from_millis(10);
pub(crate) const AGAIN_MAX: Duration = Duration::from_secs(1);
/// The waits for a storage that gives old copies.
const STALE: Duration = Duration::from_millis(5);
/// How often the cache looks by itself.
const LOOK: Duration = Duration::from_millis(50);

/// The cache's end: says what is to be done.
pub(crate) struct Hands {
    shared: Arc<Shared>,
    arbiter: Arc<dyn Arbiter>,
    /// Not held: who has stopped lets go of the storage.
    backend: Weak<dyn Backend>,
    /// Whose hands they are, once it is there.
    cache: OnceLock<Weak<Cache>>,
}

/// What both ends see.
#[derive(Default)]
pub(crate) struct Shared {
    /// At most one for each record in memory, since who is being read is not read again; and as many scans as may be at once.
    jobs: Mutex<Vec<Job>>,
    /// There are jobs, or an earlier time to look.
    told: Notify,
    /// When the cache is to look again, in its time; `u64::MAX`: never.
    look_at: AtomicU64,
    flush: Notify,
    soon: AtomicBool,
    /// Failed writes of the storage, since the start.
    write_errors: AtomicU64,
    /// From the first commit of the last cut until it was durable, in microseconds.
    lag_us: AtomicU64,
    failing: Mutex<Option<String>>,
    /// Tables that are to be registered, at most one for each that the game has.
    waiting: Mutex<Vec<Waiting>>,
    registered: Mutex<Registered>,
}

impl Shared {
    pub fn write_errors(&self) -> u64 {
        self.write_errors.load(Ordering::Relaxed)
    }

    pub fn lag(&self) -> Span {
        Span(self.lag_us.load(Ordering::Relaxed))
    }

    /// Why the storage can't be written to now.
    pub fn failing(&self) -> Option<String> {
        self.failing.lock().clone()
    }

    /// A table is to be registered.
    pub fn register(&self, waiting: Waiting) {
        self.waiting.lock().push(waiting);
        self.jobs.lock().push(Job::Register);
        self.told.notify_one();
    }

    /// The schema as it stood when this provider registered its tables.
    pub fn registered(&self) -> Registered {
        *self.registered.lock()
    }
}

enum Job {
    Load(Load),
    Raise(Vec<Evicted>),
    /// All that wait by then.
    Register,
    Scan(Page),
}

impl Hands {
    /// From now on the backend may tell the cache what it has read.
    pub fn of(&self, cache: &Arc<Cache>) {
        // There is one cache.
        let _ = self.cache.set(Arc::downgrade(cache));
    }

    fn job(&self, job: Job) {
        self.shared.jobs.lock().push(job);
        self.shared.told.notify_one();
    }
}

impl Outward for Hands {
    fn load(&self, load: Load) {
        // The first time straight to the backend, which saves two threads a word; what is stale waits a little.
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

    fn raise(&self, evicted: Vec<Evicted>) {
        self.job(Job::Raise(evicted));
    }

    fn scan(&self, page: Page) {
        self.job(Job::Scan(page));
    }

    fn look_at(&self, at: Mono) {
        if self.shared.look_at.fetch_min(at.0, Ordering::AcqRel) > at.0 {
            self.shared.told.notify_one();
        }
    }

    fn flush(&self, soon: bool) {
        if soon {
            self.shared.soon.store(true, Ordering::Release);
        }
        self.shared.flush.notify_one();
    }

    fn abandon(&self) {
        self.arbiter.abandon();
    }
}

/// The other end, before it runs.
pub(crate) struct Work {
    pub shared: Arc<Shared>,
}

/// Both ends.
pub(crate) fn pair(arbiter: Arc<dyn Arbiter>, backend: &Arc<dyn Backend>) -> (Hands, Work) {
    let shared = Arc::new(Shared { look_at: AtomicU64::new(u64::MAX), ..Shared::default() });
    (
        Hands { shared: shared.clone(), arbiter, backend: Arc::downgrade(backend), cache: OnceLock::new() },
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
        let flusher = flush(cache.clone(), backend.clone(), shared.clone(), interval, stop);
        tokio::pin!(flusher);
        let mut looks = tokio::time::interval(LOOK);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                () = &mut flusher => return,
                () = shared.told.notified() => {
                    let jobs = std::mem::take(&mut *shared.jobs.lock());
                    jobs.into_iter().for_each(|job| begin(job, &cache, &backend, &shared));
                }
                () = until(&cache, &shared) => {
                    shared.look_at.store(u64::MAX, Ordering::Release);
                    cache.look();
                }
                _ = looks.tick() => {
                    cache.look();
                    cache.make_room();
                }
            }
        }
    }
}

/// Until the cache is to look again.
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
            // A backend that panics has not read it; whoever waits is told.
            let reading = AssertUnwindSafe(backend.load(load.table, &load.key)).catch_unwind().await;
            cache.loaded(load, reading.unwrap_or_else(|_| panicked()));
        })),
        Job::Scan(page) => drop(tokio::spawn(async move {
            let from = page.from.as_ref().map(Vec::as_slice);
            let reading = AssertUnwindSafe(backend.scan(page.table, from, page.count)).catch_unwind().await;
            // Who asked may be gone.
            let _ = page.answer.send(reading.unwrap_or_else(|_| panicked()));
        })),
        Job::Raise(evicted) => drop(tokio::spawn(async move {
            for one in evicted {
                raise(&*backend, one).await;
            }
            cache.raised();
        })),
        Job::Register => {
            let (waiting, shared) = (std::mem::take(&mut *shared.waiting.lock()), shared.clone());
            drop(tokio::spawn(async move {
                let told = |now: Registered| {
                    let mut registered = shared.registered.lock();
                    if now.revision > registered.revision {
                        *registered = now;
                    }
                };
                register(&*backend, waiting, (AGAIN_FIRST, AGAIN_MAX), told).await;
            }));
        }
    }
}

fn panicked<T>() -> Result<T, BackendError> {
    Err(BackendError::Storage(StoreError::Failed("it panicked".to_owned())))
}

/// Until it is done: nothing is loaded before.
async fn raise(backend: &dyn Backend, evicted: Evicted) {
    let mut wait = AGAIN_FIRST;
    while let Err(error) = backend.raise_fence(evicted.node.clone(), evicted.below).await {
        tracing::warn!(%error, "a fence could not be raised; nothing is loaded before it is");
        tokio::time::sleep(wait).await;
        wait = (wait * 2).min(AGAIN_MAX);
    }
}

/// One batch after another.
async fn flush(
    cache: Arc<Cache>,
    backend: Arc<dyn Backend>,
    shared: Arc<Shared>,
    interval: Duration,
    stop: Arc<Notify>,
) {
    let stopped = stop.notified();
    tokio::pin!(stopped);
    let mut stopping = false;
    loop {
        if !stopping {
            tokio::select! {
                biased;
                () = &mut stopped => stopping = true,
                () = shared.flush.notified() => {}
            }
        }
        let began = Instant::now();
        let due = tokio::time::sleep_until(began + interval);
        tokio::pin!(due);
        while !stopping && !shared.soon.swap(false, Ordering::AcqRel) {
            tokio::select! {
                biased;
                () = &mut stopped => stopping = true,
                () = &mut due => break,
                () = shared.flush.notified() => {}
            }
        }
        let Some(cut) = cache.take() else {
            if stopping {
                return;
            }
            continue;
        };
        write(&cache, &*backend, &shared, cut).await;
        let lag = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
        shared.lag_us.store(lag, Ordering::Relaxed);
        if cache.pipeline.open.records() > 0 {
            // What came meanwhile has told nobody, since there was something to write already.
            shared.flush.notify_one();
        }
    }
}

/// Until it is durable, or refused for ever.
async fn write(cache: &Cache, backend: &dyn Backend, shared: &Shared, cut: Cut) {
    let batch = cut.batch(node::clock::unix_micros() / 1_000);
    let mut wait = AGAIN_FIRST;
    loop {
        let error = match backend.apply(batch.clone()).await {
            Ok(_) => {
                shared.failing.lock().take();
                return cache.applied(cut.cut);
            }
            Err(error) => error,
        };
        match &error {
            BackendError::Busy { .. } => {}
            BackendError::Storage(_) | BackendError::Database { .. } | BackendError::Damaged { .. } => {
                shared.write_errors.fetch_add(1, Ordering::Relaxed);
                if shared.failing.lock().replace(error.to_string()).is_none() {
                    tracing::error!(%error, "the storage can't be written to; what is committed waits");
                }
            }
            _ => return cache.refused(&cut, &error),
        }
        tokio::time::sleep(wait).await;
        wait = (wait * 2).min(AGAIN_MAX);
    }
}
