//! The storage limit against simulated databases.

use std::collections::VecDeque;

use super::*;

/// 500 transactions want the database at all times.
#[derive(Default)]
struct World {
    limit: StorageLimit,
    now: Mono,
    /// When each wait began and ends.
    waits: VecDeque<(Mono, Mono)>,
    busy_until: Mono,
    /// Each read is followed by a commit that takes no time.
    commits: bool,
}

impl World {
    /// Runs on a database that starts a request every `interval` and takes `latency` for it. Returns the
    /// throughput and the longest wait of the last second.
    fn run(&mut self, seconds: u64, threshold: Span, interval: Span, latency: Span) -> (u64, Span) {
        let end = self.now + Span::secs(seconds);
        let (mut served, mut longest) = (0, Span::ZERO);
        while self.now < end {
            while self.waits.len() < 500 && self.limit.state() != Storage::Full {
                self.limit.begin(self.now);
                self.busy_until = self.busy_until.max(self.now) + interval;
                self.waits.push_back((self.now, self.busy_until + latency));
            }
            let (began, ends) = self.waits.pop_front().unwrap();
            self.now = self.now.max(ends);
            self.limit.end(self.now, Wait::Records, began, threshold);
            if self.commits {
                self.limit.begin(self.now);
                self.limit.end(self.now, Wait::Commit, self.now, threshold);
            }
            self.limit.tick(self.now);
            if end.since(self.now) < Span::secs(1) {
                (served, longest) = (served + 1, longest.max(self.now.since(began)));
            }
        }
        (served, longest)
    }
}

const MS: Span = Span::millis(1);

#[test]
fn saturated_database_keeps_its_throughput_with_a_short_queue() {
    for (threshold, commits) in [(Span::millis(20), false), (Span::millis(20), true), (Span::secs(2), true)] {
        let (served, longest) = World { commits, ..World::default() }.run(8, threshold, MS, MS);
        assert!(served >= 990 && longest <= Span::millis(40), "{served} a second, {longest}");
    }
}

#[test]
fn saturation_shorter_than_the_threshold_sets_no_limit() {
    let mut world = World::default();
    world.run(1, Span::secs(2), MS, MS);
    assert_eq!(world.limit.limit(), None);
}

#[test]
fn slow_database_that_is_not_saturated_gets_no_limit() {
    let mut world = World::default();
    world.run(5, Span::millis(20), Span::micros(1), Span::millis(100));
    assert_eq!(world.limit.limit(), None);
}

/// The higher latency first looks like saturation, until the lowest limit shows that it is not.
#[test]
fn limit_is_lifted_after_the_database_gets_slower() {
    let mut world = World::default();
    world.run(1, Span::millis(20), Span::micros(1), MS);
    world.run(1, Span::millis(20), Span::micros(1), Span::millis(100));
    assert!(world.limit.limit().is_some());
    let (served, _) = world.run(8, Span::millis(20), Span::micros(1), Span::millis(100));
    assert!(served >= 4_900 && world.limit.limit().is_none(), "{served} a second");
}
