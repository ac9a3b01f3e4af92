//! Runs a test on one thread and a paused clock. The storage and the database then start no threads.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use net::machine::{self, Arrivals, START, Simulator};
use tokio::io::DuplexStream;
use tokio::sync::{mpsc, oneshot};
use tokio::task::LocalSet;
use tokio::time::{Instant, timeout};

/// Ends a test that waits for ever.
const DURATION_MAX: Duration = Duration::from_secs(600);
/// Further connections to a port are refused.
const BACKLOG: usize = 64;

type Port = mpsc::Sender<(DuplexStream, SocketAddr)>;

/// A machine whose wall clock follows tokio's. Its network is in memory, and has no faults.
struct Machine {
    started_at: Instant,
    random: Cell<u64>,
    ports: RefCell<BTreeMap<String, Port>>,
}

/// Runs `test` in virtual time, which advances only while every task waits: a loop that yields never sees a timer.
pub fn paused(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("a runtime without I/O needs no resources");
    let started_at = runtime.block_on(async { Instant::now() });
    #[expect(clippy::arc_with_non_send_sync, reason = "`simulate` takes an `Arc`")]
    let machine = Arc::new(Machine { started_at, random: Cell::new(0), ports: RefCell::default() });
    let test = async { timeout(DURATION_MAX, Box::pin(test)).await.expect("the test ends in time") };

    machine::simulate(machine, || LocalSet::new().block_on(&runtime, test));
}

/// Returns whether the caller runs in virtual time.
pub fn is_paused() -> bool {
    machine::simulator().is_some()
}

impl Simulator for Machine {
    fn listen(&self, addr: SocketAddr) -> io::Result<(SocketAddr, Arrivals)> {
        let (port, arrivals) = mpsc::channel(BACKLOG);
        self.ports.borrow_mut().insert(addr.to_string(), port);
        Ok((addr, arrivals))
    }

    fn connect(&self, addr: &str) -> oneshot::Receiver<io::Result<DuplexStream>> {
        let (near, far) = tokio::io::duplex(65_536);
        let peer = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        let is_open = self.ports.borrow().get(addr).is_some_and(|port| port.try_send((far, peer)).is_ok());

        let (reply, dialled) = oneshot::channel();
        // The receiver is still here.
        let _ = reply.send(if is_open { Ok(near) } else { Err(io::ErrorKind::ConnectionRefused.into()) });
        dialled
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
