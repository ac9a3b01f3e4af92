//! Failed acquires, session loss and global-cache restarts.

use expect_test::expect;

use super::check;

#[test]
fn denial_and_load_error_fail_the_waiters() {
    check(
        "share 1
         denied 1
         share 2
         granted 2 share 10 reload
         failed 10
         share 3
         loaded 10",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > denied 1
              fail
            > share 2
              ask for Share as 2, has 0
            > granted 2 share 10 reload
              load for 10, at least 0
            > failed 10
              fail
            > share 3
              load for 10, at least 0
            > loaded 10
              wake
              = Share
        "#]],
    );
}

/// A waiter that needs a stronger mode acquires again after the first grant.
#[test]
fn stronger_waiter_is_woken_and_reacquires() {
    check(
        "share 1
         modify 2
         granted 1 share 10 reload
         loaded 10
         unpinned
         unpinned
         modify 3
         granted 3 modify 11",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > modify 2
            > granted 1 share 10 reload
              load for 10, at least 0
            > loaded 10
              wake
              = Share
            > unpinned
            > unpinned
            > modify 3
              ask for Modify as 3, has 10
            > granted 3 modify 11
              wake
              = Modify
        "#]],
    );
}

#[test]
fn session_loss_keeps_only_the_pending_acquire() {
    check(
        "share 1
         granted 1 share 10 reload
         loaded 10
         unpinned
         modify 2
         lost
         ask again
         granted 2 modify 3 reload
         loaded 3",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 10 reload
              load for 10, at least 0
            > loaded 10
              wake
              = Share
            > unpinned
            > modify 2
              ask for Modify as 2, has 10
            > lost
              drop
              = Invalid
            > ask again
              ask for Modify as 2, has 0
            > granted 2 modify 3 reload
              load for 3, at least 0
            > loaded 3
              wake
              = Modify
        "#]],
    );
}

/// A late load result from a lost grant is not valid for the next grant.
///
/// Holds: Z-54.
#[test]
fn load_of_earlier_grant_is_ignored() {
    check(
        "share 1
         granted 1 share 10 reload
         lost
         share 2
         granted 2 share 12 reload
         loaded 10
         reduce 10 invalid
         loaded 12",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 10 reload
              load for 10, at least 0
            > lost
              wake
            > share 2
              ask for Share as 2, has 0
            > granted 2 share 12 reload
              load for 12, at least 0
            > loaded 10
            > reduce 10 invalid
            > loaded 12
              wake
              = Share
        "#]],
    );
}

/// Grant numbers start over after a restart; comparing with an old one would block forever.
#[test]
fn grant_numbers_reset_after_restart() {
    check(
        "share 1
         granted 1 share 500 reload
         loaded 500
         unpinned
         reduce 500 invalid
         renumbered none
         share 2
         granted 2 share 3 reload
         loaded 3",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 500 reload
              load for 500, at least 0
            > loaded 500
              wake
              = Share
            > unpinned
            > reduce 500 invalid
              drop
              reduced 500 to Invalid
              = Invalid
            > renumbered none
            > share 2
              ask for Share as 2, has 0
            > granted 2 share 3 reload
              load for 3, at least 0
            > loaded 3
              wake
              = Share
        "#]],
    );
}

/// A reduce in progress during a restart is confirmed with the new number.
#[test]
fn pending_flush_survives_restart() {
    check(
        "modify 1
         granted 1 modify 500 reload
         loaded 500
         unpinned
         dirty
         reduce 500 invalid
         renumbered 2
         clean
         look",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > granted 1 modify 500 reload
              load for 500, at least 0
            > loaded 500
              wake
              = Modify
            > unpinned
            > dirty
            > reduce 500 invalid
              flush
              = Invalid
            > renumbered 2
            > clean
            > look
              drop
              reduced 2 to Invalid
        "#]],
    );
}

/// Holds: Z-41.
#[test]
fn held_record_is_reduced_after_last_hold() {
    check(
        "modify 1
         granted 1 modify 10 reload
         loaded 10
         unpinned
         held
         held
         reduce 10 invalid
         wait 5000
         look
         released
         let go
         released",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > granted 1 modify 10 reload
              load for 10, at least 0
            > loaded 10
              wake
              = Modify
            > unpinned
            > held
            > held
            > reduce 10 invalid
            > wait 5000
            > look
            > released
            > let go
            > released
              drop
              reduced 10 to Invalid
              = Invalid
        "#]],
    );
}

/// A record moves to another shard while a grant from the old shard is in flight. The new shard requests a
/// reduce and learns that the record is not held, so the late grant is void.
#[test]
fn overtaken_grant_is_reacquired() {
    check(
        "modify 1
         reduce 5 invalid
         granted 1 modify 5
         granted 1 modify 7 reload
         loaded 7",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > reduce 5 invalid
              reduced 5 to Invalid
            > granted 1 modify 5
              ask for Modify as 1, has 0
            > granted 1 modify 7 reload
              load for 7, at least 0
            > loaded 7
              wake
              = Modify
        "#]],
    );
}

/// The global cache missed the reduce confirmation and repeats the old grant. The provider acquires a new
/// one.
#[test]
fn released_grant_is_not_accepted_again() {
    check(
        "modify 1
         granted 1 modify 5 reload
         loaded 5
         unpinned
         reduce 5 share
         reduce 5 share
         modify 2
         granted 2 modify 5
         granted 2 modify 6 reload",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > granted 1 modify 5 reload
              load for 5, at least 0
            > loaded 5
              wake
              = Modify
            > unpinned
            > reduce 5 share
              reduced 5 to Share
              = Share
            > reduce 5 share
              reduced 5 to Share
            > modify 2
              ask for Modify as 2, has 5
            > granted 2 modify 5
              ask for Modify as 2, has 0
            > granted 2 modify 6 reload
              drop
              load for 6, at least 0
              = Invalid
        "#]],
    );
}

/// Confirmations sent before a restart do not void the new grant numbers.
#[test]
fn restart_resets_confirmed_grant_number() {
    check(
        "share 1
         granted 1 share 900 reload
         loaded 900
         unpinned
         reduce 900 share
         renumbered 3
         modify 2
         granted 2 modify 4",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 900 reload
              load for 900, at least 0
            > loaded 900
              wake
              = Share
            > unpinned
            > reduce 900 share
              reduced 900 to Share
            > renumbered 3
            > modify 2
              ask for Modify as 2, has 3
            > granted 2 modify 4
              wake
              = Modify
        "#]],
    );
}
