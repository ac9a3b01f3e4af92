//! One call, from its caller's side: its owner is found, it is sent there, and sent again where that can't do it twice.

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
use tokio::time::Instant;
use wire::code::{self, Code};
use wire::node::Meta;
use wire::redirect::{self, CALL, DEPTH_MAX, Head, method as type_id};

use super::Redirects;
use super::method::Argument;
use super::numbers::Number;
use super::owners::Place;
use super::pooled::Here;
use super::run;
use super::tries::{Next, Tries, Unsent};
use crate::api::call_context::{Neighbour, Within};
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};
use crate::shared::method::{Method, Way};

/// What most heads take at most.
const HEAD_BYTES: usize = 64;
/// How long views of who owns what may take to agree, before a call is sent anew.
const AGREE: Duration = Duration::from_millis(50);

/// A call's result, when it comes. Dropping it has the callee stopped.
#[must_use = "nothing is called before it is awaited"]
pub struct Answer<A> {
    asking: Result<Box<Asking>, Option<Error>>,
    result: PhantomData<fn() -> A>,
}

impl<A> Answer<A> {
    pub(super) fn new(request: Result<Request>, within: Within) -> Self {
        let asking = request.and_then(|request| Asking::new(request, within, true)).map_err(Some);
        Self { asking, result: PhantomData }
    }
}

impl<A: Argument> Future for Answer<A> {
    type Output = Result<A>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<A>> {
        match &mut self.asking {
            Ok(asking) => asking.poll_answer(cx).map(|answer| run::read(&answer?)),
            // A future that was ready is not polled again.
            Err(error) => error.take().map_or(Poll::Pending, |error| Poll::Ready(Err(error))),
        }
    }
}

/// What is called, and with what.
#[doc(hidden)]
#[derive(Clone)]
pub struct Request {
    pub(crate) redirects: Arc<Redirects>,
    pub(crate) module: &'static Descriptor,
    pub(crate) method: &'static Method,
    pub(crate) place: u32,
    pub(crate) body: Bytes,
}

/// Where a call goes.
pub(super) enum Target {
    Here,
    There(Arc<Link>),
}

impl Request {
    /// Whether it is for another node, as things are now.
    pub(super) fn is_elsewhere(&self) -> bool {
        !matches!(self.target(), Ok(Target::Here))
    }

    /// Who is to do it.
    fn target(&self) -> Result<Target> {
        let office = &self.redirects.office;
        let members = office.members(self.module.id);
        let name = self.module.name;
        let node = match self.method.way {
            Way::Hash { .. } | Way::All { .. } => {
                self.method.owned(self.module.id, self.place).and_then(|place| members.owner(place))
            }
            Way::Server { or_other } => {
                let server = members.server(ServerId(self.place));
                let reached = server.filter(|node| !or_other || office.is_reached(&self.redirects, node));
                let anybody = Place { module: self.module.id, groups: 0, group: self.place };
                let other = || if or_other { members.owner(anybody) } else { None };
                reached.or_else(other)
            }
        };
        let Some(node) = node else {
            let text = match self.method.way {
                Way::Server { .. } => format!("no provider of {name} has server id {}", self.place),
                _ => format!("no provider offers {name}"),
            };
            return Err(Error::framework(&code::SERVER_NOT_FOUND, text));
        };
        if *node == self.redirects.common.identity.node {
            return Ok(Target::Here);
        }
        office.reach(node).map(Target::There)
    }
}

/// A call under way: a future of its result, as it travels. Made by hand, since every call has one.
pub(super) struct Asking {
    request: Request,
    within: Within,
    /// Of the call, once it has left for another node.
    number: Option<u64>,
    /// Of the transaction, if its result is kept.
    once: Option<Number>,
    until: Instant,
    /// If it runs here, its first steps are done by whoever calls.
    at_once: bool,
    tries: Tries,
    state: State,
}

/// What it waits for.
enum State {
    /// To be sent.
    New,
    There(Called),
    Here(Here),
    /// For views of who owns what to agree.
    Agreeing(Pin<Box<dyn Future<Output = ()> + Send>>),
}

impl Asking {
    /// `at_once`: if it runs here, its first steps are done by whoever polls or sends it.
    pub fn new(request: Request, within: Within, at_once: bool) -> Result<Box<Self>> {
        let Request { redirects, module, method, place, .. } = &request;
        redirects.common.meters.calls.add(1);
        if within.depth >= DEPTH_MAX {
            let text = format!("{} would be the {}th call within another", method.name, DEPTH_MAX + 1);
            return Err(Error::framework(&code::DEPTH, text));
        }
        if let Some(held) = method.held(module.id, *place)
            && within.chain.contains(held)
        {
            let text = format!("{} of {place} is called within a call that has it", method.name);
            return Err(Error::framework(&code::REENTRANT, text));
        }
        let numbers = &redirects.office.numbers;
        let once = if method.transaction && !method.idempotent {
            let group = method.group(*place).unwrap_or(*place);
            let busy = || format!("too many calls of {} in group {group} have no answer", method.name);
            let number = numbers.transaction(module.id, group);
            Some(number.ok_or_else(|| Error::framework(&code::BUSY, busy()))?)
        } else {
            None
        };
        let until = Instant::now() + within.left(method.timeout);
        let tries = Tries::new(method.idempotent || once.is_some());
        Ok(Box::new(Self { request, within, number: None, once, until, at_once, tries, state: State::New }))
    }

    fn head(&self) -> Head<'_> {
        let Request { module, method, place, .. } = &self.request;
        Head {
            method: type_id(module.id, method.id),
            // Here nothing is sent twice; and what leaves is numbered as it does.
            request: self.number.unwrap_or(0),
            place: *place,
            version: method.version,
            version_min: method.version_min,
            once: self.once.as_ref().map_or(0, |once| once.number),
            depth: self.within.depth + 1,
            chain: self.within.chain,
            on_behalf: self.within.session.as_ref(),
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
                let (numbers, number) = (&self.request.redirects.office.numbers, &mut self.number);
                // In the order in which calls leave: what is older than all that the callee remembers was done.
                let stamp = |head: &mut [u8]| {
                    redirect::stamp(head, *number.get_or_insert_with(|| numbers.call()));
                };
                let called =
                    link.begin_call(Meta::notice(CALL), &mut bytes, stamp, &self.request.body, left)?;
                self.tries.went(&peer.node, peer.epoch);
                State::There(called)
            }
            Target::Here => {
                let us = &self.request.redirects.common.identity;
                if !self.tries.may_go(&us.node, us.epoch) {
                    return Err(CallError::Broken.into());
                }
                let from = Neighbour::ourselves(&self.request.redirects.gateways);
                let (office, head) = (&self.request.redirects.office, self.head());
                State::Here(office.call_here(from, &head, &self.request, self.until, self.at_once)?)
            }
        };
        Ok(())
    }

    /// The result, as it travels. Not after it was ready.
    pub fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes>> {
        loop {
            let answer = match &mut self.state {
                State::New => match self.send() {
                    Ok(()) => continue,
                    Err(error) => match self.tries.unsent(self.request.redirects.common.clock.now()) {
                        Unsent::Told => return Poll::Ready(Err(error)),
                        Unsent::Unknown => return Poll::Ready(Err(self.told(CallError::Broken))),
                        Unsent::Waits => {
                            self.agree();
                            continue;
                        }
                    },
                },
                State::There(called) => ready!(called.poll(cx)),
                State::Here(here) => ready!(here.poll(cx)),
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
                Next::Told(failed) => return Poll::Ready(Err(self.told(failed))),
                Next::Again => self.request.redirects.common.meters.calls_again.add(1),
            }
            self.agree();
        }
    }

    /// Gives views of who owns what some time to agree.
    fn agree(&mut self) {
        let agree = AGREE.min(self.until.saturating_duration_since(Instant::now()));
        let redirects = self.request.redirects.clone();
        self.state = State::Agreeing(Box::pin(async move {
            // Whether it was the change that ended the wait is for the next try to see.
            let _ = tokio::time::timeout(agree, redirects.office.changed()).await;
        }));
    }

    /// What the caller is told.
    fn told(&self, failed: CallError) -> Error {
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
