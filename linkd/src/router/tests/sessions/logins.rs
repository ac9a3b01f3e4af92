//! Logins and resumes: the queue, the Attach, and the frames held meanwhile.

use super::*;

#[test]
fn login_gets_its_reply_after_the_attach() {
    expect![[r#"
        > login a
        attach game-1 a login
        > req a 7:1
        refuse a call 9 NOT_AUTHED
        report a Link 1 NOT_AUTHED
        > auth a other
        refuse a call 1 AUTH_RUNNING
        > attached a
        authed a session 5
        opened game-1 a session 5
        > req a 7:1
        dispatch game-1 a 7:1
        > req a 11100:1
        dispatch game-1 a 11100:1
        > close a
        broken game-1 a 0
    "#]]
    .assert_eq(&Game::after(ONE_HOME).script(
        "login a
         req a 7:1
         auth a other
         attached a
         req a 7:1
         req a 11100:1
         close a",
    ));
}

/// No credential is verified, and only binds whose providers still serve their modules come back.
#[test]
fn resume_restores_role_binds_and_channels() {
    expect![[r#"
        > resume a
        attach game-1 a resume
        > attached a role=9 in=world 8=game-2 6=game-2 4=game-3
        authed a session 5
        opened game-1 a role 9 session 5
        opened game-2 a role 9
        > req a 8:1
        dispatch game-2 a 8:1
        > publish world 10
        > fan
        deliver 10 to a
    "#]]
    .assert_eq(&Game::after("judging shell\nup game-1 7 11100\nup game-2 8/dynamic\nclient a").script(
        "resume a
         attached a role=9 in=world 8=game-2 6=game-2 4=game-3
         req a 8:1
         publish world 10
         fan",
    ));
}

#[test]
fn failed_attach_is_passed_to_the_client() {
    expect![[r#"
        > resume a
        attach game-1 a resume
        > refused a BUSY
        failed BUSY
        refuse a call 1 BUSY
        > resume a
        attach game-1 a resume
        > refused a RESUME_REFUSED
        failed RESUME_REFUSED
        refuse a call 1 RESUME_REFUSED
        close a Link 148 RESUME_REFUSED
        > auth b b
        attach game-1 b login
        > refused b game 3
        failed AUTH_REFUSED
        refuse with 11100:3
        close b Link 107 AUTH_REFUSED
        > resume c 1
        failed DECODE_ERROR
        refuse c call 1 DECODE_ERROR
        close c Link 132 DECODE_ERROR
        > gone game-1
        > login d
        failed NO_PROVIDER
        refuse d call 1 NO_PROVIDER
    "#]]
    .assert_eq(&Game::after(&format!("{ONE_HOME}\nclient a\nclient b\nclient c")).script(
        "resume a
         refused a BUSY
         resume a
         refused a RESUME_REFUSED
         auth b b
         refused b game 3
         resume c 1
         gone game-1
         login d",
    ));
}

/// A linkd without providers cannot know yet that the game has no sessions.
#[test]
fn resume_without_sessions_is_refused() {
    expect![[r#"
        > resume a
        failed NO_PROVIDER
        refuse a call 1 NO_PROVIDER
        > up game-1 7
        > resume a
        failed RESUME_REFUSED
        refuse a call 1 RESUME_REFUSED
        close a Link 148 RESUME_REFUSED
    "#]]
    .assert_eq(&Game::after("client a").script(
        "resume a
         up game-1 7
         resume a",
    ));
}

#[test]
fn pushes_and_changes_wait_for_the_reply() {
    expect![[r#"
        > send game-2 a a b
        keep
        keep
        > role game-2 a 4
        > bindto game-2 8 a
        bound, refused []
        > leave a old
        > join a new
        > fan
        > attached a role=9 in=old
        authed a session 5
        opened game-1 a role 9 session 5
        role game-1 a 4
        opened game-2 a role 4
        forward a kept
        forget
        > publish old 1
        > publish new 2
        > fan
        deliver 2 to a
        > refused b BUSY
        forget
        dropped session_gone
        failed BUSY
        refuse b call 1 BUSY
    "#]]
    .assert_eq(&Game::after("up game-1 7 11100\nup game-2 8/dynamic\nlogin a\nlogin b").script(
        "send game-2 a a b
         role game-2 a 4
         bindto game-2 8 a
         leave a old
         join a new
         fan
         attached a role=9 in=old
         publish old 1
         publish new 2
         fan
         refused b BUSY",
    ));
}

#[test]
fn held_frames_and_changes_are_bounded() {
    let mut game = Game::after(&format!("{ONE_HOME}\nlogin a"));
    for _ in 0..HELD_MAX {
        assert_eq!(
            game.script("send game-1 a\nrole game-1 a 1"),
            "> send game-1 a\nkeep\n> role game-1 a 1\n"
        );
    }
    assert_eq!(game.run("send game-1 a"), ["dropped held_full"]);
    let closed = game.run("role game-1 a 1");
    assert_eq!(closed[0], "close a Link 151 SESSION_ENDED");
    assert_eq!(closed.iter().filter(|action| *action == "forget").count(), HELD_MAX);
}

#[test]
fn home_learns_of_a_client_that_left_during_the_attach() {
    let mut game = Game::after(&format!("{ONE_HOME}\nlogin a\nclose a"));
    assert_eq!(game.run("attached a"), ["opened game-1 a session 5", "broken game-1 a 0"]);
}

/// Credentials are verified before the wait, and the login timeout applies again after it.
#[test]
fn queued_login_outlasts_the_login_timeout() {
    let mut game = Game::after("judging shell\nup game-1 7 11100\nclient a\nclient b\nclient c\ndone c");
    game.world.router.enable_login_queue();
    expect![[r#"
        > auth a a
        judge a as a
        > judged a a
        enqueue a login
        > resume b
        enqueue b resume
        > resume c
        enqueue c resume
        > wait 60000
        > ping a
        keep-alive a 3
        > close b
        dequeue b
        > full c
        unauthenticated c
        failed LOGIN_QUEUE_FULL
        refuse c call 1 LOGIN_QUEUE_FULL
        > admit a
        attach game-1 a login
        > attached a
        authed a session 5
        opened game-1 a session 5
        > wait 10000
        close c Link 106 AUTH_TIMEOUT
    "#]]
    .assert_eq(&game.script(
        "auth a a
         judged a a
         resume b
         resume c
         wait 60000
         ping a
         close b
         full c
         admit a
         attached a
         wait 10000",
    ));
}

#[test]
fn session_module_cannot_be_dynamic() {
    let mut game = Game::after("up game-1 7");
    assert!(game.run(&format!("subscribe game-1 {MODULE}"))[0].starts_with("refused BAD_MESSAGE"));
    assert_eq!(game.run("login a"), ["authed a"]);
}

/// The session may belong to an account that its client has only claimed.
#[test]
fn open_gateway_resumes_no_session_of_a_game_with_accounts() {
    let shown = Game::after(&format!("{ONE_HOME}\njudges game-9 9\nclient a")).script("resume a");
    assert!(shown.contains("failed AUTH_REFUSED"), "{shown}");
}
