//! Channel operations between workers. A provider sends each to one worker of a linkd, which passes it to the
//! workers that hold the connections, in order.

use std::rc::Rc;

use base::{LinkSid, Mono};
use parking_lot::Mutex;
use tokio::sync::Notify;
use wire::session::message::Membership;

use super::state::{State, Worker};
use crate::router::attach::SessionEvent;
use crate::router::channels::{ChannelOp, ChannelQueue, Publish};
use crate::router::{Event, Loss};

/// The operations that other workers have passed to one worker.
#[derive(Debug, Default)]
pub(crate) struct RelayInbox {
    pending: Mutex<Pending>,
    notify: Notify,
}

#[derive(Debug, Default)]
struct Pending {
    queue: ChannelQueue,
    membership_lost: bool,
}

impl RelayInbox {
    /// Returns whether the operation was queued.
    fn post(&self, op: ChannelOp) -> bool {
        let mut pending = self.pending.lock();
        let refused = pending.queue.push(op).err();
        pending.membership_lost |= matches!(refused, Some(ChannelOp::Membership(_)));
        drop(pending);
        self.notify.notify_one();
        refused.is_none()
    }
}

impl Worker {
    pub fn change_membership(&self, now: Mono, membership: Membership) {
        let owner = usize::from(LinkSid(membership.link_sid).worker());
        let op = ChannelOp::Membership(membership);
        match self.options.inboxes.get(owner).filter(|_| owner != self.index()) {
            // The owner recovers from a full inbox.
            Some(inbox) => drop(inbox.post(op)),
            None => self.with(|state| state.run_channel_op(now, op)),
        }
    }

    pub fn publish(&self, now: Mono, publish: Publish) {
        self.with(|state| {
            if publish.frame.len() > self.settings.rules.broadcast_bytes_max {
                return state.counters.dropped(Loss::BroadcastRefused);
            }
            for (index, inbox) in self.options.inboxes.iter().enumerate() {
                if index != self.index() && !inbox.post(ChannelOp::Publish(publish.clone())) {
                    state.counters.dropped(Loss::BroadcastRefused);
                }
            }
            state.run_channel_op(now, ChannelOp::Publish(publish));
        });
    }
}

impl State {
    /// Queues an operation, and runs its first batch at once if nothing is ahead of it.
    fn run_channel_op(&mut self, now: Mono, op: ChannelOp) {
        let is_idle = !self.router.fans_out();
        self.step_session(now, SessionEvent::Channel(op));
        if is_idle {
            self.step(now, Event::FanOut, &[]);
        }
    }
}

/// Moves the operations of other workers into this worker's router, until the task is aborted.
pub async fn receive(worker: Rc<Worker>) {
    let Some(inbox) = worker.options.inboxes.get(worker.index()) else { return };
    loop {
        inbox.notify.notified().await;
        let Pending { mut queue, membership_lost } = std::mem::take(&mut *inbox.pending.lock());
        let now = worker.now();
        worker.with(|state| {
            while let Some(op) = queue.pop() {
                state.step_session(now, SessionEvent::Channel(op));
            }
            if membership_lost {
                tracing::warn!("failed to queue channel membership changes: the worker is overloaded; attaching its sessions again");
                state.step_session(now, SessionEvent::MembershipLost);
            }
        });
        worker.step(Event::FanOut);
        tokio::task::yield_now().await;
    }
}
