//! Core: the login queue of a linkd. Logins and resumes each have a token bucket and wait in their order of
//! arrival, whichever worker holds the connection.

use std::collections::BTreeMap;

use base::{LinkSid, Mono, Span};
use wire::session::message::Queued;

/// While clients wait, tokens accumulate for this long beyond the burst, so that a late poll loses none.
const CATCH_UP_NS: u64 = 250_000_000;
/// The notices of a whole queue are spread over this many calls, but a call may always return the second number.
const NOTICE_CALLS: usize = 80;
const NOTICES_MIN: usize = 64;

/// Selects a bucket and its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginKind {
    Login,
    Resume,
}

impl LoginKind {
    pub const ALL: [Self; 2] = [Self::Login, Self::Resume];

    /// The metric label.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Login => "login",
            Self::Resume => "resume",
        }
    }
}

/// A client that requests admission.
#[derive(Debug, Clone, Copy)]
pub struct Applicant {
    pub sid: LinkSid,
    pub kind: LoginKind,
    /// It understands [`Queued`].
    pub notices: bool,
    /// The queue had space before its credentials were verified. They may be single-use, so it is not refused.
    pub prechecked: bool,
}

/// The result of [`LoginQueue::enter`].
#[derive(Debug, PartialEq)]
pub(crate) enum Entry {
    Admitted,
    Waiting(Queued),
    Full,
}

/// The limits of one kind of login.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueueLimits {
    /// 0 is unlimited.
    pub per_second: u32,
    pub burst: u32,
    pub waiting_max: usize,
    /// The longest estimated wait of a client that gets no notices.
    pub silent_wait_max: Span,
}

/// The counts of one kind of login.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct QueueCounts {
    pub waiting: usize,
    pub admitted: u64,
    pub abandoned: u64,
    /// For a client that arrives now.
    pub estimated_wait_ms: u32,
}

#[derive(Debug)]
struct Waiter {
    applicant: Applicant,
    /// When it last got its position.
    notified: Mono,
}

#[derive(Debug)]
struct KindQueue {
    limits: QueueLimits,
    /// When all admissions so far would have happened at the steady rate.
    paid_until_ns: u64,
    /// By order of arrival.
    waiting: BTreeMap<u64, Waiter>,
    admitted: u64,
    abandoned: u64,
    /// The providers are behind, so no waiting client is admitted.
    is_held: bool,
}

impl KindQueue {
    fn cost_ns(&self) -> u64 {
        1_000_000_000u64.checked_div(self.limits.per_second.into()).unwrap_or(0)
    }

    /// Returns the time until the bucket has `tokens` tokens.
    fn wait_ns(&self, now_ns: u64, tokens: usize) -> u64 {
        let idle_until = if self.waiting.is_empty() { now_ns } else { now_ns.saturating_sub(CATCH_UP_NS) };
        let paid =
            self.paid_until_ns.max(idle_until).saturating_add(self.cost_ns().saturating_mul(tokens as u64));
        paid.saturating_sub(now_ns + self.cost_ns() * u64::from(self.limits.burst))
    }

    fn take_token(&mut self, now_ns: u64) -> bool {
        let has_token = self.wait_ns(now_ns, 1) == 0;
        if has_token {
            let idle_until =
                if self.waiting.is_empty() { now_ns } else { now_ns.saturating_sub(CATCH_UP_NS) };
            self.paid_until_ns = self.paid_until_ns.max(idle_until) + self.cost_ns();
            self.admitted += 1;
        }
        has_token
    }

    fn notice(&self, now_ns: u64, position: usize) -> Queued {
        let estimated_wait_ms = self.wait_ns(now_ns, position).div_ceil(1_000_000);
        Queued {
            position: position.try_into().unwrap_or(u32::MAX),
            estimated_wait_ms: estimated_wait_ms.try_into().unwrap_or(u32::MAX),
        }
    }
}

/// The waiting clients of all workers.
#[derive(Debug)]
pub(crate) struct LoginQueue {
    /// By [`LoginKind`].
    kinds: [KindQueue; 2],
    arrivals: u64,
    numbers: BTreeMap<LinkSid, (LoginKind, u64)>,
    /// By worker: admitted clients that it has not collected yet.
    admitted: BTreeMap<u8, Vec<LinkSid>>,
}

impl LoginQueue {
    pub fn new(logins: QueueLimits, resumes: QueueLimits) -> Self {
        let new = |limits| KindQueue {
            limits,
            paid_until_ns: 0,
            waiting: BTreeMap::new(),
            admitted: 0,
            abandoned: 0,
            is_held: false,
        };

        Self {
            kinds: [new(logins), new(resumes)],
            arrivals: 0,
            numbers: BTreeMap::new(),
            admitted: BTreeMap::new(),
        }
    }

    /// Returns whether a client that arrives now would be refused.
    pub fn is_full(&self, now: Mono, kind: LoginKind, notices: bool) -> bool {
        let queue = &self.kinds[kind as usize];
        let wait = Span(queue.wait_ns(nanos(now), queue.waiting.len() + 1).div_ceil(1_000));
        let must_wait = wait != Span::ZERO || !queue.waiting.is_empty();
        must_wait
            && (queue.waiting.len() >= queue.limits.waiting_max
                || !notices && wait > queue.limits.silent_wait_max)
    }

    /// Returns whether clients of this kind have a rate, and so may have to wait.
    pub fn is_limited(&self, kind: LoginKind) -> bool {
        self.kinds[kind as usize].limits.per_second != 0
    }

    /// Counts a client of a kind without a rate that has not entered the queue.
    pub fn count_admitted(&mut self, kind: LoginKind) {
        self.kinds[kind as usize].admitted += 1;
    }

    pub fn enter(&mut self, now: Mono, applicant: Applicant) -> Entry {
        if !applicant.prechecked && self.is_full(now, applicant.kind, applicant.notices) {
            return Entry::Full;
        }

        let queue = &mut self.kinds[applicant.kind as usize];
        if queue.waiting.is_empty() && queue.take_token(nanos(now)) {
            return Entry::Admitted;
        }

        self.arrivals += 1;
        queue.waiting.insert(self.arrivals, Waiter { applicant, notified: now });
        self.numbers.insert(applicant.sid, (applicant.kind, self.arrivals));
        Entry::Waiting(queue.notice(nanos(now), queue.waiting.len()))
    }

    /// Frees the place of a client that has disconnected.
    pub fn leave(&mut self, sid: LinkSid) {
        if let Some((kind, number)) = self.numbers.remove(&sid) {
            let queue = &mut self.kinds[kind as usize];
            queue.waiting.remove(&number);
            queue.abandoned += 1;
        }
    }

    /// Stops or continues the admission of waiting clients.
    pub fn hold(&mut self, kind: LoginKind, is_held: bool) {
        self.kinds[kind as usize].is_held = is_held;
    }

    /// Admits as many clients as there are tokens, and returns those of this worker in order.
    pub fn admit(&mut self, now: Mono, worker: u8) -> Vec<LinkSid> {
        for queue in &mut self.kinds {
            while !queue.is_held && !queue.waiting.is_empty() && queue.take_token(nanos(now)) {
                if let Some((_, Waiter { applicant: Applicant { sid, .. }, .. })) = queue.waiting.pop_first()
                {
                    self.numbers.remove(&sid);
                    self.admitted.entry(sid.worker()).or_default().push(sid);
                }
            }
        }

        self.admitted.remove(&worker).unwrap_or_default()
    }

    /// Returns the notices for this worker's clients whose last one is `every` old. Clients that arrived together are
    /// spread over several calls, because thousands of writes at once would stall the worker's sessions.
    pub fn notices(&mut self, now: Mono, worker: u8, every: Span) -> Vec<(LinkSid, Queued)> {
        let mut notices = Vec::new();
        for queue in &mut self.kinds {
            let mut due = Vec::new();
            let count_max = NOTICES_MIN.max(queue.waiting.len() / NOTICE_CALLS);
            for (Waiter { applicant, notified }, position) in queue.waiting.values_mut().zip(1..) {
                // The limit must not starve the end of the queue.
                let age_min = if due.len() < count_max { every } else { every.times(2) };
                if applicant.notices && applicant.sid.worker() == worker && now.since(*notified) >= age_min {
                    *notified = now;
                    due.push((applicant.sid, position));
                }
            }

            notices.extend(due.into_iter().map(|(sid, position)| (sid, queue.notice(nanos(now), position))));
        }
        notices
    }

    pub fn counts(&self, now: Mono, kind: LoginKind) -> QueueCounts {
        let queue = &self.kinds[kind as usize];
        let (waiting, admitted, abandoned) = (queue.waiting.len(), queue.admitted, queue.abandoned);
        let estimated_wait_ms = queue.notice(nanos(now), waiting + 1).estimated_wait_ms;
        QueueCounts { waiting, admitted, abandoned, estimated_wait_ms }
    }
}

fn nanos(now: Mono) -> u64 {
    now.0.saturating_mul(1_000)
}
