//! Makes session changes wait for the pacer, and measures the queue delay for it. It runs no task while none waits.

use std::sync::Arc;

use tokio::sync::oneshot;

use super::pacer::{Change, ROUND};
use super::service::{Service, count};

impl Service {
    /// Waits until a change may start.
    pub(super) async fn pace(self: &Arc<Self>, change: Change) {
        let common = &self.gateways.common;
        let (sender, started) = oneshot::channel();
        {
            let mut pacer = self.pacer.lock();
            let now = common.clock.now();
            if pacer.admits(now) {
                return;
            }
            if pacer.is_empty() {
                common.spawn(self.clone().run_rounds());
            }
            pacer.push(now, change, sender);
        }
        count("paced");
        // The sender lives as long as the service.
        let _ = started.await;
    }

    async fn run_rounds(self: Arc<Self>) {
        let common = &self.gateways.common;
        loop {
            let due = common.clock.now() + ROUND;
            tokio::time::sleep(ROUND.into()).await;
            let now = common.clock.now();
            // This task has waited for a core and a worker as a request does.
            let delay = now.since(due).max(common.scheduler.queue_delay(now));
            let mut pacer = self.pacer.lock();
            for waiter in pacer.round(now, delay) {
                // A stopping provider cancels its background work.
                let _ = waiter.send(());
            }
            if pacer.is_empty() {
                return;
            }
        }
    }
}
