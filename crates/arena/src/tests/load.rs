//! Hosts whose replies are late although their ticks are not.

use std::sync::atomic::Ordering;

use node::config::Time;
use servers::paused;
use wire::arena::message::Ack;

use super::game::{FINISH, WAIT};
use super::manual::Owner;
use super::world::{Player, World, eventually, request};
use crate::MatchRequest;
use crate::host::congestion;

fn state_ticks(world: &World, player: &Player) -> Vec<u64> {
    let states = world.network.states.lock();
    states.iter().filter(|(to, _)| *to == player.connection).map(|(_, state)| state.tick).collect()
}

fn thinning_world() -> World {
    World::new(|config| {
        config.tick_delay_max = Time::millis(200);
        config.state_gap_max = Time::millis(200);
    })
}

/// Starts a match on a host that sends this share of its states.
async fn thinned(world: &World, share: u32) -> (Owner, Player) {
    let host = world.host("a");
    host.0.load.state_share.store(share, Ordering::Relaxed);
    let id = world.allocate(&host, &request("r", 9)).await.id;
    Owner::with_ann(world, &host, id).await
}

#[test]
fn thinning_keeps_first_last_and_own_states() {
    paused(async {
        let world = World::new(|_| {});
        let (mut owner, ann) = thinned(&world, 25).await;
        let mut bob = world.player(&owner.host, "bob", ann.join.match_id).await;
        owner.join(&mut bob).await.unwrap();
        for sequence in 1..=2 {
            owner.accept(&bob, sequence, WAIT).await;
        }
        for sequence in 1..=9 {
            owner.accept(&ann, sequence, WAIT).await;
        }
        let _finishing = owner.submit(&ann, 10, FINISH);
        assert!(owner.try_tick().await.is_err());
        assert_eq!(state_ticks(&world, &bob), [2, 3, 4, 8, 12, 14]);
    });
}

/// The test drives the ticks, so they add no delay.
#[tokio::test]
async fn backlog_at_the_gateway_closes_the_host() {
    let world = thinning_world();
    let (owner, _ann) = thinned(&world, 100).await;
    let shared = &owner.host.0;
    let backlog = world.network.gateway.lock().await;
    shared.spawn(congestion::watch(shared.clone()));
    eventually(async || shared.record().slow.then_some(())).await;
    assert_eq!(shared.state_share(), 100, "one viewer is not worth thinning");
    drop(backlog);
    eventually(async || (!shared.record().slow).then_some(())).await;
}

#[test]
fn lag_counts_once_a_probe_confirms_it() {
    paused(async {
        let world = thinning_world();
        let host = world.host("a");
        let accounts: Vec<&'static str> = (0..100).map(|number| &*format!("p{number}").leak()).collect();
        let match_id = world.allocate(&host, &MatchRequest::new("r", &9).party(accounts.clone())).await.id;
        let mut owner = Owner::start(&host, match_id).await;
        let mut players = Vec::new();
        for account in accounts {
            let mut player = world.player(&host, account, match_id).await;
            owner.join(&mut player).await.unwrap();
            // A short round trip, from which the lag is measured.
            host.acknowledge(
                &player.connection,
                &Ack { match_id, epoch: 1, tick: owner.runner.state.ledger.tick },
            );
            players.push(player);
        }
        let acknowledge = |tick| {
            players.iter().for_each(|it| host.acknowledge(&it.connection, &Ack { match_id, epoch: 1, tick }));
            host.0.record().slow
        };
        assert!(!acknowledge(100));
        owner.tick().await;
        host.0.spawn(congestion::watch(host.0.clone()));
        let mut acknowledgements = tokio::time::interval(std::time::Duration::from_millis(100));
        for _ in 0..20 {
            acknowledgements.tick().await;
            assert!(!acknowledge(100) && host.0.state_share() == 100, "clients alone change nothing");
        }
        let backlog = world.network.gateway.lock().await;
        eventually(async || (acknowledge(100) && host.0.state_share() < 100).then_some(())).await;
        drop(backlog);
        eventually(async || (!acknowledge(101)).then_some(())).await;
    });
}
