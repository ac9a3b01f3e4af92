//! Sessions leave a provider that stops or is drained.

use super::*;

const NOTHING: [&str; 0] = [];
/// Session `a` is bound to game-1 and has a request in flight there.
const BUSY: &str = "up game-1 7\nlogin a\nreq a 7:1\nup game-2 7";

fn progress(game: &Game) -> (u32, u32) {
    (game.progress.moving, game.progress.staying)
}

/// Holds: G-01.
#[test]
fn held_frames_follow_in_order_after_both_waits() {
    for [first, second] in
        [["released a game-1", "reply game-1 a 7:1"], ["reply game-1 a 7:1", "released a game-1"]]
    {
        let mut game = Game::after(BUSY);
        assert_eq!(game.run("move game-1 7"), ["end game-1 a"]);
        assert_eq!(progress(&game), (1, 0));
        let mut shown = [game.run("say a 7:2"), game.run(first), game.run("req a 7:1")].concat();
        assert!(shown.iter().all(|line| line == "forward a"), "{shown:?}");
        shown.extend(game.run(second));
        assert_eq!(shown, ["forward a", "opened game-2 a", "dispatch game-2 a 7:2", "dispatch game-2 a 7:1"]);
        game.run("move game-1 7");
        assert_eq!(progress(&game), (0, 0));
        assert_eq!(game.run("gone game-1"), NOTHING);
    }
}

#[test]
fn other_modules_move_only_at_the_close_and_with_a_report() {
    let mut game = Game::after(&format!("{BUSY}\nreply game-1 a 7:1"));
    assert_eq!(game.run("move game-1"), NOTHING);
    assert_eq!(progress(&game), (0, 1));
    assert_eq!(game.run("say a 7:2"), ["dispatch game-1 a 7:2"]);
    assert_eq!(game.run("move game-1 all"), ["end game-1 a"]);
    assert_eq!(game.run("released a game-1"), ["report a Link 4 PROVIDER_BROKEN", "opened game-2 a"]);
}

#[test]
fn movable_module_leaves_the_others_behind() {
    let mut game = Game::after("up game-1 7 8\nlogin a\nsay a 7:2\nup game-2 7 8");
    assert_eq!(game.run("move game-1 7"), ["release game-1 a"]);
    assert_eq!(game.run("released a game-1"), ["opened game-2 a"]);
    assert_eq!(game.run("say a 7:2"), ["dispatch game-2 a 7:2"]);
    assert_eq!(game.run("say a 8:2"), ["dispatch game-1 a 8:2"]);
    assert_eq!(game.run("move game-1 7"), NOTHING);
    assert_eq!(progress(&game), (0, 1));
}

#[test]
fn session_is_served_until_a_replacement_exists() {
    let mut game = Game::after("up game-1 7\nlogin a\nsay a 7:2");
    assert_eq!(game.run("move game-1 7 all"), NOTHING);
    assert_eq!(progress(&game), (0, 1));
    assert_eq!(game.run("say a 7:2"), ["dispatch game-1 a 7:2"]);
    game.run("up game-2 7");
    assert_eq!(game.run("move game-1 7 all"), ["end game-1 a"]);
}

#[test]
fn keyed_message_does_not_overtake_an_earlier_one() {
    let mut game = Game::after("up game-1 7/keyed\nlogin a\nsay a 7:1\nup game-2 7/keyed\nmove game-1");
    assert_eq!(game.run("say a 7:1"), ["release game-1 a"]);
    assert_eq!(game.run("released a game-1"), ["opened game-2 a, dispatch game-2 a 7:1"]);
    assert_eq!(game.run("say a 7:1"), ["dispatch game-2 a 7:1"]);
}

#[test]
fn provider_lost_in_a_move_fails_only_what_it_received() {
    let mut game = Game::after(&format!("{BUSY}\nmove game-1 7\nsay a 7:2"));
    assert_eq!(
        game.run("gone game-1"),
        [
            "refuse a call 9 PROVIDER_BROKEN",
            "report a Link 4 PROVIDER_BROKEN",
            "opened game-2 a, dispatch game-2 a 7:2"
        ]
    );
}

#[test]
fn replacement_lost_in_a_move_refuses_held_requests() {
    let mut game = Game::after(&format!("{BUSY}\nreply game-1 a 7:1\nmove game-1 7\nreq a 7:1\ngone game-2"));
    assert_eq!(game.run("released a game-1"), ["refuse a call 9 NO_PROVIDER"]);
}

#[test]
fn client_may_leave_in_a_move() {
    let mut game = Game::after(&format!("{BUSY}\nmove game-1 7\nsay a 7:2"));
    assert_eq!(game.run("close a"), ["dropped session_gone", "broken game-1 a 0"]);
    assert_eq!(game.run("released a game-1"), NOTHING);
}

#[test]
fn home_moves_without_a_report() {
    let mut game = Game::after(&format!("{LOGGED_IN}\nup game-2 7 11100"));
    assert_eq!(game.run("move game-1 7"), ["end game-1 a"]);
    game.run("say a 7:2");
    assert_eq!(game.run("released a game-1"), ["attach game-2 a session 5"]);
    game.run("req a 7:1");
    assert_eq!(game.run("gone game-1"), NOTHING);
    assert_eq!(
        game.run("attached a"),
        ["opened game-2 a session 5", "dispatch game-2 a 7:2", "dispatch game-2 a 7:1"]
    );
}

#[test]
fn refused_attach_of_a_move_is_repeated() {
    let mut game =
        Game::after(&format!("{LOGGED_IN}\nup game-2 7 11100\nmove game-1 7\nreq a 7:1\nreleased a game-1"));
    assert_eq!(game.run("refused a BUSY"), ["", "attach game-2 a session 5"]);
    assert_eq!(game.run("attached a"), ["opened game-2 a session 5", "dispatch game-2 a 7:1"]);
}

#[test]
fn login_in_flight_is_counted_and_then_moved() {
    let mut game = Game::after(&format!("{ONE_HOME}\nlogin a\nup game-2 7 11100\nmove game-1 7"));
    assert_eq!(progress(&game), (1, 0));
    game.run("attached a");
    assert_eq!(game.run("move game-1 7"), ["end game-1 a"]);
}

#[test]
fn no_request_crosses_the_last_goodbye() {
    let mut game = Game::after("up game-1 7\nlogin a\nsay a 7:2\nmove game-1 7 all");
    assert_eq!(game.run("req a 7:1"), ["dispatch game-1 a 7:1"]);
    game.run("move game-1 7 all closed");
    assert_eq!(game.run("req a 7:1"), ["refuse a call 9 SHUTTING_DOWN"]);
}

#[test]
fn dynamic_bind_stays_until_the_close() {
    let mut game =
        Game::after("up game-1 7 11100 8/dynamic\nlogin a\nattached a 8=game-1\nup game-2 7 11100 8/dynamic");
    assert_eq!(game.run("move game-1 7"), ["release game-1 a"]);
    game.script("released a game-1\nattached a 8=game-1");
    assert_eq!(game.run("say a 8:2"), ["dispatch game-1 a 8:2"]);
    assert_eq!(game.run("move game-1 7 all"), ["end game-1 a"]);
    assert_eq!(game.run("released a game-1"), ["report a Link 4 PROVIDER_BROKEN"]);
    assert_eq!(game.run("say a 8:2"), ["dispatch game-2 a 8:2"]);
}

#[test]
fn moves_are_paced_and_end_with_an_undrain() {
    let mut game = Game::after("up game-1 7");
    for n in 0..3 * MOVES_MAX {
        game.script(&format!("login c{n}\nsay c{n} 7:2"));
    }
    game.script("req c0 7:1\nup game-2 7");
    let begun = game.run("move game-1 7");
    assert_eq!((begun.len(), begun[0].as_str()), (MOVES_MAX, "end game-1 c1"), "the busy session is last");
    assert_eq!(game.run("released c1 game-1").len(), 2);
    assert_eq!(game.run("wait 250").len(), MOVES_MAX, "slow moves make way");
    game.run("enable game-1");
    assert_eq!(game.run("wait 250"), NOTHING);
}

#[test]
fn hold_is_limited_in_size_and_time() {
    let mut game = Game::after(&format!("{BUSY}\nreply game-1 a 7:1\nmove game-1 7"));
    let large = vec![0; 256 * 1024];
    assert_eq!(game.world.frame("a", type_id("7:2"), Head::PROTOCOL, &large), []);
    assert_eq!(game.run("req a 7:1"), ["refuse a call 9 BUSY"]);
    assert_eq!(game.run("wait 30000"), ["opened game-2 a", "dispatch game-2 a 7:2"]);
}
