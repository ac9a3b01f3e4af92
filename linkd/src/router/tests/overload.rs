//! Core: forwarding to overloaded providers that shed requests themselves. Protocol 2 is `critical_plus`.

use super::{Action, Router, World, rules};

/// Runs a script, and returns the forwarding decisions.
fn decisions(world: &mut World, script: &str) -> Vec<String> {
    let actions: Vec<_> = script.split(", ").flat_map(|line| world.run(line)).collect();
    let decides = |action: &&Action| matches!(action, Action::Dispatch { .. } | Action::Refuse { .. });
    actions.iter().filter(decides).map(|action| world.show(action)).collect()
}

#[test]
fn overload_only_steers_new_sessions_away() {
    let mut world = World::default();
    decisions(
        &mut world,
        "up game-1 7/load, login ann, login bob, login carol, req ann 7:1, up game-2 7/load",
    );
    assert_eq!(
        decisions(&mut world, "load game-1 overload 2, req ann 7:1, req bob 7:1"),
        ["dispatch game-1 ann 7:1", "dispatch game-2 bob 7:1"]
    );
    let all_overloaded =
        decisions(&mut world, "load game-2 overload 2, req carol 7:2, req carol 7:1, req bob 7:1");
    assert!(all_overloaded.len() == 3 && all_overloaded.iter().all(|it| it.starts_with("dispatch")));
}

#[test]
fn overloaded_owner_keeps_its_accounts_and_keys() {
    let route = |level| {
        let mut world = World::default();
        decisions(
            &mut world,
            &format!("up game-1 7 8/keyed, up game-2 7 8/keyed, load game-1 overload {level}"),
        );
        let script = |n| format!("login c{n}, req c{n} 7:1, req c{n} 8:1 c{n}");
        (0..20).map(|n| decisions(&mut world, &script(n))).collect::<Vec<_>>()
    };
    assert_eq!(route(2), route(0));
}

/// Holds: Z-28.
#[test]
fn critical_plus_has_twice_the_in_flight_limit() {
    let mut world =
        World { router: Router::new(super::Rules { owed_max: 1, ..rules() }), ..World::default() };
    let script = "up game-1 7, login ann, req ann 7:1, req ann 7:1, req ann 7:2, req ann 7:2";
    let forwarded: Vec<_> =
        decisions(&mut world, script).iter().map(|it| it.starts_with("dispatch")).collect();
    assert_eq!(forwarded, [true, false, true, false]);
}
