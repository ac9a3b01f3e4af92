//! A worker's part of a drain: follows the linkd's order, ticks the router and publishes its progress.

use std::rc::Rc;
use std::time::Duration;

use super::Transport;
use super::state::Worker;
use crate::drain::Order;
use crate::router::attach::SessionEvent;

use net::InOrder;

const TICK: Duration = Duration::from_millis(50);

/// Runs until the task is aborted.
pub(super) async fn follow(worker: Rc<Worker>) {
    let mut orders = worker.options.drain.orders.subscribe();
    orders.mark_changed();
    let mut order = Order::Serve;
    loop {
        tokio::select! {
            biased;
            // The worker holds the sender.
            _ = orders.changed().in_order() => {
                order = *orders.borrow_and_update();
                let now = worker.now();
                worker.with(|state| match order {
                    Order::Drain(rules) => state.router.begin_drain(now, rules),
                    Order::DrainQuic(rules) => {
                        state.router.begin_early_drain(now, rules);
                        let quic = state.clients.iter().flatten().filter(|it| it.transport == Transport::Quic);
                        quic.for_each(|client| state.router.drain_early(client.sid));
                    }
                    Order::Serve | Order::Count => state.router.cancel_drain(),
                });
            }
            () = tokio::time::sleep(TICK), if order != Order::Serve => {}
        }
        let now = worker.now();
        worker.with(|state| {
            state.step_session(now, SessionEvent::DrainTick);
            state.flush();
        });
        publish(&worker);
    }
}

pub(super) fn publish(worker: &Worker) {
    worker.options.drain.publish(worker.index(), worker.with(|state| state.router.drain_counts()));
}
