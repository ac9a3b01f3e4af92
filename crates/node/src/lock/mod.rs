//! Locks with a rank, which fixes the order in which a thread may take them. `docs/design/locks.md` lists the ranks.
//!
//! A debug build panics when a thread takes a lock whose rank is not above all that it holds, even if no other thread
//! is there to complete the deadlock. A release build has no such check. In both, the [watchdog](crate::watchdog)
//! learns of a thread that waits for long. Asynchronous locks are not covered.

#[cfg(debug_assertions)]
mod order;

use std::any::type_name;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

#[cfg(debug_assertions)]
use order::Held;
use parking_lot::{ArcMutexGuard, RawMutex, RwLockReadGuard, RwLockWriteGuard};

/// A lock's position in the order. Lower ranks are taken first.
pub type Rank = u16;

/// The default rank: the holder takes no other lock.
pub const LEAF: Rank = 1_000;

/// How long a thread waits for a lock before it registers with the watchdog.
const UNWATCHED_WAIT_MAX: Duration = Duration::from_millis(500);

/// A ranked [`parking_lot::Mutex`].
#[derive(Debug, Default)]
pub struct Mutex<T, const RANK: Rank = LEAF>(parking_lot::Mutex<T>);

impl<T, const RANK: Rank> Mutex<T, RANK> {
    pub const fn new(value: T) -> Self {
        Self(parking_lot::Mutex::new(value))
    }

    #[inline]
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn lock(&self) -> MutexGuard<'_, T> {
        let held = Held::new::<T>(RANK, 0, true);
        Guard { inner: acquire(&self.0), _held: held }
    }

    /// Never waits, so it is allowed in any order.
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        let inner = self.0.try_lock()?;
        Some(Guard { inner, _held: Held::new::<T>(RANK, 0, false) })
    }

    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut()
    }
}

/// Takes one of many locks of the same rank. A thread may hold several, in ascending order of their addresses.
#[inline]
#[cfg_attr(debug_assertions, track_caller)]
pub fn by_address<T>(mutex: &parking_lot::Mutex<T>, rank: Rank) -> MutexGuard<'_, T> {
    let held = Held::new::<T>(rank, std::ptr::from_ref(mutex).addr(), true);
    Guard { inner: acquire(mutex), _held: held }
}

/// Like [`by_address`], with a guard that borrows nothing.
#[inline]
#[cfg_attr(debug_assertions, track_caller)]
pub fn owned_by_address<T>(mutex: &Arc<parking_lot::Mutex<T>>, rank: Rank) -> OwnedMutexGuard<T> {
    let held = Held::new::<T>(rank, Arc::as_ptr(mutex).addr(), true);
    let inner = mutex.try_lock_arc_for(UNWATCHED_WAIT_MAX);
    Guard { inner: inner.unwrap_or_else(|| watched(type_name::<T>(), || mutex.lock_arc())), _held: held }
}

/// A ranked [`parking_lot::RwLock`]. A second read by one thread is refused too, since a writer may wait between them.
#[derive(Debug, Default)]
pub struct RwLock<T, const RANK: Rank = LEAF>(parking_lot::RwLock<T>);

impl<T, const RANK: Rank> RwLock<T, RANK> {
    pub const fn new(value: T) -> Self {
        Self(parking_lot::RwLock::new(value))
    }

    #[inline]
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn read(&self) -> Guard<RwLockReadGuard<'_, T>> {
        let held = Held::new::<T>(RANK, 0, true);
        let inner = self.0.try_read_for(UNWATCHED_WAIT_MAX);
        Guard { inner: inner.unwrap_or_else(|| watched(type_name::<T>(), || self.0.read())), _held: held }
    }

    #[inline]
    #[cfg_attr(debug_assertions, track_caller)]
    pub fn write(&self) -> Guard<RwLockWriteGuard<'_, T>> {
        let held = Held::new::<T>(RANK, 0, true);
        let inner = self.0.try_write_for(UNWATCHED_WAIT_MAX);
        Guard { inner: inner.unwrap_or_else(|| watched(type_name::<T>(), || self.0.write())), _held: held }
    }
}

/// A lock that this thread holds until the guard is dropped.
#[must_use = "the lock is released at once if the guard is not kept"]
pub struct Guard<G> {
    inner: G,
    _held: Held,
}

pub type MutexGuard<'a, T> = Guard<parking_lot::MutexGuard<'a, T>>;
pub type OwnedMutexGuard<T> = Guard<ArcMutexGuard<RawMutex, T>>;

impl<G: Deref> Deref for Guard<G> {
    type Target = G::Target;

    #[inline]
    fn deref(&self) -> &Self::Target {
        &self.inner
    }
}

impl<G: DerefMut> DerefMut for Guard<G> {
    #[inline]
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.inner
    }
}

/// Without contention, a lock with a timeout costs the same single instruction as one without.
#[inline]
fn acquire<T>(mutex: &parking_lot::Mutex<T>) -> parking_lot::MutexGuard<'_, T> {
    mutex.try_lock_for(UNWATCHED_WAIT_MAX).unwrap_or_else(|| watched(type_name::<T>(), || mutex.lock()))
}

#[cold]
#[inline(never)]
fn watched<G>(contents: &'static str, lock: impl FnOnce() -> G) -> G {
    let _waiting = crate::watchdog::watch_lock_wait(contents);
    lock()
}

/// A release build keeps no list of held locks.
#[cfg(not(debug_assertions))]
struct Held;

#[cfg(not(debug_assertions))]
impl Held {
    #[inline(always)]
    #[allow(clippy::extra_unused_type_parameters, reason = "the signature is that of a debug build")]
    fn new<T>(_: Rank, _: usize, _: bool) -> Self {
        Self
    }
}

#[cfg(all(test, debug_assertions))]
mod tests;
