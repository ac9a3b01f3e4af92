//! One player's network, which the test can take down.

use std::io;

use net::InOrder;
use net::custom::{CustomNetwork, Pending};
use net::machine::Stream;
use tokio::sync::watch;

/// The capacity of the pipe between a client and its socket.
const PIPE_BYTES: usize = 64 * 1024;

/// The state of a player's network.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct State {
    /// New connections fail.
    pub is_down: bool,
    /// Counts the outages; each ends the open connection.
    pub outages: u64,
    /// In the last outage, the gateway's side of the connection stayed open.
    pub is_silent: bool,
}

/// TCP, relayed through a pipe so that either side can be closed alone.
#[derive(Debug, Clone)]
pub struct Network(pub watch::Receiver<State>);

impl CustomNetwork for Network {
    fn connect<'a>(&'a self, addr: &'a str) -> Pending<'a, Stream> {
        Box::pin(self.dial(addr))
    }
}

impl Network {
    async fn dial(&self, addr: &str) -> io::Result<Stream> {
        let mut state = self.0.clone();
        let State { is_down, outages, .. } = *state.borrow();
        if is_down {
            return Err(io::ErrorKind::NetworkUnreachable.into());
        }

        let mut socket = net::Network::machine().connect(addr).await?;
        let (stream, mut pipe) = tokio::io::duplex(PIPE_BYTES);
        node::task::spawn(async move {
            let outage = async {
                Some(state.wait_for(|state| state.outages > outages).in_order().await.ok()?.is_silent)
            };
            let is_silent = tokio::select! {
                biased;
                Some(is_silent) = outage => is_silent,
                _ = tokio::io::copy_bidirectional(&mut pipe, &mut socket) => false,
            };
            drop(pipe);
            // The socket stays open until the player is dropped.
            while is_silent && state.changed().in_order().await.is_ok() {}
        });

        Ok(Stream::Simulated(stream))
    }
}
