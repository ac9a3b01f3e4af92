//! Games with one mistake each, which a check of the simulation must find. Most need no fault for that.

#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use linkstead::arena::match_defaults;
use linkstead::arena::{
    Arena, Context, Crossing, Hooks, Layout, Match, MatchRequest, Rejection, Seat, View, Zone,
};
use linkstead::client::Rpc;
use linkstead::client::arena::{MatchError, Refusal, ZoneClient};
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::prelude::*;
use linkstead::scheduling::Timer;
use linkstead::testing::{Cluster, SimulatedCluster};

#[derive(Clone, Copy, PartialEq)]
enum Mistake {
    None,
    ViewOutsideRecords,
    WrongReplyType,
    RulesReadAStatic,
    ResultHookFails,
    MatchUnreachable,
    HandlerPanics,
}

/// A match that ends by itself after ten ticks.
#[derive(Clone, PartialEq, prost::Message)]
struct Race {
    #[prost(bool, tag = "1")]
    reads_static: bool,
    #[prost(uint64, tag = "2")]
    ticks: u64,
    #[prost(uint64, tag = "3")]
    wind: u64,
}

static WIND: AtomicU64 = AtomicU64::new(0);

impl Match for Race {
    const MODULE: i32 = 2;
    const NAME: &'static str = "Race";
    const BUILD: &'static str = "1";

    type Setup = bool;
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, reads_static: bool, _: &[Seat]) -> Result<Self, String> {
        Ok(Self { reads_static, ..Self::default() })
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.ticks += 1;
        if self.reads_static {
            self.wind = WIND.fetch_add(1, Ordering::Relaxed);
        }
        if self.ticks == 10 {
            cx.finish(());
        }
    }

    fn view(&self, _: &mut View<Self::Entity>) {}

    fn snapshot(&self) -> Vec<u8> {
        prost::Message::encode_to_vec(self)
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        prost::Message::decode(snapshot).map_err(|error: prost::DecodeError| error.to_string())
    }
}

struct Track {
    mistake: Mistake,
    arena: Arena<Race>,
    visits: AtomicU64,
}

#[module(id = 1)]
impl Track {
    #[handler]
    async fn race(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        assert!(self.mistake != Mistake::HandlerPanics, "a bug in a handler");
        self.visits.fetch_add((self.mistake == Mistake::ViewOutsideRecords).into(), Ordering::Relaxed);
        let request = MatchRequest::new("race", &(self.mistake == Mistake::RulesReadAStatic));
        let request = request.player(tx.account());
        Ok(self.arena.allocate(tx, &request)?.id)
    }

    #[view]
    fn visitors(&self, _tx: &mut DbTx, _: ()) -> Result<u64> {
        Ok(self.visits.load(Ordering::Relaxed))
    }

    /// It is correct, although its subscribers get no update.
    #[view]
    fn lap(&self, tx: &mut DbTx, _: ()) -> Result<u64> {
        Ok(tx.now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs())
    }
}

struct Racer(Mistake);

impl Scenario for Racer {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        // A later round succeeds, as it would after an outage.
        if self.0 == Mistake::WrongReplyType && bot.round == 0 {
            let as_text = Rpc::<(), String>::new(1, Track::RACE.type_id.protocol().0, "Track.race");
            bot.request(as_text, ()).await?;
        }

        if self.0 == Mistake::MatchUnreachable {
            let last = Box::new(MatchError::Refused(Refusal::NoMatch));
            let error = MatchError::Unreachable { after: Duration::from_secs(1), last };
            _ = bot.match_step("join the race", async { Err::<(), _>(error) }).await;
        }

        bot.request(Track::RACE, ()).await?;
        bot.think().await;
        if self.0 == Mistake::None {
            bot.reconnect().await?;
        }
        Ok(())
    }
}

/// Returns the failure of a run without faults.
fn failure(mistake: Mistake) -> Option<String> {
    let settle =
        move |_: &mut DbTx, _: &_| if mistake == Mistake::ResultHookFails { Err("no") } else { Ok(()) };
    let game = move || {
        linkstead::provider("track")
            .matches::<Race>(move |_| Ok(Hooks::new().on_result(settle)))
            .module(move |setup| Ok(Track { mistake, arena: setup.arena()?, visits: AtomicU64::new(0) }))
            .bots(move || Racer(mistake))
    };

    failure_of(Cluster::builder(game).simulated(0).faults(&[]))
}

fn failure_of(cluster: SimulatedCluster) -> Option<String> {
    cluster.run_bots(1, 2).err().map(|failure| failure.to_string())
}

#[track_caller]
fn assert_found(mistake: Mistake, text: &str) {
    let failure = failure(mistake).unwrap();
    assert!(failure.contains(text), "{failure}");
}

/// Its bot also reconnects after each round.
#[test]
fn game_without_a_mistake_passes() {
    assert_eq!(failure(Mistake::None), None);
}

#[test]
fn stale_view_is_found() {
    assert_found(Mistake::ViewOutsideRecords, "a subscription to Track.visitors differs");
}

#[test]
fn undecodable_reply_is_no_outage() {
    assert_found(Mistake::WrongReplyType, "failed to decode the reply of Track.race");
}

/// The scenario ignores the error, and completes its rounds.
#[test]
fn match_that_stays_unreachable_is_found() {
    assert_found(Mistake::MatchUnreachable, "join the race");
}

#[test]
fn rules_that_do_not_replay_are_found() {
    assert_found(Mistake::RulesReadAStatic, "\"every match replays\": tick 1 of Race, with no input");
}

#[test]
fn match_that_never_settles_is_found() {
    let failure = failure(Mistake::ResultHookFails).unwrap();
    assert!(
        failure.contains("every match advances") && failure.contains("Race.on_result failed"),
        "{failure}"
    );
}

#[test]
fn panic_is_found() {
    assert_found(Mistake::HandlerPanics, "nothing panics");
}

/// A zone that emits an event at each entry.
#[derive(Clone, PartialEq, prost::Message)]
struct Yard {}

#[match_defaults]
impl Match for Yard {
    const MODULE: i32 = 3;
    const NAME: &'static str = "Yard";
    const BUILD: &'static str = "1";
    const TICK_RATE: u32 = 2;

    type Setup = String;
    type Input = ();
    type Entity = ();

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn view(&self, _: &mut View<()>) {}
}

impl Zone for Yard {
    type Payload = ();

    fn layout(_: &str) -> Option<Layout> {
        Some(Layout::new(1).entrance())
    }

    fn entered(&mut self, cx: &mut Context<Self>, _: u32, _: Crossing<Self>) -> Result<(), String> {
        cx.emit(());
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, _: u32) {}
}

/// Enters and leaves once, and ignores errors.
struct Guest;

impl Scenario for Guest {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        if bot.round == 0 {
            let world = ZoneClient::enter(&bot.client(), Yard::MODULE, "yard").await.unwrap();
            drop(tokio::time::timeout(Duration::from_secs(1), world.leave()).await);
        }
        bot.think().await;
        Ok(())
    }
}

#[test]
fn refused_event_is_found_and_its_hook_is_named() {
    for (sets_aside, check) in [(true, "no event is set aside"), (false, "every player is in one place")] {
        let hooks = |_: &Setup| Ok(Hooks::new().on_event(|_, _| Err("the gate is shut")));
        let game = move || linkstead::provider("yard").zones::<Yard>(hooks).bots(|| Guest);
        let builder = Cluster::builder(game).set("provider.matches.set_aside_refused_events", sets_aside);

        let failure = failure_of(builder.simulated(0).faults(&[])).unwrap();
        assert!(
            [check, "Yard.on_event", "the gate is shut"].iter().all(|it| failure.contains(it)),
            "{failure}"
        );
    }
}

/// Refuses the accounts with this beginning as if it were overloaded, and schedules a timer for the others.
struct Kiosk {
    refused: &'static str,
    timer: Timer<()>,
}

#[module(id = 4)]
impl Kiosk {
    #[handler]
    async fn ring(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        if tx.account().as_str().starts_with(self.refused) {
            return Err(Error::framework(&linkstead::code::BUSY, "the kiosk is closed"));
        }
        tx.schedule(&self.timer, Duration::ZERO, ()).map(drop)
    }
}

struct Customer;

impl Scenario for Customer {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        bot.think_for(Duration::from_secs(1)..Duration::from_secs(2)).await;
        bot.request(Kiosk::RING, ()).await
    }
}

/// Its timer always fails, and only its first `starts` succeed.
fn kiosk(refused: &'static str, starts: u64) -> impl Fn() -> Builder + Send + Sync {
    let started = Arc::new(AtomicU64::new(0));
    move || {
        let started = started.clone();
        let open = move |setup: &Setup| {
            if started.fetch_add(1, Ordering::Relaxed) >= starts {
                return Err(Error::code(1, "a file is missing"));
            }
            Ok(Kiosk {
                refused,
                timer: setup.timer("bell", |_, _| Err(Error::code(2, "the bell is stuck")))?,
            })
        };
        linkstead::provider("kiosk").module(open).bots(|| Customer)
    }
}

#[test]
fn provider_that_starts_only_once_is_found() {
    let cluster = |seed| Cluster::builder(kiosk("none", 1)).simulated(seed);
    let failure = failure_of(cluster(0).faults(&[])).unwrap();
    assert!(failure.contains("the providers stop and start cleanly"), "{failure}");

    let is_down = |failure: String| failure.contains("\"every node serves\": game-1 does not serve");
    assert!((0..20).any(|seed| failure_of(cluster(seed)).is_some_and(is_down)));
}

#[test]
fn checks_of_a_lasting_fault_can_fail() {
    for (refused, check) in [("late-", "the others serve"), ("none", "timers and outboxes go on")] {
        let cluster = Cluster::builder(kiosk(refused, u64::MAX)).providers(2).simulated(3);
        let failure = failure_of(cluster.faults(&[]).lasting_fault()).unwrap();
        assert!(failure.contains(check), "{failure}");
    }
}
