//! Core: providers that cannot use their records.

use expect_test::expect;

use super::{World, check};

#[test]
fn new_sessions_and_routing_keys_avoid_it() {
    check(
        "up game-1 7 8/keyed
         up game-2 7 8/keyed
         records game-1 unavailable
         login ann
         req ann 7:1
         req ann 8:1 guild
         records game-1 available
         records game-2 unavailable
         login bob
         req bob 7:1
         req bob 8:1 guild",
        expect![[r#"
            > up game-1 7 8/keyed
            > up game-2 7 8/keyed
            > records game-1 unavailable
            > login ann
            authed ann
            > req ann 7:1
            opened game-2 ann
            dispatch game-2 ann 7:1
            > req ann 8:1 guild
            dispatch game-2 ann 8:1
            > records game-1 available
            > records game-2 unavailable
            > login bob
            authed bob
            > req bob 7:1
            opened game-1 bob
            dispatch game-1 bob 7:1
            > req bob 8:1 guild
            dispatch game-1 bob 8:1
        "#]],
    );
}

/// The providers fail and recover a second apart, as in an outage of the database.
#[test]
fn outage_of_all_providers_moves_no_session() {
    check(
        "up game-1 7
         login ann
         req ann 7:1
         up game-2 7
         records game-1 unavailable
         wait 1000
         req ann 7:1
         records game-2 unavailable
         wait 9000
         req ann 7:1
         login bob
         req bob 7:1
         records game-2 available
         wait 1000
         req ann 7:1",
        expect![[r#"
            > up game-1 7
            > login ann
            authed ann
            > req ann 7:1
            opened game-1 ann
            dispatch game-1 ann 7:1
            > up game-2 7
            > records game-1 unavailable
            > wait 1000
            > req ann 7:1
            dispatch game-1 ann 7:1
            > records game-2 unavailable
            > wait 9000
            > req ann 7:1
            dispatch game-1 ann 7:1
            > login bob
            authed bob
            > req bob 7:1
            opened game-2 bob
            dispatch game-2 bob 7:1
            > records game-2 available
            > wait 1000
            > req ann 7:1
            dispatch game-1 ann 7:1
        "#]],
    );
}

#[test]
fn drained_provider_is_no_alternative() {
    check(
        "up game-1 7
         up game-2 7
         disable game-2
         records game-1 unavailable
         login ann
         req ann 7:1",
        expect![[r#"
            > up game-1 7
            > up game-2 7
            > disable game-2
            done
            > records game-1 unavailable
            > login ann
            authed ann
            > req ann 7:1
            opened game-1 ann
            dispatch game-1 ann 7:1
        "#]],
    );
}

fn shown(world: &mut World, script: &str) -> Vec<String> {
    let actions: Vec<_> = script.lines().flat_map(|line| world.run(line)).collect();
    actions.iter().map(|action| world.show(action)).collect()
}

#[test]
fn logins_prefer_an_authenticator_with_records() {
    let mut world = World::default();
    shown(&mut world, "judging provider\njudges game-1 1\njudges game-2 2");

    for (client, sick, healthy) in [("a", "game-1", "game-2"), ("b", "game-2", "game-1")] {
        shown(
            &mut world,
            &format!("records {sick} unavailable\nrecords {healthy} available\nclient {client}"),
        );
        assert_eq!(
            shown(&mut world, &format!("auth {client} ann")),
            [format!("judge {client} as ann by {healthy}")]
        );
    }

    shown(&mut world, "records game-1 unavailable\nclient c");
    assert!(shown(&mut world, "auth c ann")[0].starts_with("judge c as ann"));
}
