//! The monitor's verdicts. The tests make each check themselves, so no real time decides one.

use std::pin::Pin;
use std::sync::mpsc;
use std::task::{Context, Waker};

use super::*;
use crate::config::Time;

const SECOND: Duration = Duration::from_secs(1);
const TIMEOUT_CHECKS: usize = 3;
const GRACE_CHECKS: u32 = 10;

struct World {
    registry: &'static Registry,
    monitor: Monitor,
}

impl World {
    fn new(include_game_code: bool) -> Self {
        let registry = Box::leak(Box::new(Registry::new()));
        let config = config::Watchdog { timeout: Time::secs(TIMEOUT_CHECKS as u64), include_game_code };
        Self { registry, monitor: Monitor::new(registry, config, GRACE_CHECKS * SECOND) }
    }

    /// Registers a thread that waits for ever, and responds only when the test polls it.
    fn thread(&self, runs: Runs) -> Pin<Box<dyn Future<Output = ()>>> {
        let work = watch_in(self.registry, "thread flusher".to_owned(), runs, std::future::pending());
        let mut work: Pin<Box<dyn Future<Output = ()>>> = Box::pin(work);
        poll(&mut work);
        work
    }

    fn check(&mut self) -> Option<String> {
        self.monitor.check(SECOND, false)
    }

    /// Lets the timeout pass after the last response.
    fn wait_out(&mut self) -> Option<String> {
        (0..TIMEOUT_CHECKS).for_each(|_| drop(self.check()));
        self.check()
    }
}

fn poll(work: &mut Pin<Box<dyn Future<Output = ()>>>) {
    assert!(work.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
}

/// An absent database looks like this: the thread waits, and runs when it is woken.
#[test]
fn waiting_thread_that_responds_is_alive() {
    let mut world = World::new(false);
    let mut thread = world.thread(Runs::Framework);
    for _ in 0..10 * TIMEOUT_CHECKS {
        assert_eq!(world.check(), None);
        poll(&mut thread);
    }
}

#[test]
fn silent_thread_fails_liveness_until_it_resumes() {
    let mut world = World::new(false);
    let mut thread = world.thread(Runs::Framework);

    (0..TIMEOUT_CHECKS).for_each(|_| assert_eq!(world.check(), None));
    assert_eq!(world.check().as_deref(), Some("thread flusher makes no progress"));

    poll(&mut thread);
    assert_eq!(world.check(), None);
}

/// The thread is first woken by the third check, and the timeout counts from there.
#[test]
fn rare_probes_keep_the_default_timeout() {
    let mut world = World::new(false);
    world.monitor = Monitor::new(world.registry, config::Watchdog::default(), SECOND);
    let _thread = world.thread(Runs::Framework);
    assert_eq!((1..100).find(|_| world.check().is_some()), Some(33));
}

#[test]
fn stuck_game_code_fails_liveness_only_by_the_setting() {
    for include_game_code in [false, true] {
        let mut world = World::new(include_game_code);
        let _thread = world.thread(Runs::GameCode);
        assert_eq!(world.wait_out().is_some(), include_game_code);
    }
}

#[test]
fn callbacks_and_store_repairs_are_not_hangs() {
    for activity in [Activity::GameCode, Activity::DiskAccess] {
        let mut world = World::new(false);
        let _thread = world.thread(Runs::Framework);

        let marked = activity.begin();
        assert_eq!(world.wait_out(), None, "{activity:?}");

        drop(marked);
        assert!(world.wait_out().is_some(), "{activity:?}");
    }
}

#[test]
fn stop_is_exempt_for_the_grace_period() {
    let mut world = World::new(false);
    let _thread = world.thread(Runs::Framework);
    let exempt = (0..100).take_while(|_| world.monitor.check(SECOND, true).is_none()).count();
    assert_eq!(exempt, GRACE_CHECKS as usize - 1 + TIMEOUT_CHECKS);
}

#[test]
fn ended_thread_is_forgotten_unless_it_panicked() {
    let mut world = World::new(false);
    drop(world.thread(Runs::Framework));
    assert_eq!(world.wait_out(), None);

    let registry = world.registry;
    let dying = std::thread::spawn(move || {
        let _watched = registry.add("the flusher".to_owned(), Runs::Framework, Probe::None);
        panic!("planned");
    });
    assert!(dying.join().is_err());
    assert_eq!(world.check().as_deref(), Some("the flusher has panicked"));
}

/// The other worker keeps serving, so only the pool's own counters reveal the stuck one.
#[test]
fn one_stuck_worker_of_a_pool_is_found() {
    let mut world = World::new(true);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_time().build().unwrap();
    let _watched = pool_in(world.registry, "matches", Runs::GameCode, runtime.handle());
    let (release, released) = mpsc::sync_channel::<()>(1);
    let (begin, begun) = mpsc::sync_channel(1);
    let stuck = runtime.spawn(async move {
        begin.send(()).unwrap();
        released.recv().unwrap();
    });
    begun.recv().unwrap();
    runtime.block_on(runtime.spawn(async {})).unwrap();

    // The event loop may lag behind these checks, which take no time.
    while !world.check().is_some_and(|hang| hang.starts_with("worker ")) {
        std::thread::yield_now();
    }

    release.send(()).unwrap();
    runtime.block_on(stuck).unwrap();
    while world.check().is_some() {
        std::thread::yield_now();
    }
}

/// The only worker stays in its hook before parking, where it polls no timer.
#[test]
fn pool_whose_timers_do_not_fire_is_found() {
    let mut world = World::new(false);
    let (release, released) = mpsc::sync_channel::<()>(0);
    let released = Mutex::new(released);
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(1).enable_time().on_thread_park(move || _ = released.lock().recv());
    let runtime = builder.build().unwrap();
    let _watched = pool_in(world.registry, "main", Runs::Framework, runtime.handle());

    world.wait_out();
    assert!(world.monitor.stalled().any(|name| name == "the event loop of the pool main"));
    drop(release);
}

/// Any thread that cannot get a lock of the framework reveals a deadlock, also one that runs the game's code.
#[test]
fn long_wait_for_a_lock_is_a_hang() {
    struct Contended;
    let config = config::Watchdog { timeout: Time::secs(1), include_game_code: false };
    let mut monitor = Monitor::new(&REGISTRY, config, SECOND);
    let lock: crate::lock::Mutex<Contended> = crate::lock::Mutex::new(Contended);

    std::thread::scope(|scope| {
        let _held = lock.lock();
        scope.spawn(|| drop(lock.lock()));
        while !monitor.check(SECOND, false).is_some_and(|hang| hang.contains("Contended")) {
            std::thread::park_timeout(Duration::from_millis(10));
        }
    });

    assert_eq!(monitor.check(SECOND, false), None);
}

#[test]
fn first_permanent_failure_fails_liveness_for_good() {
    let mut world = World::new(false);
    world.registry.fail("the store has failed".to_owned());
    world.registry.fail("a consequence".to_owned());
    assert_eq!(world.check().as_deref(), Some("the store has failed"));
    assert_eq!(world.wait_out().as_deref(), Some("the store has failed"));
}
