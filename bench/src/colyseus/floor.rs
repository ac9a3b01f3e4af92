//! The floor: a server that only moves the packets of the rooms. It simulates and stores nothing.

use std::time::{Duration, Instant};

use anyhow::Result;
use bytes::{Buf, BufMut};
use futures_util::{FutureExt, SinkExt, StreamExt};
use linkstead::arena::Match;
use tokio::task::{unconstrained, yield_now};
use tokio_tungstenite::tungstenite::Message;

use super::game::{Pawn, Pitch};
use super::socket::{self, Socket};
use crate::{limits, process};

/// The tick, the heading and the number of inputs. Padding follows them.
const STATE_BYTES_MIN: usize = 12;

#[derive(Debug, clap::Args)]
pub struct Plan {
    players: usize,
    state_bytes: usize,
}

/// Accepts all players, and then ticks until the process ends.
pub async fn serve(plan: &Plan) -> Result<()> {
    let listener = net::Tcp::listen(limits::ANY)?;
    process::print_ready(&listener.local_addr()?.to_string());

    let mut players = Vec::new();
    while players.len() < plan.players {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let socket = tokio_tungstenite::accept_async_with_config(stream, Some(socket::config())).await?;
        players.push((socket, Pawn::default()));
    }

    let began = Instant::now();
    for tick in 1..u32::MAX {
        let due = began + Duration::from_secs(1) * tick / Pitch::TICK_RATE;
        #[expect(clippy::disallowed_methods, reason = "each input would wake a thread that waits in tokio")]
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        // The runtime polls all sockets in one system call, so that only those with an input are read.
        yield_now().await;

        for (socket, pawn) in &mut players {
            unconstrained(exchange(socket, pawn, tick, plan.state_bytes)).await;
        }
    }
    Ok(())
}

async fn exchange(socket: &mut Socket, pawn: &mut Pawn, tick: u32, state_bytes: usize) {
    while let Some(Some(Ok(Message::Binary(input)))) = socket.next().now_or_never() {
        pawn.heading = input.first().copied().unwrap_or_default().into();
        pawn.inputs += 1;
    }

    let mut state = Vec::with_capacity(state_bytes);
    [tick, pawn.heading, pawn.inputs].into_iter().for_each(|number| state.put_u32(number));
    state.resize(state_bytes.max(STATE_BYTES_MIN), 0);
    // The players leave one by one at the end. One that is disconnected earlier fails the run itself.
    let _ = socket.send(Message::binary(state)).await;
}

/// Returns the tick and the receiver's own pawn, which has no position.
pub fn decode(mut state: &[u8]) -> Result<(u64, Pawn)> {
    let tick = state.try_get_u32()?;
    let pawn = Pawn { heading: state.try_get_u32()?, inputs: state.try_get_u32()?, ..Pawn::default() };
    Ok((tick.into(), pawn))
}
