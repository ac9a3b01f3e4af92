//! The games of the workloads `turns` and `crowd`.

use std::time::Duration;

use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Refusal, Rejection, Seat, View, Viewer};
use linkstead::prelude::*;
use prost::Message;

pub const PROVIDER: &str = "genres-provider";
pub const ENTITIES: u32 = 5_000;
/// A player sees about 120 entities.
const WORLD_SIZE: u32 = 10_000;
const RADIUS: std::ops::RangeInclusive<u32> = 800..=1_000;
const DAY: Duration = Duration::from_secs(86_400);

/// The number of moves. Each starts the other player's turn, with a timer.
pub struct Turns(u64);

impl Match for Turns {
    const MODULE: i32 = 941;
    const NAME: &'static str = "Turns";
    const BUILD: &'static str = "1";
    const EVENT_DRIVEN: bool = true;
    const DURATION_MAX: Duration = DAY;

    type Setup = ();
    type Input = u32;
    type Reply = ();
    type Entity = u64;
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self(0))
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, _: u32) -> Result<(), Rejection> {
        self.0 += 1;
        cx.start_turn([1 - seat]);
        cx.set_deadline(0, DAY);
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, view: &mut View<u64>) {
        view.add(0, &self.0);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        u64::decode(snapshot).map(Self).map_err(|error| error.to_string())
    }
}

/// Every body moves in every tick, and each player steers one.
#[derive(Clone, PartialEq, Message)]
pub struct Crowd {
    #[prost(message, repeated, tag = "1")]
    bodies: Vec<Body>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct Body {
    #[prost(int32, tag = "1")]
    x: i32,
    #[prost(int32, tag = "2")]
    y: i32,
    #[prost(uint32, tag = "3")]
    heading: u32,
}

impl Match for Crowd {
    const MODULE: i32 = 942;
    const NAME: &'static str = "Crowd";
    const BUILD: &'static str = "1";
    const TICK_RATE: u32 = 10;
    const SEATS_MAX: u32 = 500;

    type Setup = ();
    type Input = u32;
    type Reply = ();
    type Entity = Body;
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(cx: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        let mut position = || cx.random_below(WORLD_SIZE) as i32;
        Ok(Self {
            bodies: (0..ENTITIES).map(|id| Body { x: position(), y: position(), heading: id % 4 }).collect(),
        })
    }

    fn apply(&mut self, _: &mut Context<Self>, seat: u32, heading: u32) -> Result<(), Rejection> {
        self.bodies[seat as usize].heading = heading % 4;
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {
        for body in &mut self.bodies {
            let [x, y] = [[9, 4], [-4, 9], [-9, -4], [4, -9]][body.heading as usize];
            body.x = (body.x + x).rem_euclid(WORLD_SIZE as i32);
            body.y = (body.y + y).rem_euclid(WORLD_SIZE as i32);
        }
    }

    fn view(&self, view: &mut View<Body>) {
        for (id, body) in (0..).zip(&self.bodies) {
            view.add_at(id, body, [body.x, body.y]);
            if id < Self::SEATS_MAX {
                view.watch(Viewer::Seat(id), [body.x, body.y], RADIUS);
            }
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }
}

pub struct Hall {
    turns: Arena<Turns>,
    crowds: Arena<Crowd>,
}

#[module(id = 940, choice = "hash_account", errors(Refusal))]
impl Hall {
    #[handler(parallel)]
    async fn open_duel(&self, tx: &mut Tx, number: u32) -> Result<()> {
        let request = MatchRequest::new(number.to_string(), &()).party([2 * number, 2 * number + 1]);
        Ok(self.turns.allocate(tx, &request).map(drop)?)
    }

    #[handler]
    async fn open_crowd(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        Ok(self.crowds.allocate(tx, &MatchRequest::new("crowd", &()).party(0..Crowd::SEATS_MAX)).map(drop)?)
    }
}

pub fn provider() -> Builder {
    linkstead::provider("genres")
        .matches::<Turns>(|_| Ok(Hooks::new()))
        .matches::<Crowd>(|_| Ok(Hooks::new()))
        .module(|setup| Ok(Hall { turns: setup.arena()?, crowds: setup.arena()? }))
}
