//! A request in flight: the future that runs it, and the reply destination in case it panics.

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context, Poll};

use base::fault::panic_text;
use node::trace::Scope;

use super::commit_queue::{self, Parking};
use super::reply::Answer;

/// Runs one request and sends its reply. Only this future holds the session; everything else uses the sid.
pub(crate) type Work = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The payload of the request queues.
pub(crate) struct Job {
    pub work: Work,
    pub answer: Answer,
}

/// Polls once. A panic ends the future and is returned as text; the process and the session survive.
pub(crate) fn poll<F: Future + ?Sized>(
    work: &mut Pin<Box<F>>,
    cx: &mut Context<'_>,
) -> Poll<Result<F::Output, String>> {
    match catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(cx))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panic_text(&*panic).unwrap_or("no message").to_owned())),
    }
}

/// Why a request needs no more polls from its current poller.
pub(crate) enum Progress {
    /// It has replied, or panicked with this text.
    Ended(Result<(), String>),
    /// It continues in the commit queue.
    Parked(Parking),
}

/// Polls a client's request once, in its session's scope.
pub(crate) fn advance(work: &mut Work, scope: Scope, cx: &mut Context<'_>) -> Poll<Progress> {
    let _scope = scope.enter();
    match poll(work, cx) {
        Poll::Ready(ended) => Poll::Ready(Progress::Ended(ended)),
        Poll::Pending => {
            commit_queue::requested().map_or(Poll::Pending, |how| Poll::Ready(Progress::Parked(how)))
        }
    }
}

/// Runs to completion, on the pool.
pub(crate) async fn run(mut work: Work, scope: Scope) -> Result<(), String> {
    scope.around(std::future::poll_fn(move |cx| poll(&mut work, cx))).await
}
