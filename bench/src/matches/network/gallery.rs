//! The game of the workload `network`: targets that zigzag, and shots with lag compensation.

use std::time::Duration;

use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Refusal, Rejection, Seat, View, Viewer};
use linkstead::prelude::*;
use prost::Message;

pub const PROVIDER: &str = "gallery-provider";
pub const TARGETS: u32 = 10;
/// The sizes of skirmish.
const RADIUS: u32 = 14;
const SPEED: i32 = 8;

#[derive(Clone, PartialEq, Message)]
pub struct Gallery {
    #[prost(message, repeated, tag = "1")]
    targets: Vec<Target>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct Target {
    #[prost(sfixed32, tag = "1")]
    pub x: i32,
    #[prost(sfixed32, tag = "2")]
    velocity: i32,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct Shot {
    #[prost(uint32, tag = "1")]
    pub target: u32,
    #[prost(sint32, tag = "2")]
    pub x: i32,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct Outcome {
    #[prost(bool, tag = "1")]
    pub hit: bool,
    /// Whether it would have hit without compensation.
    #[prost(bool, tag = "2")]
    pub hit_now: bool,
}

impl Match for Gallery {
    const MODULE: i32 = 944;
    const NAME: &'static str = "Gallery";
    const BUILD: &'static str = "1";
    const REWIND_MAX: Duration = skirmish::Skirmish::REWIND_MAX;

    type Setup = ();
    type Input = Shot;
    type Reply = Outcome;
    type Entity = Target;
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self { targets: vec![Target { x: 0, velocity: SPEED }; TARGETS as usize] })
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, shot: Shot) -> Result<Outcome, Rejection> {
        let hits = |target: Option<Target>| target.is_some_and(|it| it.x.abs_diff(shot.x) <= RADIUS);
        Ok(Outcome {
            hit: hits(cx.entity_at(cx.seen_tick(), Viewer::Seat(seat), shot.target)),
            hit_now: hits(self.targets.get(shot.target as usize).copied()),
        })
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        for target in &mut self.targets {
            if cx.random_below(8) == 0 {
                target.velocity = -target.velocity;
            }
            target.x += target.velocity;
        }
    }

    fn view(&self, view: &mut View<Target>) {
        (0..).zip(&self.targets).for_each(|(id, target)| view.add(id, target));
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }
}

pub struct Fair(Arena<Gallery>);

#[module(id = 943, choice = "hash_account", errors(Refusal))]
impl Fair {
    /// Opens a match for these accounts, which are separated by spaces.
    #[handler]
    async fn open(&self, tx: &mut Tx, accounts: String) -> Result<()> {
        Ok(self.0.allocate(tx, &MatchRequest::new(&accounts, &()).party(accounts.split(' '))).map(drop)?)
    }
}

pub fn provider() -> Builder {
    linkstead::provider("gallery")
        .matches::<Gallery>(|_| Ok(Hooks::new()))
        .module(|setup| Ok(Fair(setup.arena()?)))
}
