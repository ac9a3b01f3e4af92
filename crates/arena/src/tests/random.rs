//! The random numbers of new and of earlier matches.

use prost::Message;
use servers::paused;

use super::game::{Range, SHOOT};
use super::world::{World, record, request};
use crate::MatchTester;
use crate::simulation::{Call, MatchType};
use crate::storage::records::{HostRecord, Spec};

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

/// A host that ignores the field must not accept the state, even before the first number.
#[test]
fn generator_is_part_of_the_state_hash() {
    let [earlier, hashed] = [false, true].map(|hashes_random| {
        let spec = Spec { setup: 1u32.encode_to_vec(), hashes_random, ..Spec::default() };
        let call = Call { start: Some(Box::new(spec)), hash: true, ..Call::default() };
        MatchType::of::<Range>().engine().call(call).unwrap().hash
    });
    assert_ne!(earlier, hashed);
}

#[test]
fn new_match_hashes_only_if_every_host_does() {
    for has_earlier_host in [false, true] {
        paused(async {
            let world = World::new(|_| {});
            let host = world.host("a");
            let mut hosts = vec![host.0.record()];
            hosts.extend(has_earlier_host.then(|| HostRecord { node: "b".to_owned(), ..record(&host) }));

            let allocator = &host.0.allocator;
            let allocate = |tx: &mut tables::Tx| {
                let id = allocator.allocate(tx, &request("r", 1).erased, (&host.0.config, &hosts))?.id;
                allocator.existing(tx, id)
            };
            let spec = world.run(allocate).await.unwrap().spec.unwrap();
            assert_eq!(spec.hashes_random, !has_earlier_host);
        });
    }
}
