//! One attempt of a task: its progress and cancellation, and the delivery of its events. Events are buffered until
//! an instance has stored them, so a task continues while its agent moves to another instance.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::dedup::Outcome;
use crate::executor::outcome_of;
use crate::protocol::{
    Attempt, Cause, Event, Failure, MESSAGE_BYTES_MAX, Report, TaskAck, TaskReport, truncated,
};
use crate::session::Session;

/// Maximum number of unsent events. Further ones are dropped and counted in an [`Event::Truncated`].
const QUEUE_MAX: usize = 256;
/// The minimum time between two reports.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// The time that an interrupted function has to return.
const RETURN_TIMEOUT: Duration = Duration::from_secs(5);

/// The reason that a task must stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interrupt {
    Cancelled,
    TimeLimit,
    Stopping,
    LeaseExpired,
}

/// The handle through which a running task reports its progress and learns of its cancellation.
#[derive(Debug, Clone)]
pub struct Task(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    attempt: Attempt,
    queue: Mutex<Queue>,
    queued: Notify,
    interrupt: OnceLock<Interrupt>,
    interrupted: CancellationToken,
}

#[derive(Debug, Default)]
struct Queue {
    events: VecDeque<Event>,
    dropped: u64,
    closed: bool,
}

impl Task {
    pub(crate) fn new(attempt: Attempt) -> Self {
        let (queue, queued, interrupt, interrupted) = Default::default();
        Self(Arc::new(Shared { attempt, queue, queued, interrupt, interrupted }))
    }

    /// Returns the task's id, which is the same in every attempt.
    pub fn id(&self) -> &str {
        &self.0.attempt.task_id
    }

    /// Returns the number of this attempt, counting from 1.
    pub fn attempt(&self) -> u32 {
        self.0.attempt.number
    }

    /// Reports progress. It may be called often: only the latest unsent report is kept.
    pub fn progress(&self, done: u64, total: u64, message: &str) {
        self.push(Event::Progress { done, total, message: truncated(message, MESSAGE_BYTES_MAX).to_owned() });
    }

    /// Adds a line to the task's events.
    pub fn log(&self, message: &str) {
        self.push(Event::Log { message: truncated(message, MESSAGE_BYTES_MAX).to_owned() });
    }

    /// Returns whether the task must stop: it was cancelled, its time is up, or the provider is stopping.
    pub fn is_cancelled(&self) -> bool {
        self.0.interrupted.is_cancelled()
    }

    /// Waits until [`is_cancelled`](Self::is_cancelled).
    pub async fn cancelled(&self) {
        self.0.interrupted.cancelled().await;
    }

    pub(crate) fn interrupt(&self, reason: Interrupt) {
        self.0.interrupt.get_or_init(|| reason);
        self.0.interrupted.cancel();
    }

    pub(crate) fn push(&self, event: Event) {
        let mut queue = self.0.queue.lock();
        if queue.closed {
            return;
        }
        if matches!(event, Event::Progress { .. }) {
            queue.events.retain(|queued| !matches!(queued, Event::Progress { .. }));
        } else if queue.events.len() >= QUEUE_MAX && !event.is_final() {
            queue.dropped += 1;
            return;
        }
        if queue.dropped > 0 && !matches!(event, Event::Progress { .. }) {
            let dropped = std::mem::take(&mut queue.dropped);
            queue.events.push_back(Event::Truncated { dropped });
        }
        queue.closed = event.is_final();
        queue.events.push_back(event);
        self.0.queued.notify_one();
    }

    /// Waits for the function, enforces the time limit, and queues the final event.
    pub(crate) async fn supervise(&self, mut running: JoinHandle<Outcome>) {
        let limit = Duration::from_millis(self.0.attempt.timeout_ms);
        let overdue = async {
            if timeout(limit, self.cancelled()).await.is_err() {
                self.interrupt(Interrupt::TimeLimit);
            }
            sleep(RETURN_TIMEOUT).await;
        };
        let outcome = tokio::select! {
            biased;
            joined = &mut running => Some(outcome_of(joined)),
            () = overdue => None,
        };
        running.abort();
        // A function may return `Ok` for partial work, so an interruption takes precedence.
        self.push(match (self.0.interrupt.get(), outcome) {
            (None, Some(Ok(result))) => Event::Succeeded { result },
            (None, Some(Err(failure))) => Event::Failed { failure },
            (Some(Interrupt::Cancelled), _) => Event::Cancelled,
            (Some(Interrupt::Stopping), _) => Event::Failed {
                failure: Failure::new(Cause::Failed, "the provider stopped before the task ended"),
            },
            (Some(Interrupt::LeaseExpired), _) => Event::TimedOut {
                message: "the control plane or its store was unavailable for half of the task's lease"
                    .to_owned(),
            },
            (Some(Interrupt::TimeLimit), _) | (None, None) => {
                Event::TimedOut { message: format!("the task exceeded its time limit of {limit:?}") }
            }
        });
    }

    /// Sends the events until the final one is stored. If `retried`, the control plane starts another attempt when
    /// the lease ends, so this one is interrupted before that.
    pub(crate) async fn report(&self, session: watch::Receiver<Option<Session>>, retried: bool) {
        let lease = Duration::from_millis(self.0.attempt.lease_ms);
        let (mut events, mut numbers, mut renewed) = (Vec::new(), 1.., Instant::now());
        loop {
            if events.is_empty() {
                // The timeout causes a report without events, which renews the lease.
                let _ = timeout(lease / 8, self.0.queued.notified()).await;
                events.extend(
                    self.0.queue.lock().events.drain(..).zip(&mut numbers).map(|(event, n)| (n, event)),
                );
            }
            let (sent, current) = (Instant::now(), session.borrow().clone());
            let report = Report::Task(TaskReport { attempt: self.0.attempt.clone(), events: events.clone() });
            let reply = match current {
                Some(session) => session.connection.call(&report, lease / 8).await.ok(),
                None => None,
            };
            if let Some(Ok::<_, String>(TaskAck { cancel })) = reply {
                renewed = sent;
                if events.drain(..).any(|(_, event)| event.is_final()) {
                    return;
                }
                if cancel {
                    self.interrupt(Interrupt::Cancelled);
                }
            } else if retried && renewed.elapsed() >= lease / 2 {
                self.interrupt(Interrupt::LeaseExpired);
            }
            sleep(REPORT_INTERVAL.min(lease / 8)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn task() -> Task {
        Task::new(Attempt { task_id: "t".to_owned(), number: 1, timeout_ms: 60_000, lease_ms: 20_000 })
    }

    /// Holds: H-53.
    #[test]
    fn event_flood_is_bounded_and_counted() {
        let task = task();
        for n in 0..10_000 {
            task.progress(n, 10_000, "");
            task.log("line");
        }
        task.push(Event::Cancelled);
        task.log("after the end");
        let events = Vec::from(task.0.queue.lock().events.clone());
        let logs = events.iter().filter(|event| matches!(event, Event::Log { .. })).count() as u64;
        assert_eq!(
            events[QUEUE_MAX - 1..],
            [
                Event::Progress { done: 9_999, total: 10_000, message: String::new() },
                Event::Truncated { dropped: 10_000 - logs },
                Event::Cancelled
            ]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn function_that_ignores_its_limit_is_dropped() {
        let (task, started) = (task(), Instant::now());
        task.supervise(tokio::spawn(std::future::pending())).await;
        assert_eq!(started.elapsed(), Duration::from_secs(65));
        assert!(matches!(task.0.queue.lock().events[0], Event::TimedOut { .. }));
    }

    /// Otherwise its retry could overlap with it.
    #[tokio::test(start_paused = true)]
    async fn retried_task_stops_before_its_lease_ends() {
        for retried in [true, false] {
            let (task, (_sender, session)) = (task(), watch::channel(None));
            let reported =
                timeout(Duration::from_secs(20) - RETURN_TIMEOUT, task.report(session, retried)).await;
            assert!(reported.is_err());
            assert_eq!(task.is_cancelled(), retried);
        }
    }
}
