//! The request queues and the run queue together, on a simulated clock. Every handler takes 1 ms.

use std::collections::BTreeMap;

use proptest::prelude::*;
use wire::Level::{self, Critical, CriticalPlus, Normal, Sheddable};

use super::super::Event;
use super::*;
use crate::shared::overload::policy::Thresholds;
use crate::shared::overload::run_queue::{RunQueue, Storage};

#[derive(Debug, Clone, Copy)]
struct Sent {
    sid: u64,
    class: Class,
    parallel: bool,
    at: u64,
    /// When it started or was rejected, and whether it ran.
    end: Option<(u64, bool)>,
}

struct World {
    sessions: Sessions<(), usize>,
    queue: RunQueue<Ticket>,
    storage: Storage,
    workers: usize,
    /// The time in milliseconds.
    now: u64,
    sent: Vec<Sent>,
    running: Vec<usize>,
    started: Vec<usize>,
}

impl World {
    fn new(threshold_ms: u64, workers: usize, in_flight_max: usize) -> Self {
        let (threshold, overload) = (Span::millis(threshold_ms), Span::millis(threshold_ms * 2));
        let thresholds = Thresholds { threshold, overload, in_flight_max: 65_536, request_age_max: None };
        let mut sessions = Sessions::new(in_flight_max);
        for sid in 0..210 {
            sessions.step(Mono::ZERO, Event::Opened { sid: LinkSid(sid), state: () }, &mut Vec::new());
        }
        let (queue, storage) = (RunQueue::new(thresholds), Storage::Unlimited);
        Self {
            sessions,
            queue,
            storage,
            workers,
            now: 0,
            sent: Vec::new(),
            running: Vec::new(),
            started: Vec::new(),
        }
    }

    fn step(
        &mut self,
        step: impl FnOnce(&mut Sessions<(), usize>, Mono, &mut Vec<Action<(), usize>>) -> Option<Ticket>,
    ) {
        let (now, mut actions) = (Mono(self.now * 1_000), Vec::new());
        if let Some(ticket) = step(&mut self.sessions, now, &mut actions) {
            self.queue.push(now, ticket.priority, self.storage, ticket);
        }
        for action in actions {
            let (job, ran) = match action {
                Action::Run { job, .. } => (job, true),
                Action::Refuse { job, .. } | Action::Drop { job, .. } => (job, false),
                _ => continue,
            };
            assert_eq!(self.sent[job].end.replace((self.now, ran)), None, "request {job} ends twice");
            self.running.extend(ran.then_some(job));
            self.started.extend(ran.then_some(job));
        }
    }

    fn send(&mut self, sid: u64, level: Level) -> usize {
        self.send_as(sid, Class::of(level, false), false)
    }

    fn send_as(&mut self, sid: u64, class: Class, parallel: bool) -> usize {
        let job = self.sent.len();
        self.sent.push(Sent { sid, class, parallel, at: self.now, end: None });
        self.step(|core, now, out| {
            core.submit(now, LinkSid(sid), Request { job, class, parallel }, false, out)
        });
        job
    }

    fn start(&mut self) {
        while self.running.len() < self.workers
            && let Some((ticket, policy)) = self.queue.pop(Mono(self.now * 1_000), self.storage)
        {
            self.step(|core, now, out| core.take_turn(now, ticket, &policy, out));
        }
    }

    /// Starts requests on the free workers, and finishes them 1 ms later.
    fn tick(&mut self) {
        self.start();
        self.now += 1;
        for job in std::mem::take(&mut self.running) {
            let Sent { sid, class, parallel, .. } = self.sent[job];
            self.step(|core, now, out| core.finish(now, LinkSid(sid), (parallel, class.is_urgent()), out));
        }
    }

    fn sweep(&mut self) {
        let (tickets, policy) = self.queue.overdue(Mono(self.now * 1_000));
        for ticket in tickets {
            self.step(|core, now, out| core.take_turn(now, ticket, &policy, out));
        }
    }

    fn drain(&mut self) {
        while self.queue.has_runnable(self.storage) || !self.running.is_empty() {
            self.tick();
        }
        self.sessions.check();
        assert_eq!(self.sessions.in_flight(), 0);
    }

    /// Sends `levels` every millisecond on 200 sessions, and 50 `critical_plus` requests a second.
    fn load(&mut self, millis: u64, levels: &[Level]) {
        for _ in 0..millis {
            for &level in levels {
                self.send(base::hash::mix(self.sent.len() as u64 + 1) % 200, level);
            }
            if self.now.is_multiple_of(20) {
                self.send(self.now / 20 * 11 % 210, CriticalPlus);
            }
            self.tick();
        }
    }

    /// Returns the percentage of a level's requests that ran, of those sent from `from` on.
    fn served(&self, level: Level, from: u64) -> usize {
        let sent = || self.sent.iter().filter(|sent| sent.class.level == level && sent.at >= from);
        sent().filter(|sent| matches!(sent.end, Some((_, true)))).count() * 100 / sent().count()
    }

    fn longest_wait(&self, chosen: impl Fn(&Sent) -> bool) -> u64 {
        let wait = |sent: &Sent| sent.end.unwrap().0 - sent.at;
        self.sent.iter().filter(|sent| chosen(sent)).map(wait).max().unwrap()
    }

    fn ran<const N: usize>(&self, jobs: [usize; N]) -> [Option<bool>; N] {
        jobs.map(|job| self.sent[job].end.map(|(_, ran)| ran))
    }
}

/// Two workers serve two requests a millisecond.
///
/// Holds: Z-28.
#[test]
fn workers_stay_busy_and_critical_plus_runs_at_five_times_the_capacity() {
    for threshold in [20, 2_000] {
        let mut world = World::new(threshold, 2, 64);
        world.load(10_000, &[[Normal; 5], [Sheddable; 5]].concat());
        assert_eq!(world.started.len(), 20_000);
        world.drain();
        assert!(world.now <= 10_000 + threshold * 3 / 2, "the queue drains by {}", world.now);
        assert_eq!((world.served(CriticalPlus, 0), world.served(Sheddable, 5_000)), (100, 0));
        let on_idle_sessions = world.longest_wait(|sent| sent.sid >= 200);
        assert!(on_idle_sessions <= 5, "{on_idle_sessions} ms");
        assert!(threshold > 20 || world.longest_wait(|sent| sent.class.is_urgent()) <= 10);
    }
}

/// Twice the capacity is followed by half of it. A queue that stayed at `threshold` would need four seconds to drain.
#[test]
fn shedding_shortens_the_queue_below_a_long_threshold() {
    let mut world = World::new(2_000, 2, 64);
    world.load(8_000, &[Normal, Sheddable].repeat(2));
    for _ in 0..2_000 {
        world.load(1, &[Normal]);
        world.load(1, &[Sheddable]);
    }
    world.drain();
    assert_eq!([Normal, Sheddable].map(|level| world.served(level, 11_000)), [100; 2]);
    assert!(world.longest_wait(|sent| sent.at >= 11_000) <= 100);
}

/// Holds: Z-27.
#[test]
fn lowest_level_is_shed_first() {
    let served = |levels: &[Level]| {
        let mut world = World::new(20, 2, 64);
        world.load(3_000, levels);
        world.drain();
        [levels[0], levels[1]].map(|level| world.served(level, 500))
    };
    let served = [
        served(&[Normal, Sheddable, Sheddable, Sheddable]),
        served(&[Critical, Normal, Normal, Normal]),
        served(&[Critical, Normal, Critical, Critical]),
    ];
    assert!(matches!(served, [[100, 28..=32], [99..=100, 28..=32], [62..=66, 0..=3]]), "{served:?}");
}

/// Holds: Z-27.
#[test]
fn thresholds_apply_to_the_millisecond() {
    let ran = |level, delay| {
        let mut world = World::new(2_000, 1, 64);
        let job = world.send(1, level);
        world.now = delay;
        world.drain();
        world.ran([job]) == [Some(true)]
    };
    assert_eq!([1_999, 2_000].map(|delay| ran(Sheddable, delay)), [true, false]);
    assert_eq!([3_999, 4_000].map(|delay| ran(Normal, delay)), [true, false]);
    assert!(ran(CriticalPlus, 60_000));
}

#[test]
fn critical_plus_moves_its_session_forward_in_order() {
    let started = |delay| {
        let mut world = World::new(20, 1, 64);
        world.send(1, Critical);
        for level in [Sheddable, Normal, CriticalPlus, Critical] {
            world.send(2, level);
        }
        world.send(3, CriticalPlus);
        world.now = delay;
        world.drain();
        world.started
    };
    assert_eq!(started(0), [5, 1, 2, 3, 0, 4]);
    assert_eq!(started(20), [5, 2, 3, 0, 4]);
    assert_eq!(started(40), [5, 3, 0, 4]);
}

#[test]
fn greedy_session_does_not_starve_others() {
    for (level, parallel, wait_max) in [(Normal, false, 1), (Normal, true, 1), (CriticalPlus, true, 4)] {
        let mut world = World::new(20, 1, 64);
        for _ in 0..100 {
            for _ in 0..10 {
                world.send_as(0, Class::of(level, false), parallel);
                world.send_as(0, Class::of(level, false), parallel);
                world.tick();
            }
            world.send(1, Normal);
        }
        world.drain();
        assert!(world.sent.iter().all(|sent| sent.sid == 0 || matches!(sent.end, Some((_, true)))));
        assert!(world.longest_wait(|sent| sent.sid == 1) <= wait_max, "{level:?}");
    }
}

/// Holds: Z-28.
#[test]
fn session_limit_rejects_the_lowest_level() {
    let mut world = World::new(20, 1, 2);
    let levels = [Sheddable, Normal, Normal, Normal, CriticalPlus, CriticalPlus];
    let jobs = levels.map(|level| world.send(1, level));
    assert_eq!(world.ran(jobs), [Some(false), None, None, Some(false), None, None]);
    let more = [(); 3].map(|()| world.send(1, CriticalPlus));
    assert_eq!((world.ran([1, 2]), world.ran(more)), ([Some(false); 2], [None, None, Some(false)]));
    world.drain();
}

#[test]
fn wait_behind_its_own_session_is_limited_only_by_the_maximum_age() {
    for age_max in [None, Some(Span::secs(1))] {
        let mut world = World::new(20, 2, 64);
        world.queue.thresholds.request_age_max = age_max;
        let jobs = [Normal, Sheddable, Critical, CriticalPlus].map(|level| world.send(1, level));
        world.start();
        world.now += 5_000;
        world.drain();
        assert_eq!(world.ran(jobs), [true, age_max.is_none(), age_max.is_none(), true].map(Some));
    }
}

#[test]
fn timely_request_runs_after_an_overdue_one_is_shed() {
    for (threshold_ms, age_max) in [(20, None), (60_000, Some(Span::millis(20)))] {
        let mut world = World::new(threshold_ms, 1, 2);
        world.queue.thresholds.request_age_max = age_max;
        let overdue = world.send(1, Normal);
        let urgent = world.send(2, CriticalPlus);
        world.now = 40;
        world.sweep();
        world.drain();

        let timely = world.send(1, Normal);
        world.now += 19;
        world.drain();
        assert_eq!(world.ran([overdue, urgent, timely]), [false, true, true].map(Some));
    }
}

#[test]
fn full_storage_holds_only_transactions_below_critical_plus() {
    let mut world = World::new(20, 4, 64);
    world.storage = Storage::Full;
    let (transaction, urgent) = (Class::of(Normal, true), Class::of(CriticalPlus, true));
    let [old, urgent] = [(1, transaction), (2, urgent)].map(|(sid, class)| world.send_as(sid, class, false));
    world.now = 30;
    let (new, plain) = (world.send_as(3, transaction, false), world.send(4, Sheddable));
    world.tick();
    assert_eq!(world.ran([old, new, urgent, plain]), [None, None, Some(true), Some(true)]);
    world.now = 40;
    world.sweep();
    world.storage = Storage::BelowLimit;
    world.drain();
    assert_eq!(world.ran([old, new]), [Some(false), Some(true)]);
}

proptest! {
    /// Holds: Z-11, Z-28.
    #[test]
    fn every_request_ends_once_and_in_order(run in prop::collection::vec((0..24u8, 0..3u64, 0..16u32), 0..200)) {
        let mut world = World::new(5, 2, 3);
        for (kind, sid, bits) in run {
            let event = |event| move |core: &mut Sessions<(), usize>, now, out: &mut Vec<_>| {
                core.step(now, event, out);
                None
            };
            match kind {
                0..12 => _ = world.send_as(sid, Class::of(Level::of(bits % 4), bits & 4 != 0), bits & 8 != 0),
                12..15 => world.tick(),
                15..17 => world.start(),
                17..19 => world.now += u64::from(bits),
                19 => world.sweep(),
                20 => world.storage = [Storage::Unlimited, Storage::BelowLimit, Storage::Full][sid as usize],
                21 if bits < 3 => world.step(event(Event::Kicked { sid: LinkSid(sid) })),
                22 if bits < 3 => world.step(event(Event::Broken { sid: LinkSid(sid), cause: 0 })),
                23 if bits == 0 => world.step(event(Event::Closed { cause: 0 })),
                _ => {}
            }
            world.sessions.check();
        }
        world.storage = Storage::Unlimited;
        world.drain();
        prop_assert!(world.sent.iter().all(|sent| sent.end.is_some()));
        let mut last = BTreeMap::new();
        for &job in world.started.iter().filter(|&&job| !world.sent[job].parallel) {
            prop_assert!(last.insert(world.sent[job].sid, job) < Some(job));
        }
    }
}
