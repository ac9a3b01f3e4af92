//! Receives calls from other nodes. Each is decoded and run on the reader thread while the batch has time
//! left.

use std::sync::Arc;
use std::time::Duration;

use base::{Mono, RequestId, Span};
use bytes::Bytes;
use net::link::{Closed, Handler, Link};
use tokio::time::Instant;
use wire::code;
use wire::node::Frame;
use wire::redirect::{self, CALL};

use super::Redirects;
use super::codec::CallInfo;
use super::executor::{Budget, Job};
use super::method::{TIMEOUT, TIMEOUT_MAX};
use super::outcome::digest;
use super::scheduler::{Caller, Event, Origin};
use crate::api::call_context::{CallOrigin, CallScope};

/// After this time a batch runs no more calls inline, because other work waits behind it.
const INLINE_BUDGET: Span = Span::millis(1);

/// Creates a call reader for each incoming mesh connection.
#[derive(Clone)]
pub(crate) struct CallReaderFactory(pub Arc<Redirects>);

impl CallReaderFactory {
    /// The reader of one connection.
    pub fn open(&self, link: &Link) -> CallReader {
        let redirects = self.0.clone();
        let caller = redirects.executor.met(link);
        let from =
            Arc::new(CallOrigin::new(redirects.gateways.clone(), link.peer.node.clone(), link.peer.epoch));
        CallReader { redirects, from, link: link.clone(), caller, began: None, now: Mono::ZERO, unclocked: 0 }
    }
}

/// Calls between two clock reads; a read costs about a tenth of a small call.
const CALLS_PER_CLOCK: u32 = 8;

/// Receives the calls of one connection.
pub(crate) struct CallReader {
    redirects: Arc<Redirects>,
    from: Arc<CallOrigin>,
    link: Link,
    caller: Option<Caller>,
    /// When the batch began; `None` between batches.
    began: Option<(Mono, Instant)>,
    /// Read at the start of the batch and after every few calls.
    now: Mono,
    /// Calls since the clock was read.
    unclocked: u32,
}

impl Handler for CallReader {
    fn around<W, R>(whole: &mut W, part: impl Fn(&mut W) -> &mut Self, batch: impl FnOnce(&mut W) -> R) -> R {
        let from = part(whole).from.clone();
        // Tasks and timers that a method creates must belong to the pool, where it would continue.
        let _pool = from.gateways.common.pool().enter();
        batch(whole)
    }

    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        if frame.meta.kind != CALL {
            let text = format!("unexpected message kind {} on a mesh connection", frame.meta.kind.0);
            return Err(Closed::Refused { code: &code::BAD_MESSAGE, text });
        }
        let bad =
            |error: redirect::BadHead| Closed::Refused { code: &code::BAD_MESSAGE, text: error.to_string() };
        let head = redirect::decode(frame.head).map_err(bad)?;
        let Some(caller) = self.caller else {
            let text = "a newer process of this node has connected".to_owned();
            return Err(Closed::Refused { code: &code::STALE_EPOCH, text });
        };
        let redirects = self.redirects.clone();
        self.from.gateways.load_ticker.wake();
        let (began, at) = self.clocked(&redirects);
        let until = at + left(frame.meta.deadline_ms);
        let body = Bytes::copy_from_slice(frame.body);
        let info = CallInfo {
            route_key: head.place,
            module: head.method.module().0,
            caller: (self.from.node.clone(), self.from.epoch),
            once: head.once,
            digest: digest(head.method, &body),
            elsewhere: true,
        };
        let scope =
            CallScope { session: head.on_behalf, depth: head.depth, chain: head.chain, until: Some(until) };
        let (from, level) = (self.from.clone(), frame.meta.level);
        let (arrived, trace) = (self.now, frame.meta.trace.and_then(node::trace::Context::from_bytes));
        let job =
            Box::new(Job { from, method: head.method, scope, body, info, until, level, arrived, trace });
        let origin = Origin { connection: self.link.generation, call: frame.meta.call };
        let budget = Budget { now: Some(self.now), until: began + INLINE_BUDGET, batch: true };
        let speaks = redirects.executor.methods().and_then(|methods| methods.get(head.method));
        if let Some(entry) = speaks.filter(|entry| !entry.method.speaks(head.version_min, head.version)) {
            let method = entry.method;
            let text = format!(
                "{} supports versions {} to {} on the callee and {} to {} on the caller",
                method.name, method.version_min, method.version, head.version_min, head.version
            );
            // A full outbox closes the connection, and the call with it.
            let _ = self.link.refuse(frame.meta.call, &code::VERSION_MISMATCH, text);
            return Ok(());
        }
        redirects.executor.arrived(&redirects, caller, origin, RequestId(head.request), job, budget);
        Ok(())
    }

    fn batch_end(&mut self) {
        let Some((began, _)) = self.began.take() else { return };
        self.link.outbox.flush();
        let redirects = &self.redirects;
        redirects.common.gauge.note(redirects.common.clock.now().since(began));
    }

    fn cancelled(&mut self, call: u64) {
        let origin = Origin { connection: self.link.generation, call };
        let redirects = self.redirects.clone();
        redirects.executor.step(
            &redirects,
            Event::Cancelled(origin),
            Budget { now: None, until: Mono::ZERO, batch: true },
        );
    }
}

impl CallReader {
    /// Returns the start of the batch on both clocks, and refreshes `now` every few calls.
    fn clocked(&mut self, redirects: &Redirects) -> (Mono, Instant) {
        self.unclocked += 1;
        if self.began.is_none() || self.unclocked >= CALLS_PER_CLOCK {
            self.unclocked = 0;
            self.now = redirects.common.clock.now();
        }
        *self.began.get_or_insert_with(|| (self.now, Instant::now()))
    }
}

impl Drop for CallReader {
    fn drop(&mut self) {
        // Running calls continue: the caller may retry over another connection.
        self.redirects.executor.left(&self.link);
    }
}

/// Converts a caller's deadline to a timeout.
fn left(deadline_ms: u32) -> Duration {
    match deadline_ms {
        0 => TIMEOUT,
        ms => Duration::from_millis(ms.into()).min(TIMEOUT_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: BI-071.
    #[test]
    fn deadlines_are_capped_at_the_maximum() {
        let left = [0, 1, 300_000, 300_001, u32::MAX].map(left);
        assert_eq!(left, [TIMEOUT, Duration::from_millis(1), TIMEOUT_MAX, TIMEOUT_MAX, TIMEOUT_MAX]);
    }
}
