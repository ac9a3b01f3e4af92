//! Acquiring, using and releasing a record.

use expect_test::expect;

use super::check;

/// Acquired, granted, loaded, used, upgraded to Modify, and evicted.
#[test]
fn lifecycle_from_acquire_to_eviction() {
    check(
        "share 1
         granted 1 share 10 reload least 4
         loaded 10
         unpinned
         modify 2
         granted 2 modify 11
         unpinned
         dirty
         let go
         clean
         let go",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 10 reload least 4
              load for 10, at least 4
            > loaded 10
              wake
              = Share
            > unpinned
            > modify 2
              ask for Modify as 2, has 10
            > granted 2 modify 11
              wake
              = Modify
            > unpinned
            > dirty
            > let go
            > clean
            > let go
              drop
              reduced 11 to Invalid
              forget
              = Invalid
        "#]],
    );
}

/// Holds: Z-50, Z-51.
#[test]
fn reduce_waits_for_pin_and_flush() {
    check(
        "modify 1
         granted 1 modify 10 reload
         loaded 10
         dirty
         reduce 10 share
         unpinned
         modify 2
         clean
         look
         unpinned",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > granted 1 modify 10 reload
              load for 10, at least 0
            > loaded 10
              wake
              = Modify
            > dirty
            > reduce 10 share
              look at 100 ms
            > unpinned
              flush
              = Share
            > modify 2
            > clean
            > look
              reduced 10 to Share
              wake
            > unpinned
        "#]],
    );
}

/// A stalled waiter loses its pin, so other providers do not wait forever.
#[test]
fn pin_expires() {
    check(
        "modify 1
         granted 1 modify 10 reload
         loaded 10
         reduce 10 invalid
         wait 99
         look
         wait 1
         look
         unpinned",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > granted 1 modify 10 reload
              load for 10, at least 0
            > loaded 10
              wake
              = Modify
            > reduce 10 invalid
              look at 100 ms
            > wait 99
            > look
              look at 100 ms
            > wait 1
            > look
              drop
              reduced 10 to Invalid
              = Invalid
            > unpinned
        "#]],
    );
}

#[test]
fn reduce_during_load_waits_for_waiters() {
    check(
        "share 1
         granted 1 share 10 reload
         reduce 10 invalid
         loaded 10
         unpinned",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 10 reload
              load for 10, at least 0
            > reduce 10 invalid
              look at 1000 ms
            > loaded 10
              wake
              look at 100 ms
              = Share
            > unpinned
              drop
              reduced 10 to Invalid
              = Invalid
        "#]],
    );
    check(
        "share 1
         granted 1 share 10 reload
         gave up
         reduce 10 invalid
         loaded 10",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 10 reload
              load for 10, at least 0
            > gave up
            > reduce 10 invalid
              reduced 10 to Invalid
            > loaded 10
        "#]],
    );
}

/// Holds: Z-54.
#[test]
fn events_of_earlier_grant_are_ignored() {
    check(
        "share 1
         granted 1 share 10 reload
         loaded 10
         unpinned
         reduce 9 invalid
         granted 1 modify 12
         denied 1
         loaded 9
         reduce 10 invalid
         reduce 10 invalid",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 10 reload
              load for 10, at least 0
            > loaded 10
              wake
              = Share
            > unpinned
            > reduce 9 invalid
            > granted 1 modify 12
            > denied 1
            > loaded 9
            > reduce 10 invalid
              drop
              reduced 10 to Invalid
              = Invalid
            > reduce 10 invalid
              reduced 10 to Invalid
        "#]],
    );
}

/// A reduce of a grant that was lost with a connection, so that nothing was ever done under it.
#[test]
fn reduce_of_lost_grant_is_confirmed() {
    check(
        "modify 1
         reduce 10 invalid
         ask again
         granted 1 modify 11 reload
         loaded 11",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > reduce 10 invalid
              reduced 10 to Invalid
            > ask again
              ask for Modify as 1, has 0
            > granted 1 modify 11 reload
              load for 11, at least 0
            > loaded 11
              wake
              = Modify
        "#]],
    );
}

#[test]
fn must_reload_grant_reloads() {
    check(
        "share 1
         granted 1 share 10 reload
         loaded 10
         unpinned
         modify 2
         granted 2 modify 12 reload",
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
            > granted 2 modify 12 reload
              drop
              load for 12, at least 0
              = Invalid
        "#]],
    );
}
