//! The game of the zone workloads: every player walks in every tick, and sees its neighbours.

use std::collections::BTreeMap;

use linkstead::arena::{
    Context, Crossing, Hooks, Layout, Match, Refusal, Rejection, Seat, View, Viewer, Zone, Zones,
};
use linkstead::prelude::*;
use prost::Message;

pub const PROVIDER: &str = "zones-provider";
/// The input that leads from `east` to `west`, and back. Any other is a heading.
pub const CROSS: u32 = u32::MAX;
const SIZE: u32 = 3_000;
const RADIUS: std::ops::RangeInclusive<u32> = 800..=1_000;

pub type Land10 = Land<10>;
pub type Land20 = Land<20>;

#[derive(Clone, PartialEq, Message)]
pub struct Land<const HZ: u32> {
    #[prost(btree_map = "uint32, message", tag = "1")]
    walkers: BTreeMap<u32, Walker>,
    #[prost(bool, tag = "2")]
    is_east: bool,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct Walker {
    #[prost(int32, tag = "1")]
    x: i32,
    #[prost(int32, tag = "2")]
    y: i32,
    #[prost(uint32, tag = "3")]
    heading: u32,
}

impl<const HZ: u32> Match for Land<HZ> {
    const MODULE: i32 = 950 + HZ as i32;
    const NAME: &'static str = if HZ == 10 { "Land10" } else { "Land20" };
    const BUILD: &'static str = "1";
    const TICK_RATE: u32 = HZ;
    const SEATS_MAX: u32 = 500;

    type Setup = String;
    type Input = u32;
    type Reply = ();
    type Entity = Walker;
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, name: String, _: &[Seat]) -> Result<Self, String> {
        Ok(Self { walkers: BTreeMap::new(), is_east: name == "east" })
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, input: u32) -> Result<(), Rejection> {
        if input == CROSS {
            cx.send_player(seat, if self.is_east { "west" } else { "east" });
        } else if let Some(walker) = self.walkers.get_mut(&seat) {
            walker.heading = input % 4;
        }
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {
        for walker in self.walkers.values_mut() {
            let [x, y] = [[9, 4], [-4, 9], [-9, -4], [4, -9]][walker.heading as usize];
            walker.x = (walker.x + x).rem_euclid(SIZE as i32);
            walker.y = (walker.y + y).rem_euclid(SIZE as i32);
        }
    }

    fn view(&self, view: &mut View<Walker>) {
        for (seat, walker) in &self.walkers {
            view.add_at(*seat, walker, [walker.x, walker.y]);
            view.watch(Viewer::Seat(*seat), [walker.x, walker.y], RADIUS);
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }
}

impl<const HZ: u32> Zone for Land<HZ> {
    type Payload = Walker;

    fn layout(name: &str) -> Option<Layout> {
        // Houses commit no idle ticks, which shortens their creation.
        let is_house = name.starts_with("house:");
        Some(
            if is_house { Layout::new(4).commit_every(100) } else { Layout::new(Self::SEATS_MAX) }.entrance(),
        )
    }

    fn entered(&mut self, cx: &mut Context<Self>, seat: u32, player: Crossing<Self>) -> Result<(), String> {
        let mut position = || cx.random_below(SIZE) as i32;
        self.walkers.insert(seat, Walker { x: position(), y: position(), ..player.payload });
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, seat: u32) -> Walker {
        self.walkers.remove(&seat).unwrap_or_default()
    }
}

pub struct Post(Zones<Land20>);

#[module(id = 950, errors(Refusal))]
impl Post {
    /// Sends a message to each of these zones, whose names are separated by spaces.
    #[handler(parallel)]
    async fn notify(&self, tx: &mut Tx, names: String) -> Result<()> {
        for name in names.split(' ') {
            self.0.message(tx, name, &())?;
        }
        Ok(())
    }
}

pub fn provider() -> Builder {
    linkstead::provider("zones")
        .zones::<Land20>(|_| Ok(Hooks::new()))
        .zones::<Land10>(|_| Ok(Hooks::new()))
        .module(|setup| Ok(Post(setup.zones()?)))
}
