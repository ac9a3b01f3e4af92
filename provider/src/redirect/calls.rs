//! What games call other providers by.

use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;

use super::Redirects;
use super::all::Answers;
use super::ask::{Answer, Asking, Request};
use super::method::Argument;
use super::run;
use crate::api::call_context::Within;
use crate::api::cx::Cx;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;
use crate::shared::method::Method;

/// Reaches the methods of one module, wherever they run. The macro writes a type of its own around it, with one function per
/// method: see [`Setup::redirect`](crate::Setup::redirect).
#[derive(Clone)]
pub struct Calls {
    redirects: Arc<Redirects>,
    module: &'static Descriptor,
}

/// Where a call is made: in a transaction, which queues it until the commit and hears nothing of it, or outside of one, which
/// waits for the result.
///
/// | from | one call gives | a call of each group gives |
/// |---|---|---|
/// | `&Tx` | `Result<()>`: it is queued | the same |
/// | `&Cx` | [`Answer`], a future of the result | [`Answers`], one result for each group |
pub trait Caller: sealed::Sealed {
    /// Of one call.
    type Answer<A: Argument>;
    /// Of a call of each group.
    type Answers<A: Argument>;

    #[doc(hidden)]
    fn one<A: Argument>(&self, request: Result<Request>) -> Self::Answer<A>;
    #[doc(hidden)]
    fn each<A: Argument>(&self, request: Result<Request>) -> Self::Answers<A>;
}

pub(crate) mod sealed {
    pub trait Sealed {}
    impl Sealed for super::Cx {}
}

impl Calls {
    pub(crate) fn new(redirects: Arc<Redirects>, module: &'static Descriptor) -> Self {
        Self { redirects, module }
    }

    /// One call: of the owner of a hash, or of a server. `place`: which.
    #[doc(hidden)]
    pub fn one<C: Caller, Q: Serialize, A: Argument>(
        &self,
        from: &C,
        method: &'static Method,
        place: u32,
        arguments: &Q,
    ) -> C::Answer<A> {
        from.one(self.request(method, place, arguments))
    }

    /// A call of each group.
    #[doc(hidden)]
    pub fn each<C: Caller, Q: Serialize, A: Argument>(
        &self,
        from: &C,
        method: &'static Method,
        arguments: &Q,
    ) -> C::Answers<A> {
        from.each(self.request(method, 0, arguments))
    }

    fn request<Q: Serialize>(&self, method: &'static Method, place: u32, arguments: &Q) -> Result<Request> {
        let body: Bytes = run::write(arguments)?;
        Ok(Request { redirects: self.redirects.clone(), module: self.module, method, place, body })
    }
}

impl Caller for Cx {
    type Answer<A: Argument> = Answer<A>;
    type Answers<A: Argument> = Answers<A>;

    fn one<A: Argument>(&self, request: Result<Request>) -> Answer<A> {
        Answer::new(request, Within::of(self))
    }

    fn each<A: Argument>(&self, request: Result<Request>) -> Answers<A> {
        Answers::new(request, &Within::of(self))
    }
}

/// A call that is made after a commit.
pub(crate) struct Queued {
    request: Request,
    elsewhere: bool,
}

impl Queued {
    pub fn new(request: Request) -> Self {
        let elsewhere = request.is_elsewhere();
        Self { request, elsewhere }
    }

    /// Whether it was for another node when it was queued.
    pub fn is_elsewhere(&self) -> bool {
        self.elsewhere
    }

    /// Nobody waits for it: what becomes of it is counted, and its failure is in the log.
    pub fn leave(self, cx: &Cx) {
        let (request, within) = (self.request, Within::after(cx));
        let (redirects, method) = (request.redirects.clone(), request.method.name);
        // It leaves before what is said after it.
        let begun = Asking::new(request, within, false).and_then(|mut asking| {
            asking.send()?;
            Ok(asking)
        });
        let there = redirects.clone();
        there.common.spawn(async move {
            let answer = match begun {
                Ok(mut asking) => std::future::poll_fn(|cx| asking.poll_answer(cx)).await,
                Err(error) => Err(error),
            };
            if let Err(error) = answer {
                redirects.common.meters.calls_lost.add(1);
                tracing::warn!(method, %error, "a call after a commit came to nothing");
            }
        });
    }
}
