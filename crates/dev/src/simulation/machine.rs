//! One simulated machine. Its tasks reach turmoil's sockets through pipes, because a socket works only during its
//! own machine's turn, whereas a test also calls a node's code from its own.

use std::cell::Cell;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use net::machine::Simulator;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::LocalSet;
use turmoil::net::{TcpListener, TcpStream};

use super::world::World;
use super::{Local, PLAYERS};

/// The capacity of a pipe, and the largest packet.
const PIPE_BYTES: usize = 64 * 1024;
/// The jobs that wait for a machine's turn. Further ones are dropped, which fails a dial as a full backlog does.
const JOBS_MAX: usize = 65_536;
/// A gateway that loses replies loses one packet in this many.
const PACKETS_PER_LOSS: u64 = 6;

pub enum Job {
    Task(Box<dyn FnOnce() -> Local<'static, ()> + Send>),
    Listen {
        port: u16,
        arrivals: mpsc::Sender<(DuplexStream, SocketAddr)>,
    },
    Connect {
        to: String,
        port: u16,
        reply: oneshot::Sender<io::Result<DuplexStream>>,
    },
    /// Carries a connection that a listener has accepted.
    Relay(TcpStream, DuplexStream),
    Reset,
    /// Until this time of the simulation.
    Freeze(Duration),
}

#[derive(Clone)]
pub struct Handle(mpsc::Sender<Job>);

impl Handle {
    pub fn send(&self, job: Job) {
        // Each job has a channel whose end reports the failure.
        let _ = self.0.try_send(job);
    }
}

pub struct Machine {
    name: String,
    world: Arc<World>,
    handle: Handle,
    jobs: mpsc::Receiver<Job>,
}

impl Machine {
    pub fn new(name: &str, world: Arc<World>) -> Self {
        let (sender, jobs) = mpsc::channel(JOBS_MAX);
        Self { name: name.to_owned(), world, handle: Handle(sender), jobs }
    }

    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Never returns, except when `test` ends. The sockets belong to this future and not to tasks, so a crash closes them in a fixed order.
    pub async fn run(mut self, test: Local<'static, ()>) {
        self.world.claim_runtime(&self.name).await;
        let tasks = LocalSet::new();
        let mut running = pin!(tasks.run_until(test));
        let mut listeners = FuturesUnordered::new();
        let mut connections = FuturesUnordered::<Local<'static, ()>>::new();

        loop {
            let job = tokio::select! {
                biased;
                Some(job) = self.jobs.recv() => job,
                Some(()) = listeners.next() => continue,
                Some(()) = connections.next() => continue,
                () = &mut running => return,
            };

            let world = self.world.clone();
            match job {
                Job::Task(task) => drop(tasks.spawn_local(async { task().await })),
                Job::Listen { port, arrivals } => listeners.push(listen(port, arrivals, self.handle())),
                Job::Connect { to, port, reply } => {
                    connections.push(Box::pin(connect(world, to, port, reply, self.name == PLAYERS)))
                }
                Job::Relay(socket, pipe) => connections.push(Box::pin(relay(world, socket, pipe, None))),
                Job::Reset => connections.clear(),
                // Sleep: the freeze itself, in virtual time.
                Job::Freeze(until) => tokio::time::sleep(until.saturating_sub(world.elapsed())).await,
            }
        }
    }
}

async fn listen(port: u16, arrivals: mpsc::Sender<(DuplexStream, SocketAddr)>, machine: Handle) {
    // A failure drops `arrivals`, which fails the node's next accept.
    let Ok(listener) = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await else { return };

    loop {
        let (socket, peer) = tokio::select! {
            biased;
            () = arrivals.closed() => return,
            Ok(accepted) = listener.accept() => accepted,
        };

        let (stream, pipe) = tokio::io::duplex(PIPE_BYTES);
        if arrivals.try_send((stream, (Ipv4Addr::LOCALHOST, peer.port()).into())).is_ok() {
            machine.send(Job::Relay(socket, pipe));
        }
    }
}

async fn connect(
    world: Arc<World>,
    to: String,
    port: u16,
    reply: oneshot::Sender<io::Result<DuplexStream>>,
    is_player: bool,
) {
    let socket = match TcpStream::connect((to.as_str(), port)).await {
        Ok(socket) => socket,
        Err(error) => return drop(reply.send(Err(error))),
    };

    let (stream, pipe) = tokio::io::duplex(PIPE_BYTES);
    if reply.send(Ok(stream)).is_ok() {
        relay(world, socket, pipe, is_player.then_some(to)).await;
    }
}

/// `gateway` is the other end of a player's connection.
async fn relay(world: Arc<World>, socket: TcpStream, pipe: DuplexStream, gateway: Option<String>) {
    let (from_socket, to_socket) = socket.into_split();
    let (from_pipe, to_pipe) = tokio::io::split(pipe);

    // An HTTP/2 server puts the real time into its replies.
    let serves_http = Cell::new(None);
    let receiving = copy(from_socket, to_pipe, |packet| {
        serves_http.set(serves_http.get().or(Some(packet.starts_with(b"PRI * HTTP/2"))));
        let is_lossy =
            gateway.iter().any(|name| world.change(name, |host| host.loses_replies).unwrap_or(false));
        !is_lossy || !net::machine::random_number().is_multiple_of(PACKETS_PER_LOSS)
    });
    let sending = copy(from_pipe, to_socket, |packet| {
        world.record(if serves_http.get() == Some(true) { &[] } else { packet });
        true
    });

    // An error drops both directions, as a reset does.
    let _ = futures_util::future::try_join(sending, receiving).await;
}

/// Fails at the first packet that `passes` refuses.
async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    passes: impl Fn(&[u8]) -> bool,
) -> io::Result<()> {
    let mut packet = Vec::with_capacity(PIPE_BYTES);
    while from.read_buf(&mut packet).await? > 0 {
        if !passes(&packet) {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        to.write_all(&packet).await?;
        packet.clear();
    }
    to.shutdown().await
}
