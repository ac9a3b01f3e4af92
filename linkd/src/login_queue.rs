//! The login queue as all workers share it, with its clock, its metrics and its part of `/status`.

use base::Mono;
use metrics::{counter, gauge};
use node::Clock;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::config::LoginQueueConfig;
use crate::router::queue::{LoginKind, LoginQueue, QueueCounts, QueueLimits};

/// The login queue of one linkd.
#[derive(Debug)]
pub(crate) struct SharedLoginQueue {
    queue: Mutex<LoginQueue>,
    clock: Clock,
    /// The counts at the last export. Only deltas are added, because linkds in one process share each series.
    exported: Mutex<[QueueCounts; 2]>,
}

impl SharedLoginQueue {
    /// Returns `None` if no rate is set.
    pub fn new(config: &LoginQueueConfig) -> Option<Self> {
        let (waiting_max, silent_wait_max) = (config.waiting_max, config.silent_wait_max.span());
        let limits = |per_second, burst| QueueLimits { per_second, burst, waiting_max, silent_wait_max };
        let logins = limits(config.logins_per_second, config.logins_burst);
        let resumes = limits(config.resumes_per_second, config.resumes_burst);
        (logins.per_second != 0 || resumes.per_second != 0).then(|| Self {
            queue: Mutex::new(LoginQueue::new(logins, resumes)),
            clock: Clock::start(),
            exported: Mutex::default(),
        })
    }

    /// Lends the queue and the current time to a closure.
    pub fn with<R>(&self, f: impl FnOnce(&mut LoginQueue, Mono) -> R) -> R {
        f(&mut self.queue.lock(), self.clock.now())
    }

    fn counts(&self) -> [QueueCounts; 2] {
        self.with(|queue, now| LoginKind::ALL.map(|kind| queue.counts(now, kind)))
    }

    pub fn export(&self) {
        let counts = self.counts();
        let before = std::mem::replace(&mut *self.exported.lock(), counts);
        for kind in LoginKind::ALL {
            let (now, before, kind) = (counts[kind as usize], before[kind as usize], kind.as_str());
            gauge!("linkstead_linkd_login_queue_waiting", "kind" => kind)
                .increment(now.waiting as f64 - before.waiting as f64);
            counter!("linkstead_linkd_login_queue_admitted_total", "kind" => kind)
                .increment(now.admitted - before.admitted);
            counter!("linkstead_linkd_login_queue_abandoned_total", "kind" => kind)
                .increment(now.abandoned - before.abandoned);
        }
    }

    pub fn status(&self) -> Value {
        let [logins, resumes] = self.counts().map(|counts| {
            json!({
                "waiting": counts.waiting,
                "admitted": counts.admitted,
                "abandoned": counts.abandoned,
                "estimated_wait_ms": counts.estimated_wait_ms,
            })
        });
        json!({"logins": logins, "resumes": resumes})
    }
}
