//! A host lives on without its records or its storage.

use std::time::Duration;

use servers::paused;
use tables::Tx;
use tokio::time::timeout;
use wire::arena::Refusal;

use super::crashes::{play, running};
use super::game::{FINISH, Range, SHOOT};
use super::health::owner;
use super::world::{World, eventually, request};
use crate::host::Condition;
use crate::{Hooks, Outcome};

const LONG: Duration = Duration::from_secs(30);

fn lose_records(world: &World, name: &str) {
    world.network.conditions.lock().insert(name.to_owned(), Condition::WithoutRecords);
    world.network.replaced.lock().push(name.to_owned());
}

#[test]
fn match_moves_only_to_a_healthy_host() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        let mut ann = world.player(&a, "ann", id).await;

        lose_records(&world, "b");
        world.start("b");
        lose_records(&world, "a");
        // Sleep: virtual time, in which the match would have moved.
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(owner(&a, id).await, ("a".to_owned(), 1));

        world.start("c");
        eventually(async || (owner(&a, id).await == ("c".to_owned(), 2)).then_some(())).await;
        assert_eq!(play(&world, &mut ann, 1, SHOOT).await, Some(Ok(8)));
    });
}

/// While its provider is not replaced, or it is the only host, the input waits and the match stays.
#[test]
fn replaced_host_without_storage_fails_its_inputs() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        let mut ann = world.player(&a, "ann", id).await;
        assert_eq!(play(&world, &mut ann, 1, SHOOT).await, Some(Ok(8)));

        let outage = world.pause("a").await;
        lose_records(&world, "a");
        let mut input = Box::pin(a.input(&ann.connection, ann.input(2, SHOOT)));
        assert!(timeout(LONG, &mut input).await.is_err());
        world.network.conditions.lock().clear();
        world.network.replaced.lock().clear();
        drop(outage);
        timeout(LONG, input).await.unwrap().unwrap();

        world.start("b");
        eventually(async || (a.placeable() == 2).then_some(())).await;
        let _outage = world.pause("a").await;
        let mut input = Box::pin(a.input(&ann.connection, ann.input(3, SHOOT)));
        assert!(timeout(LONG, &mut input).await.is_err());

        lose_records(&world, "a");
        assert_eq!(timeout(LONG, input).await.unwrap().unwrap_err().refusal(), Some(Refusal::Recovering));
        assert_eq!(a.hosted(), 0);
    });
}

#[test]
fn healthy_host_settles_an_ended_match() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.host("a");
        let fails = |_: &mut Tx, _: &Outcome<Range>| Err::<(), _>(tables::Error::NoLease);
        a.set_hooks(Hooks::<Range>::new().on_result(fails)).unwrap();
        a.start();
        let id = running(&world, &request("r", 9)).await;
        let mut ann = world.player(&a, "ann", id).await;
        play(&world, &mut ann, 1, FINISH).await;

        world.start("b");
        lose_records(&world, "a");
        eventually(async || (world.rewards(id).await.1 == 1).then_some(())).await;
    });
}

/// Its provider is cut off from the others, but has its records.
#[test]
fn cut_off_host_serves_until_another_one_can() {
    paused(async {
        let world = World::new(|_| {});
        world.network.replaced.lock().push("a".to_owned());
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;

        world.start("b");
        eventually(async || (owner(&a, id).await == ("b".to_owned(), 2)).then_some(())).await;
    });
}
