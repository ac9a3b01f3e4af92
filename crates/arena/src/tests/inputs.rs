//! Tickets, sessions, input order and state deltas.

use std::time::Duration;

use servers::paused;
use wire::arena::Refusal;
use wire::arena::delta::{self, Entities};
use wire::arena::message::{Ack, INPUT_BYTES_MAX, INPUT_WINDOW, Input, Join, Leave};

use super::game::{FINISH, SHOOT, WAIT};
use super::manual::{Owner, shown};
use super::world::{Player, World, arena, request};
use crate::MatchRequest;
use crate::host::Host;

async fn started(world: &World) -> (Host, Owner, Player) {
    let host = world.host("a");
    let id = world.allocate(&host, &request("r", 200).public()).await.id;
    let (owner, ann) = Owner::with_ann(world, &host, id).await;
    (host, owner, ann)
}

/// Holds: M-13, M-14, M-15.
#[test]
fn foreign_expired_and_replayed_tickets_change_nothing() {
    paused(async {
        let world = World::new(|_| {});
        let (host, mut owner, mut ann) = started(&world).await;
        let other = world.allocate(&host, &MatchRequest::new("other", &1).player("eve")).await.id;
        let _running = Owner::start(&host, other).await;
        let (bob, eve) =
            (world.player(&host, "bob", ann.join.match_id).await, world.player(&host, "eve", other).await);
        world.clock.advance(Duration::from_secs(31));
        let (ledger, routes) = (owner.runner.state.ledger.clone(), world.network.routes.lock().clone());
        let with =
            |player: &Player, join| Player { join, connection: eve.connection.clone(), ..player.clone() };
        let cases = [
            (with(&eve, ann.join.clone()), Refusal::TicketInvalid),
            (with(&eve, Join { token: eve.join.token.clone(), ..ann.join.clone() }), Refusal::TicketInvalid),
            (with(&ann, Join { token: Default::default(), ..ann.join.clone() }), Refusal::TicketInvalid),
            (with(&ann, Join { client: 77, ..ann.join.clone() }), Refusal::TicketReplayed),
            (bob, Refusal::TicketExpired),
        ];
        for (mut player, refusal) in cases {
            assert_eq!(owner.join(&mut player).await, Err(refusal));
        }
        let again = owner.join(&mut ann).await.unwrap();
        assert_eq!((again.seat, again.session), (0, 1), "its own client may resume with an expired ticket");
        let after = &owner.runner.state.ledger;
        assert_eq!(
            (&after.seats, after.chain, &*world.network.routes.lock()),
            (&ledger.seats, ledger.chain, &routes)
        );
    });
}

/// Holds: M-55, M-56, M-57.
#[tokio::test]
async fn newer_ticket_closes_the_old_session_for_good() {
    let world = World::new(|_| {});
    let (host, mut owner, mut old) = started(&world).await;
    owner.accept(&old, 1, SHOOT).await;
    let (mut new, late) = (world.player(&host, "ann", old.join.match_id).await, owner.submit(&old, 2, SHOOT));
    assert_eq!(owner.join(&mut new).await.unwrap().processed, 0);
    assert_eq!(shown(late.await), Err(Refusal::SessionClosed));
    assert_eq!(owner.play(&old, 2, SHOOT).await, Err(Refusal::NotJoined));
    assert_eq!(
        owner.play(&Player { session: old.session, ..new.clone() }, 2, SHOOT).await,
        Err(Refusal::SessionClosed)
    );
    let elsewhere = Input { match_id: 999, ..new.input(1, SHOOT) };
    assert_eq!(shown(host.input(&new.connection, elsewhere).await), Err(Refusal::NotJoined));
    assert_eq!(owner.play(&new, 1, SHOOT).await.unwrap().1, Ok(198));
    let mut successor = Owner::take_over(&world.host("b"), old.join.match_id).await;
    assert_eq!(successor.join(&mut old).await, Err(Refusal::SessionClosed));
}

/// Holds: M-37, M-41.
#[test]
fn inputs_are_bounded_and_applied_in_sequence() {
    paused(async {
        let world = World::new(|_| {});
        let (host, mut owner, ann) = started(&world).await;
        let replies: Vec<_> =
            (1..=INPUT_WINDOW).rev().map(|input| owner.submit(&ann, input, SHOOT)).collect();
        assert_eq!(shown(owner.submit(&ann, 65, SHOOT).await), Err(Refusal::QueueFull));
        for _ in 0..8 {
            owner.tick().await;
        }
        for (input, reply) in (1..).zip(replies.into_iter().rev()) {
            assert_eq!(shown(reply.await), Ok((2 + (input - 1) / 8, Ok(200 - input as u32))));
        }
        assert_eq!(owner.play(&ann, u64::MAX, SHOOT).await, Err(Refusal::OutOfOrder));
        let large = Input { body: vec![0; INPUT_BYTES_MAX + 1].into(), ..ann.input(65, SHOOT) };
        assert_eq!(shown(host.input(&ann.connection, large).await), Err(Refusal::InputInvalid));
        let garbage = host.input(&ann.connection, Input { body: vec![0xff].into(), ..ann.input(65, SHOOT) });
        assert_eq!(shown(owner.during_tick(garbage).await).unwrap().1, Err(Refusal::InputInvalid as i32));
        let twice = [owner.submit(&ann, 66, SHOOT), owner.submit(&ann, 66, SHOOT)];
        owner.tick().await;
        owner.tick().await;
        for reply in twice {
            assert_eq!(shown(reply.await), Ok((12, Ok(135))));
        }
    });
}

#[test]
fn input_after_a_gap_is_refused_after_a_second() {
    paused(async {
        let world = World::new(|_| {});
        let (_, mut owner, ann) = started(&world).await;
        let reply = owner.submit(&ann, 2, SHOOT);
        // Sleep: the wait for the missing input.
        tokio::time::sleep(Duration::from_millis(1_010)).await;
        assert_eq!(shown(owner.during_tick(reply).await), Err(Refusal::OutOfOrder));
        assert_eq!(owner.play(&ann, 1, WAIT).await.unwrap().1, Ok(200));
    });
}

/// Holds: M-37.
#[test]
fn external_event_is_applied_once_across_owners() {
    paused(async {
        let world = World::new(|_| {});
        let (host, mut a, mut ann) = started(&world).await;
        let id = ann.join.match_id;
        assert_eq!(a.during_tick(arena(&host).send(id, 7, &10)).await, Ok(()));
        let mut b = Owner::take_over(&world.host("b"), id).await;
        let arena = arena(&b.host);
        assert_eq!(b.during_tick(arena.send(id, 7, &10)).await, Ok(()));
        assert_eq!(b.during_tick(arena.send(id, 7, &11)).await, Err(Refusal::InputConflict.into()));
        b.join(&mut ann).await.unwrap();
        assert_eq!(b.play(&ann, 1, WAIT).await.unwrap().1, Ok(210));
    });
}

/// Another build may send an event of another type.
#[test]
fn undecodable_external_event_replays() {
    paused(async {
        let world = World::new(|_| {});
        let (host, mut owner, ann) = started(&world).await;
        let id = ann.join.match_id;
        assert_eq!(owner.during_tick(host.0.send_external(id, 7, vec![0xff])).await, Ok(()));
        assert!(host.replay(id).await.unwrap()["problem"].is_null());
    });
}

#[test]
fn deltas_use_the_acknowledged_state_of_each_viewer() {
    paused(async {
        let world = World::new(|config| config.spectators_max = 1);
        let (host, mut owner, ann) = started(&world).await;
        let id = ann.join.match_id;
        let mut eve = world.player(&host, "eve", id).await;
        assert!(owner.join(&mut eve).await.unwrap().spectator);
        assert_eq!(owner.join(&mut world.player(&host, "joe", id).await).await, Err(Refusal::Full));
        assert_eq!(owner.play(&eve, 1, SHOOT).await, Err(Refusal::SessionClosed));
        host.acknowledge(&ann.connection, &Ack { match_id: id, epoch: 1, tick: 2 });
        host.acknowledge(&eve.connection, &Ack { match_id: id, epoch: 0, tick: 2 });
        owner.accept(&ann, 1, SHOOT).await;
        let state = |player: &Player, tick| {
            let states = world.network.states.lock();
            states
                .iter()
                .find(|(to, state)| *to == player.connection && state.tick == tick)
                .unwrap()
                .1
                .clone()
        };
        let watched = delta::apply(&Entities::default(), &state(&eve, 5).changes).unwrap();
        assert_eq!((state(&eve, 5).age, watched.iter().map(|(id, _)| id).collect()), (0, vec![1_000]));
        let baseline = delta::apply(&Entities::default(), &state(&ann, 2).changes).unwrap();
        let played = delta::apply(&baseline, &state(&ann, 5).changes).unwrap();
        assert_eq!((state(&ann, 5).age, played.get(0), played.len()), (3, Some(&[8, 199, 1][..]), 2));
        for _ in 6..=66 {
            owner.tick().await;
        }
        assert_eq!((state(&ann, 65).age, state(&ann, 66).age), (63, 0), "an old baseline is dropped");
    });
}

#[test]
fn player_who_leaves_is_free_and_cannot_return() {
    paused(async {
        let world = World::new(|_| {});
        let (host, mut owner, mut ann) = started(&world).await;
        let leave = Leave { match_id: ann.join.match_id, session: ann.session };
        owner.during_tick(host.leave(&ann.connection, &leave)).await.unwrap();
        assert_eq!(world.run(|tx| arena(&host).current(tx, "ann")).await, Ok(None));
        assert_eq!(world.run(|tx| arena(&host).current(tx, "bob")).await, Ok(Some(leave.match_id)));
        assert_eq!(owner.join(&mut ann).await, Err(Refusal::SessionClosed));
    });
}

/// The first leave may have decided the match. The second cannot have, so its player may be the winner.
#[test]
fn later_leave_of_the_last_tick_gets_the_result() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.host("a");
        let id = world.allocate(&host, &request("r", 9).player("eve")).await.id;
        let (mut owner, ann) = Owner::with_ann(&world, &host, id).await;
        let mut leavers = Vec::new();
        for account in ["bob", "eve"] {
            let mut player = world.player(&host, account, id).await;
            owner.join(&mut player).await.unwrap();
            leavers.push((Leave { match_id: id, session: player.session }, player.connection));
        }

        let _finish = owner.submit(&ann, 1, FINISH);
        let leave = |at: usize| host.leave(&leavers[at].1, &leavers[at].0);
        let (first, second, _) = tokio::join!(biased; leave(0), leave(1), owner.try_tick());
        assert_eq!((first, second), (Ok(()), Err(Refusal::Ended.into())));
    });
}
