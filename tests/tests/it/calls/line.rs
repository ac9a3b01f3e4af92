//! A proxy that drops responses or breaks connections. Unlike `servers::proxy`, it has no threads, and so works in
//! a simulation.

use std::io;
use std::net::SocketAddr;

use net::machine::Stream;
use net::{InOrder, Network};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;

/// How the proxy treats traffic.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Way {
    Open,
    /// Closes open connections and new ones.
    Broken,
    /// Forwards requests and drops responses.
    Deaf,
}

#[derive(Clone, Copy)]
struct State {
    way: Way,
    /// Counts the changes to `Broken`, which a connection must not miss if the next change follows at once.
    breaks: u32,
}

pub struct Line {
    pub addr: SocketAddr,
    state: watch::Sender<State>,
}

impl Line {
    pub fn start(to: String) -> Self {
        let listener = Network::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let addr = listener.local_addr().unwrap();
        let (state, watched) = watch::channel(State { way: Way::Open, breaks: 0 });

        tokio::spawn(async move {
            while let Ok((caller, _)) = listener.accept().await {
                if watched.borrow().way != Way::Broken {
                    tokio::spawn(relay(caller, to.clone(), watched.clone()));
                }
            }
        });
        Self { addr, state }
    }

    pub fn set(&self, way: Way) {
        self.state.send_modify(|state| {
            *state = State { way, breaks: state.breaks + u32::from(way == Way::Broken) }
        });
    }
}

async fn relay(caller: Stream, to: String, state: watch::Receiver<State>) -> io::Result<()> {
    let breaks = state.borrow().breaks;
    let (mut from_caller, mut to_caller) = tokio::io::split(caller);
    let (mut from_callee, mut to_callee) = tokio::io::split(Network::machine().connect(&to).await?);

    let responses = async {
        let mut bytes = Vec::new();
        while from_callee.read_buf(&mut bytes).await? > 0 {
            if state.borrow().way == Way::Open {
                to_caller.write_all(&bytes).await?;
            }
            bytes.clear();
        }
        Ok(())
    };

    let mut changes = state.clone();
    tokio::select! {
        biased;
        _ = changes.wait_for(|state| state.breaks > breaks).in_order() => Ok(()),
        copied = tokio::io::copy(&mut from_caller, &mut to_callee) => copied.map(drop),
        copied = responses => copied,
    }
}
