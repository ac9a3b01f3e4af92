//! The matches of a host tick and commit together, also while their ticks overlap their commits.

use std::time::Duration;

use servers::paused;
use wire::arena::message::State;

use super::crashes::{play, running};
use super::game::{Range, SHOOT, WAIT};
use super::manual::head;
use super::world::{Player, World, eventually};
use crate::config::TypeConfig;
use crate::host::{Host, MatchType};
use crate::{CommitMode, Config, MatchRequest};

async fn wait(millis: u64) {
    // Sleep: on the paused clock.
    tokio::time::sleep(Duration::from_millis(millis)).await;
}

/// Starts matches in different ticks, and returns the only player of each.
async fn start_matches(world: &World, count: usize) -> (Host, Vec<Player>) {
    let host = world.start("a");
    eventually(async || (host.placeable() == 1).then_some(())).await;

    let mut players = Vec::new();
    for number in 0..count {
        let account = format!("p{number}").leak();
        let id = running(world, &MatchRequest::new(&*account, &9).player(&*account)).await;
        let mut player = world.player(&host, account, id).await;
        play(world, &mut player, 1, WAIT).await;
        players.push(player);
    }
    (host, players)
}

/// Returns the number of heads in each commit of the next second, and the states that were sent.
async fn next_second(world: &World) -> (Vec<usize>, Vec<State>) {
    wait(500).await;
    world.network.head_groups.lock().clear();
    world.network.states.lock().clear();

    wait(1_000).await;
    let states = world.network.states.lock().iter().map(|(_, state)| state.clone()).collect();
    (world.network.head_groups.lock().clone(), states)
}

/// A commit begins every 10 ticks, and has another 10 ticks to end.
fn bounded_loss(config: &mut Config) {
    config.commit = CommitMode::EveryN;
    config.commit_every = 20;
}

#[test]
fn matches_of_a_slot_share_one_commit_per_tick() {
    paused(async {
        let world = World::new(|_| {});
        start_matches(&world, 12).await;

        let (commits, states) = next_second(&world).await;
        assert_eq!(commits, [12; 100]);
        assert_eq!(states.iter().filter(|state| !state.predicted).count(), 1_200);
    });
}

#[test]
fn full_slot_opens_another() {
    paused(async {
        let world = World::new(|config| config.slot_seats = 160);
        let host = world.host("a");
        let mut places: Vec<_> =
            (0..17).map(|_| host.0.take_place(host.0.game.timing.period(), 10)).collect();
        assert_eq!(places.iter().filter(|place| place.phase() == 0).count(), 16);

        places.remove(0);
        assert_eq!(
            host.0.take_place(host.0.game.timing.period(), 10).phase(),
            0,
            "the freed place is used first"
        );
    });
}

#[test]
fn costly_matches_spread_over_all_slots() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.host("a");
        let mut places: Vec<_> = (0..40).map(|_| host.0.take_place(host.0.game.timing.period(), 2)).collect();
        for _ in 0..3 {
            places.iter_mut().for_each(|place| place.weigh(2, Duration::from_millis(2)));
        }

        let in_phase = |phase| places.iter().filter(|place| place.phase() == phase).count();
        assert_eq!([0, 1, 2, 3].map(in_phase), [10; 4]);
    });
}

#[test]
fn match_that_holds_its_turn_stops_no_other() {
    paused(async {
        let world = World::new(|_| {});
        let (host, _) = start_matches(&world, 2).await;
        let place = host.0.take_place(host.0.game.timing.period(), 2);

        let holding = async {
            let mut turns = Vec::new();
            loop {
                turns.push(
                    place
                        .await_turn(host.0.next_tick(host.0.game.timing.period(), place.phase()), false)
                        .await
                        .unwrap(),
                );
            }
        };
        let (commits, states) = tokio::select! {
            biased;
            counted = next_second(&world) => counted,
            () = holding => unreachable!(),
        };
        assert_eq!((commits.len(), states.len()), (100, 200));
    });
}

#[test]
fn overdue_match_lets_other_tasks_run() {
    paused(async {
        let world = World::new(|_| {});
        let place = world.host("a").0.take_place(Duration::from_millis(10), 2);
        let other = tokio::spawn(async {});

        assert!(place.await_turn(tokio::time::Instant::now(), true).await.is_none());
        assert!(other.is_finished());
    });
}

#[test]
fn every_n_commits_all_matches_in_one_tick() {
    paused(async {
        let world = World::new(|config| config.commit = CommitMode::EveryN);
        start_matches(&world, 7).await;
        assert_eq!(next_second(&world).await.0, [7; 34]);
    });
}

#[test]
fn slow_commits_delay_no_state_of_bounded_loss() {
    paused(async {
        let world = World::new(bounded_loss);
        start_matches(&world, 7).await;
        *world.network.commit_time.lock() = Duration::from_millis(80);

        let (commits, states) = next_second(&world).await;
        assert_eq!(commits, [7; 10]);
        assert_eq!(states.len(), 700);
    });
}

#[test]
fn high_limit_of_loss_delays_no_commit() {
    paused(async {
        let world = World::new(|config| {
            bounded_loss(config);
            config.commit_every = 1_000;
        });
        start_matches(&world, 2).await;
        assert_eq!(next_second(&world).await.0, [2; 4]);
    });
}

/// Holds: M-40.
#[test]
fn bounded_loss_pauses_at_its_limit_and_holds_replies() {
    paused(async {
        let world = World::new(bounded_loss);
        let (host, players) = start_matches(&world, 1).await;
        let ann = &players[0];

        let stalled = world.pause("a").await;
        let mut reply = std::pin::pin!(host.input(&ann.connection, ann.input(2, SHOOT)));
        assert!(tokio::time::timeout(Duration::from_secs(1), &mut reply).await.is_err());
        let shown = world.network.states.lock().last().unwrap().1.tick;
        assert_eq!(shown - head(&host, ann.join.match_id).await.tick, 19);
        assert_eq!(world.rewards(ann.join.match_id).await.0, 0);

        drop(stalled);
        let applied = reply.await.unwrap();
        assert!(!applied.predicted && applied.tick <= head(&host, ann.join.match_id).await.tick);
    });
}

#[test]
fn setting_of_a_type_overrides_its_code_and_its_provider() {
    let game =
        MatchType { commit: Some(CommitMode::EveryN), commit_every: Some(8), ..MatchType::of::<Range>() };
    let chosen = |config| {
        let Config { commit, commit_every, .. } = game.settings(config);
        (commit, commit_every)
    };
    assert_eq!(chosen(Config::default()), (CommitMode::EveryN, 8));

    let own = TypeConfig { commit: Some(CommitMode::EveryTick), commit_every: Some(3) };
    let config = Config { types: [("range".to_owned(), own)].into(), ..Config::default() };
    assert_eq!(chosen(config), (CommitMode::EveryTick, 3));
}

#[test]
fn setting_that_a_type_would_ignore_is_refused() {
    let refusal = |name: &str, game| {
        let own = TypeConfig { commit: Some(CommitMode::EveryN), commit_every: None };
        let config = Config { types: [(name.to_owned(), own)].into(), ..Config::default() };
        MatchType::check_settings(&[game], &config).err().map(|error| error.to_string()).unwrap_or_default()
    };
    let game = MatchType::of::<Range>();

    assert_eq!(refusal("Range", game), "");
    assert!(refusal("Rang", game).contains("no such match type; it has [Range]"));
    assert!(refusal("Range", MatchType { is_event_driven: true, ..game }).contains("commits every tick"));
}

#[test]
fn two_spellings_of_a_type_are_refused() {
    let types = ["Range", "range"].map(|name| (name.to_owned(), TypeConfig::default())).into();
    let refusal = Config { types, ..Config::default() }.check().unwrap_err().to_string();
    assert!(refusal.contains("types.range") && refusal.contains("`Range`"), "{refusal}");
}
