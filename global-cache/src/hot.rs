//! Core: the most contended records of the last minute, in 1,024 counters (space-saving, Metwally 2005). A
//! hot record is never missed, and the reported rate is a lower bound.

use std::collections::{BTreeMap, BTreeSet};

use base::{Mono, Span};
use wire::cache::record;

/// The number of records tracked at once.
pub(crate) const COUNTERS: usize = 1_024;
/// Counts expire one slice at a time, which gives a one-minute window.
const SLICE: Span = Span::secs(10);
const SLICES: usize = 6;

/// The counters.
#[derive(Debug)]
pub struct Hot {
    counters: Vec<Counter>,
    /// The counter index of each record id.
    positions: BTreeMap<u128, usize>,
    /// Each counter with a weight that it has had. Counting does not update it; the search for the smallest does.
    order: BTreeSet<(u64, usize)>,
    began: Mono,
    /// The current slice number.
    slice: u64,
}

#[derive(Debug, Clone)]
struct Counter {
    key: Box<[u8]>,
    seen: [u32; SLICES],
    /// The count inherited from the replaced record. It expires later than the original, so a record is never
    /// underestimated.
    others: [u32; SLICES],
}

impl Counter {
    fn seen(&self) -> u64 {
        self.seen.iter().map(|count| u64::from(*count)).sum()
    }

    /// An upper bound of the record's count.
    fn weight(&self) -> u64 {
        self.seen() + self.others.iter().map(|count| u64::from(*count)).sum::<u64>()
    }
}

/// A contended record.
#[derive(Debug, Clone, PartialEq)]
pub struct Hottest {
    pub key: Box<[u8]>,
    /// Waits per second over at most the last minute.
    pub per_second: f64,
}

impl Hot {
    pub fn new(now: Mono) -> Self {
        let (counters, positions, order) = (Vec::new(), BTreeMap::new(), BTreeSet::new());
        Self { counters, positions, order, began: now, slice: slice_of(now) }
    }

    /// Counts an acquire that had to wait.
    pub fn contended(&mut self, now: Mono, key: &[u8]) {
        self.forget(now);
        let slice = (self.slice % SLICES as u64) as usize;
        let at = match self.positions.get(&record(key)) {
            Some(at) => *at,
            None => self.enter(key, slice),
        };
        let counter = &mut self.counters[at];
        counter.seen[slice] = counter.seen[slice].saturating_add(1);
    }

    /// Removes the smallest counter from the order, and returns its weight and index.
    fn pop_smallest(&mut self) -> Option<(u64, usize)> {
        loop {
            let (listed, at) = self.order.pop_first()?;
            let weight = self.counters[at].weight();
            if weight == listed {
                return Some((weight, at));
            }
            self.order.insert((weight, at));
        }
    }

    /// Allocates a counter, replacing the smallest if all are in use.
    fn enter(&mut self, key: &[u8], slice: usize) -> usize {
        let mut new = Counter { key: key.into(), seen: [0; SLICES], others: [0; SLICES] };
        let full = self.counters.len() >= COUNTERS;
        let least = if full { self.pop_smallest() } else { None };
        let at = match least {
            Some((weight, at)) => {
                self.positions.remove(&record(&self.counters[at].key));
                new.others[slice] = u32::try_from(weight).unwrap_or(u32::MAX);
                self.counters[at] = new;
                at
            }
            None => {
                self.counters.push(new);
                self.counters.len() - 1
            }
        };
        self.positions.insert(record(key), at);
        self.order.insert((self.counters[at].weight(), at));
        at
    }

    /// The `most` hottest records, hottest first.
    pub fn top(&mut self, now: Mono, most: usize) -> Vec<Hottest> {
        self.forget(now);
        let mut all: Vec<(u64, &Counter)> =
            self.counters.iter().map(|counter| (counter.seen(), counter)).collect();
        all.sort_by_key(|(seen, _)| std::cmp::Reverse(*seen));
        let seconds = self.covered(now).as_millis().max(1_000) as f64 / 1_000.0;
        let hottest = |(seen, counter): (u64, &Counter)| Hottest {
            key: counter.key.clone(),
            per_second: seen as f64 / seconds,
        };
        all.into_iter().take(most).map(hottest).collect()
    }

    /// The time span that the counters cover.
    fn covered(&self, now: Mono) -> Span {
        let oldest = self.slice.saturating_sub(SLICES as u64 - 1);
        let from = Mono::ZERO + Span::millis(oldest * SLICE.as_millis());
        now.since(from.max(self.began))
    }

    /// Drops the slices that have ended more than a minute ago.
    fn forget(&mut self, now: Mono) {
        let slice = slice_of(now);
        let passed = slice.saturating_sub(self.slice).min(SLICES as u64);
        if passed == 0 {
            return;
        }
        for ended in (slice + 1 - passed)..=slice {
            let at = (ended % SLICES as u64) as usize;
            for counter in &mut self.counters {
                (counter.seen[at], counter.others[at]) = (0, 0);
            }
        }
        self.slice = slice;
        // Drop counters without a wait in the last minute.
        self.counters.retain(|counter| counter.seen() > 0);
        let counters = || self.counters.iter().enumerate();
        self.positions = counters().map(|(at, counter)| (record(&counter.key), at)).collect();
        self.order = counters().map(|(at, counter)| (counter.weight(), at)).collect();
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        assert!(self.counters.len() <= COUNTERS, "counters are bounded");
        assert_eq!((self.positions.len(), self.order.len()), (self.counters.len(), self.counters.len()));
        for &(listed, at) in &self.order {
            let counter = &self.counters[at];
            assert_eq!(self.positions.get(&record(&counter.key)), Some(&at), "a counter is found by its key");
            assert!(listed <= counter.weight(), "a listed weight is a lower bound");
        }
    }
}

fn slice_of(now: Mono) -> u64 {
    now.since(Mono::ZERO).as_millis() / SLICE.as_millis()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Mono {
        Mono::ZERO + Span::millis(ms)
    }

    fn names(hot: &mut Hot, now: Mono, most: usize) -> Vec<String> {
        hot.top(now, most).iter().map(|hottest| String::from_utf8_lossy(&hottest.key).into_owned()).collect()
    }

    /// A flood of one-off records neither displaces a hot record nor grows memory.
    #[test]
    fn hot_record_is_found_among_many_cold_ones() {
        let mut hot = Hot::new(at(0));
        for n in 0..20_000_u64 {
            hot.contended(at(n), format!("once/{n}").as_bytes());
            if n % 20 == 0 {
                hot.contended(at(n), b"market");
            }
            if n % 100 == 0 {
                hot.check();
            }
        }
        hot.check();
        let top = hot.top(at(20_000), 2);
        assert_eq!(&*top[0].key, b"market");
        // Inherited counts are not reported.
        assert!((45.0..=50.0).contains(&top[0].per_second), "{top:?}");
        assert!(top[1].per_second <= 0.1, "{top:?}");
        assert_eq!(hot.top(at(20_000), 3).len(), 3);
    }

    #[test]
    fn counts_expire_within_a_minute() {
        let mut hot = Hot::new(at(0));
        (0..100).for_each(|_| hot.contended(at(5_000), b"yesterday"));
        hot.contended(at(40_000), b"today");
        assert_eq!(names(&mut hot, at(59_999), 9), ["yesterday", "today"]);
        assert_eq!(names(&mut hot, at(60_000), 9), ["today"]);
        assert_eq!(names(&mut hot, at(1_000_000), 9), [""; 0]);
        assert!(hot.counters.is_empty());
        hot.check();
    }

    /// The rate is right from the first seconds on.
    #[test]
    fn rate_is_per_second() {
        let mut hot = Hot::new(at(1_000));
        for n in 0..10_000 {
            hot.contended(at(1_000 + n * 10), b"k");
            let rate = hot.top(at(1_000 + n * 10), 1)[0].per_second;
            assert!(n < 200 || (99.0..=101.5).contains(&rate), "{rate} after {n}");
        }
    }
}
