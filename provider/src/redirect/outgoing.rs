//! The caller's side of one call: finds the owner, sends the call, and retries where it cannot run twice.

use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use base::{ServerId, Span};
use bytes::Bytes;
use net::calls::CallError;
use net::link::{Called, Link};
use node::trace;
use tokio::time::Instant;
use wire::code::{self, Code};
use wire::node::Meta;
use wire::redirect::{self, CALL, DEPTH_MAX, Head, method as type_id};

use super::Redirects;
use super::codec;
use super::method::{Argument, MethodExt};
use super::numbers::Number;
use super::owners::GroupId;
use super::pooled::LocalCall;
use super::retry::{Next, RetryState, Unsent};
use crate::api::call_context::{CallOrigin, CallScope};
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};
use crate::shared::method::{Method, RedirectMode};

/// Capacity that fits most call heads.
const HEAD_BYTES: usize = 64;
/// How long to wait for providers to agree on ownership before a retry.
const AGREE: Duration = Duration::from_millis(50);

/// The future result of a call. Dropping it cancels the callee.
#[must_use = "nothing is called before it is awaited"]
pub struct Answer<A> {
    outgoing: Result<Box<OutgoingCall>, Option<Error>>,
    result: PhantomData<fn() -> A>,
}

impl<A> Answer<A> {
    pub(super) fn new(request: Result<Request>, scope: CallScope) -> Self {
        let outgoing = request.and_then(|request| OutgoingCall::new(request, scope, true)).map_err(Some);
        Self { outgoing, result: PhantomData }
    }
}

impl<A: Argument> Future for Answer<A> {
    type Output = Result<A>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<A>> {
        match &mut self.outgoing {
            Ok(outgoing) => outgoing.poll_answer(cx).map(|answer| codec::read(&answer?)),
            // A completed future is not polled again.
            Err(error) => error.take().map_or(Poll::Pending, |error| Poll::Ready(Err(error))),
        }
    }
}

/// The method and encoded arguments of a call.
#[doc(hidden)]
#[derive(Clone)]
#[expect(unnameable_types, reason = "it occurs only in hidden methods of a sealed trait")]
pub struct Request {
    pub(crate) redirects: Arc<Redirects>,
    pub(crate) module: &'static Descriptor,
    pub(crate) method: &'static Method,
    pub(crate) route_key: u32,
    pub(crate) body: Bytes,
}

/// Where a call goes.
pub(super) enum Target {
    Local,
    There(Arc<Link>),
}

impl Request {
    /// Returns whether the call currently targets another node.
    pub(super) fn is_elsewhere(&self) -> bool {
        !matches!(self.target(), Ok(Target::Local))
    }

    /// Finds the provider that must run the call.
    fn target(&self) -> Result<Target> {
        let executor = &self.redirects.executor;
        let members = executor.members(self.module.id);
        let name = self.module.name;
        let node = match self.method.way {
            RedirectMode::Hash { .. } | RedirectMode::All { .. } => self
                .method
                .owned(self.module.id, self.route_key)
                .and_then(|partition| members.owner(partition)),
            RedirectMode::Server { or_other } => {
                let server = members.server(ServerId(self.route_key));
                let reached = server.filter(|node| !or_other || executor.is_reached(&self.redirects, node));
                let anybody = GroupId { module: self.module.id, groups: 0, group: self.route_key };
                let other = || if or_other { members.owner(anybody) } else { None };
                reached.or_else(other)
            }
        };
        let Some(node) = node else {
            let text = match self.method.way {
                RedirectMode::Server { .. } => {
                    format!("no provider of {name} has server id {}", self.route_key)
                }
                _ => format!("no provider offers {name}"),
            };
            return Err(Error::framework(&code::SERVER_NOT_FOUND, text));
        };
        if *node == self.redirects.common.identity.node {
            return Ok(Target::Local);
        }
        executor.reach(node).map(Target::There)
    }
}

/// A call in flight: a future of its encoded result. Hand-written, because every call has one.
pub(super) struct OutgoingCall {
    request: Request,
    scope: CallScope,
    /// The call's number, assigned when it is first sent to another node.
    number: Option<u64>,
    /// The transaction's number, if its result is stored for deduplication.
    once: Option<Number>,
    until: Instant,
    /// If the call is local, the caller polls it inline first.
    at_once: bool,
    /// The level of the request that makes the call.
    level: wire::Level,
    tries: RetryState,
    state: State,
    span: trace::Span,
}

/// The stage of a call.
enum State {
    /// Not sent yet.
    New,
    There(Called),
    Local(LocalCall),
    /// Waiting for providers to agree on ownership.
    Agreeing(Pin<Box<dyn Future<Output = ()> + Send>>),
}

impl OutgoingCall {
    /// `at_once`: a local call is first polled inline by the task that polls or sends it.
    pub fn new(request: Request, scope: CallScope, at_once: bool) -> Result<Box<Self>> {
        let Request { redirects, module, method, route_key, .. } = &request;
        redirects.common.metrics.calls.add(1);
        if scope.depth >= DEPTH_MAX {
            let text =
                format!("{} would be nested call number {}, which is too deep", method.name, DEPTH_MAX + 1);
            return Err(Error::framework(&code::DEPTH, text));
        }
        if let Some(held) = method.held(module.id, *route_key)
            && scope.chain.contains(held)
        {
            let text =
                format!("{} for hash {route_key} is called from a call that holds this hash", method.name);
            return Err(Error::framework(&code::REENTRANT, text));
        }
        let numbers = &redirects.executor.numbers;
        let once = if method.transaction && !method.idempotent {
            let group = method.group(*route_key).unwrap_or(*route_key);
            let busy = || format!("too many pending calls of {} in group {group}", method.name);
            let number = numbers.transaction(module.id, group);
            Some(number.ok_or_else(|| Error::framework(&code::BUSY, busy()))?)
        } else {
            None
        };
        let until = Instant::now() + scope.left(method.timeout);
        let tries = RetryState::new(method.idempotent || once.is_some());
        let level = crate::shared::overload::level::of_call(at_once);
        let mut span = trace::Span::child("redirect", trace::Kind::Client);
        span.set("linkstead.method", &method.name);
        Ok(Box::new(Self {
            request,
            scope,
            number: None,
            once,
            until,
            at_once,
            level,
            tries,
            state: State::New,
            span,
        }))
    }

    fn head(&self) -> Head<'_> {
        let Request { module, method, route_key, .. } = &self.request;
        Head {
            method: type_id(module.id, method.id),
            // Local calls are never resent; remote calls are numbered when they are sent.
            request: self.number.unwrap_or(0),
            place: *route_key,
            version: method.version,
            version_min: method.version_min,
            once: self.once.as_ref().map_or(0, |once| once.number),
            depth: self.scope.depth + 1,
            chain: self.scope.chain,
            on_behalf: self.scope.session.as_ref(),
        }
    }

    /// Sends it, if it has not been sent.
    pub fn send(&mut self) -> Result<()> {
        let State::New = self.state else { return Ok(()) };
        let left = self.until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(CallError::Timeout.into());
        }
        self.state = match self.request.target()? {
            Target::There(link) => {
                let peer = &link.peer;
                if !self.tries.may_go(&peer.node, peer.epoch) {
                    return Err(CallError::Broken.into());
                }
                let mut bytes = Vec::with_capacity(HEAD_BYTES);
                self.head().encode(&mut bytes);
                let (numbers, number) = (&self.request.redirects.executor.numbers, &mut self.number);
                // Numbered in send order, because the callee treats numbers below its window as done.
                let stamp = |head: &mut [u8]| {
                    redirect::stamp(head, *number.get_or_insert_with(|| numbers.call()));
                };
                let trace = self.span.context().and_then(trace::Context::to_bytes);
                let called = link.begin_call(
                    Meta { trace, ..Meta::notice(CALL).at(self.level) },
                    &mut bytes,
                    stamp,
                    &self.request.body,
                    left,
                )?;
                self.tries.went(&peer.node, peer.epoch);
                State::There(called)
            }
            Target::Local => {
                let us = &self.request.redirects.common.identity;
                if !self.tries.may_go(&us.node, us.epoch) {
                    return Err(CallError::Broken.into());
                }
                let from = CallOrigin::ourselves(&self.request.redirects.gateways);
                let (executor, head) = (&self.request.redirects.executor, self.head());
                State::Local(executor.call_local(
                    from,
                    &head,
                    &self.request,
                    self.until,
                    (self.level, self.span.context()),
                    self.at_once,
                )?)
            }
        };
        Ok(())
    }

    /// Polls for the encoded result. Must not be called after completion.
    pub fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes>> {
        let answer = ready!(self.poll_attempts(cx));
        let mut span = std::mem::take(&mut self.span);
        Poll::Ready(answer.inspect_err(|error| span.fail(error)))
    }

    fn poll_attempts(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes>> {
        loop {
            let answer = match &mut self.state {
                State::New => match self.send() {
                    Ok(()) => continue,
                    Err(error) => match self.tries.unsent(self.request.redirects.common.clock.now()) {
                        Unsent::Told => return Poll::Ready(Err(error)),
                        Unsent::Unknown => return Poll::Ready(Err(self.to_error(CallError::Broken))),
                        Unsent::Waits => {
                            self.agree();
                            continue;
                        }
                    },
                },
                State::There(called) => ready!(called.poll(cx)),
                State::Local(here) => ready!(here.poll(cx)),
                State::Agreeing(agreed) => {
                    ready!(agreed.as_mut().poll(cx));
                    self.state = State::New;
                    continue;
                }
            };
            let failed = match answer {
                Ok(bytes) => return Poll::Ready(Ok(bytes)),
                Err(failed) => failed,
            };
            let left = Span::from(self.until.saturating_duration_since(Instant::now()));
            match self.tries.failed(self.request.redirects.common.clock.now(), left, failed) {
                Next::Told(failed) => return Poll::Ready(Err(self.to_error(failed))),
                Next::Again => self.request.redirects.common.metrics.call_retries.add(1),
            }
            self.agree();
        }
    }

    /// Waits briefly for providers to agree on ownership.
    fn agree(&mut self) {
        let agree = AGREE.min(self.until.saturating_duration_since(Instant::now()));
        let redirects = self.request.redirects.clone();
        self.state = State::Agreeing(Box::pin(async move {
            // The next attempt finds out whether ownership changed.
            let _ = tokio::time::timeout(agree, redirects.executor.changed()).await;
        }));
    }

    /// Converts a failure to the error that the caller gets.
    fn to_error(&self, failed: CallError) -> Error {
        let name = self.request.method.name;
        match failed {
            CallError::Refused(refusal) if refusal.game != 0 => Error::code(refusal.game, refusal.text),
            CallError::Refused(refusal) => {
                let code = Code::find(refusal.code).unwrap_or(&code::EXCEPTION);
                Error::framework(code, refusal.text)
            }
            other => {
                let code = other.code();
                Error::framework(code, format!("{name}: {other}"))
            }
        }
    }
}
