//! The threads that read a local store. tokio's blocking pool would grow by hundreds of threads during a burst of
//! cache misses, each with its own stack and allocator heap.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use crossbeam::channel::{Sender, bounded};
use tokio::sync::{Semaphore, oneshot};

const THREADS: usize = 4;
/// Maximum number of queued reads; further ones wait for a place.
const QUEUED_MAX: usize = 256;

type Read = Box<dyn FnOnce() + Send>;

/// The threads end when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Readers {
    queue: Sender<Read>,
    permits: Arc<Semaphore>,
}

impl Readers {
    pub fn start() -> std::io::Result<Self> {
        let (queue, reads) = bounded::<Read>(QUEUED_MAX);
        for _ in 0..THREADS {
            let reads = reads.clone();
            let serve = move || reads.iter().for_each(|read| read());
            std::thread::Builder::new().name("backend-reader".into()).spawn(serve)?;
        }
        Ok(Self { queue, permits: Arc::new(Semaphore::new(QUEUED_MAX)) })
    }

    /// Returns the result of `read`, or `None` if it panicked.
    pub async fn run<T: Send + 'static>(self, read: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (permit, (sender, result)) = (self.permits.acquire_owned().await.ok()?, oneshot::channel());
        let read = move || {
            drop(permit);
            // The caller may have stopped waiting.
            let _ = sender.send(catch_unwind(AssertUnwindSafe(read)).ok());
        };
        self.queue.try_send(Box::new(read)).ok()?;
        result.await.ok()?
    }
}
