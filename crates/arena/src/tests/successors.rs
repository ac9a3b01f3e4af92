//! Hosts whose game has changed without a new `BUILD`, and so cannot restore a match.

use std::time::Duration;

use node::config::Time;
use servers::paused;

use super::crashes::{play, running};
use super::game::{Range, SHOOT};
use super::health::{abort_cause, owner};
use super::world::{Player, World, eventually, request};
use crate::host::{Condition, Host, MatchType};
use crate::{AbortCause, CommitMode, Context, Launcher, Match, Rejection, Seat, View};

const OTHER_HASH: u8 = 0;
const ERROR: u8 = 1;
const PANIC: u8 = 2;

/// The parameter is the outcome of `restore`.
struct Changed<const OUTCOME: u8>;

impl<const OUTCOME: u8> Match for Changed<OUTCOME> {
    const MODULE: i32 = Range::MODULE;
    const NAME: &'static str = Range::NAME;
    const BUILD: &'static str = Range::BUILD;

    type Setup = ();
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self)
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, String> {
        match OUTCOME {
            OTHER_HASH => Ok(Self),
            ERROR => Err("a field is missing".to_owned()),
            _ => panic!("a bug in restore"),
        }
    }
}

fn start_changed<const OUTCOME: u8>(world: &World, name: &str) -> Host {
    let host = world.host_with(name, |game, _| *game = MatchType::of::<Changed<OUTCOME>>());
    host.start();
    host
}

/// Starts a match on host `a`, in which `ann` has fired one of nine bullets.
async fn started(world: &World) -> (Host, u64, Player) {
    let a = world.start("a");
    let id = running(world, &request("r", 9)).await;
    let mut ann = world.player(&a, "ann", id).await;
    assert_eq!(play(world, &mut ann, 1, SHOOT).await, Some(Ok(8)));
    (a, id, ann)
}

#[test]
fn owner_keeps_a_match_until_a_successor_restores_it() {
    paused(async {
        for mode in [CommitMode::EveryTick, CommitMode::EveryN, CommitMode::ResultsOnly] {
            let world = World::new(|config| config.commit = mode);
            let (a, id, mut ann) = started(&world).await;
            start_changed::<OTHER_HASH>(&world, "b");
            start_changed::<ERROR>(&world, "c");
            start_changed::<PANIC>(&world, "d");
            eventually(async || (a.placeable() == 4).then_some(())).await;
            for successor in ["b", "c", "d", ""] {
                let error = a.hand_over(id, successor).await.unwrap_err().to_string();
                assert!(error.contains("cannot restore the match: hash_mismatch"), "{mode:?}: {error}");
            }
            // The player does not even join again.
            assert!(a.input(&ann.connection, ann.input(2, SHOOT)).await.is_ok());
            assert_eq!(owner(&a, id).await, ("a".to_owned(), 1));

            world.network.conditions.lock().insert("a".to_owned(), Condition::Leaving);
            world.start("e");
            eventually(async || (owner(&a, id).await == ("e".to_owned(), 2)).then_some(())).await;
            assert_eq!(play(&world, &mut ann, 3, SHOOT).await, Some(Ok(6)), "{mode:?}");
        }
    });
}

/// The owner is killed, or stops without a successor.
#[test]
fn orphan_waits_for_a_host_that_can_restore_it() {
    paused(async {
        for (mode, is_graceful) in [(CommitMode::EveryTick, false), (CommitMode::ResultsOnly, true)] {
            let world = World::new(|config| config.commit = mode);
            let (a, id, mut ann) = started(&world).await;
            let b = start_changed::<OTHER_HASH>(&world, "b");
            eventually(async || (a.placeable() == 2).then_some(())).await;
            if is_graceful {
                a.suspend().await;
            }
            world.kill("a").await;
            // Sleep: the scans of `b` must change nothing.
            tokio::time::sleep(Duration::from_secs(1)).await;
            world.start("c");
            assert_eq!(play(&world, &mut ann, 2, SHOOT).await, Some(Ok(7)), "{mode:?}");
            assert_eq!(owner(&b, id).await, ("c".to_owned(), 2));
        }
    });
}

/// The host's attempts repeat, because its child process does not start. They must not restart the timeout.
#[tokio::test]
async fn orphan_that_no_host_restores_ends_at_its_timeout() {
    let timeout = Time::secs(4);
    let world = World::new(|config| config.orphan_timeout = timeout);
    let (_, id, _) = started(&world).await;
    let b = world.host_with("b", |_, resources| {
        resources.config.launcher = Launcher::Process;
        resources.config.command = vec!["./not-there".to_owned()];
    });
    world.kill("a").await;
    let orphaned = tokio::time::Instant::now();
    b.start();
    assert_eq!(abort_cause(&b, id).await, AbortCause::Crash);
    assert!(orphaned.elapsed() >= timeout.0);
}
