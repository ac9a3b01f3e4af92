//! A simulation of providers on one storage that pause, crash and restart.

use std::collections::BTreeMap;

use servers::Rng;

use super::*;

/// A scheduled event of a provider instance.
enum ScheduledEvent {
    Wake(Mono),
    Commit(Action),
    Answer(Event),
}

pub struct Provider {
    /// The unique instance id.
    pub me: u64,
    core: Sweeper,
    /// When its clock began.
    zero: u64,
    /// It is paused until this time.
    pub still: u64,
    wake: Option<Mono>,
}

/// Providers around one storage, in microseconds of true time.
pub struct World {
    pub now: u64,
    pub dice: Rng,
    pub record: Option<Counted>,
    /// Scheduled removals by due time, and each record's due time, schedule time and delay.
    pub rows: BTreeMap<(u64, u128), ()>,
    pub stands: BTreeMap<u128, (u64, u64, u64)>,
    pub providers: Vec<Option<Provider>>,
    deeds: BTreeMap<(u64, u64), (u64, ScheduledEvent)>,
    count: u64,
    pub removed: u64,
    pub latest: u64,
    pub faults: bool,
}

impl World {
    pub fn new(seed: u64, providers: usize) -> Self {
        let (record, rows, stands, deeds) = (None, BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let (dice, count, removed, latest) = (Rng::new(seed), 0, 0, 0);
        let providers = (0..providers).map(|_| None).collect();
        // Far enough for clocks that have begun before.
        let now = 100 * DAY * 1_000_000;
        Self { now, dice, record, rows, stands, providers, deeds, count, removed, latest, faults: true }
    }

    pub fn start(&mut self, index: usize) {
        self.count += 1;
        let (me, zero) = (self.count, self.now - self.dice.below(50 * DAY * 1_000_000));
        let core = Sweeper::new(me, INTERVAL, Mono(self.now - zero));
        self.providers[index] = Some(Provider { me, core, zero, still: 0, wake: None });
        self.step(index, Event::Wake);
    }

    fn later(&mut self, me: u64, after: u64, deed: ScheduledEvent) {
        self.count += 1;
        self.deeds.insert((self.now + after, self.count), (me, deed));
    }

    /// A random latency in microseconds.
    fn takes(&mut self) -> u64 {
        let slow = self.faults && self.dice.chance(5);
        self.dice.below(if slow { 30_000_000 } else { 20_000 })
    }

    fn step(&mut self, index: usize, event: Event) {
        let Some(provider) = &mut self.providers[index] else { return };
        let (me, now) = (provider.me, Mono(self.now - provider.zero));
        let mut actions = Vec::new();
        provider.core.step(now, event, &mut actions);
        for action in actions {
            match action {
                Action::WakeAt(at) => {
                    let provider = self.providers[index].as_mut().unwrap();
                    if provider.wake.replace(at) != Some(at) {
                        self.later(me, at.since(now).0, ScheduledEvent::Wake(at));
                    }
                }
                action => {
                    let takes = self.takes();
                    self.later(me, takes, ScheduledEvent::Commit(action));
                }
            }
        }
    }

    fn perform(&mut self, action: Action) -> Event {
        if self.faults && self.dice.chance(5) {
            return match action {
                Action::Scan { .. } => Event::NotScanned,
                Action::Remove(rows) => Event::Swept { removed: 0, failed: rows.len() as u64 },
                _ => Event::NotSeen,
            };
        }
        match action {
            Action::Scan { after, upto } => {
                let from = after.map_or((0, 0), |(due, record)| (due, record + 1));
                let mut rows = self.rows.range(from..=(upto, u128::MAX));
                let page: Vec<Row> =
                    rows.by_ref().take(3).map(|((due, id), ())| row(*due, *id, true)).collect();
                Event::Page { rows: page, is_last: rows.next().is_none() }
            }
            Action::Remove(rows) => {
                let mut removed = 0;
                for Row { due, record, .. } in rows {
                    removed += u64::from(self.remove(due, record));
                }
                Event::Swept { removed, failed: 0 }
            }
            _ => Event::Saw(self.record),
        }
    }

    fn remove(&mut self, due: u64, record: u128) -> bool {
        let Some((_, at, delay)) = self.stands.get(&record).copied().filter(|stands| stands.0 == due) else {
            return false;
        };
        assert!(self.now >= at + delay, "removed {} us early", at + delay - self.now);
        self.latest = self.latest.max(self.now - at - delay);
        self.rows.remove(&(due, record));
        self.stands.remove(&record);
        self.removed += 1;
        true
    }

    /// A provider schedules a removal, and sometimes cancels it.
    pub fn say(&mut self, index: usize, record: u128, delay: u64) {
        let Some(provider) = self.providers[index].as_ref().filter(|provider| provider.still <= self.now)
        else {
            return;
        };
        let Some(known) = provider.core.known() else { return };
        let due = due(known, Mono(self.now - provider.zero), INTERVAL, delay / 1_000);
        if let Some((old, ..)) = self.stands.insert(record, (due, self.now, delay)) {
            self.rows.remove(&(old, record));
        }
        self.rows.insert((due, record), ());
        if self.dice.chance(10) {
            self.rows.remove(&(due, record));
            self.stands.remove(&record);
        }
    }

    pub fn run_until(&mut self, end: u64) {
        while let Some(entry) = self.deeds.first_entry().filter(|entry| entry.key().0 <= end) {
            let ((time, _), (me, deed)) = entry.remove_entry();
            self.now = self.now.max(time);
            let provider = |provider: &Option<Provider>| provider.as_ref().is_some_and(|one| one.me == me);
            let Some(index) = self.providers.iter().position(provider) else {
                // A crashed provider's commit may still be applied.
                if let ScheduledEvent::Commit(action) = deed {
                    self.commit(me, action);
                }
                continue;
            };
            let still = self.providers[index].as_ref().map_or(0, |provider| provider.still);
            if still > self.now && (!matches!(deed, ScheduledEvent::Commit(_)) || self.dice.chance(50)) {
                self.later(me, still - self.now, deed);
                continue;
            }
            match deed {
                ScheduledEvent::Wake(at) => {
                    let provider = self.providers[index].as_mut().unwrap();
                    if provider.wake == Some(at) {
                        provider.wake = None;
                        self.step(index, Event::Wake);
                    }
                }
                ScheduledEvent::Commit(action) => {
                    let answer = self.commit(me, action);
                    let takes = self.takes();
                    self.later(me, takes, ScheduledEvent::Answer(answer));
                }
                ScheduledEvent::Answer(event) => self.step(index, event),
            }
        }
        self.now = self.now.max(end);
    }

    fn commit(&mut self, me: u64, action: Action) -> Event {
        let Action::Tick { seen, add_ms } = action else { return self.perform(action) };
        let is_seen = self.record.map(|record| (record.by, record.tick)) == seen;
        if is_seen {
            let (elapsed_ms, tick) = self.record.map_or((0, 0), |record| (record.elapsed_ms, record.tick));
            self.record = Some(Counted { elapsed_ms: elapsed_ms + add_ms, by: me, tick: tick + 1 });
        }
        self.perform(Action::Look)
    }

    pub fn fault(&mut self) {
        let index = self.dice.below(self.providers.len() as u64) as usize;
        let pause = self.dice.below(120_000_000);
        match (&mut self.providers[index], self.dice.below(100)) {
            (None, _) => self.start(index),
            (Some(provider), 0..30) => provider.still = self.now + pause,
            (there, 30..45) => *there = None,
            _ => {}
        }
    }
}
