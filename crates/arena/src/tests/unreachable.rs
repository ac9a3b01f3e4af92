//! A host loses all its gateways while its heartbeats continue.

use servers::paused;

use super::crashes::{play, running};
use super::game::SHOOT;
use super::health::owner;
use super::world::{World, eventually, request};
use crate::CommitMode;
use crate::host::Condition;

async fn match_leaves(mode: CommitMode, has_mesh: bool) {
    let world = World::new(|config| config.commit = mode);
    let a = world.start("a");
    let id = running(&world, &request("r", 9)).await;
    let mut ann = world.player(&a, "ann", id).await;
    assert_eq!(play(&world, &mut ann, 1, SHOOT).await, Some(Ok(8)));
    let b = world.start("b");
    if !has_mesh {
        world.network.hosts.lock().remove("b");
    }
    world.network.conditions.lock().insert("a".to_owned(), Condition::Unreachable);
    eventually(async || (owner(&b, id).await == ("b".to_owned(), 2)).then_some(())).await;
    world.network.hosts.lock().insert("b".to_owned(), b);
    assert_eq!(play(&world, &mut ann, 2, SHOOT).await, Some(Ok(7)));
}

#[tokio::test]
async fn host_without_gateways_hands_its_match_over() {
    tokio::join!(match_leaves(CommitMode::EveryTick, true), match_leaves(CommitMode::ResultsOnly, true));
}

#[test]
fn host_without_gateways_and_mesh_releases_its_match() {
    paused(async {
        tokio::join!(
            match_leaves(CommitMode::EveryTick, false),
            match_leaves(CommitMode::ResultsOnly, false)
        );
    });
}

#[test]
fn match_stays_while_no_host_has_a_gateway() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        world
            .network
            .conditions
            .lock()
            .extend(["a", "b"].map(|name| (name.to_owned(), Condition::Unreachable)));
        world.start("b");
        let head = async || a.0.store.head(id).await.unwrap().unwrap().head;
        let after_grace = head().await.tick + 200;
        let later = eventually(async || Some(head().await).filter(|head| head.tick > after_grace)).await;
        assert_eq!((&*later.node, later.epoch), ("a", 1));
    });
}
