//! A call of each group: one outcome for each, whatever becomes of it.

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio_stream::Stream;

use super::ask::{Asking, Request};
use super::method::Argument;
use super::run;
use crate::api::call_context::Within;
use crate::shared::error::Result;

/// Groups that are asked at once; the rest follow as those answer.
pub const TOGETHER_MAX: usize = 64;

/// The results of a call of each group, in the order in which they come: exactly one for each group, be it an error. Dropping
/// it gives up those that have not come.
///
/// ```ignore
/// let mut answers = self.rank.top(cx, 10);
/// while let Some((group, entries)) = answers.next().await { … }
/// ```
#[must_use = "nothing is asked before the first `next`"]
pub struct Answers<A> {
    request: Result<Request>,
    within: Within,
    next: u32,
    groups: u32,
    asking: Vec<(u32, Box<Asking>)>,
    result: PhantomData<fn() -> A>,
}

impl<A: Argument> Answers<A> {
    pub(super) fn new(request: Result<Request>, within: &Within) -> Self {
        // One that can't even be written has one outcome all the same.
        let groups = request.as_ref().map_or(1, |request| request.method.groups().unwrap_or(0));
        let (within, asking) = (within.clone(), Vec::new());
        Self { request, within, next: 0, groups, asking, result: PhantomData }
    }

    /// The next group that has answered, and what. `None`: all have.
    pub async fn next(&mut self) -> Option<(u32, Result<A>)> {
        std::future::poll_fn(|cx| self.poll_answer(cx)).await
    }

    /// Waits for all; each group's result in the place of the group.
    pub async fn collect(mut self) -> Vec<Result<A>> {
        let mut all: Vec<_> = (0..self.groups).map(|_| None).collect();
        while let Some((group, result)) = self.next().await {
            all[group as usize] = Some(result);
        }
        all.into_iter().flatten().collect()
    }

    /// Waits for all; the first error there is, if there is one.
    pub async fn all(mut self) -> Result<Vec<A>> {
        let mut all = Vec::new();
        while let Some((_, result)) = self.next().await {
            all.push(result?);
        }
        Ok(all)
    }

    fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Option<(u32, Result<A>)>> {
        while self.next < self.groups && self.asking.len() < TOGETHER_MAX {
            let group = self.next;
            self.next += 1;
            match &self.request {
                Ok(request) => {
                    let request = Request { place: group, ..request.clone() };
                    match Asking::new(request, self.within.clone(), true) {
                        Ok(asking) => self.asking.push((group, asking)),
                        Err(error) => return Poll::Ready(Some((group, Err(error)))),
                    }
                }
                Err(error) => return Poll::Ready(Some((group, Err(error.clone())))),
            }
        }
        for at in 0..self.asking.len() {
            let (group, asking) = &mut self.asking[at];
            if let Poll::Ready(answer) = asking.poll_answer(cx) {
                let group = *group;
                drop(self.asking.swap_remove(at));
                return Poll::Ready(Some((group, answer.and_then(|bytes| run::read(&bytes)))));
            }
        }
        if self.asking.is_empty() { Poll::Ready(None) } else { Poll::Pending }
    }
}

impl<A: Argument> Stream for Answers<A> {
    type Item = (u32, Result<A>);

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_answer(cx)
    }
}
