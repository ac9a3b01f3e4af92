//! The room on Linkstead. `bench/colyseus/server.js` has the same rules for Colyseus.

use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Refusal, Rejection, Seat, View};
use linkstead::authentication::{AuthRequest, Authenticator};
use linkstead::prelude::*;
use prost::Message;

/// The program name under which this binary is a provider of the game.
pub const PROVIDER: &str = "pitch-provider";
/// The same for the game in `pitch.js`, without and with 50 shots.
pub const SCRIPT_PROVIDER: &str = "pitch-script-provider";
pub const SHOTS_PROVIDER: &str = "pitch-shots-provider";
pub const SEATS: u32 = 10;
/// The move of one tick, by heading.
pub const STEPS: [[i32; 2]; 4] = [[5, 2], [-2, 5], [-5, -2], [2, -5]];
const PITCH_SIZE: i32 = 4_096;

/// The entity of one player.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Pawn {
    #[prost(int32, tag = "1")]
    pub x: i32,
    #[prost(int32, tag = "2")]
    pub y: i32,
    #[prost(uint32, tag = "3")]
    pub heading: u32,
    /// The number of applied inputs, by which a player detects a lost or repeated one.
    #[prost(uint32, tag = "4")]
    pub inputs: u32,
}

impl Pawn {
    /// Returns the pawn one tick later.
    pub fn moved(self) -> Self {
        let [x, y] = STEPS[self.heading as usize % STEPS.len()];
        Self { x: (self.x + x).rem_euclid(PITCH_SIZE), y: (self.y + y).rem_euclid(PITCH_SIZE), ..self }
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct Pitch {
    #[prost(message, repeated, tag = "1")]
    pawns: Vec<Pawn>,
}

impl Match for Pitch {
    const MODULE: i32 = 951;
    const NAME: &'static str = "Pitch";
    const BUILD: &'static str = "1";
    const TICK_RATE: u32 = 20;

    type Setup = ();
    type Input = u32;
    type Reply = ();
    type Entity = Pawn;
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        let pawn = |seat| Pawn { x: 400 * seat, y: PITCH_SIZE / 2, heading: 0, inputs: 0 };
        Ok(Self { pawns: (0..SEATS as i32).map(pawn).collect() })
    }

    fn apply(&mut self, _: &mut Context<Self>, seat: u32, heading: u32) -> Result<(), Rejection> {
        let pawn = &mut self.pawns[seat as usize];
        pawn.heading = heading;
        pawn.inputs += 1;
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {
        for pawn in &mut self.pawns {
            *pawn = pawn.moved();
        }
    }

    fn view(&self, view: &mut View<Pawn>) {
        for (seat, pawn) in (0..).zip(&self.pawns) {
            view.add(seat, pawn);
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }
}

pub struct Rooms {
    pitches: Arena<Pitch>,
}

#[module(id = 950, errors(Refusal))]
impl Rooms {
    #[handler]
    async fn open_room(&self, tx: &mut Tx, room: u32) -> Result<()> {
        let request = MatchRequest::new(room.to_string(), &()).party(room * SEATS..(room + 1) * SEATS);
        Ok(self.pitches.allocate(tx, &request).map(drop)?)
    }
}

/// Accepts every account, because `serve` refuses `linkd.auth = "open"`.
struct OpenLogin;

impl Authenticator for OpenLogin {
    async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
        request.account.ok_or_else(|| Error::code(1, "the login names no account"))
    }
}

pub fn provider() -> Builder {
    without_rules()
        .matches::<Pitch>(|_| Ok(Hooks::new()))
        .module(|setup| Ok(Rooms { pitches: setup.arena()? }))
}

pub fn script_provider(shots: u32) -> anyhow::Result<Builder> {
    let code = include_str!("pitch.js").replace("SHOTS = 0", &format!("SHOTS = {shots}"));
    Ok(crate::script::game::load(&code)?
        .add_to(without_rules().data("design", linkstead::data::Schema::new())))
}

fn without_rules() -> Builder {
    linkstead::provider("pitch").authenticator(OpenLogin)
}
