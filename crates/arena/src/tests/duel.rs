//! An event-driven game: two players add to a sum in turns, and a turn passes after a day.

use std::time::Duration;

use prost::Message;

use super::game::Range;
use super::world::{Player, World, eventually};
use crate::host::{Host, MatchType};
use crate::{Arena, Context, Delivery, Hooks, Match, MatchRequest, Rejection, Seat, Turn, View};

pub const DAY: Duration = Duration::from_secs(86_400);
pub const NOT_YOUR_TURN: i32 = 1;
/// An input that is rejected after it has changed the sum.
pub const TOO_MUCH: u32 = 99;
/// The reward for a turn that has timed out. A move pays 1.
pub const TIMED_OUT: u64 = 1_000;

/// Builds after the first count in tens. The third cannot migrate.
#[derive(Clone, PartialEq, Message)]
pub struct Duel<const BUILD: usize = 1> {
    #[prost(uint32, tag = "1")]
    sum: u32,
    #[prost(uint32, tag = "2")]
    turns: u32,
}

impl<const BUILD: usize> Duel<BUILD> {
    fn start_turn(&self, cx: &mut Context<Self>) {
        cx.start_turn([self.turns % 2]);
        cx.set_deadline(0, DAY);
    }
}

impl<const BUILD: usize> Match for Duel<BUILD> {
    const MODULE: i32 = Range::MODULE;
    const NAME: &'static str = Range::NAME;
    const BUILD: &'static str = ["", "1", "2", "3"][BUILD];
    const CONTINUES: &'static [&'static str] = if BUILD > 1 { &["1"] } else { &[] };
    const EVENT_DRIVEN: bool = true;
    const DURATION_MAX: Duration = Duration::MAX;
    const ABANDON_AFTER: Option<Duration> = Some(DAY.saturating_mul(7));
    const MATCHES_PER_PLAYER: u32 = 2;

    type Setup = ();
    /// 0 finishes the match.
    type Input = u32;
    type Reply = u32;
    type Entity = u32;
    type External = ();
    type Event = u64;
    type Summary = u32;

    fn init(cx: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Self::default().start_turn(cx);
        Ok(Self::default())
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, amount: u32) -> Result<u32, Rejection> {
        if seat != self.turns % 2 {
            return Err(Rejection::new(NOT_YOUR_TURN));
        }
        self.sum += amount * if BUILD > 1 { 10 } else { 1 };
        match amount {
            0 => cx.finish(self.sum),
            TOO_MUCH => return Err(Rejection::new(2)),
            _ => cx.emit(BUILD as u64),
        }
        self.turns += 1;
        self.start_turn(cx);
        Ok(self.sum)
    }

    fn deadline_passed(&mut self, cx: &mut Context<Self>, _: u32) {
        cx.emit(TIMED_OUT);
        self.turns += 1;
        if self.turns == 4 { cx.finish(self.sum) } else { self.start_turn(cx) }
    }

    fn cancelled(&mut self, cx: &mut Context<Self>) {
        cx.finish(u32::MAX);
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, view: &mut View<u32>) {
        view.add(1, &self.sum);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }

    fn migrate(_: &str, snapshot: &[u8]) -> Result<Self, String> {
        assert_ne!(BUILD, 3, "a bug in the migration");
        Self::restore(snapshot).map(|old| Self { sum: old.sum * 10, ..old })
    }
}

/// Starts a host whose rewards count the coins and the notified turns.
pub fn start<const BUILD: usize>(world: &World, name: &str) -> Host {
    start_with::<BUILD>(world, name, |_| {})
}

pub fn start_with<const BUILD: usize>(
    world: &World,
    name: &str,
    change: impl FnOnce(&mut MatchType),
) -> Host {
    let host = world.host_with(name, |game, _| {
        *game = MatchType::of::<Duel<BUILD>>();
        change(game);
    });
    let [coins, turns] = [(); 2].map(|()| world.rewards.clone());
    let hooks = Hooks::new()
        .on_event(move |tx, it: Delivery<Duel<BUILD>>| {
            coins.get_or_default(tx, &it.match_id).map(|to| to.coins += it.event)
        })
        .on_turn(move |tx, it: &Turn| turns.get_or_default(tx, &it.match_id).map(|to| to.results += 1));
    host.set_hooks(hooks).unwrap();
    host.start();
    host
}

pub fn duels(host: &Host) -> Arena<Duel> {
    host.arena().unwrap()
}

pub fn duel(id: &str) -> MatchRequest<Duel> {
    MatchRequest::new(id, &()).player("ann").player("bob")
}

/// Starts a duel, and returns its id and a ticket for `ann`.
pub async fn open(world: &World, host: &Host, id: &str) -> (u64, Player) {
    let id = eventually(async || world.run(|tx| duels(host).allocate(tx, &duel(id))).await.ok()).await.id;
    (id, world.player(host, "ann", id).await)
}

/// Waits until the match is unloaded with these coins delivered.
pub async fn unloaded(world: &World, host: &Host, id: u64, coins: u64) {
    eventually(async || (world.rewards(id).await.0 == coins).then_some(())).await;
    eventually(async || host.0.store.find_head(id).await.unwrap().filter(|it| it.is_unloaded)).await;
}
