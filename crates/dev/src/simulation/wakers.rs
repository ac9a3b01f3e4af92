//! Wakes tasks in the order in which they began to wait, at the end of a step. See [`net::InOrder`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Wake, Waker};

use parking_lot::Mutex;

#[derive(Default)]
pub struct Wakers {
    next_number: AtomicU64,
    woken: Mutex<BTreeMap<u64, Waker>>,
}

struct Numbered {
    number: u64,
    waker: Waker,
    wakers: Arc<Wakers>,
}

impl Wake for Numbered {
    fn wake(self: Arc<Self>) {
        self.wakers.woken.lock().insert(self.number, self.waker.clone());
    }
}

impl Wakers {
    pub fn wrap(self: &Arc<Self>, waker: &Waker) -> Waker {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        Arc::new(Numbered { number, waker: waker.clone(), wakers: self.clone() }).into()
    }

    pub fn wake_all(&self) {
        let woken = std::mem::take(&mut *self.woken.lock());
        woken.into_values().for_each(Waker::wake);
    }
}
