//! loom models of the mailbox's primitives, each with no stronger guarantees than the real one.

use std::future::poll_fn;
use std::task::{Poll, Waker};

use loom::sync::Mutex;
use loom::sync::atomic::AtomicUsize;

pub use loom::sync::Arc;
pub use loom::sync::atomic::{AtomicBool, Ordering, fence};

/// A queue with single-use slots. `pop` returns nothing until the oldest message is fully written, even if a
/// later one is.
#[derive(Debug)]
pub struct Queue<T> {
    slots: Vec<Slot<T>>,
    head: AtomicUsize,
    tail: AtomicUsize,
}

#[derive(Debug)]
struct Slot<T> {
    whole: AtomicBool,
    message: Mutex<Option<T>>,
}

impl<T> Queue<T> {
    pub fn new(capacity: usize) -> Self {
        let slot = |_| Slot { whole: AtomicBool::new(false), message: Mutex::new(None) };
        let (head, tail) = (AtomicUsize::new(0), AtomicUsize::new(0));
        Self { slots: (0..capacity).map(slot).collect(), head, tail }
    }

    pub fn push(&self, message: T) -> Result<(), T> {
        let at = self.tail.fetch_add(1, Ordering::Relaxed);
        let Some(slot) = self.slots.get(at) else { return Err(message) };
        *slot.message.lock().expect("no thread has panicked") = Some(message);
        slot.whole.store(true, Ordering::Release);
        Ok(())
    }

    pub fn pop(&self) -> Option<T> {
        loop {
            let at = self.head.load(Ordering::Relaxed);
            let slot = self.slots.get(at)?;
            if !slot.whole.load(Ordering::Acquire) {
                return None;
            }
            let taken = self.head.compare_exchange(at, at + 1, Ordering::Relaxed, Ordering::Relaxed);
            if taken.is_ok() {
                return slot.message.lock().expect("no thread has panicked").take();
            }
        }
    }
}

/// A single-waiter notification that stores one permit.
#[derive(Debug)]
pub struct Notify(Mutex<(bool, Option<Waker>)>);

impl Notify {
    pub fn new() -> Self {
        Self(Mutex::new((false, None)))
    }

    pub fn notify_one(&self) {
        let mut notify = self.0.lock().expect("no thread has panicked");
        notify.0 = true;
        if let Some(waker) = notify.1.take() {
            waker.wake();
        }
    }

    pub async fn notified(&self) {
        poll_fn(|context| {
            let mut notify = self.0.lock().expect("no thread has panicked");
            if std::mem::take(&mut notify.0) {
                return Poll::Ready(());
            }
            notify.1 = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }
}
