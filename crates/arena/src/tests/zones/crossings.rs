//! Logins, crossings, copies and the reuse of seats.

use servers::paused;

use super::game::{Pack, Room};
use super::{Land, repeat};
use crate::storage::HOSTS;
use crate::tests::world::Fault;
use crate::{MatchTester, Refusal, Zone};

/// The faults hit the creation and load of the target, and the ticks of the exit and the entry.
#[test]
fn crossing_counts_once_after_a_fault_at_any_write() {
    let run = async |fault, mut writes: i32| {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        land.start::<1>("b");
        land.world.inject(move |host, write| {
            let counts = write.guard.table != HOSTS && host != "router" && !write.others.is_empty();
            writes -= i32::from(counts);
            (counts && writes == 0).then_some(fault)
        });

        let play = async {
            ann.send("gather").await;
            assert_eq!(ann.go("field").await, ["field", ""]);
            assert_eq!(ann.go("hall").await, ["hall", ""]);
            ann.leave().await;
        };
        let crash = async {
            if fault != Fault::LoseResponse {
                land.world.kill(&land.world.hung().await).await;
            }
        };
        tokio::join!(play, crash);

        let expected =
            "+hall Login 0, -hall Rules 2, +field Rules 2, -field Rules 3, +hall Rules 3, -hall Logout 3";
        assert_eq!(land.hook_runs("ann").await, expected);
        assert_eq!(land.hook_runs("events").await, "gathered");
        land.check().await;
    };
    for fault in [Fault::HangBefore, Fault::HangAfter, Fault::LoseResponse] {
        (1..=8).for_each(|writes| paused(run(fault, writes)));
    }
}

#[test]
fn players_that_arrive_together_start_one_zone() {
    paused(async {
        let land = Land::new();
        land.start::<1>("b");
        let (mut ann, mut bob) = tokio::join!(land.enter("ann", "hall"), land.enter("bob", "hall"));

        ann.send("note hello").await;
        assert_eq!(bob.send("notes").await, "hello");
        assert_eq!(land.router.owner(ann.ticket.match_id).await.unwrap().unwrap().1, 1);
    });
}

#[test]
fn refused_player_returns_with_the_reason() {
    let undone = |zone| format!("+{zone} Rules 1, -{zone} Refused 1, ");
    for (zone, reason, hooks) in [
        ("void", r#"there is no zone "void""#, String::new()),
        ("inn#4", r#"there is no zone "inn#4""#, String::new()),
        ("closet", r#"zone "closet" is full"#, String::new()),
        ("vault", "the toll is too high", String::new()),
        ("swamp", "the game's hook has failed", String::new()),
        ("club", "members only", undone("club")),
        ("trap", r#"the rules of zone "trap" failed on this entry"#, undone("trap")),
        ("ruin", r#"zone "ruin" is closed: it has failed"#, undone("ruin")),
    ] {
        paused(async {
            let land = Land::new();
            let _bob = land.enter("bob", "closet").await;
            let mut ann = land.enter("ann", "hall").await;

            assert_eq!(ann.go(zone).await, ["hall", reason]);
            assert_eq!(
                land.hook_runs("ann").await,
                format!("+hall Login 0, -hall Rules 1, {hooks}+hall Returned 1")
            );
            land.check().await;
        });
    }
}

#[test]
fn client_logs_in_only_at_an_entrance() {
    paused(async {
        let land = Land::new();
        for name in ["field", "", "hall\n", &"x".repeat(257)] {
            assert_eq!(
                land.log_in("ann", name, false).await.err().unwrap().refusal(),
                Some(Refusal::RequestInvalid)
            );
        }
        assert_eq!(land.router.zones("", 10).await.unwrap()["zones"], serde_json::json!([]));
    });
}

#[test]
fn party_and_follower_share_a_copy() {
    paused(async {
        let land = Land::new();
        assert_eq!(land.enter("eve", "inn").await.ticket.zone, "inn");
        let mut ann = land.enter("ann", "hall").await;
        let mut bob = land.enter("bob", "hall").await;

        ann.send("lead inn").await;
        assert_eq!([ann.follow().await[0], bob.follow().await[0]], ["inn#2"; 2]);
        assert_eq!(ann.go("inn").await, ["inn#2", ""]);

        let mut joe = land.enter("joe", "inn").await;
        assert_eq!([&joe.ticket.zone, &land.enter("kim", "inn").await.ticket.zone], ["inn", "inn#3"]);
        land.world.run(|tx| land.zones.follow(tx, "joe", "ann")).await.unwrap();
        assert_eq!(joe.follow().await, ["inn#2", ""]);

        let refused = land.world.run(|tx| land.zones.follow(tx, "kim", "ann")).await;
        assert_eq!(refused.unwrap_err().refusal(), Some(Refusal::Full));
    });
}

#[test]
fn players_sent_in_one_tick_spread_over_the_copies() {
    paused(async {
        let land = Land::new();
        let accounts = ["ann", "bob", "eve", "joe"];
        let mut players = Vec::new();
        for account in accounts {
            players.push(land.enter(account, "hall").await);
        }

        land.world.run(|tx| tx.each(accounts, |tx, it| land.zones.send(tx, &[it], "inn"))).await.unwrap();
        for (player, zone) in players.iter_mut().zip(["inn", "inn", "inn#2", "inn#2"]) {
            assert_eq!(player.follow().await, [zone, ""]);
        }
    });
}

/// Both have the same seat and session number, and Ann's third input waits for her second.
#[test]
fn next_player_of_a_seat_gets_nothing_of_the_last() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "closet").await;
        ann.send("note first").await;
        let waiting = ann.join().await.unwrap().input(&ann.connection, ann.input(3, "note late"));
        ann.leave().await;

        let mut bob = land.enter("bob", "closet").await;
        land.world.network.states.lock().clear();
        assert_eq!(bob.ticket.session, ann.ticket.session);
        assert_eq!(
            [bob.send("step").await, bob.send("step").await, bob.send("notes").await],
            ["1", "2", "first"]
        );
        assert_eq!(waiting.await.unwrap_err().refusal(), Some(Refusal::NotJoined));
        assert_eq!(repeat(async || ann.join().await).await.err().unwrap().refusal(), Some(Refusal::Ended));
        assert!(land.world.network.states.lock().iter().all(|(to, _)| *to == bob.connection));
    });
}

#[test]
fn rewind_does_not_show_the_last_players_view() {
    let mut room = MatchTester::<Room>::zone("hall").unwrap();
    room.enter(0, "ann", &Pack { steps: 7, ..Pack::default() });
    room.tick().unwrap();
    room.input(0, &"go field".to_owned());
    room.input(0, &"step".to_owned());
    assert_eq!(room.tick().unwrap(), [Ok("8".to_owned()), Err(Refusal::Ended as i32)]);
    let left = room.departures().remove(0);
    assert_eq!((&*left.account, &*left.to, left.payload.steps), ("ann", "field", 8));

    room.enter(0, "bob", &Pack::default());
    for expected in ["{}", "{}", "{0: 1}"] {
        room.input(0, &"recall".to_owned());
        assert_eq!(room.tick().unwrap(), [Ok(expected.to_owned())]);
    }

    room.enter(0, "eve", &Pack::default());
    assert!(room.tick().unwrap_err().to_string().starts_with(r#""bob" has seat 0"#));
}

#[test]
fn new_login_finds_the_zone_and_closes_the_old_client() {
    paused(async {
        let land = Land::new();
        let mut phone = land.enter("ann", "hall").await;
        phone.send("go field").await;

        let mut tablet = land.enter("ann", "hall").await;
        assert_eq!((tablet.send("step").await, &*tablet.ticket.zone), ("2".to_owned(), "field"));
        assert_eq!(phone.try_follow().await.unwrap_err().refusal(), Some(Refusal::SessionClosed));

        tablet.leave().await;
        let mut laptop = land.log_in("ann", "hall", true).await.unwrap();
        assert_eq!(laptop.ticket.zone, "field");

        laptop.send("break door").await;
        laptop.leave().await;
        assert_eq!(land.log_in("ann", "hall", true).await.unwrap().ticket.zone, "hall");
    });
}

/// The last zone refuses the resumed player, or closes later. The first copy of the inn has only a spare seat left.
#[test]
fn fallback_of_a_resumed_player_is_a_login() {
    for command in ["break door", "step"] {
        paused(async {
            let land = Land::new();
            let mut ann = land.enter("ann", "hall").await;
            ann.send(command).await;
            ann.leave().await;
            land.enter("bob", "inn").await;
            land.enter("eve", "inn").await;

            let mut ann = land.log_in("ann", "inn", true).await.unwrap();
            if command == "step" {
                land.router.close_zone("hall", "").await.unwrap();
                ann.follow().await;
            }

            let runs = land.hook_runs("ann").await;
            assert!(runs.ends_with("+inn Login 1"), "{runs}");
            assert_eq!(ann.ticket.zone, "inn#2");
            land.check().await;
        });
    }
}

#[test]
fn repeated_first_request_replaces_no_newer_login() {
    paused(async {
        let land = Land::new();
        let phone = land.enter("ann", "hall").await;
        let tablet = land.enter("ann", "hall").await;
        let mut laptop = land.enter("ann", "hall").await;
        laptop.go("field").await;

        for replaced in [phone, tablet] {
            assert_eq!(replaced.enter.after, 0);
            let repeated = land.router.enter("ann", &replaced.enter).await;
            assert_eq!(repeated.unwrap_err().refusal(), Some(Refusal::SessionClosed));
        }
        assert_eq!(laptop.send("step").await, "2");
    });
}

#[test]
fn absent_player_is_saved_after_its_grace_and_comes_back() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        ann.go("field").await;
        ann.join().await.unwrap().disconnected(&ann.connection);

        // Sleep: most of the grace period, on the paused clock.
        tokio::time::sleep(Room::<1>::GRACE * 9 / 10).await;
        assert_eq!(land.router.zone("field").await.unwrap()["players"], 1);
        land.until("field", "state", "sleeping").await;

        assert_eq!(ann.follow().await, ["field", ""]);
        assert!(land.hook_runs("ann").await.ends_with("-field Timeout 1, +field Login 1"));
    });
}

#[test]
fn erased_player_leaves_without_a_payload() {
    paused(async {
        let land = Land::new();
        land.enter("ann", "hall").await.send("step").await;
        let tables = land.router.0.zones().unwrap().tables;
        land.world.db.run(|tx| tables.erase(tx, land.router.game().module, "ann")).await.unwrap();

        assert_eq!(land.enter("ann", "hall").await.send("step").await, "1");
        assert_eq!(land.hook_runs("ann").await, "+hall Login 0, +hall Login 0");
        land.check().await;
    });
}

#[test]
fn handlers_destination_overrides_a_concurrent_crossing() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        let host = ann.join().await.unwrap();

        // The tick has run and waits for its commit.
        let frozen = land.world.pause("a").await;
        let mut sent = Box::pin(host.input(&ann.connection, ann.input(1, "go field")));
        assert!(tokio::time::timeout(super::ATTEMPT_TIMEOUT, &mut sent).await.is_err());
        land.world.run(|tx| land.zones.send(tx, &["ann"], "jail")).await.unwrap();
        drop(frozen);

        assert_eq!(sent.await.unwrap().code, 0);
        assert_eq!(ann.follow().await, ["jail", ""]);
    });
}

/// All moves commit before the first begins. An empty name is a logout.
#[test]
fn committed_moves_happen_in_order() {
    for (zones, hooks, resumed) in [
        (&["field", ""][..], "-hall Moved 0, +field Moved 0, -field Logout 0", "field"),
        (&["field", "jail", ""], "+field Moved 0, -field Moved 0, +jail Moved 0, -jail Logout 0", "jail"),
        (&["", "field", ""], "-hall Logout 0, +field Moved 0, -field Logout 0", "field"),
        (&["vault", ""], "-hall Moved 0, +hall Returned 0, -hall Logout 0", "hall"),
    ] {
        paused(async {
            let land = Land::new();
            let ann = land.enter("ann", "hall").await;
            land.world.run(|tx| tx.each(zones, |tx, it| land.zones.send(tx, &["ann"], it))).await.unwrap();
            ann.leave().await;

            let runs = land.hook_runs("ann").await;
            assert!(runs.ends_with(hooks), "{runs}");
            assert_eq!(land.log_in("ann", "hall", true).await.unwrap().ticket.zone, resumed);
            land.check().await;
        });
    }
}

#[test]
fn logout_waits_for_a_concurrent_crossing() {
    paused(async {
        let land = Land::new();
        let ann = land.enter("ann", "hall").await;
        let host = ann.join().await.unwrap();

        // The tick has run and waits for its commit.
        let frozen = land.world.pause("a").await;
        let mut sent = Box::pin(host.input(&ann.connection, ann.input(1, "go field")));
        assert!(tokio::time::timeout(super::ATTEMPT_TIMEOUT, &mut sent).await.is_err());
        land.world.run(|tx| land.zones.send(tx, &["ann"], "")).await.unwrap();
        drop(frozen);

        ann.leave().await;
        assert_eq!(land.log_in("ann", "hall", true).await.unwrap().ticket.zone, "field");
    });
}

#[test]
fn ninth_move_is_refused_but_not_a_logout() {
    paused(async {
        let land = Land::new();
        let ann = land.enter("ann", "hall").await;
        let frozen = land.world.pause("a").await;
        let send = async |zone: &str| land.world.run(|tx| land.zones.send(tx, &["ann"], zone)).await;
        for number in 1..=8 {
            send(&format!("room {number}")).await.unwrap();
        }
        assert_eq!(send("room 9").await.unwrap_err().refusal(), Some(crate::Refusal::Recovering));
        send("").await.unwrap();
        drop(frozen);

        ann.leave().await;
        assert_eq!(land.log_in("ann", "hall", true).await.unwrap().ticket.zone, "room 8");
    });
}

#[test]
fn late_request_of_an_earlier_entry_closes_no_client() {
    paused(async {
        let land = Land::new();
        let enter = async |client, series, order| {
            let mut enter = wire::arena::zone::Enter::default();
            (enter.zone, enter.client, enter.series, enter.order) =
                ("hall".to_owned(), client, series, order);
            super::repeat(async || land.router.enter("ann", &enter).await)
                .await
                .map(drop)
                .map_err(|it| it.refusal())
        };

        assert_eq!(enter(2, 7, 2).await, Ok(()));
        assert_eq!(enter(1, 7, 1).await, Err(Some(Refusal::SessionClosed)));
        assert_eq!(enter(2, 7, 2).await, Ok(()));
        assert_eq!(enter(3, 8, 1).await, Ok(()));
    });
}

#[test]
fn location_that_its_zone_does_not_list_is_found() {
    paused(async {
        let land = Land::new();
        land.enter("ann", "hall").await;
        assert_eq!(land.router.check_locations().await, Ok(None));

        let zones = land.router.0.zones().unwrap();
        land.world.run(|tx| zones.update(tx, "hall", |zone| zone.visits.clear())).await.unwrap();
        assert!(land.router.check_locations().await.unwrap().unwrap().contains("does not list it"));
    });
}
