//! Paces session changes by the provider's queue delay, so that a storm of them runs behind the requests of
//! established sessions. It delays changes and refuses none.
//!
//! Core: a token bucket whose rate halves while the provider is delayed, and otherwise grows. The callers' semaphores
//! bound the queues.

use std::collections::VecDeque;

use base::{Mono, Span};

/// Waiting changes start together at this interval, so that they share their grants and their flush.
pub(super) const ROUND: Span = Span::millis(10);
/// Above this queue delay, the rate falls. A timer can be 2 ms late on an idle machine.
const DELAY_MAX: Span = Span::millis(3);
/// Changes per second.
const RATE_MIN: u64 = 400;
const RATE_MAX: u64 = 100_000;
/// A rate that no round has confirmed for this long is forgotten.
const RATE_LIFE: Span = Span::secs(1);
/// Changes that start at once after a quiet period.
const BURST: u64 = 32;
/// The longest wait, which is well within the SDKs' timeouts.
const WAIT_MAX: Span = Span::secs(2);
/// One change, in the unit of a rate times microseconds.
const TOKEN: u64 = 1_000_000;

/// The kinds of changes, most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Resume,
    Login,
    /// The disconnect of a session whose linkd is lost. A resume that overtakes it saves its write.
    Loss,
}

pub(crate) struct Pacer<T> {
    /// By [`Change`], each with its deadline.
    waiting: [VecDeque<(Mono, T)>; 3],
    rate: u64,
    tokens: u64,
    filled_at: Mono,
    round_at: Mono,
}

impl<T> Pacer<T> {
    pub(super) fn new() -> Self {
        let waiting = Default::default();
        Self { waiting, rate: RATE_MIN, tokens: BURST * TOKEN, filled_at: Mono::ZERO, round_at: Mono::ZERO }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.iter().all(VecDeque::is_empty)
    }

    /// Returns whether a change may start without waiting.
    pub(super) fn admits(&mut self, now: Mono) -> bool {
        if !self.is_empty() {
            return false;
        }
        self.fill(now);
        self.tokens = self.tokens.min(BURST * TOKEN);
        self.tokens.checked_sub(TOKEN).map(|left| self.tokens = left).is_some()
    }

    pub(super) fn push(&mut self, now: Mono, change: Change, waiter: T) {
        self.waiting[change as usize].push_back((now + WAIT_MAX, waiter));
    }

    /// Adapts the rate to the queue delay, and returns the changes that start now.
    pub(super) fn round(&mut self, now: Mono, delay: Span) -> Vec<T> {
        let rate = if delay > DELAY_MAX { self.rate / 2 } else { self.rate + self.rate / 16 };
        self.rate = rate.clamp(RATE_MIN, RATE_MAX);
        self.fill(now);
        self.round_at = now;
        let mut started = Vec::new();
        for queue in &mut self.waiting {
            let Some((last, _)) = queue.back() else { continue };
            // A long queue drains evenly, and not all at once at its deadline.
            let even = queue.len() as u64 * ROUND.0 / last.since(now).max(ROUND).0;
            let overdue = queue.partition_point(|(deadline, _)| *deadline <= now);
            let count = (even.max(self.tokens / TOKEN) as usize).clamp(overdue, queue.len());
            self.tokens = self.tokens.saturating_sub(count as u64 * TOKEN);
            started.extend(queue.drain(..count).map(|(_, waiter)| waiter));
        }
        // Otherwise the rate would grow beyond any that was tried.
        if self.is_empty() {
            self.rate = (self.rate - self.rate / 17).max(RATE_MIN);
        }
        started
    }

    fn fill(&mut self, now: Mono) {
        if now.since(self.round_at) > RATE_LIFE {
            self.rate = RATE_MIN;
        }
        self.tokens += now.since(self.filled_at).min(WAIT_MAX).0 * self.rate;
        self.filled_at = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAYED: Span = Span::millis(20);

    /// Returns a pacer whose burst is used up, and in which these changes wait.
    fn waiting(changes: &[Change]) -> Pacer<Change> {
        let mut pacer = Pacer::new();
        assert_eq!((0..100).filter(|_| pacer.admits(Mono::ZERO)).count(), 32);
        changes.iter().for_each(|change| pacer.push(Mono::ZERO, *change, *change));
        pacer
    }

    /// Returns the number of resumes that each round starts.
    fn rounds(resumes: usize, delay: impl Fn(u64) -> Span) -> Vec<usize> {
        let mut pacer = waiting(&vec![Change::Resume; resumes]);
        let round = |n| (!pacer.is_empty()).then(|| pacer.round(Mono(n * ROUND.0), delay(n)).len());
        (1..).map_while(round).collect()
    }

    #[test]
    fn resumes_precede_logins_and_losses() {
        use Change::{Login, Loss, Resume};
        let mut pacer = waiting(&[Loss, Login, Resume, Login, Resume]);
        assert!(!pacer.admits(Mono(ROUND.0)), "a new change must not overtake");
        assert_eq!(pacer.round(Mono(ROUND.0), DELAYED), [Resume, Resume, Login, Login]);
        assert_eq!(pacer.round(Mono(2 * ROUND.0), DELAYED), [Loss]);
    }

    #[test]
    fn rate_follows_the_queue_delay() {
        let started = rounds(600, |round| if round <= 30 { Span::ZERO } else { DELAYED });
        assert!(started[0] == 4 && started[29] > 20 && started[33] == 4, "{started:?}");
    }

    #[test]
    fn long_queue_drains_evenly_before_its_deadline() {
        let started = rounds(4_000, |_| DELAYED);
        assert!(started.len() <= 200 && started.iter().all(|count| *count <= 21), "{started:?}");
    }
}
