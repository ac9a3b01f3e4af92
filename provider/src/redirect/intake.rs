//! Calls as they come from other nodes: each is read where it was received, and run there to its end while the batch has
//! time.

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
use super::desk::{Caller, Event, Origin};
use super::method::{TIMEOUT, TIMEOUT_MAX};
use super::office::{Budget, Job};
use super::outcome::digest;
use super::run::Ask;
use crate::api::call_context::{Neighbour, Within};

/// A batch that has used this much runs nothing more itself: others wait behind it.
const INLINE_BUDGET: Span = Span::millis(1);

/// What takes the frames of redirect on each connection that comes in.
#[derive(Clone)]
pub(crate) struct Desks(pub Arc<Redirects>);

impl Desks {
    /// The reader of one connection.
    pub fn open(&self, link: &Link) -> Intake {
        let redirects = self.0.clone();
        let caller = redirects.office.met(link);
        let from =
            Arc::new(Neighbour::new(redirects.gateways.clone(), link.peer.node.clone(), link.peer.epoch));
        Intake { redirects, from, link: link.clone(), caller, began: None, now: Mono::ZERO, unclocked: 0 }
    }
}

/// Calls between two looks at the clock: a look costs about as much as a tenth of a small call.
const CALLS_PER_CLOCK: u32 = 8;

/// Receives the calls of one connection.
pub(crate) struct Intake {
    redirects: Arc<Redirects>,
    from: Arc<Neighbour>,
    link: Link,
    caller: Option<Caller>,
    /// When the batch began; `None` between batches.
    began: Option<(Mono, Instant)>,
    /// Read at the batch's begin, and after every few calls of it.
    now: Mono,
    /// Calls since the clock was read.
    unclocked: u32,
}

impl Handler for Intake {
    fn around<W, R>(whole: &mut W, part: impl Fn(&mut W) -> &mut Self, batch: impl FnOnce(&mut W) -> R) -> R {
        let from = part(whole).from.clone();
        // Whatever a method spawns or waits for belongs to the pool, where it would go on.
        let _pool = from.gateways.common.pool().enter();
        batch(whole)
    }

    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        if frame.meta.kind != CALL {
            let text = format!("kind {} does not belong on this connection", frame.meta.kind.0);
            return Err(Closed::Refused { code: &code::BAD_MESSAGE, text });
        }
        let bad =
            |error: redirect::BadHead| Closed::Refused { code: &code::BAD_MESSAGE, text: error.to_string() };
        let head = redirect::decode(frame.head).map_err(bad)?;
        let Some(caller) = self.caller else {
            let text = "a later start of the node has called".to_owned();
            return Err(Closed::Refused { code: &code::STALE_EPOCH, text });
        };
        let redirects = self.redirects.clone();
        let (began, at) = self.clocked(&redirects);
        let until = at + left(frame.meta.deadline_ms);
        let body = Bytes::copy_from_slice(frame.body);
        let ask = Ask {
            place: head.place,
            module: head.method.module().0,
            caller: (self.from.node.clone(), self.from.epoch),
            once: head.once,
            digest: digest(head.method, &body),
            elsewhere: true,
        };
        let within =
            Within { session: head.on_behalf, depth: head.depth, chain: head.chain, until: Some(until) };
        let job = Box::new(Job { from: self.from.clone(), method: head.method, within, body, ask, until });
        let origin = Origin { connection: self.link.generation, call: frame.meta.call };
        let budget = Budget { now: Some(self.now), until: began + INLINE_BUDGET, batch: true };
        let speaks = redirects.office.methods().and_then(|methods| methods.get(head.method));
        if let Some(entry) = speaks.filter(|entry| !entry.method.speaks(head.version_min, head.version)) {
            let method = entry.method;
            let text = format!(
                "{} is spoken in versions {} to {} here and {} to {} there",
                method.name, method.version_min, method.version, head.version_min, head.version
            );
            // A full outbox closes the connection, and the call with it.
            let _ = self.link.refuse(frame.meta.call, &code::VERSION_MISMATCH, text);
            return Ok(());
        }
        redirects.office.arrived(&redirects, caller, origin, RequestId(head.request), job, budget);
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
        redirects.office.step(
            &redirects,
            Event::Cancelled(origin),
            Budget { now: None, until: Mono::ZERO, batch: true },
        );
    }
}

impl Intake {
    /// When the batch began, and the time now, by a clock that is looked at now and then.
    fn clocked(&mut self, redirects: &Redirects) -> (Mono, Instant) {
        self.unclocked += 1;
        if self.began.is_none() || self.unclocked >= CALLS_PER_CLOCK {
            self.unclocked = 0;
            self.now = redirects.common.clock.now();
        }
        *self.began.get_or_insert_with(|| (self.now, Instant::now()))
    }
}

impl Drop for Intake {
    fn drop(&mut self) {
        // What runs here runs on: its caller may come again over another connection.
        self.redirects.office.left(&self.link);
    }
}

/// How long a caller waits that says so.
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
    fn nobody_waits_for_longer_than_anybody_may() {
        let left = [0, 1, 300_000, 300_001, u32::MAX].map(left);
        assert_eq!(left, [TIMEOUT, Duration::from_millis(1), TIMEOUT_MAX, TIMEOUT_MAX, TIMEOUT_MAX]);
    }
}
