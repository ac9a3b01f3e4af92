//! The baseline for `bench redirect`: bare calls over the node transport, with the same frame sizes and
//! threads.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Result, anyhow};
use base::{Epoch, Generation, NodeId};
use net::hello::Role;
use net::inbox::SCRATCH_BYTES;
use net::link::{self, Closed, Handler, Link};
use net::{Peer, Tcp};
use tokio::net::TcpStream;
use tokio::task::LocalSet;
use wire::code;
use wire::node::{Frame, Meta};
use wire::redirect;

use super::load::Measured;
use super::tally::{self, Pace};

/// The head of a call, its arguments, and its result.
const HEAD: [u8; 35] = [0; 35];
const ARGUMENTS: [u8; 16] = [7; 16];
const RESULT_BYTES: usize = 9;
const TIMEOUT: Duration = Duration::from_secs(30);

/// One run of the load.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    #[arg(long)]
    pub addr: String,
    #[command(flatten)]
    pub pace: Pace,
}

/// A connection without a hello.
pub fn link(stream: TcpStream) -> Result<(Link, tokio::io::ReadHalf<TcpStream>)> {
    stream.set_nodelay(true)?;
    let (read, write) = tokio::io::split(stream);
    let node = NodeId::new("echo-1")?;
    let peer = Peer { node, role: Role::Provider, epoch: Epoch(1), features: 0, worker: 0 };
    Ok((Link::new(peer, Generation(1), write), read))
}

struct Echo(Link);

impl Handler for Echo {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let bad = |text: &str| Closed::Refused { code: &code::BAD_MESSAGE, text: text.to_owned() };
        let result = frame.body.get(..RESULT_BYTES).ok_or_else(|| bad("short arguments"))?;
        self.0.queue_reply(frame.meta.call, result).map_err(|error| bad(&error.to_string()))
    }

    fn batch_end(&mut self) {
        self.0.outbox.flush();
    }
}

/// Serves until the process ends. Prints the address it listens on.
pub async fn serve(listen: SocketAddr) -> Result<()> {
    let listener = Tcp::listen(listen)?;
    super::process::print_ready(&listener.local_addr()?.to_string());
    let accepting = async {
        loop {
            let (stream, _) = listener.accept().await?;
            let (link, mut read) = link(stream)?;
            tokio::task::spawn_local(async move {
                let mut scratch = vec![0; SCRATCH_BYTES];
                link::serve(&link, &mut read, &mut scratch, &mut Echo(link.clone())).await;
            });
        }
    };
    LocalSet::new().run_until(accepting).await
}

/// Runs the plan on this process's runtime; the connection has a thread of its own, as the mesh's have.
pub async fn run(plan: &Plan) -> Result<Measured> {
    let (addr, (give, given)) = (plan.addr.clone(), tokio::sync::oneshot::channel());
    node::Placement::Threads.run(
        "echo-link",
        move || async move {
            let (link, mut read) = link(Tcp::dial(&addr).await?)?;
            // The receiver is still waiting.
            let _ = give.send(link.clone());
            let mut scratch = vec![0; SCRATCH_BYTES];
            link::serve(&link, &mut read, &mut scratch, &mut Echo(link.clone())).await;
            anyhow::Ok(())
        },
        drop,
    )?;
    let link = given.await.map_err(|_| anyhow!("no connection to the echo"))?;
    tally::of_tasks(&plan.pace, plan.pace.window, move |turn| {
        let link = link.clone();
        async move {
            let answer = link.call_for_bytes(Meta::notice(redirect::CALL), &HEAD, &ARGUMENTS, TIMEOUT).await;
            turn.tally.note(turn.began, answer.is_ok_and(|bytes| bytes.len() == RESULT_BYTES));
        }
    })
    .await
}
