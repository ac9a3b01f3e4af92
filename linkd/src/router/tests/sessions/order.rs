//! A session's messages stay in order when its provider, or the owner of a key, changes without a plan.

use super::*;

/// Module 8 has no other provider, and the game has bound module 9 itself.
#[test]
fn static_binds_leave_after_the_earlier_requests() {
    let before =
        "up game-1 6 7 8 9/dynamic\nlogin a\nsay a 7:1\nbindto game-1 9/dynamic a\nup game-2 6 7 9/dynamic";
    expect![[r#"
        > records game-1 unavailable
        > wait 1999
        > req a 7:1
        dispatch game-1 a 7:1
        > wait 1
        > say a 9:1
        dispatch game-1 a 9:1
        > answer a 7:1
        dispatch game-1 a 7:1
        > req a 7:3
        release game-1 a
        report a Link 4 PROVIDER_BROKEN
        > req a 7:4
        > released a game-1
        > reply game-1 a 7:1
        forward a
        opened game-2 a
        dispatch game-2 a 7:3
        dispatch game-2 a 7:4
        > records game-1 available
        > req a 6:1
        dispatch game-2 a 6:1
        > req a 8:1
        dispatch game-1 a 8:1
    "#]]
    .assert_eq(&Game::after(before).script(
        "records game-1 unavailable
         wait 1999
         req a 7:1
         wait 1
         say a 9:1
         answer a 7:1
         req a 7:3
         req a 7:4
         released a game-1
         reply game-1 a 7:1
         records game-1 available
         req a 6:1
         req a 8:1",
    ));
}

#[test]
fn key_changes_its_owner_after_the_earlier_messages() {
    for (module, earlier) in [("8/keyed", "req"), ("8/keyed", "say"), ("8/dynamic", "req")] {
        let mut game =
            Game::after(&format!("up game-1 {module}\nlogin a\n{earlier} a 8:1\nup game-2 {module}"));
        game.run("records game-1 unavailable");
        assert_eq!(game.run("req a 8:1"), ["release game-1 a"]);
        assert_eq!(game.run("reply game-1 a 8:1"), ["forward a"]);
        assert_eq!(game.run("released a game-1"), ["opened game-2 a, dispatch game-2 a 8:1"]);
        assert_eq!(game.run("req a 8:1"), ["dispatch game-2 a 8:1"]);
    }
}

#[test]
fn other_keys_do_not_wait() {
    let mut game = Game::after("up game-1 8/keyed\nlogin a\nreq a 8:1 red\nup game-2 8/keyed");
    game.run("records game-1 unavailable");
    assert_eq!(game.run("req a 8:1 blue"), ["opened game-2 a", "dispatch game-2 a 8:1"]);
}

#[test]
fn restoring_channels_waits_for_requests_in_flight() {
    let mut game = Game::after(&format!("{LOGGED_IN}\nreq a 7:1"));
    assert_eq!(game.run("membership-lost"), ["release game-1 a"]);
    assert!(game.run("released a game-1").is_empty());
    assert_eq!(game.run("reply game-1 a 7:1"), ["forward a", "attach game-1 a session 5"]);
}
