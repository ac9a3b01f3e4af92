//! The random numbers of new and of earlier matches.

use super::game::SHOOT;
use super::world::request;
use crate::MatchTester;

const SEED: u64 = 7;

/// Returns the first number of [`SEED`] in SplitMix64, which anyone can invert.
fn invertible_number() -> u64 {
    base::hash::mix(SEED.wrapping_add(0x9e37_79b9_7f4a_7c15))
}

#[test]
fn number_of_a_new_match_does_not_reveal_its_seed() {
    let mut tester = MatchTester::new(&request("r", 1).seed(SEED)).unwrap();
    tester.tick().unwrap();
    let before = tester.game().unwrap().trace;

    tester.input(0, &SHOOT);
    tester.tick().unwrap();
    // The tick has added its number, and the shot its ID.
    let number = tester.game().unwrap().trace.wrapping_sub(2) ^ before.rotate_left(7) ^ 1;
    assert_ne!(number, invertible_number());
}
