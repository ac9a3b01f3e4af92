//! The hook that refunds an aborted match, also when the build changes while the match is open.

use std::time::Duration;

use servers::paused;

use super::crashes::running;
use super::game::Range;
use super::world::{World, eventually, request};
use crate::host::Condition;
use crate::{Error, Hooks, Outcome, RefundHook};

/// The record that counts the calls of `on_refund`, and the results.
const CALLS: u64 = 0;
/// The count of a result whose fees are refunded. Any other counts 1.
const REFUNDED: u64 = 10;

fn both_hooks(world: &World) -> Hooks<Range> {
    let [refunds, results] = [(); 2].map(|()| world.rewards.clone());
    Hooks::new()
        .on_entry(|_, _| Ok::<_, Error>(()))
        .on_refund(move |tx, _| refunds.get_or_default(tx, &CALLS).map(|it| it.coins += 1))
        .on_result(move |tx, outcome: &Outcome<Range>| {
            let count = if outcome.is_refunded { REFUNDED } else { 1 };
            results.get_or_default(tx, &CALLS).map(|it| it.results += count)
        })
}

async fn settled(world: &World) -> (u64, u64) {
    eventually(async || Some(world.rewards(CALLS).await).filter(|(_, results)| *results > 0)).await
}

#[test]
fn type_with_both_hooks_must_choose() {
    paused(async {
        let world = World::new(|_| {});
        let refusal = world.host("a").set_hooks(both_hooks(&world)).unwrap_err().to_string();
        assert!(refusal.contains("refund_aborts_in"), "{refusal}");
    });
}

#[test]
fn abort_refunds_only_if_both_builds_choose_it() {
    use RefundHook::{OnRefund, OnResult};

    for (at_entry, at_abort, expected) in
        [(OnRefund, OnRefund, (2, REFUNDED)), (OnRefund, OnResult, (0, 1)), (OnResult, OnRefund, (0, 1))]
    {
        paused(async {
            let world = World::new(|_| {});
            let host = world.start("a");
            host.set_hooks(both_hooks(&world).refund_aborts_in(at_entry)).unwrap();
            let id = running(&world, &request("r", 1)).await;

            host.set_hooks(both_hooks(&world).refund_aborts_in(at_abort)).unwrap();
            host.end(id).await.unwrap();
            assert_eq!(settled(&world).await, expected, "{at_entry:?}, then {at_abort:?}");
        });
    }
}

#[test]
fn abandoned_match_keeps_its_fees() {
    paused(async {
        let world = World::new(|config| config.abandon_after = node::config::Time::secs(1));
        let host = world.start("a");
        host.set_hooks(both_hooks(&world).refund_aborts_in(RefundHook::OnRefund)).unwrap();

        running(&world, &request("r", 1)).await;
        assert_eq!(settled(&world).await, (0, 1));
    });
}

#[test]
fn gateway_outage_abandons_no_match() {
    paused(async {
        let world = World::new(|config| config.abandon_after = node::config::Time::secs(3));
        let host = world.start("a");
        host.set_hooks(both_hooks(&world).refund_aborts_in(RefundHook::OnRefund)).unwrap();
        running(&world, &request("r", 1)).await;

        world.network.conditions.lock().insert("a".to_owned(), Condition::Unreachable);
        // Sleep: an outage of three times the limit, on the paused clock.
        tokio::time::sleep(Duration::from_secs(9)).await;
        world.network.conditions.lock().clear();
        // Sleep: a part of the time that the players have to return.
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(world.rewards(CALLS).await, (0, 0));

        assert_eq!(settled(&world).await, (0, 1));
    });
}
