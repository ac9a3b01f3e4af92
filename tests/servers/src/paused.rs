//! Runs a test on one thread and a paused clock. The storage and the database then start no threads.

use std::cell::Cell;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use net::machine::{self, Arrivals, START, Simulator};
use tokio::io::DuplexStream;
use tokio::sync::oneshot;
use tokio::task::LocalSet;
use tokio::time::{Instant, timeout};

/// Ends a test that waits for ever.
const DURATION_MAX: Duration = Duration::from_secs(600);

/// A machine without a network, whose wall clock follows tokio's.
struct Machine {
    started_at: Instant,
    random: Cell<u64>,
}

/// Runs `test` in virtual time, which advances only while every task waits: a loop that yields never sees a timer.
pub fn paused(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("a runtime without I/O needs no resources");
    #[expect(clippy::arc_with_non_send_sync, reason = "`simulate` takes an `Arc`")]
    let machine = Arc::new(Machine { started_at: Instant::now(), random: Cell::new(0) });
    let test = async { timeout(DURATION_MAX, Box::pin(test)).await.expect("the test ends in time") };

    machine::simulate(machine, || LocalSet::new().block_on(&runtime, test));
}

/// Returns whether the caller runs in virtual time.
pub fn is_paused() -> bool {
    machine::simulator().is_some()
}

impl Simulator for Machine {
    fn listen(&self, _: SocketAddr) -> io::Result<(SocketAddr, Arrivals)> {
        Err(io::ErrorKind::NetworkDown.into())
    }

    fn connect(&self, _: &str) -> oneshot::Receiver<io::Result<DuplexStream>> {
        oneshot::channel().1
    }

    fn elapsed(&self) -> Duration {
        self.started_at.elapsed()
    }

    fn unix_time(&self) -> Duration {
        START + self.elapsed()
    }

    fn fill_random(&self, bytes: &mut [u8]) {
        for byte in bytes {
            self.random.set(self.random.get() + 1);
            *byte = base::hash::mix(self.random.get()) as u8;
        }
    }

    fn in_order(&self, waker: &Waker) -> Waker {
        waker.clone()
    }
}
