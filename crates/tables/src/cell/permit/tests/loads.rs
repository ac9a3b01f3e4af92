//! Loads whose grant changes its number while they are in flight.

use expect_test::expect;

use super::check;

/// A repeated acquire has given the grant a second number, which only the reduce request reveals.
#[test]
fn load_survives_a_reduce_with_a_newer_number() {
    check(
        "modify 1
         granted 1 modify 10 reload
         reduce 11 share
         loaded 10
         unpinned",
        expect![[r#"
            > modify 1
              ask for Modify as 1, has 0
            > granted 1 modify 10 reload
              load for 10, at least 0
            > reduce 11 share
              look at 1000 ms
            > loaded 10
              wake
              look at 100 ms
              = Modify
            > unpinned
              reduced 11 to Share
              = Share
        "#]],
    );
}

/// A restarted global cache repeats a number. Another provider may have written since the first load.
#[test]
fn late_load_of_an_earlier_grant_is_ignored() {
    check(
        "share 1
         granted 1 share 10 reload
         lost
         unpinned
         share 2
         granted 2 share 10 reload
         loaded 10
         loaded 11",
        expect![[r#"
            > share 1
              ask for Share as 1, has 0
            > granted 1 share 10 reload
              load for 10, at least 0
            > lost
              wake
            > unpinned
            > share 2
              ask for Share as 2, has 0
            > granted 2 share 10 reload
              load for 11, at least 0
            > loaded 10
            > loaded 11
              wake
              = Share
        "#]],
    );
}
