//! The order check. Each violation is reported on one thread, without a deadlock.

use super::*;

const OUTER: Rank = 1;

#[test]
fn ascending_ranks_are_accepted_and_released_in_any_order() {
    let outer: Mutex<u8, OUTER> = Mutex::new(1);
    let inner: Mutex<u8> = Mutex::new(2);

    let first = outer.lock();
    let second = inner.lock();
    drop(first);
    drop(second);

    assert_eq!(*outer.lock() + *inner.lock(), 3);
}

#[test]
#[should_panic(expected = "lock order violated: taking u8 (rank 1, at crates/node/src/lock/tests.rs")]
fn descending_ranks_are_reported() {
    let outer: Mutex<u8, OUTER> = Mutex::default();
    let inner: RwLock<u16> = RwLock::default();
    let _inner = inner.read();
    let _outer = outer.lock();
}

#[test]
#[should_panic(expected = "lock order violated")]
fn second_read_of_one_lock_is_reported() {
    let lock: RwLock<u8> = RwLock::default();
    let _first = lock.read();
    let _second = lock.read();
}

#[test]
#[should_panic(expected = "taking u16 (rank 1000")]
fn try_lock_is_free_but_counts_as_held() {
    let tried: Mutex<u8> = Mutex::default();
    let other: Mutex<u16> = Mutex::default();

    let first = other.lock();
    let _tried = tried.try_lock().unwrap();
    drop(first);

    let _again = other.lock();
}

#[test]
fn locks_of_one_rank_follow_their_addresses() {
    let [low, high] = &[parking_lot::Mutex::new(0u8), parking_lot::Mutex::new(0)];
    let lock_both = |first, second| {
        let both = || drop((by_address(first, OUTER), by_address(second, OUTER)));
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(both)).is_ok()
    };
    assert!(!lock_both(high, low));
    assert!(!lock_both(low, low));
    assert!(lock_both(low, high));
}
