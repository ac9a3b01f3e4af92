//! Logins whose hash owner is at its login rate.

use super::*;
use crate::router::queue::LoginKind;

/// Returns the providers that get the first requests of 40 accounts, while each admits `rate` per report.
fn first_providers(rate: u32) -> Vec<String> {
    let report = format!("load game-1 maxnew {rate}\nload game-2 maxnew {rate}");
    let mut game = Game::after(&format!("up game-1 7\nup game-2 7\n{report}"));
    let mut log: String = (0..40).map(|n| game.script(&format!("login c{n}\nreq c{n} 7:1"))).collect();
    assert_eq!(log.matches("dispatch").count() < 40, rate < 40);
    log.extend((0..3).map(|_| game.script(&format!("wait 1000\n{report}"))));
    let mut sent: Vec<_> =
        log.lines().filter_map(|line| Some(line.split_once("dispatch ")?.1.into())).collect();
    sent.sort();
    sent
}

#[test]
fn burst_of_logins_keeps_every_account_at_its_owner() {
    assert_eq!(first_providers(8), first_providers(1_000));
}

#[test]
fn delayed_attaches_follow_the_rate_and_then_get_busy() {
    let before =
        format!("{ONE_HOME}\nload game-1 maxnew 1 new 2\nlogin a\nlogin b\nlogin c\nlogin d\nclose a");
    expect![[r#"
        > wait 1000
        > load game-1 maxnew 1
        attach game-1 b login
        attach game-1 c login
        > attached b
        authed b session 5
        opened game-1 b session 5
        > wait 2999
        > wait 1
        failed BUSY
        refuse d call 1 BUSY
    "#]]
    .assert_eq(&Game::after(&before).script(
        "wait 1000
         load game-1 maxnew 1
         attached b
         wait 2999
         wait 1",
    ));
}

#[test]
fn delayed_request_ends_with_the_wait_or_its_owner() {
    let delayed = || Game::after("up game-1 7\nload game-1 maxnew 1 new 2\nlogin a\nreq a 7:1\nup game-2 7");
    assert_eq!(delayed().run("wait 4000"), ["refuse a call 9 BUSY"]);
    for end in ["gone game-1", "disable game-1"] {
        assert!(delayed().script(&format!("{end}\nwait 250")).contains("dispatch game-2 a 7:1"), "{end}");
    }
}

#[test]
fn backlog_at_every_home_holds_logins_but_no_resumes() {
    let mut game = Game::after(ONE_HOME);
    let behind = |game: &Game| LoginKind::ALL.map(|kind| game.world.router.homes_are_behind(kind));
    for n in 0..128 {
        assert_eq!(behind(&game), [false, false]);
        game.run(&format!("login c{n}"));
    }
    assert_eq!(behind(&game), [true, false]);
    game.script(&ONE_HOME.replace("game-1", "game-2"));
    assert_eq!(behind(&game), [false, false]);
}
