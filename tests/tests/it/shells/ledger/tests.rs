//! Tests of the ledger's checks. Each builds two histories that differ in one value: the ledger must accept
//! the first and report exactly one specific violation for the second.

use std::time::Duration;

use base::{Epoch, LinkSid, NodeId};
use client::{Cause, Error};
use linkstead::players::LinkRef;

use super::{ANSWER_MAX, Ledger, SETTLED};
use crate::shells::plan::{PLAYERS, Plan, Theme};

pub const PLAYER: &str = PLAYERS[0];
const TICK: Duration = Duration::from_millis(1);

/// Returns a plan without faults, so that no player's connection is cut.
fn plan(theme: Theme) -> Plan {
    Plan { seed: 0, theme, faults: Vec::new() }
}

/// Checks that the history built from `good` passes, and that the one built from `bad` has one violation,
/// which contains `message`. Both histories end with a successful request of every player.
#[track_caller]
pub fn check<T>(theme: Theme, message: &str, [good, bad]: [T; 2], build: impl Fn(&mut Ledger, T)) {
    let violations = |value| {
        let (plan, mut ledger) = (plan(theme), Ledger::default());
        build(&mut ledger, value);
        PLAYERS.iter().for_each(|player| serve(&mut ledger, player, 100, plan.recovered()));
        ledger.violations(&plan)
    };
    assert_eq!(violations(good), Vec::<String>::new());
    let found = violations(bad);
    assert!(matches!(&found[..], [only] if only.contains(message)), "expected {message:?}, got {found:?}");
}

/// Records a request that ran once and succeeded.
pub fn serve(ledger: &mut Ledger, player: &str, number: u64, began: Duration) {
    execute(ledger, player, number);
    ledger.ended(player, number, began, Ok(()));
}

fn execute(ledger: &mut Ledger, player: &str, number: u64) {
    ledger.ran(player, number, session_of(player), "game-1".into());
}

fn session_of(player: &str) -> LinkRef {
    let sid = LinkSid(base::hash::bytes(player.as_bytes()));
    LinkRef { linkd: NodeId::new("linkd-1").unwrap(), epoch: Epoch(1), sid }
}

#[test]
fn session_shared_by_two_accounts_is_rejected() {
    check(Theme::Calm, "was ann's and is bob's", ["bob", PLAYER], |ledger, owner| {
        execute(ledger, PLAYER, 1);
        ledger.ran("bob", 1, session_of(owner), "game-1".into());
    });
}

#[test]
fn reused_epoch_is_rejected() {
    check(Theme::Calm, "starts with epoch", [Epoch(2), Epoch(1)], |ledger, epoch| {
        ledger.started("game-1", Epoch(1));
        ledger.started("game-1", epoch);
    });
}

#[test]
fn request_that_runs_twice_is_rejected() {
    check(Theme::Calm, "ran more than once", [2, 1], |ledger, number| {
        execute(ledger, PLAYER, 1);
        execute(ledger, PLAYER, number);
    });
}

#[test]
fn request_that_ends_twice_is_rejected() {
    check(Theme::Calm, "request 1 ended twice", [2, 1], |ledger, number| {
        serve(ledger, PLAYER, 1, Duration::ZERO);
        execute(ledger, PLAYER, 2);
        ledger.ended(PLAYER, number, Duration::ZERO, Ok(()));
    });
}

#[test]
fn response_without_an_execution_is_rejected() {
    check(Theme::Calm, "was answered and never ran", [1, 2], |ledger, number| {
        execute(ledger, PLAYER, number);
        ledger.ended(PLAYER, 1, Duration::ZERO, Ok(()));
    });
}

#[test]
fn failure_in_a_healthy_cluster_is_rejected() {
    let recovered = plan(Theme::Storm).recovered();
    for (theme, message, times) in [
        (Theme::Storm, "after everything had recovered", [recovered - TICK, recovered]),
        (Theme::Calm, "nothing between player and game", [SETTLED, SETTLED + TICK]),
        (Theme::LostServiceManager, "nothing between player and game", [SETTLED, SETTLED + TICK]),
    ] {
        check(theme, message, times, |ledger, began| {
            ledger.ended(PLAYER, 1, began, Err(Error::Reconnecting))
        });
    }
}

#[test]
fn timeout_without_a_loss_report_is_rejected() {
    check(Theme::Storm, "without a loss report", [ANSWER_MAX, ANSWER_MAX + TICK], |ledger, reported| {
        ledger.record_report(PLAYER, reported);
        ledger.ended(PLAYER, 1, Duration::ZERO, Err(Error::Timeout(ANSWER_MAX)));
    });
}

#[test]
fn executed_request_needs_an_unknown_outcome_error() {
    for (message, bad) in
        [("ran although it was refused", Error::Reconnecting), ("is closed", Error::Closed(Cause::ByServer))]
    {
        check(Theme::Storm, message, [Error::Lost(Cause::ByServer), bad], |ledger, error| {
            execute(ledger, PLAYER, 1);
            ledger.ended(PLAYER, 1, Duration::ZERO, Err(error));
        });
    }
}

#[test]
fn player_unserved_after_recovery_is_rejected() {
    let plan = plan(Theme::Storm);
    let violations = |began| {
        let mut ledger = Ledger::default();
        serve(&mut ledger, PLAYER, 1, began);
        PLAYERS[1..].iter().for_each(|player| serve(&mut ledger, player, 1, plan.recovered()));
        ledger.violations(&plan)
    };
    assert!(violations(plan.recovered()).is_empty());
    assert_eq!(violations(plan.recovered() - TICK), ["ann is not served again"]);
}
