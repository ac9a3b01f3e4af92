//! The hub's state for slot migration and additional shards.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use tokio::sync::Notify;

use super::Hub;
use crate::lock_manager::{Event, SlotTransfer};
use crate::server::groups::{MoveRequest, NotMoved};
use crate::slots::Slots;

/// Maximum queued move requests; more are rejected.
const ORDERS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct Moving {
    orders: RefCell<VecDeque<MoveRequest>>,
    ordered: Notify,
    /// Signalled when a slot transfer is ready.
    parcelled: Notify,
    /// Whether the first shard's sessions have been fetched.
    ready: Cell<bool>,
}

impl Moving {
    pub fn parcelled(&self) {
        self.parcelled.notify_one();
    }
}

impl Hub {
    /// Notes that the first shard has reported its live sessions.
    pub fn follows(&self) {
        self.moving.ready.set(true);
    }

    /// Whether this shard can accept slots.
    pub fn is_ready(&self) -> bool {
        self.moving.ready.get() || !self.inner.borrow().core.is_further()
    }

    pub fn slots(&self) -> Slots {
        self.inner.borrow().core.slots()
    }

    /// The slots with unacknowledged transfers, and their targets.
    pub fn leaving(&self) -> Vec<(u8, String)> {
        self.inner.borrow().core.leaving()
    }

    /// Queues an operator's move request.
    pub fn ask_to_move(&self, order: MoveRequest) {
        let mut orders = self.moving.orders.borrow_mut();
        if orders.len() >= ORDERS_MAX {
            // The caller may be gone.
            let _ = order.answer.send(Err(NotMoved::Busy));
            return;
        }
        orders.push_back(order);
        self.moving.ordered.notify_one();
    }

    pub async fn order(&self) -> MoveRequest {
        loop {
            if let Some(order) = self.moving.orders.borrow_mut().pop_front() {
                return order;
            }
            self.moving.ordered.notified().await;
        }
    }

    /// Freezes a slot, and returns its transfer once the move is committed.
    pub async fn give(&self, slot: u8, to: &str) -> Box<SlotTransfer> {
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
