//! Lag compensation, and matches with 500 seats.

use std::time::Duration;

use prost::Message;
use servers::paused;
use wire::arena::timed::TimedInput;

use super::game::Range;
use super::manual::{Owner, shown};
use super::world::{World, record};
use crate::host::MatchType;
use crate::{Context, Match, MatchRequest, MatchTester, Rejection, Seat, View, Viewer};

/// A target that moves by one per tick, and that only the last seat sees. The reply is where the player saw it.
struct Target(u32);

impl Match for Target {
    const MODULE: i32 = Range::MODULE;
    const NAME: &'static str = Range::NAME;
    const BUILD: &'static str = Range::BUILD;
    const REWIND_MAX: Duration = Duration::from_millis(200);
    const SEATS_MAX: u32 = 500;

    type Setup = ();
    type Input = u32;
    type Reply = u32;
    type Entity = u32;
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self(0))
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, _: u32) -> Result<u32, Rejection> {
        cx.entity_at(cx.seen_tick(), Viewer::Seat(seat), 1).ok_or(Rejection::new(1))
    }

    fn tick(&mut self, _: &mut Context<Self>) {
        self.0 += 1;
    }

    fn view(&self, view: &mut View<u32>) {
        view.add_to(1, &self.0, [Viewer::Seat(499)]);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        u32::decode(snapshot).map(Self).map_err(|error| error.to_string())
    }
}

fn request() -> MatchRequest<Target> {
    MatchRequest::new("r", &()).party((0..499).map(|seat| format!("player-{seat}"))).player("ann")
}

#[test]
fn seen_tick_is_clamped_to_the_history() {
    assert!(MatchTester::new(&request().bot()).is_err());
    let mut tester = MatchTester::new(&request()).unwrap();
    (0..10).for_each(|_| drop(tester.tick().unwrap()));
    [0, 1, 8, u64::MAX].into_iter().for_each(|seen| tester.input_seen(499, &0, seen));
    tester.input_seen(498, &0, 8);
    assert_eq!(tester.tick().unwrap(), [Ok(10), Ok(7), Ok(8), Ok(10), Err(1)]);
    assert_eq!([499, 498, 126].map(|seat| tester.view(Viewer::Seat(seat)).len()), [1, 0, 0]);
}

#[test]
fn successor_rewinds_to_the_same_entities() {
    paused(async {
        let world = World::new(|config| config.snapshot_every = 2);
        let host = |name| world.host_with(name, |game, _| *game = MatchType::of::<Target>());
        let a = host("a");
        let hosts = [record(&a)];
        let id = world
            .run(|tx| a.0.allocator.allocate(tx, &request().erased, (&world.config, &hosts)))
            .await
            .unwrap()
            .id;
        let (mut owner, mut ann) = Owner::with_ann(&world, &a, id).await;
        for (sequence, name) in (1..).zip(["b", "c", "d"]) {
            owner.tick().await;
            let seen = owner.runner.state.ledger.tick - 1;
            owner = Owner::take_over(&host(name), id).await;
            owner.join(&mut ann).await.unwrap();
            let mut input = TimedInput::from(ann.input(sequence, 0));
            input.seen_tick = seen;
            let applied = owner.host.timed_input(&ann.connection, input);
            assert_eq!(shown(owner.during_tick(applied).await).unwrap().1, Ok(seen as u32));
        }
        assert!(a.replay(id).await.unwrap()["problem"].is_null());
    });
}
