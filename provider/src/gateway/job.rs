//! A request in flight: the future that runs it, and the reply destination in case it panics.

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context, Poll};

use base::fault::panic_text;
use node::trace::Scope;

use super::commit_queue::{self, EncodedReply, Parking};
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
    /// It continues in the commit queue, as its future or as only this reply.
    Parked(Parking, Option<EncodedReply>),
}

/// Polls a client's request once, in its session's scope.
pub(crate) fn advance(work: &mut Work, scope: Scope, cx: &mut Context<'_>) -> Poll<Progress> {
    let _scope = scope.enter();
    let polled = poll(work, cx);
    match commit_queue::requested() {
        Some((parking, reply)) => Poll::Ready(Progress::Parked(parking, reply)),
        None => polled.map(Progress::Ended),
    }
}

/// Runs to completion, on the pool.
pub(crate) async fn run(mut work: Work, scope: Scope) -> Result<(), String> {
    scope.around(std::future::poll_fn(move |cx| poll(&mut work, cx))).await
}
