//! What is done for slots that move, and for the providers that a further group follows.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use tokio::sync::Notify;

use super::Hub;
use crate::arbiter::{Event, Parcel};
use crate::server::groups::{NotMoved, Order};
use crate::slots::Slots;

/// Orders that may wait; more are refused.
const ORDERS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct Moving {
    orders: RefCell<VecDeque<Order>>,
    ordered: Notify,
    /// A parcel may be had.
    parcelled: Notify,
    /// It is known which providers there are.
    ready: Cell<bool>,
}

impl Moving {
    pub fn parcelled(&self) {
        self.parcelled.notify_one();
    }
}

impl Hub {
    /// The first group has said which sessions go on, for the first time or again.
    pub fn follows(&self) {
        self.moving.ready.set(true);
    }

    /// Whether it can take slots.
    pub fn is_ready(&self) -> bool {
        self.moving.ready.get() || !self.inner.borrow().arbiter.is_further()
    }

    pub fn slots(&self) -> Slots {
        self.inner.borrow().arbiter.slots()
    }

    /// The slots that have left and are not known to have arrived, and where they go.
    pub fn leaving(&self) -> Vec<(u8, String)> {
        self.inner.borrow().arbiter.leaving()
    }

    /// An operator wants slots to be moved.
    pub fn ask_to_move(&self, order: Order) {
        let mut orders = self.moving.orders.borrow_mut();
        if orders.len() >= ORDERS_MAX {
            // Who asked may be gone.
            let _ = order.answer.send(Err(NotMoved::Busy));
            return;
        }
        orders.push_back(order);
        self.moving.ordered.notify_one();
    }

    pub async fn order(&self) -> Order {
        loop {
            if let Some(order) = self.moving.orders.borrow_mut().pop_front() {
                return order;
            }
            self.moving.ordered.notified().await;
        }
    }

    /// Closes a slot, and returns what its next group must know once it is saved that it goes there.
    pub async fn give(&self, slot: u8, to: &str) -> Box<Parcel> {
        self.step(Event::Give { slot, to: to.to_owned() });
        self.flush();
        loop {
            if let Some(parcel) = self.inner.borrow_mut().parcel.take_if(|parcel| parcel.slot == slot) {
                return parcel;
            }
            self.moving.parcelled.notified().await;
        }
    }
}
