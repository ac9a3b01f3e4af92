//! Measures for how long a match type has had hosts, for the matches whose clocks stop in downtime.
//!
//! Each available host counts the time between its durable heartbeats, publishes the sum in its record, and takes
//! over any higher sum from the other records. The sum therefore outlives its hosts and needs no write of its own.
//! If it is ever lost, it starts again at 0, which gives players time and takes none.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::Shared;
use super::membership::HostId;
use crate::storage::StoredHead;
use crate::storage::records::{ClockReading, Head, HostRecord, Uptime};

/// How long the last record of a removed host is kept for the takeover of its matches.
const REMOVED_HOST_RETENTION: Duration = Duration::from_secs(300);

type Uptimes = BTreeMap<String, Uptime>;

/// A reading of the monotonic clock, and of the game clock's offset, which tests advance.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    at: Instant,
    offset: Duration,
}

#[derive(Clone, Copy)]
struct Heartbeat {
    durable: Moment,
    has_space: bool,
}

pub(crate) struct UptimeCounter {
    region: String,
    /// The count stops this long after a heartbeat. A frozen host thus counts no more, whichever task wakes first.
    gap_max: Duration,
    /// The sums as of `heartbeat`.
    sums: Uptimes,
    /// The latest heartbeat, if this host was available.
    heartbeat: Option<Heartbeat>,
    /// The sums of each host's latest record, and when that was read.
    hosts: BTreeMap<HostId, (Uptimes, Instant)>,
}

impl UptimeCounter {
    pub fn new(region: &str, gap_max: Duration) -> Self {
        let sums = ["", region].map(|name| (name.to_owned(), Uptime::default())).into();
        Self { region: region.to_owned(), gap_max, sums, heartbeat: None, hosts: BTreeMap::new() }
    }

    /// Returns the sums for this host's record.
    pub fn sums(&self, now: Moment) -> Uptimes {
        self.sums.keys().map(|region| (region.clone(), self.read(now, region))).collect()
    }

    /// Notes that this host's record has become durable.
    pub fn written(&mut self, now: Moment, own: &HostRecord) {
        self.sums = self.sums(now);

        let is_available = own.available && own.capacity > 0;
        self.heartbeat =
            is_available.then_some(Heartbeat { durable: now, has_space: own.matches < own.capacity });
    }

    /// Takes over the higher sums of a scan's records.
    pub fn observe<'a>(&mut self, now: Moment, records: impl Iterator<Item = &'a HostRecord>) {
        for record in records {
            for (region, theirs) in &record.uptimes {
                let own = self.read(now, region);
                let sum = self.sums.entry(region.clone()).or_default();
                sum.available_us += theirs.available_us.saturating_sub(own.available_us);
                sum.loadable_us += theirs.loadable_us.saturating_sub(own.loadable_us);
            }
            self.hosts.insert(record.id(), (record.uptimes.clone(), now.at));
        }

        self.hosts.retain(|_, (_, seen_at)| now.at.duration_since(*seen_at) < REMOVED_HOST_RETENTION);
    }

    fn read(&self, now: Moment, region: &str) -> Uptime {
        let mut sum = self.sums.get(region).copied().unwrap_or_default();
        let is_own = region.is_empty() || region == self.region;
        let Some(Heartbeat { durable, has_space }) = self.heartbeat.filter(|_| is_own) else { return sum };

        let passed = now.at.duration_since(durable.at).min(self.gap_max);
        let passed_us = (passed + now.offset.saturating_sub(durable.offset)).as_micros() as u64;
        sum.available_us = sum.available_us.saturating_add(passed_us);
        if has_space {
            sum.loadable_us = sum.loadable_us.saturating_add(passed_us);
        }
        sum
    }

    /// Returns for how long a match without an owner could still be played after its last commit.
    fn playable_ms(&self, now: Moment, old: &StoredHead, since: Uptime) -> u64 {
        let head = &old.head;
        if old.is_unloaded {
            return millis_between(since.loadable_us, self.read(now, &head.region).loadable_us);
        }
        if head.released {
            return 0;
        }

        // An idle match commits nothing, so only its owner's last heartbeat shows when it stopped.
        let owner = self.hosts.get(&(head.node.clone(), head.incarnation));
        let last = owner.and_then(|(sums, _)| sums.get(&head.region));
        last.map_or(0, |last| millis_between(since.available_us, last.available_us))
    }
}

impl Shared {
    pub fn moment(&self) -> Moment {
        Moment { at: Instant::now(), offset: self.clock.offset() }
    }

    /// Counts the time from a heartbeat that has become durable, if players can reach this host.
    pub fn count_uptime(&self, record: &HostRecord) {
        if self.game.stops_clock {
            let reachable =
                HostRecord { available: record.available && self.env.admits_clients(), ..record.clone() };
            self.uptime.lock().written(self.moment(), &reachable);
        }
    }

    /// Returns the clock of an event-driven match that runs here.
    pub fn elapsed_ms(&self, head: &Head) -> u64 {
        match head.clock {
            Some(committed) => self.read_clock(committed, &head.region).elapsed_ms,
            None => self.now_ms().saturating_sub(head.started_ms),
        }
    }

    /// Sets the clock of a new match, or stores that of a running one for its next commit.
    pub fn update_clock(&self, head: &mut Head) {
        if !self.game.stops_clock {
            return;
        }

        let now_ms = self.now_ms();
        let reading = match head.clock {
            Some(committed) => self.read_clock(committed, &head.region),
            None => {
                ClockReading { elapsed_ms: 0, uptime: self.uptime.lock().read(self.moment(), &head.region) }
            }
        };
        set_clock(head, now_ms, reading);
    }

    /// Returns the head for a claim, whose clock continues where the match could last be played.
    pub fn resume_clock(&self, old: &StoredHead) -> Head {
        let mut head = Head { clock: None, ..old.head.clone() };
        if !self.game.stops_clock || head.started_ms == 0 {
            return head;
        }

        let counter = self.uptime.lock();
        let now = self.moment();
        let now_ms = self.now_ms();
        // The wall clock is the upper limit, in case the sums have jumped. A head of an earlier release has only that.
        let mut elapsed_ms = now_ms.saturating_sub(head.started_ms);
        if let Some(committed) = old.head.clock {
            let counted_ms = committed.elapsed_ms + counter.playable_ms(now, old, committed.uptime);
            elapsed_ms = elapsed_ms.min(counted_ms).max(committed.elapsed_ms);
        }

        let uptime = counter.read(now, &head.region);
        set_clock(&mut head, now_ms, ClockReading { elapsed_ms, uptime });
        head
    }

    fn read_clock(&self, earlier: ClockReading, region: &str) -> ClockReading {
        let uptime = self.uptime.lock().read(self.moment(), region);
        let passed_ms = millis_between(earlier.uptime.available_us, uptime.available_us);
        ClockReading { elapsed_ms: earlier.elapsed_ms + passed_ms, uptime }
    }
}

/// Also moves the start, so that a host whose clocks do not stop continues from the same time.
fn set_clock(head: &mut Head, now_ms: u64, reading: ClockReading) {
    head.started_ms = now_ms.saturating_sub(reading.elapsed_ms).max(1);
    head.clock = Some(reading);
}

/// Rounds both ends, so that consecutive intervals add up exactly.
fn millis_between(from_us: u64, to_us: u64) -> u64 {
    (to_us / 1_000).saturating_sub(from_us / 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GAP_MAX: Duration = Duration::from_secs(2);

    fn host(matches: u32) -> HostRecord {
        HostRecord { available: true, capacity: 1, matches, ..HostRecord::default() }
    }

    fn seconds(counter: &UptimeCounter, now: Moment, region: &str) -> [u64; 2] {
        let Uptime { available_us, loadable_us } = counter.read(now, region);
        [available_us / 1_000_000, loadable_us / 1_000_000]
    }

    #[test]
    fn only_the_time_of_an_available_host_counts() {
        let start = Instant::now();
        let at = |second| Moment { at: start + Duration::from_secs(second), offset: Duration::ZERO };
        let mut counter = UptimeCounter::new("eu", GAP_MAX);

        counter.written(at(0), &host(0));
        assert_eq!(seconds(&counter, at(100), "eu"), [2, 2], "the storage is down or the host is frozen");
        counter.written(at(100), &host(1));
        assert_eq!(seconds(&counter, at(101), "eu"), [3, 2], "it is full");
        counter.written(at(101), &HostRecord { available: false, ..host(0) });
        assert_eq!(seconds(&counter, at(102), "eu"), [3, 2], "it is drained");
    }

    #[test]
    fn hosts_count_once_and_keep_other_regions() {
        let start = Instant::now();
        let at = |second| Moment { at: start + Duration::from_secs(second), offset: Duration::ZERO };
        let mut counters = ["eu", "us"].map(|region| UptimeCounter::new(region, GAP_MAX));

        for second in 0..=10 {
            // The host in `eu` stops after five seconds.
            for own in usize::from(second > 5)..2 {
                counters[own].written(at(second), &host(0));
                let record = HostRecord { uptimes: counters[own].sums(at(second)), ..host(0) };
                counters[1 - own].observe(at(second), [record].iter());
            }
        }

        let sums = ["", "eu", "us"].map(|region| seconds(&counters[1], at(10), region)[0]);
        assert_eq!(sums, [10, 5, 10]);
    }
}
