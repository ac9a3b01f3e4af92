//! A player's protocol for each server. It leaves the validation of states to `player`.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Buf;
use client::Client;
use client::arena::MatchClient;
use linkstead::arena::Match;

use super::floor;
use super::game::{Pawn, Pitch, Rooms, SEATS};
use super::player::SharedTally;
use super::socket::{Counted, Dialer};
use crate::matches::players::request;
use crate::sessions::colyseus::{self, JOIN_ROOM, ROOM_DATA, ROOM_STATE, ROOM_STATE_PATCH};

const RETRY_DELAY: Duration = Duration::from_millis(200);
/// In Colyseus's encoding of a state, the byte before the number of the object whose fields follow.
const NEXT_OBJECT: u8 = 0xff;
/// The bits of a field's index. The others are the operation.
const FIELD_MASK: u8 = 0x3f;
/// The objects are numbered in the order of their creation: the state, its array, and then the pawns.
const FIRST_PAWN: u8 = 2;

#[derive(Clone, Default)]
pub struct State {
    pub tick: u64,
    /// The number of states that the connection has received, including this one.
    pub received: u64,
    pub own: Pawn,
    /// The pawns by seat. The floor sends none.
    pub pawns: Vec<Pawn>,
}

pub enum Connection {
    Linkstead(MatchClient),
    Colyseus { socket: Counted, seat: usize, state: State },
    Floor { socket: Counted, input_bytes: usize, received: u64 },
}

impl Connection {
    /// Joins the match of this player, and allocates it unless another player has.
    pub async fn linkstead(addr: &str, player: u32, tally: &SharedTally) -> Result<Self> {
        let client = log_in(addr, player, tally).await?;
        request(&client, Rooms::OPEN_ROOM, player / SEATS).await?;
        Ok(Self::Linkstead(MatchClient::join_current(&client, Pitch::MODULE).await?))
    }

    /// Takes the next free seat, so the players must join one at a time and in order.
    pub async fn colyseus(addr: &str, player: u32, tally: &SharedTally) -> Result<Self> {
        let path = colyseus::reserve_seat(addr, "pitch").await?;
        let mut socket = Counted::open(addr, &path, tally).await?;
        let joined = socket.receive().await?;
        ensure!(joined.first() == Some(&JOIN_ROOM), "Colyseus refused a client: {joined:?}");
        socket.send(vec![JOIN_ROOM]).await?;

        let state = State { pawns: vec![Pawn::default(); SEATS as usize], ..State::default() };
        Ok(Self::Colyseus { socket, seat: (player % SEATS) as usize, state })
    }

    pub async fn floor(addr: &str, input_bytes: usize, tally: &SharedTally) -> Result<Self> {
        Ok(Self::Floor { socket: Counted::open(addr, "", tally).await?, input_bytes, received: 0 })
    }

    pub async fn send(&mut self, heading: u8) -> Result<()> {
        match self {
            // The player awaits no reply, because the states show whether the input was applied.
            Self::Linkstead(game) => drop(game.input::<()>(&u32::from(heading))),
            // The message's type is 0. A small number is its own encoding in MessagePack.
            Self::Colyseus { socket, .. } => socket.send(vec![ROOM_DATA, 0, heading]).await?,
            Self::Floor { socket, input_bytes, .. } => socket.send(vec![heading; *input_bytes]).await?,
        }
        Ok(())
    }

    /// Waits for a state. If several have arrived, a `MatchClient` returns only the newest. Cancel-safe.
    pub async fn receive(&mut self) -> Result<State> {
        match self {
            Self::Linkstead(game) => {
                let state = game.next_state().await.context("the match or its connection has ended")?;
                let stats = game.stats();
                let pawns: Vec<Pawn> = state.decode()?.into_iter().map(|(_, pawn)| pawn).collect();
                ensure!(pawns.len() == SEATS as usize, "a state has {} pawns", pawns.len());

                let own = pawns[game.seat().context("the player has no seat")? as usize];
                Ok(State { tick: state.tick, received: stats.full_states + stats.delta_states, own, pawns })
            }
            Self::Colyseus { socket, seat, state } => {
                apply_patch(state, &socket.receive().await?).context("failed to decode Colyseus's state")?;
                state.received += 1;
                state.own = state.pawns[*seat];
                Ok(state.clone())
            }
            Self::Floor { socket, received, .. } => {
                let (tick, own) = floor::decode(&socket.receive().await?)?;
                *received += 1;
                Ok(State { tick, received: *received, own, pawns: Vec::new() })
            }
        }
    }
}

/// A provider whose commits are slow sheds some logins. The trial limits the time.
async fn log_in(addr: &str, player: u32, tally: &SharedTally) -> Result<Client> {
    loop {
        let mut options = client::Options::new(addr, player.to_string()).without_reconnect();
        options.handshake = false;
        options.events_max = 0;

        match Client::connect_over(net::Network::custom(Dialer(tally.clone())), options).await {
            Err(error) if error.code() == Some(&linkstead::code::BUSY) => {
                tokio::time::sleep(RETRY_DELAY).await
            }
            client => return client.context("failed to log in"),
        }
    }
}

/// Applies a full state or a patch of Colyseus. It decodes only the schema of `Pitch` in `server.js`.
fn apply_patch(state: &mut State, mut bytes: &[u8]) -> Result<()> {
    let code = bytes.try_get_u8()?;
    ensure!(code == ROOM_STATE || code == ROOM_STATE_PATCH, "a message has the code {code}");

    let mut object = 0;
    while let Ok(head) = bytes.try_get_u8() {
        match (object, head & FIELD_MASK) {
            _ if head == NEXT_OBJECT => object = bytes.try_get_u8()?,
            (0, 0) => state.tick = bytes.try_get_u16_le()?.into(),
            // The array's number, and the index and number of each of its items, are known in advance.
            (0, _) => _ = bytes.try_get_u8()?,
            (1, _) => _ = bytes.try_get_u16()?,
            (_, field) => {
                let pawn = state.pawns.get_mut(usize::from(object - FIRST_PAWN));
                let pawn = pawn.with_context(|| format!("the object {object} is no pawn"))?;
                match field {
                    0 => pawn.x = bytes.try_get_u16_le()?.into(),
                    1 => pawn.y = bytes.try_get_u16_le()?.into(),
                    2 => pawn.heading = bytes.try_get_u8()?.into(),
                    3 => pawn.inputs = bytes.try_get_u16_le()?.into(),
                    _ => bail!("a pawn has no field {field}"),
                }
            }
        }
    }
    Ok(())
}
