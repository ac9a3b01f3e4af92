//! A turn-based match: two players take stones in turns, and a turn lasts up to a day.

use std::time::Duration;

use linkstead::arena::{Context, Match, Rejection, Seat, View};
use linkstead::data::ContextExt;
use prost::Message;

use crate::extensions::Ware;

const DAY: Duration = Duration::from_secs(86_400);

#[derive(Clone, PartialEq, Message)]
pub struct Nim {
    #[prost(uint32, tag = "1")]
    stones: u32,
    #[prost(uint32, tag = "2")]
    turn: u32,
}

impl Nim {
    fn start_turn(&mut self, cx: &mut Context<Self>, seat: u32) {
        self.turn = seat;
        cx.start_turn([seat]);
        cx.set_deadline(0, DAY);
    }
}

impl Match for Nim {
    const MODULE: i32 = 20;
    const NAME: &'static str = "Nim";
    const BUILD: &'static str = "1";
    const EVENT_DRIVEN: bool = true;
    const DURATION_MAX: Duration = DAY.saturating_mul(30);
    const MATCHES_PER_PLAYER: u32 = 2;

    type Setup = ();
    type Input = u32; // the stones to take
    type Reply = u32; // the stones that remain
    type Entity = Nim;
    type External = ();
    type Event = ();
    type Summary = u32; // the winning seat

    fn init(cx: &mut Context<Self>, _setup: (), _seats: &[Seat]) -> Result<Self, String> {
        let mut nim = Self { stones: 10 * cx.data().rows::<Ware>().len() as u32, turn: 0 };
        nim.start_turn(cx, 0);
        Ok(nim)
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, count: u32) -> Result<u32, Rejection> {
        if seat != self.turn || count >= self.stones {
            return Err(Rejection::new(1));
        }
        self.stones -= count;
        self.start_turn(cx, 1 - seat);
        Ok(self.stones)
    }

    fn deadline_passed(&mut self, cx: &mut Context<Self>, _key: u32) {
        cx.finish(1 - self.turn);
    }

    fn tick(&mut self, _cx: &mut Context<Self>) {}

    fn view(&self, view: &mut View<Nim>) {
        view.add(0, self);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }

    fn migrate(_build: &str, snapshot: &[u8]) -> Result<Self, String> {
        Self::restore(snapshot)
    }
}
