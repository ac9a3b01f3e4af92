//! Calls every group of a method, with exactly one outcome per group.

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio_stream::Stream;

use super::codec;
use super::method::Argument;
use super::outgoing::{OutgoingCall, Request};
use crate::api::call_context::CallScope;
use crate::shared::error::Result;

/// Limit on groups called concurrently; the rest follow as those respond.
pub const TOGETHER_MAX: usize = 64;

/// The results of a call to every group, in arrival order: exactly one per group, possibly an error. Dropping
/// it cancels the outstanding calls.
///
/// ```ignore
/// let mut answers = self.rank.top(cx, 10);
/// while let Some((group, entries)) = answers.next().await { /* … */ }
/// ```
#[must_use = "nothing is called before the first `next`"]
pub struct Answers<A> {
    request: Result<Request>,
    scope: CallScope,
    next: u32,
    groups: u32,
    outgoing: Vec<(u32, Box<OutgoingCall>)>,
    result: PhantomData<fn() -> A>,
}

impl<A: Argument> Answers<A> {
    pub(super) fn new(request: Result<Request>, scope: &CallScope) -> Self {
        // A request that failed to encode still yields one outcome.
        let groups = request.as_ref().map_or(1, |request| request.method.groups().unwrap_or(0));
        let (scope, outgoing) = (scope.clone(), Vec::new());
        Self { request, scope, next: 0, groups, outgoing, result: PhantomData }
    }

    /// Returns the next group that responded and its result, or `None` after the last.
    pub async fn next(&mut self) -> Option<(u32, Result<A>)> {
        std::future::poll_fn(|cx| self.poll_answer(cx)).await
    }

    /// Waits for all results and returns them indexed by group.
    pub async fn collect(mut self) -> Vec<Result<A>> {
        let mut all: Vec<_> = (0..self.groups).map(|_| None).collect();
        while let Some((group, result)) = self.next().await {
            all[group as usize] = Some(result);
        }
        all.into_iter().flatten().collect()
    }

    /// Waits for all results, or returns the first error.
    pub async fn all(mut self) -> Result<Vec<A>> {
        let mut all = Vec::new();
        while let Some((_, result)) = self.next().await {
            all.push(result?);
        }
        Ok(all)
    }

    fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Option<(u32, Result<A>)>> {
        while self.next < self.groups && self.outgoing.len() < TOGETHER_MAX {
            let group = self.next;
            self.next += 1;
            match &self.request {
                Ok(request) => {
                    let request = Request { route_key: group, ..request.clone() };
                    match OutgoingCall::new(request, self.scope.clone(), true) {
                        Ok(outgoing) => self.outgoing.push((group, outgoing)),
                        Err(error) => return Poll::Ready(Some((group, Err(error)))),
                    }
                }
                Err(error) => return Poll::Ready(Some((group, Err(error.clone())))),
            }
        }
        for at in 0..self.outgoing.len() {
            let (group, outgoing) = &mut self.outgoing[at];
            if let Poll::Ready(answer) = outgoing.poll_answer(cx) {
                let group = *group;
                drop(self.outgoing.swap_remove(at));
                return Poll::Ready(Some((group, answer.and_then(|bytes| codec::read(&bytes)))));
            }
        }
        if self.outgoing.is_empty() { Poll::Ready(None) } else { Poll::Pending }
    }
}

impl<A: Argument> Stream for Answers<A> {
    type Item = (u32, Result<A>);

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_answer(cx)
    }
}
