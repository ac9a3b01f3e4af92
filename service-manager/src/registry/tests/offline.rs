//! Takeover of an offline node's work.

use super::*;

/// The first candidate declines and the second times out. In the next round the first disconnects and the
/// second accepts.
const IN_TURN: &str = "s1 open
         s1 hello game-1 hostA
         s1 names timers
         s2 open
         s2 hello game-2 hostB
         s2 names timers mail
         s3 open
         s3 hello game-3 hostC
         s3 names timers
         s1 bye
         +10s
         s2 beat 1
         s3 beat 1
         +10s
         s2 beat 2
         s3 beat 2
         +9s
         s2 beat 3
         s3 beat 3
         +1s
         s2 leaves 1
         s3 leaves 9
         s2 takes 2
         +10s
         s2 beat 4
         s3 beat 4
         +5s
         s3 beat 5
         s2 close
         s2 takes 3
         +10s
         s3 beat 6
         s3 takes 4
         s3 takes 4
         +10s";

#[test]
fn candidates_are_asked_until_one_takes_over() {
    check(
        IN_TURN,
        expect![[r#"
            s1 open
            s1 hello game-1 hostA
              s1 welcome epoch 101
            s1 names timers
            s2 open
            s2 hello game-2 hostB
              s2 welcome epoch 102
            s2 names timers mail
            s3 open
            s3 hello game-3 hostC
              s3 welcome epoch 103
            s3 names timers
            s1 bye
              s1 closed
            +10s
            s2 beat 1
              s2 beat 1
            s3 beat 1
              s3 beat 1
            +10s
            s2 beat 2
              s2 beat 2
            s3 beat 2
              s3 beat 2
            +9s
            s2 beat 3
              s2 beat 3
            s3 beat 3
              s3 beat 3
            +1s
              s2 asked 1: timers of game-1/101
            s2 leaves 1
              s3 asked 2: timers of game-1/101
            s3 leaves 9
            s2 takes 2
            +10s
            s2 beat 4
              s2 beat 4
            s3 beat 4
              s3 beat 4
            +5s
              s2 asked 3: timers of game-1/101
            s3 beat 5
              s3 beat 5
            s2 close
            s2 takes 3
            +10s
              s3 asked 4: timers of game-1/101
            s3 beat 6
              s3 beat 6
            s3 takes 4
            s3 takes 4
            +10s
        "#]],
    );
}

/// game-1 returns within the 30 s, and clears its offline IDs before it leaves.
const BACK_IN_TIME: &str = "s1 open
         s1 hello game-1 hostA
         s1 names timers
         s2 open
         s2 hello game-2 hostB
         s2 names timers
         s3 open
         s3 hello linkd-1 hostC
         s1 bye
         s3 bye
         +10s
         s2 beat 1
         +10s
         s2 beat 2
         +9s
         s2 beat 3
         s4 open
         s4 hello game-1 hostA
         s4 names timers
         +10s
         s2 beat 4
         s4 names
         s4 bye
         +10s
         s2 beat 5
         +10s
         s2 beat 6
         +10s
         s2 beat 7
         +10s";

#[test]
fn no_takeover_after_return_or_without_ids() {
    check(
        BACK_IN_TIME,
        expect![[r#"
            s1 open
            s1 hello game-1 hostA
              s1 welcome epoch 101
            s1 names timers
            s2 open
            s2 hello game-2 hostB
              s2 welcome epoch 102
            s2 names timers
            s3 open
            s3 hello linkd-1 hostC
              s3 welcome epoch 103
            s1 bye
              s1 closed
            s3 bye
              s3 closed
            +10s
            s2 beat 1
              s2 beat 1
            +10s
            s2 beat 2
              s2 beat 2
            +9s
            s2 beat 3
              s2 beat 3
            s4 open
            s4 hello game-1 hostA
              s4 welcome epoch 104
            s4 names timers
            +10s
            s2 beat 4
              s2 beat 4
            s4 names
            s4 bye
              s4 closed
            +10s
            s2 beat 5
              s2 beat 5
            +10s
            s2 beat 6
              s2 beat 6
            +10s
            s2 beat 7
              s2 beat 7
            +10s
        "#]],
    );
}

#[test]
fn names_are_bounded() {
    check(
        "s1 open
         s1 hello game-1 hostA
         s1 names a b c",
        expect![[r#"
            s1 open
            s1 hello game-1 hostA
              s1 welcome epoch 101
            s1 names a b c
              s1 LIMIT: a node may register up to 2 offline IDs of 1 to 32 bytes
              s1 closed
        "#]],
    );
}

/// The incarnation is back but has not registered its IDs again. If it expires once more, the linger time
/// restarts.
#[test]
fn returned_incarnation_is_not_taken_over() {
    let mut core = Directory::new(settings(Span::ZERO), Mono::ZERO);
    let mut now = Mono::ZERO;
    let until_gone = "s1 open
         s1 hello game-1 hostA
         s1 names timers
         s2 open
         s2 hello game-2 hostB
         s2 names timers
         s1 close
         +14s
         s2 beat 1
         +10s
         s2 beat 2
         +10s
         s2 beat 3
         s3 open
         s3 hello game-1 hostA 101
         +10s
         s2 beat 4
         +5s
         s2 beat 5
         +10s
         s2 beat 6
         +10s
         s2 beat 7
         +9s
         s2 beat 8";
    let quiet = run(&mut core, &mut now, until_gone);
    assert!(!quiet.contains("asked"), "{quiet}");
    let asked = run(&mut core, &mut now, "+1s");
    assert!(asked.contains("s2 asked 1: timers of game-1/101"), "{asked}");
}
