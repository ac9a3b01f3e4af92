//! Finishes a request on the thread that wakes it. A match thereby queues the reply to an input together with the
//! player's state, and the gateway sends both in one write. Not for the game's code, which could delay the match.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use node::lock::Mutex;

use crate::gateway::job::Work;
use crate::shared::lock_order;

struct Eager {
    /// `None` once it has finished.
    work: Mutex<Option<Work>, { lock_order::EAGER_WORK }>,
    /// The request's own task, which records its end.
    task: Mutex<Waker>,
}

impl Eager {
    fn poll(self: &Arc<Self>, work: &mut Option<Work>) -> Poll<()> {
        let waker = Waker::from(self.clone());
        work.take_if(|work| work.as_mut().poll(&mut Context::from_waker(&waker)).is_ready());
        if work.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }
}

impl Wake for Eager {
    fn wake(self: Arc<Self>) {
        // If a poll is running, the task repeats it.
        if self.work.try_lock().is_none_or(|mut work| self.poll(&mut work).is_ready()) {
            let task = self.task.lock().clone();
            task.wake();
        }
    }
}

/// Drops the work of a cancelled request. Its waker would keep it alive.
struct Owner(Arc<Eager>);

impl Drop for Owner {
    fn drop(&mut self) {
        let work = self.0.work.lock().take();
        drop(work);
    }
}

pub(super) fn eager(work: Work) -> Work {
    let owner =
        Owner(Arc::new(Eager { work: Mutex::new(Some(work)), task: Mutex::new(Waker::noop().clone()) }));
    Box::pin(poll_fn(move |cx| {
        let Owner(eager) = &owner;
        eager.task.lock().clone_from(cx.waker());
        eager.poll(&mut eager.work.lock())
    }))
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    /// Returns a started request that passes one number on.
    fn relay(input: oneshot::Receiver<u32>, output: oneshot::Sender<u32>) -> Work {
        let mut work = eager(Box::pin(async { output.send(input.await.unwrap()).unwrap() }));
        assert!(work.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        work
    }

    #[tokio::test]
    async fn reply_is_sent_before_the_task_runs() {
        let (apply, applied) = oneshot::channel();
        let (reply, mut replied) = oneshot::channel();
        let task = tokio::spawn(relay(applied, reply));
        tokio::task::yield_now().await;
        apply.send(7).unwrap();
        assert_eq!(replied.try_recv(), Ok(7));
        task.await.unwrap();
    }

    #[test]
    fn cancelled_request_drops_its_work() {
        let (apply, applied) = oneshot::channel();
        drop(relay(applied, oneshot::channel().0));
        assert!(apply.is_closed());
    }
}
