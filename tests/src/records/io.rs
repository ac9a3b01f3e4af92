//! Records a cache's I/O requests until the simulator collects them.

use std::sync::Arc;

use base::Mono;
use bytes::Bytes;
use parking_lot::Mutex;
use tables::cache::{CacheIo, Load};
use tables::global_cache_client::Evicted;
use tables::{Arbiter, ToArbiter};

/// The requests since the last `take`.
#[derive(Default)]
pub struct Said {
    /// Each message, and the record value that it passes on.
    pub words: Vec<(ToArbiter, Option<Bytes>)>,
    pub loads: Vec<Load>,
    pub raises: Vec<Vec<Evicted>>,
    pub looks: Vec<Mono>,
    /// A flush is needed; true if a transaction is waiting for it.
    pub flush: Option<bool>,
    pub abandoned: bool,
}

/// The simulated I/O of one cache.
#[derive(Default)]
pub struct RecordedIo {
    said: Mutex<Said>,
}

impl std::fmt::Debug for RecordedIo {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordedIo").finish_non_exhaustive()
    }
}

impl RecordedIo {
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    pub fn take(&self) -> Said {
        std::mem::take(&mut *self.said.lock())
    }
}

impl Arbiter for RecordedIo {
    fn say(&self, words: &mut Vec<ToArbiter>) {
        self.said.lock().words.extend(words.drain(..).map(|word| (word, None)));
    }

    fn queue_with_value(&self, reduced: ToArbiter, value: Bytes) {
        self.said.lock().words.push((reduced, Some(value)));
    }
}

impl CacheIo for RecordedIo {
    fn load(&self, load: Load) {
        self.said.lock().loads.push(load);
    }

    fn raise(&self, evicted: Vec<Evicted>) {
        self.said.lock().raises.push(evicted);
    }

    fn look_at(&self, at: Mono) {
        self.said.lock().looks.push(at);
    }

    fn flush(&self, soon: bool) {
        let flush = &mut self.said.lock().flush;
        *flush = Some(flush.unwrap_or_default() || soon);
    }

    fn abandon(&self) {
        self.said.lock().abandoned = true;
    }
}
