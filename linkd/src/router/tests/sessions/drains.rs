//! Clients leave a linkd that stops or is drained.

use super::*;
use crate::router::drain::DrainRules;

const NOTHING: [&str; 0] = [];
const RULES: DrainRules = DrainRules {
    budget: Span::secs(20),
    aborts: true,
    has_alternative: true,
    per_second: 10,
    jitter: Span::millis(500),
    patience: Span::secs(2),
};
const CLOSE: &str = "close a Link 114 SHUTTING_DOWN";
const BROKEN: &str = "broken game-1 a 114";

impl Game {
    fn log_in_with_hints(&mut self, name: &str) {
        self.run(&format!("client {name}"));
        let (mut body, options) =
            (Vec::new(), LoginOptions { reconnect_hints: true, ..LoginOptions::default() });
        encode_auth(&Auth { account: name.as_bytes(), ..Auth::default() }, &options, &mut body);
        self.world.frame(name, AUTH, Head::request(1), &body);
    }

    fn drain(mut self, rules: DrainRules) -> Self {
        self.world.router.begin_drain(self.world.now, rules);
        self
    }
}

#[test]
fn hints_are_paced_and_idle_clients_go_first() {
    let mut game = Game::after("up game-1 7");
    ["busy", "active", "idle"].into_iter().for_each(|name| game.log_in_with_hints(name));
    game.script("req busy 7:1\nwait 10\nsay active 7:2");
    let mut game = game.drain(RULES);
    assert_eq!(game.run("drain-tick 0"), ["hint idle"]);
    assert_eq!(game.run("drain-tick 50"), NOTHING);
    assert_eq!(game.run("drain-tick 150"), ["hint active", "hint busy"]);
}

#[test]
fn early_clients_leave_at_once_and_others_later() {
    let mut game = Game::after("up game-1 7\nlogin a");
    ["one", "two", "other"].into_iter().for_each(|name| game.log_in_with_hints(name));
    game.world.router.begin_early_drain(game.world.now, RULES);
    let early: Vec<_> = ["one", "two", "a"].map(|name| game.world.sid(name)).into();
    early.into_iter().for_each(|sid| game.world.router.drain_early(sid));
    game.log_in_with_hints("late");
    let mut actions = game.run("drain-tick 0");
    actions.sort();
    assert_eq!(actions, [CLOSE, "hint one", "hint two"]);
    assert_eq!(game.run("drain-tick 1000"), NOTHING);
    assert_eq!(game.drain(RULES).run("drain-tick 1000"), ["hint other", "hint late"]);
}

#[test]
fn pace_rises_to_fit_half_of_the_budget_and_delays_differ() {
    let mut game = Game::default();
    (0..1_000).for_each(|n| game.log_in_with_hints(&format!("c{n}")));
    let mut game = game.drain(RULES);
    assert_eq!(game.run("drain-tick 1000").len(), 101);
    game.world.router.step_session(game.world.now + Span::secs(1), SessionEvent::DrainTick);
    let delays: std::collections::BTreeSet<_> =
        std::iter::from_fn(|| game.world.router.next_session_action())
            .filter_map(
                |action| if let SessionAction::Hint { delay, .. } = action { Some(delay) } else { None },
            )
            .collect();
    assert!(delays.len() > 90 && delays.iter().all(|delay| *delay < RULES.jitter), "{delays:?}");
}

/// Holds: G-14, G-19.
#[test]
fn client_without_hints_is_closed_after_its_last_reply() {
    let mut game = Game::after("up game-1 7\nlogin a\nreq a 7:1").drain(RULES);
    assert_eq!(game.run("drain-tick 0"), NOTHING);
    assert_eq!(game.run("req a 7:2"), ["dispatch game-1 a 7:2"]);
    assert_eq!(game.run("reply game-1 a 7:1"), ["forward a"]);
    assert_eq!(game.run("reply game-1 a 7:2"), ["forward a", CLOSE, BROKEN]);
}

/// Holds: G-13.
#[test]
fn client_that_outstays_gets_refusals_and_then_a_close() {
    let mut game = Game::after("up game-1 7");
    game.log_in_with_hints("a");
    let mut game = game.drain(RULES);
    game.script("drain-tick 0\nreq a 7:1");
    assert_eq!(game.run("reply game-1 a 7:1"), ["forward a"]);
    game.script("req a 7:1\ndrain-tick 2500");
    assert_eq!(game.run("req a 7:2"), ["refuse a call 9 SHUTTING_DOWN"]);
    assert_eq!(game.run("say a 7:2"), ["dispatch game-1 a 7:2"]);
    assert_eq!(game.run("reply game-1 a 7:1"), ["forward a", CLOSE, BROKEN]);
    assert_eq!(game.world.router.drain_counts().rejected, 1);
}

#[test]
fn deadline_and_stop_respond_to_every_open_request() {
    for end in ["drain-tick 20000", "stop"] {
        let mut game = Game::after("up game-1 7\nlogin a\nreq a 7:1\nup game-2 7\nmove game-1 7\nreq a 7:2")
            .drain(RULES);
        assert_eq!(game.run("drain-tick 0"), NOTHING);
        assert_eq!(
            game.run(end),
            ["refuse a call 9 TIMEOUT", "refuse a call 9 SHUTTING_DOWN", CLOSE, BROKEN]
        );
    }
}

#[test]
fn frames_held_for_a_move_are_served_before_the_close() {
    let mut game =
        Game::after("up game-1 7\nlogin a\nreq a 7:1\nup game-2 7\nmove game-1 7\nreq a 7:2").drain(RULES);
    game.script("drain-tick 0\nreleased a game-1");
    assert_eq!(game.run("reply game-1 a 7:1"), ["forward a", "opened game-2 a", "dispatch game-2 a 7:2"]);
    assert_eq!(game.run("reply game-2 a 7:2"), ["forward a", CLOSE, "broken game-2 a 114"]);
}

#[test]
fn login_in_progress_completes() {
    let mut game = Game::after(&format!("{ONE_HOME}\nlogin a\nclient silent")).drain(RULES);
    assert_eq!(game.run("drain-tick 900"), NOTHING);
    assert_eq!(game.run("drain-tick 100"), ["close silent Link 114 SHUTTING_DOWN"]);
    assert_eq!(game.run("attached a")[0], "authed a session 5");
    assert_eq!(game.run("drain-tick 50"), [CLOSE, BROKEN]);
}

#[test]
fn last_linkd_sends_no_hint_and_an_undrain_keeps_clients() {
    let mut game = Game::after("up game-1 7\nlogin b\nreq b 7:1");
    game.log_in_with_hints("a");
    let mut game = game.drain(DrainRules { has_alternative: false, ..RULES });
    assert_eq!(game.run("drain-tick 0"), [CLOSE]);
    game.world.router.cancel_drain();
    assert_eq!(game.run("reply game-1 b 7:1"), ["forward b"]);
}
