//! The move of a session to a new home.

use super::*;

#[test]
fn role_set_during_a_move_reaches_its_sender() {
    let mut game =
        Game::after(&format!("{LOGGED_IN}\nup game-2 7 11100\ngone game-1\nwait 250\nrole game-2 a 4"));
    assert_eq!(game.run("attached a role=9"), ["opened game-2 a role 9 session 5", "role game-2 a 4"]);
}

/// The linkd needs no request to do so, retries, and forwards the requests that arrived meanwhile.
#[test]
fn lost_home_is_replaced() {
    expect![[r#"
        > gone game-1
        report a Link 4 PROVIDER_BROKEN
        > wait 250
        > req a 7:1
        refuse a call 9 NO_PROVIDER
        > up game-2 7 11100
        > wait 1000
        attach game-2 a session 5
        > req a 7:1
        > refused a TIMEOUT
        refuse a call 9 BUSY
        > wait 250
        > wait 1000
        attach game-2 a session 5
        > req a 7:1
        > say a 7:2
        > attached a
        opened game-2 a session 5
        dispatch game-2 a 7:1
        dispatch game-2 a 7:2
        > wait 1000
    "#]]
    .assert_eq(&Game::after(LOGGED_IN).script(
        "gone game-1
         wait 250
         req a 7:1
         up game-2 7 11100
         wait 1000
         req a 7:1
         refused a TIMEOUT
         wait 250
         wait 1000
         req a 7:1
         say a 7:2
         attached a
         wait 1000",
    ));
}

#[test]
fn replaced_or_ended_session_closes_its_client() {
    for code in [&code::SESSION_REPLACED, &code::SESSION_ENDED] {
        let mut game = Game::after(&format!("{LOGGED_IN}\nup game-2 7 11100\ngone game-1\nwait 250"));
        let Code { name, number, .. } = code;
        assert_eq!(game.run(&format!("refused a {name}")), [format!("close a Link {number} {name}")]);
    }
}

#[test]
fn sessions_of_a_lost_home_move_a_few_at_a_time() {
    let mut game = Game::after(ONE_HOME);
    game.log_in(MOVES_MAX + 2, "");
    game.script("up game-2 7 11100\ngone game-1");
    assert_eq!(game.run("wait 250").len(), MOVES_MAX);
    assert!(game.run("wait 250").is_empty());
    game.run("attached c0");
    assert_eq!(game.calls.len(), MOVES_MAX);
}

#[test]
fn session_leaves_an_unhealthy_or_withdrawn_home() {
    expect![[r#"
        > wait 3000
        > up game-2 7 11100
        > req a 7:1
        release game-1 a
        report a Link 4 PROVIDER_BROKEN
        > wait 250
        > released a game-1
        attach game-2 a session 5
        > reply game-1 a 7:1
        forward a
        > attached a
        opened game-2 a session 5
        dispatch game-2 a 7:1
        > req a 7:1
        dispatch game-2 a 7:1
        > records game-1 available
        > unserve game-2 11100
        done
        > wait 250
        attach game-1 a session 5
    "#]]
    .assert_eq(&Game::after(&format!("{LOGGED_IN}\nrecords game-1 unavailable")).script(
        "wait 3000
         up game-2 7 11100
         req a 7:1
         wait 250
         released a game-1
         reply game-1 a 7:1
         attached a
         req a 7:1
         records game-1 available
         unserve game-2 11100
         wait 250",
    ));
}

#[test]
fn earlier_login_is_attached_before_its_next_request() {
    expect![[r#"
        > wait 250
        > req a 7:1
        attach game-1 a login
        > attached a
        opened game-1 a role 3 session 5
        dispatch game-1 a 7:1
    "#]]
    .assert_eq(&Game::after("up old 7\nlogin a\nreq a 7:1\nrole old a 3\nup game-1 7 11100").script(
        "wait 250
         req a 7:1
         attached a",
    ));
}

/// The first request hangs at game-1, and gets exactly one response.
#[test]
fn move_does_not_wait_for_a_hung_request() {
    let mut game =
        Game::after(&format!("{LOGGED_IN}\nreq a 7:2\nup game-2 7 11100\nrecords game-1 unavailable"));
    game.script("wait 2000\nreleased a game-1");
    assert!(game.run("wait 5000").is_empty());

    assert_eq!(game.run("wait 1000"), ["refuse a call 9 PROVIDER_BROKEN", "attach game-2 a session 5"]);
    assert_eq!(game.run("reply game-1 a 7:2"), ["dropped connection_gone"]);
}
