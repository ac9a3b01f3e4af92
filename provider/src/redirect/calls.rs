//! The API through which games call other providers.

use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;

use super::Redirects;
use super::all::Answers;
use super::codec;
use super::method::Argument;
use super::outgoing::{Answer, OutgoingCall, Request};
use crate::api::call_context::CallScope;
use crate::api::cx::Cx;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;
use crate::shared::method::Method;

/// Calls the methods of one module, wherever they run. The macro wraps it in a type with one function per
/// method: see [`Setup::redirect`](crate::Setup::redirect).
#[derive(Clone)]
pub struct Calls {
    redirects: Arc<Redirects>,
    module: &'static Descriptor,
}

/// The context of a call. A transaction queues the call until it commits and gets no result; any other
/// context waits for the result.
///
/// | from | a single call returns | a call to every group returns |
/// |---|---|---|
/// | `&Tx` | `Result<()>`: it is queued | the same |
/// | `&Cx` | [`Answer`], a future of the result | [`Answers`], one result per group |
pub trait Caller: sealed::Sealed {
    /// The return type of a single call.
    type Answer<A: Argument>;
    /// The return type of a call to every group.
    type Answers<A: Argument>;

    #[doc(hidden)]
    fn one<A: Argument>(&self, request: Result<Request>) -> Self::Answer<A>;
    #[doc(hidden)]
    fn each<A: Argument>(&self, request: Result<Request>) -> Self::Answers<A>;
}

pub(crate) mod sealed {
    #[expect(unnameable_types, reason = "games must not implement it")]
    pub trait Sealed {}
    impl Sealed for super::Cx {}
}

impl Calls {
    pub(crate) fn new(redirects: Arc<Redirects>, module: &'static Descriptor) -> Self {
        Self { redirects, module }
    }

    /// Calls the owner of a hash, or a server. `route_key` is the hash or server id.
    #[doc(hidden)]
    pub fn one<C: Caller, Q: Serialize, A: Argument>(
        &self,
        from: &C,
        method: &'static Method,
        route_key: u32,
        arguments: &Q,
    ) -> C::Answer<A> {
        from.one(self.request(method, route_key, arguments))
    }

    /// Calls every group.
    #[doc(hidden)]
    pub fn each<C: Caller, Q: Serialize, A: Argument>(
        &self,
        from: &C,
        method: &'static Method,
        arguments: &Q,
    ) -> C::Answers<A> {
        from.each(self.request(method, 0, arguments))
    }

    fn request<Q: Serialize>(
        &self,
        method: &'static Method,
        route_key: u32,
        arguments: &Q,
    ) -> Result<Request> {
        let body: Bytes = codec::write(arguments)?;
        Ok(Request { redirects: self.redirects.clone(), module: self.module, method, route_key, body })
    }
}

impl Caller for Cx {
    type Answer<A: Argument> = Answer<A>;
    type Answers<A: Argument> = Answers<A>;

    fn one<A: Argument>(&self, request: Result<Request>) -> Answer<A> {
        Answer::new(request, CallScope::of(self))
    }

    fn each<A: Argument>(&self, request: Result<Request>) -> Answers<A> {
        Answers::new(request, &CallScope::of(self))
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

    /// Sends the call without waiting. A failure is counted and logged.
    pub fn dispatch(self, cx: &Cx) {
        let (request, scope) = (self.request, CallScope::after(cx));
        let (redirects, method) = (request.redirects.clone(), request.method.name);
        // Sent now, so that it precedes later effects.
        let begun = OutgoingCall::new(request, scope, false).and_then(|mut outgoing| {
            outgoing.send()?;
            Ok(outgoing)
        });
        let there = redirects.clone();
        there.common.spawn_unboxed(async move {
            let answer = match begun {
                Ok(mut outgoing) => std::future::poll_fn(|cx| outgoing.poll_answer(cx)).await,
                Err(error) => Err(error),
            };
            if let Err(error) = answer {
                redirects.common.metrics.calls_lost.add(1);
                tracing::warn!(method, %error, "post-commit call failed; dropping it");
            }
        });
    }
}
