//! The outcomes of recent calls by idempotency key, so that a repeated call does not run again.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use serde_json::Value;
use tokio::sync::watch;

use crate::protocol::{Cause, Failure};

/// The number of keys that are remembered.
const KEYS_MAX: usize = 65_536;
/// The total size of the remembered results. Beyond it the oldest keys remain without their results.
const RESULT_BYTES_MAX: usize = 16 * 1024 * 1024;

pub(crate) type Outcome = Result<Value, Failure>;

enum Entry {
    Running(watch::Sender<Option<Outcome>>),
    /// The outcome as JSON.
    Finished(Box<str>),
    ResultDropped,
}

/// The state of a key before a call.
pub(crate) enum Lookup {
    /// The caller runs the function and calls [`Dedup::finish`].
    New,
    Running(watch::Receiver<Option<Outcome>>),
    Finished(Outcome),
}

#[derive(Default)]
pub(crate) struct Dedup {
    entries: HashMap<Arc<str>, Entry>,
    /// The keys of finished calls, oldest first.
    finished: VecDeque<Arc<str>>,
    /// The number of keys at the front of `finished` that have no result.
    dropped: usize,
    result_bytes: usize,
}

impl Dedup {
    pub fn begin(&mut self, key: &str) -> Lookup {
        let lost = || {
            Err(Failure::new(Cause::OutcomeUnknown, "the call has already run, and its result has expired"))
        };
        match self.entries.get(key) {
            Some(Entry::Running(outcome)) => Lookup::Running(outcome.subscribe()),
            Some(Entry::Finished(json)) => {
                Lookup::Finished(serde_json::from_str(json).unwrap_or_else(|_| lost()))
            }
            Some(Entry::ResultDropped) => Lookup::Finished(lost()),
            None => {
                self.entries.insert(key.into(), Entry::Running(watch::Sender::new(None)));
                Lookup::New
            }
        }
    }

    /// Stores the outcome and passes it to waiting repetitions. A call that did not run is forgotten.
    pub fn finish(&mut self, key: &str, outcome: &Outcome) {
        let Some((key, Entry::Running(waiting))) = self.entries.remove_entry(key) else { return };
        waiting.send_replace(Some(outcome.clone()));
        if outcome.as_ref().is_err_and(|failure| failure.cause == Cause::Busy) {
            return;
        }
        let json = serde_json::to_string(outcome).unwrap_or_default();
        self.result_bytes += json.len();
        self.entries.insert(key.clone(), Entry::Finished(json.into()));
        self.finished.push_back(key);
        while self.result_bytes > RESULT_BYTES_MAX || self.dropped == 0 && self.finished.len() > KEYS_MAX {
            let entry = self.finished.get(self.dropped).and_then(|key| self.entries.get_mut(key));
            if let Some(Entry::Finished(json)) =
                entry.map(|entry| std::mem::replace(entry, Entry::ResultDropped))
            {
                self.result_bytes -= json.len();
            }
            self.dropped += 1;
        }
        if self.finished.len() > KEYS_MAX
            && let Some(oldest) = self.finished.pop_front()
        {
            self.entries.remove(&oldest);
            self.dropped -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn run(dedup: &mut Dedup, key: &str, outcome: &Outcome) {
        assert!(matches!(dedup.begin(key), Lookup::New));
        dedup.finish(key, outcome);
    }

    #[test]
    fn repetition_waits_for_the_first_call() {
        let mut dedup = Dedup::default();
        assert!(matches!(dedup.begin("a"), Lookup::New));
        let Lookup::Running(waiting) = dedup.begin("a") else { panic!("ran twice") };
        dedup.finish("a", &Ok(json!(u64::MAX)));
        assert_eq!(*waiting.borrow(), Some(Ok(json!(u64::MAX))));
        assert!(matches!(dedup.begin("a"), Lookup::Finished(Ok(value)) if value == json!(u64::MAX)));
    }

    #[test]
    fn busy_call_may_run_later() {
        let mut dedup = Dedup::default();
        run(&mut dedup, "a", &Err(Failure::new(Cause::Busy, "starting")));
        assert!(matches!(dedup.begin("a"), Lookup::New));
    }

    #[test]
    fn key_outlasts_its_result_and_both_are_bounded() {
        let mut dedup = Dedup::default();
        (0..20).for_each(|n| run(&mut dedup, &format!("big{n}"), &Ok(json!("x".repeat(1 << 20)))));
        assert!(dedup.result_bytes <= RESULT_BYTES_MAX);
        let Lookup::Finished(Err(failure)) = dedup.begin("big0") else { panic!("the key is lost") };
        assert_eq!(failure.cause, Cause::OutcomeUnknown);
        (0..KEYS_MAX).for_each(|n| run(&mut dedup, &n.to_string(), &Ok(json!(0))));
        assert_eq!((dedup.entries.len(), dedup.result_bytes), (KEYS_MAX, KEYS_MAX * r#"{"Ok":0}"#.len()));
    }
}
