//! The determinism check of [`MatchTester`].

use client::bots::Random;

use super::game::{CHEAT, FINISH, FORGET, NO_AMMUNITION, PRIZE, SHOOT, WAIT};
use super::world::request;
use crate::{MatchTester, Viewer};

/// Holds: M-36, M-38, M-42.
#[test]
fn random_logs_replay_from_the_start_and_from_every_snapshot() {
    for seed in 0..10_000 {
        let (mut random, mut tester) =
            (Random::new(seed, 0), MatchTester::new(&request("r", 3).seed(seed)).unwrap());
        for _ in 0..4 {
            match random.below(5) {
                0 => tester.external(&1),
                1 => tester.disconnect(1),
                action => tester.input(random.below(2) as u32, &[WAIT, SHOOT, SHOOT][action as usize - 2]),
            }
            tester.tick().unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        }
    }
}

#[test]
fn tester_reports_replies_views_events_and_the_summary() {
    let mut tester = MatchTester::new(&request("r", 1)).unwrap();
    [SHOOT, SHOOT, FINISH].iter().for_each(|input| tester.input(1, input));
    assert_eq!(tester.tick(), Ok(vec![Ok(0), Err(NO_AMMUNITION), Ok(0)]));
    assert_eq!(tester.view(Viewer::Seat(0)), [(0, 1), (1_000, 2)].into());
    assert_eq!((tester.events(), tester.summary()), (&[1, PRIZE][..], Some(1)));
    assert_eq!(tester.tick().unwrap_err().to_string(), "the match has finished at tick 1");
}

/// Holds: M-36.
#[test]
fn tester_finds_outside_values_and_omitted_state() {
    for (input, text) in
        [(CHEAT, "at tick 1, a replay of the same inputs"), (FORGET, "at tick 2, a restored snapshot")]
    {
        let mut tester = MatchTester::new(&request("r", 1)).unwrap();
        let mut play = || {
            tester.input(0, &input);
            tester.tick()
        };
        let error = play().and_then(|_| play()).unwrap_err().to_string();
        assert!(error.starts_with(text), "{error}");
    }
}
