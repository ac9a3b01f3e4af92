//! Handling of login responses.

use expect_test::expect;

use super::check;

#[test]
fn session_resumes_on_new_connection() {
    check(
        "connected
         welcome 7/1
         at 500
         closed
         at 600
         connected
         at 650
         welcome 7/1 sent 600
         at 700
         closed
         closed",
        expect![[r#"
            > connected
              0 login
            > welcome 7/1
              0 opened 7/1 until 4000
            > at 500
            > closed
              500 redial after 0ns: Closed
            > at 600
            > connected
              600 login
            > at 650
            > welcome 7/1 sent 600
              650 resume
              650 extended until 4600
            > at 700
            > closed
              700 redial after 0ns: Closed
            > closed
        "#]],
    );
}

#[test]
fn grants_are_reasserted_after_restart() {
    check(
        "connected
         welcome 7/1
         at 500
         closed
         at 2000
         connected
         welcome 8/1
         at 3000
         renewed 3000
         at 3100
         reasserted
         reasserted
         at 3200",
        expect![[r#"
            > connected
              0 login
            > welcome 7/1
              0 opened 7/1 until 4000
            > at 500
            > closed
              500 redial after 0ns: Closed
            > at 2000
            > connected
              2000 login
            > welcome 8/1
              2000 reopened 8/1
            > at 3000
              3000 renew
            > renewed 3000
            > at 3100
            > reasserted
              3100 extended until 7000
            > reasserted
            > at 3200
        "#]],
    );
}

#[test]
fn unanswered_reassertions_are_resent() {
    check(
        "connected
         welcome 7/1
         closed
         connected
         welcome 8/1
         closed
         connected
         welcome 8/1
         reasserted
         closed
         connected
         welcome 9/5
         closed
         connected
         welcome 10/1
         reasserted",
        expect![[r#"
            > connected
              0 login
            > welcome 7/1
              0 opened 7/1 until 4000
            > closed
              0 redial after 0ns: Closed
            > connected
              0 login
            > welcome 8/1
              0 reopened 8/1
            > closed
              0 redial after 0ns: Closed
            > connected
              0 login
            > welcome 8/1
              0 reopened 8/1
            > reasserted
              0 extended until 4000
            > closed
              0 redial after 0ns: Closed
            > connected
              0 login
            > welcome 9/5
              0 reopened 9/5
            > closed
              0 redial after 0ns: Closed
            > connected
              0 login
            > welcome 10/1
              0 reopened 10/1
            > reasserted
              0 extended until 4000
        "#]],
    );
}

/// After lease expiry all records are dropped, even if the restarted global cache would accept them.
#[test]
fn after_the_lease_nothing_is_reasserted() {
    check(
        "connected
         welcome 7/1
         closed
         at 7000
         connected
         welcome 8/1",
        expect![[r#"
            > connected
              0 login
            > welcome 7/1
              0 opened 7/1 until 4000
            > closed
              0 redial after 0ns: Closed
            > at 7000
              4000 release
              7000 lose
            > connected
              7000 login
            > welcome 8/1
              7000 opened 8/1 until 11000
        "#]],
    );
}

#[test]
fn new_session_in_same_epoch_ends_the_old_one() {
    check(
        "connected
         welcome 7/1
         closed
         connected
         welcome 7/2",
        expect![[r#"
            > connected
              0 login
            > welcome 7/1
              0 opened 7/1 until 4000
            > closed
              0 redial after 0ns: Closed
            > connected
              0 login
            > welcome 7/2
              0 lose
              0 opened 7/2 until 4000
        "#]],
    );
}

/// The first login response was lost.
#[test]
fn unknown_session_is_opened() {
    check(
        "connected
         closed
         connected
         welcome 7/1",
        expect![[r#"
            > connected
              0 login
            > closed
              0 redial after 0ns: Closed
            > connected
              0 login
            > welcome 7/1
              0 opened 7/1 until 4000
        "#]],
    );
}

#[test]
fn dropped_session_waits_for_eviction() {
    check(
        "connected
         welcome 7/1
         closed
         at 7000
         connected
         welcome 7/1
         at 19500
         connected
         welcome 7/2
         abandon 7/1
         abandon 7/2
         connected
         welcome 7/2",
        expect![[r#"
            > connected
              0 login
            > welcome 7/1
              0 opened 7/1 until 4000
            > closed
              0 redial after 0ns: Closed
            > at 7000
              4000 release
              7000 lose
            > connected
              7000 login
            > welcome 7/1
              7000 redial after 12.5s: Kept
            > at 19500
            > connected
              19500 login
            > welcome 7/2
              19500 opened 7/2 until 23500
            > abandon 7/1
            > abandon 7/2
              19500 lose
              19500 redial after 0ns: Abandoned
            > connected
              19500 login
            > welcome 7/2
              19500 redial after 12.5s: Kept
        "#]],
    );
}
