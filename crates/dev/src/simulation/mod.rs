//! Runs nodes on one thread, each on a simulated machine, with turmoil's virtual time and network. A seed decides
//! the delays and the random numbers.
//!
//! | module | purpose |
//! |---|---|
//! | `controls` | starts machines, and injects single faults |
//! | `machine` | one machine's tasks and connections |
//! | `world` | the ports, clocks and random numbers of all machines |
//! | [`coverage`] | the game's code that has run, and its failures |
//! | `dice` | a seeded stream of numbers |
//! | `wakers` | a fixed order for tasks that tokio wakes in a random one |
//! | [`plan`] | the faults of a seed |
//! | `inject` | applies a plan to the network, the storage and the clocks |
//! | [`lasting`] | the fault of one provider that stays |
//! | [`search`] | `simulate`: runs many seeds, and shortens a failing plan |

mod controls;
pub mod coverage;
mod dice;
mod inject;
pub mod lasting;
mod machine;
pub mod plan;
pub mod search;
mod wakers;
mod world;

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Once};
use std::time::{Duration, SystemTime};

use futures_util::FutureExt;
use net::machine::START;

pub use self::controls::{Simulation, StorageFault};
use self::world::World;
use crate::Error;

/// The machine of the test and of its clients.
pub const PLAYERS: &str = "players";
/// Most packets take one tick, and a few take up to this many.
const LATENCY_TICKS_MAX: u32 = 5;
/// The packets in flight on one connection, and the connections that wait at one port.
const PACKETS_MAX: usize = 4_096;
/// Ends a test that waits for ever.
const DURATION_MAX: Duration = Duration::from_secs(3_600);

/// A future that stays on its thread.
pub type Local<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

thread_local! {
    static CURRENT: RefCell<Option<Arc<World>>> = const { RefCell::new(None) };
}

/// Runs `test` on the machine [`PLAYERS`], until it ends. Machines take turns to run for one `tick`, which is also the
/// shortest delay of a packet.
///
/// # Errors
///
/// Fails inside a tokio runtime, and if the test has not ended after an hour of virtual time.
///
/// # Panics
///
/// Passes on a panic of `test`.
pub fn run(seed: u64, tick: Duration, test: Local<'static, ()>) -> Result<(), Error> {
    check_outside_runtime()?;

    record_panics();
    let world = Arc::new(World::new(seed, tick));
    let test_panic = Rc::new(Cell::new(None));
    let caught = test_panic.clone();
    let test = async move { caught.set(AssertUnwindSafe(test).catch_unwind().await.err()) };

    CURRENT.set(Some(world.clone()));
    let ran = net::machine::simulate(world.clone(), || step_until_done(seed, &world, Box::pin(test)));
    CURRENT.set(None);
    world.clear();

    test_panic.take().map_or(ran, |payload| panic::resume_unwind(payload))
}

/// Checks that this thread can run a simulation.
pub fn check_outside_runtime() -> Result<(), Error> {
    if tokio::runtime::Handle::try_current().is_ok() {
        return Err(Error::usage(
            "a simulation has its own runtimes; use #[test] in place of #[tokio::test]",
        ));
    }
    Ok(())
}

fn step_until_done(seed: u64, world: &Arc<World>, test: Local<'static, ()>) -> Result<(), Error> {
    let mut sim = turmoil::Builder::new()
        .rng_seed(seed)
        .epoch(SystemTime::UNIX_EPOCH + START)
        .simulation_duration(DURATION_MAX * 2)
        .tick_duration(world.tick)
        .min_message_latency(world.tick)
        .max_message_latency(world.tick * LATENCY_TICKS_MAX)
        .tcp_capacity(PACKETS_MAX)
        .enable_random_order()
        .build();

    let players = world.add(PLAYERS);
    sim.client(PLAYERS, async move {
        players.run(test).await;
        Ok(())
    });

    while !sim.step().map_err(Error::failed_to("run a simulated machine"))? {
        if sim.elapsed() > DURATION_MAX {
            return Err(Error::Failed("the test has not ended after an hour of virtual time".to_owned()));
        }
        world.end_step(&mut sim);
    }
    Ok(())
}

/// Adds a panic hook that records the panics of a simulation's thread. A node survives those of its tasks.
fn record_panics() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if let Ok(Some(world)) = CURRENT.try_with(|world| world.borrow().clone()) {
                world.first_panic.get_or_init(|| info.to_string().replace('\n', " "));
            }
            previous(info);
        }));
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_that_never_ends_fails() {
        let failure = run(0, Duration::from_secs(10), Box::pin(std::future::pending())).unwrap_err();
        assert!(failure.to_string().contains("has not ended after an hour"), "{failure}");
    }
}
