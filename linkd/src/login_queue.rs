//! The login queue as all workers share it, with its clock, its metrics and its part of `/status`.

use std::time::Duration;

use base::Mono;
use metrics::{counter, gauge};
use node::Clock;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::config::LoginQueueConfig;
use crate::router::queue::{LoginKind, LoginQueue, QueueCounts, QueueLimits};

/// A paced port makes up for a timer that is this late.
const ACCEPT_LAG_MAX: Duration = Duration::from_millis(2);

/// The login queue of one linkd.
#[derive(Debug)]
pub(crate) struct SharedLoginQueue {
    queue: Mutex<LoginQueue>,
    clock: Clock,
    accept_interval: Option<Duration>,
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
            accept_interval: Duration::from_secs(1).checked_div(config.accepts_per_second),
            exported: Mutex::default(),
        })
    }

    /// Lends the queue and the current time to a closure.
    pub fn with<R>(&self, f: impl FnOnce(&mut LoginQueue, Mono) -> R) -> R {
        f(&mut self.queue.lock(), self.clock.now())
    }

    /// Waits until a port may accept its next connection. `due` is that port's schedule. In a storm the new clients would
    /// only join the queue, and their handshakes would take the cores from established sessions.
    pub async fn pace_accept(&self, due: &mut Instant) {
        let Some(interval) = self.accept_interval else { return };
        if self.with(|queue, now| queue.counts(now, LoginKind::Resume).waiting) == 0 {
            return;
        }

        *due += due.elapsed().saturating_sub(ACCEPT_LAG_MAX) + interval;
        if *due > Instant::now() {
            tokio::time::sleep_until(*due).await;
        }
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

#[cfg(test)]
mod tests {
    use base::LinkSid;

    use super::*;
    use crate::router::queue::Applicant;

    #[tokio::test(start_paused = true)]
    async fn accepts_are_paced_only_while_resumes_wait() {
        let config = LoginQueueConfig {
            resumes_per_second: 1,
            resumes_burst: 1,
            accepts_per_second: 2_000,
            ..Default::default()
        };
        let shared = SharedLoginQueue::new(&config).unwrap();

        // The first resume is admitted at once.
        for (sid, expected_ms) in [(1, 0), (2, 100)] {
            let resume =
                Applicant { sid: LinkSid(sid), kind: LoginKind::Resume, notices: true, prechecked: true };
            shared.with(|queue, now| queue.enter(now, resume));

            let began = Instant::now();
            let mut due = began;
            for _ in 0..200 {
                shared.pace_accept(&mut due).await;
            }
            assert_eq!(began.elapsed().as_millis(), expected_ms);
        }
    }
}
