//! Games with one mistake each, which a check of the simulation must find without any fault.

#![allow(clippy::unwrap_used)]

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Rejection, Seat, View};
use linkstead::client::Rpc;
use linkstead::client::arena::{MatchError, Refusal};
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::prelude::*;
use linkstead::testing::Cluster;

#[derive(Clone, Copy, PartialEq)]
enum Mistake {
    None,
    ViewOutsideRecords,
    WrongReplyType,
    RulesReadAStatic,
    ResultHookFails,
    MatchUnreachable,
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

    let builder = Cluster::builder(game).set("provider.matches.keep_log", true);
    builder.simulated(0).faults(&[]).run_bots(1, 2).err().map(|failure| failure.to_string())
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
    assert_found(Mistake::RulesReadAStatic, "every match replays");
}

#[test]
fn match_that_never_settles_is_found() {
    assert_found(Mistake::ResultHookFails, "every match advances");
}
