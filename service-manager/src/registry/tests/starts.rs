//! Admission of nodes and assignment of epochs.

use expect_test::expect;

use super::*;

/// Holds: H-10, Z-24, BI-112.
#[test]
fn duplicate_is_refused_while_holder_responds() {
    check(
        "s1 open
         s1 hello game-1 hostA
         s2 open
         s2 hello game-1 hostB
         s3 open
         s3 hello game-1 hostC
         s1 pong 1
         s2 beat 1
         +5s",
        expect![[r#"
            s1 open
            s1 hello game-1 hostA
              s1 welcome epoch 101
            s2 open
            s2 hello game-1 hostB
              s1 ping 1
            s3 open
            s3 hello game-1 hostC
              s3 DUPLICATE_NODE: node game-1 is alive on hostA; a second instance on hostC is refused
              s3 closed
            s1 pong 1
              s2 DUPLICATE_NODE: node game-1 is alive on hostA; a second instance on hostB is refused
              s2 closed
            s2 beat 1
            +5s
        "#]],
    );
}

/// Holds: H-09, Z-24.
#[test]
fn duplicate_is_admitted_after_probe_timeout() {
    check(
        "s1 open
         s1 hello game-1 hostA
         s1 register m/7
         s9 open
         s9 hello watcher hostW
         s9 follow /
         s2 open
         s2 hello game-1 hostB
         +999ms
         +1ms
         s1 pong 1
         s1 close
         s2 register m/8",
        expect![[r#"
            s1 open
            s1 hello game-1 hostA
              s1 welcome epoch 101
            s1 register m/7
              s1 registered at 2
            s9 open
            s9 hello watcher hostW
              s9 welcome epoch 102
            s9 follow /
              s9 / at 3 more: game-1:_node@hostA:7700/101
              s9 / at 3: watcher:_node@hostW:7700/102 game-1:m/7/101
            s2 open
            s2 hello game-1 hostB
              s1 ping 1
            +999ms
            +1ms
              s1 STALE_EPOCH: another session of node game-1 has replaced this one
              s1 closed
              s2 welcome epoch 103
              s9 / 3->4: game-1:_node@hostB:7700/103 -game-1:m/7
            s1 pong 1
            s1 close
            s2 register m/8
              s9 / 4->5: game-1:m/8/103
              s2 registered at 5
        "#]],
    );
}

/// Holds: H-09.
#[test]
fn duplicate_is_admitted_when_holder_closes() {
    check(
        "s1 open
         s1 hello game-1 hostA
         s2 open
         s2 hello game-1 hostB
         s1 close
         s2 close
         s3 open
         s3 hello game-1 hostB",
        expect![[r#"
            s1 open
            s1 hello game-1 hostA
              s1 welcome epoch 101
            s2 open
            s2 hello game-1 hostB
              s1 ping 1
            s1 close
              s2 welcome epoch 102
            s2 close
            s3 open
            s3 hello game-1 hostB
              s3 welcome epoch 103
        "#]],
    );
}

#[test]
fn late_close_does_not_affect_the_new_session() {
    check(
        "s9 open
         s9 hello watcher hostW
         s9 follow m/7
         s1 open
         s1 hello game-1 hostA
         s1 register m/7
         s2 open
         s2 hello game-1 hostA 102
         s1 register m/8
         s1 bye
         s1 close
         +10s
         s2 beat 1
         s9 beat 1
         +14s
         s9 beat 2
         s2 close
         +15s",
        expect![[r#"
            s9 open
            s9 hello watcher hostW
              s9 welcome epoch 101
            s9 follow m/7
              s9 m/7 at 1:
            s1 open
            s1 hello game-1 hostA
              s1 welcome epoch 102
            s1 register m/7
              s9 m/7 1->3: game-1:m/7/102
              s1 registered at 3
            s2 open
            s2 hello game-1 hostA 102
              s1 STALE_EPOCH: another session of node game-1 has replaced this one
              s1 closed
              s2 welcome epoch 102
            s1 register m/8
            s1 bye
            s1 close
            +10s
            s2 beat 1
              s2 beat 1
            s9 beat 1
              s9 beat 1
            +14s
            s9 beat 2
              s9 beat 2
            s2 close
            +15s
              s9 m/7 3->4: -game-1:m/7
              s9 TIMEOUT: the lease of node watcher expired: no message for 15s
              s9 closed
        "#]],
    );
}

/// Holds: H-16, Z-24.
#[test]
fn newer_epoch_wins_after_restart_without_store() {
    check(
        "s1 open
         s1 hello game-1 hostA 500
         s2 open
         s2 hello game-1 hostB 700
         s3 open
         s3 hello game-1 hostA 500
         s2 pong 1
         s4 open
         s4 hello fresh hostD",
        expect![[r#"
            s1 open
            s1 hello game-1 hostA 500
              s1 welcome epoch 500
            s2 open
            s2 hello game-1 hostB 700
              s1 STALE_EPOCH: another session of node game-1 has replaced this one
              s1 closed
              s2 welcome epoch 700
            s3 open
            s3 hello game-1 hostA 500
              s2 ping 1
            s2 pong 1
              s3 DUPLICATE_NODE: node game-1 is alive on hostB; a second instance on hostA is refused
              s3 closed
            s4 open
            s4 hello fresh hostD
              s4 welcome epoch 1049177
        "#]],
    );
}

/// The service manager has no store, and its clock was set back.
///
/// Holds: H-09.
#[test]
fn epoch_below_a_reported_one_is_revoked() {
    let mut core = Directory::new(settings(Span::secs(15)), Mono::ZERO);
    let mut now = Mono::ZERO;
    let script = "s1 open
         s1 hello game-1 hostA
         s2 open
         s2 hello linkd-1 hostB 90
         s3 open
         s3 hello linkd-2 hostC 800 900
         s1 close
         s4 open
         s4 hello game-1 hostA 101
         +10s
         s4 beat 1
         +5s
         s5 open
         s5 hello linkd-3 hostD 2000 3000
         s4 beat 2";
    expect![[r#"
        s1 open
        s1 hello game-1 hostA
          s1 welcome epoch 101 warming
        s2 open
        s2 hello linkd-1 hostB 90
          s2 welcome epoch 90 warming
        s3 open
        s3 hello linkd-2 hostC 800 900
          s1 STALE_EPOCH: the service manager has restarted and gave node game-1 too small an epoch; join again
          s1 closed
          s3 welcome epoch 800 warming
        s1 close
        s4 open
        s4 hello game-1 hostA 101
          s4 welcome epoch 1049577 warming
        +10s
        s4 beat 1
          s4 beat 1
        +5s
          s2 TIMEOUT: the lease of node linkd-1 expired: no message for 15s
          s2 closed
          s3 TIMEOUT: the lease of node linkd-2 expired: no message for 15s
          s3 closed
          s4 warm at 7
        s5 open
        s5 hello linkd-3 hostD 2000 3000
          s5 welcome epoch 2000
        s4 beat 2
          s4 beat 2
    "#]]
    .assert_eq(&run(&mut core, &mut now, script));
}

/// A pause during the warm-up restarts it, so epochs can still be revoked.
///
/// Holds: H-09.
#[test]
fn pause_extends_the_warm_up() {
    let mut core = Directory::new(settings(Span::secs(15)), Mono::ZERO);
    let script = "pause 16s
         s1 open
         s1 hello game-1 hostA
         s2 open
         s2 hello linkd-1 hostB 800 900";
    expect![[r#"
        pause 16s
        s1 open
        s1 hello game-1 hostA
          s1 welcome epoch 101 warming
        s2 open
        s2 hello linkd-1 hostB 800 900
          s1 STALE_EPOCH: the service manager has restarted and gave node game-1 too small an epoch; join again
          s1 closed
          s2 welcome epoch 800 warming
    "#]]
    .assert_eq(&run(&mut core, &mut Mono::ZERO.clone(), script));
}

/// Both see only the same reported epoch.
///
/// Holds: H-09.
#[test]
fn two_incarnations_issue_different_epochs() {
    let next = |epoch_start| {
        let mut core = Directory::new(Settings { epoch_start, ..settings(Span::secs(15)) }, Mono::ZERO);
        let script = "s1 open\ns1 hello linkd-1 hostA 8000000 9000000\ns2 open\ns2 hello game-1 hostB";
        run(&mut core, &mut Mono::ZERO.clone(), script)
    };
    assert_ne!(next(100), next(200));
}

/// A global cache leader counts up from its epoch, and no later node may get one of those, even after a
/// restart.
#[test]
fn epochs_are_reserved_for_the_global_cache() {
    let mut core = Directory::new(Settings { remembers: true, ..settings(Span::ZERO) }, Mono::ZERO);
    let script = "s1 open
         s1 hello arbiter-1 hostA
         s2 open
         s2 hello game-1 hostB";
    expect![[r#"
        s1 open
        s1 hello arbiter-1 hostA
          saves arbiter-1 has epoch 101
          saves no epoch above 65637
          s1 welcome epoch 101
        s2 open
        s2 hello game-1 hostB
          saves game-1 has epoch 65638
          s2 welcome epoch 65638
    "#]]
    .assert_eq(&run(&mut core, &mut Mono::ZERO.clone(), script));
}

/// The namesake has its epoch from the service manager that had this address before.
#[test]
fn foreign_epoch_does_not_replace_a_live_node() {
    let mut core = Directory::new(settings(Span::secs(10)), Mono::ZERO);
    let script = "s1 open
         s1 hello game-1 hostA
         s2 open
         s2 hello game-1 hostB 700
         s1 pong 1";
    expect![[r#"
        s1 open
        s1 hello game-1 hostA
          s1 welcome epoch 101 warming
        s2 open
        s2 hello game-1 hostB 700
          s1 ping 1
        s1 pong 1
          s2 DUPLICATE_NODE: node game-1 is alive on hostA; a second instance on hostB is refused
          s2 closed
    "#]]
    .assert_eq(&run(&mut core, &mut Mono::ZERO.clone(), script));
}
