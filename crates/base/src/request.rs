//! Request ids, and the dedup window that gives a repeated request its original result.

use std::collections::BTreeMap;
use std::fmt;

use crate::{Mono, Span};

/// A caller's strictly increasing request number. Every request that creates, spends or grants carries one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct RequestId(pub u64);

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// Results a window keeps per caller.
pub const RESULTS_MAX: usize = 1_024;
/// How long a window keeps a result.
pub(crate) const AGE_MAX: Span = Span::secs(600);

/// The result of looking up a request in a window.
#[derive(Debug, PartialEq, Eq)]
pub enum Seen<'a, R> {
    /// Never seen: execute it, then [`Window::record`] its result.
    New,
    /// Already executed with the same content: return this result again.
    Before(&'a R),
    /// The caller reused the id for different content. Do not execute.
    Conflict,
    /// Older than the window. Do not execute; the caller must resynchronise.
    ResyncRequired,
}

/// The results of one caller's most recent requests, bounded by count and by age.
#[derive(Debug, Clone)]
pub struct Window<R> {
    results: BTreeMap<RequestId, Entry<R>>,
    /// Ids up to this one may have been forgotten.
    forgotten: Option<RequestId>,
    results_max: usize,
    age_max: Span,
}

#[derive(Debug, Clone)]
struct Entry<R> {
    digest: u64,
    result: R,
    at: Mono,
}

impl<R> Default for Window<R> {
    fn default() -> Self {
        Self::new(RESULTS_MAX, AGE_MAX)
    }
}

impl<R> Window<R> {
    pub fn new(results_max: usize, age_max: Span) -> Self {
        Self { results: BTreeMap::new(), forgotten: None, results_max: results_max.max(1), age_max }
    }

    /// Looks up request `id`, whose content has the hash `digest`.
    pub fn look(&mut self, now: Mono, id: RequestId, digest: u64) -> Seen<'_, R> {
        self.forget_old(now);
        match self.results.get(&id) {
            Some(entry) if entry.digest == digest => Seen::Before(&entry.result),
            Some(_) => Seen::Conflict,
            None if self.forgotten.is_some_and(|last| id <= last) => Seen::ResyncRequired,
            None => Seen::New,
        }
    }

    /// Stores the result of a request that [`Window::look`] reported as new.
    pub fn record(&mut self, now: Mono, id: RequestId, digest: u64, result: R) {
        self.results.insert(id, Entry { digest, result, at: now });
        while self.results.len() > self.results_max {
            self.forget_first();
        }
    }

    fn forget_old(&mut self, now: Mono) {
        while self.results.first_key_value().is_some_and(|(_, entry)| now.since(entry.at) > self.age_max) {
            self.forget_first();
        }
    }

    fn forget_first(&mut self) {
        if let Some((id, _)) = self.results.pop_first() {
            self.forgotten = self.forgotten.max(Some(id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_id_returns_its_result_or_a_conflict() {
        let mut window = Window::default();
        assert_eq!(window.look(Mono::ZERO, RequestId(1), 7), Seen::New);
        window.record(Mono::ZERO, RequestId(1), 7, "paid");
        assert_eq!(window.look(Mono::ZERO, RequestId(1), 7), Seen::Before(&"paid"));
        assert_eq!(window.look(Mono::ZERO, RequestId(1), 8), Seen::Conflict);
    }

    #[test]
    fn requests_older_than_the_window_need_a_resync() {
        let mut window = Window::new(2, Span::secs(600));
        for id in 1..=3 {
            window.record(Mono::ZERO, RequestId(id), id, id);
        }
        assert_eq!(window.look(Mono::ZERO, RequestId(1), 1), Seen::ResyncRequired);
        assert_eq!(window.look(Mono::ZERO, RequestId(2), 2), Seen::Before(&2));
        assert_eq!(window.look(Mono::ZERO + Span::secs(601), RequestId(3), 3), Seen::ResyncRequired);
        assert_eq!(window.look(Mono::ZERO, RequestId(4), 4), Seen::New);
    }
}
