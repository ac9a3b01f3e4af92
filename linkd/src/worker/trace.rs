//! Starts the traces of sampled requests. A request's span lasts until its reply is queued.

use base::{LinkSid, Mono};
use node::trace::{Context, Span};
use wire::code::Code;
use wire::frame::{self, Decoded};
use wire::link::Dispatch;
use wire::payload::{self, Family};

use super::state::State;
use crate::router::{Loss, ProviderRef, Weight};

/// Sampled requests of one client that await a reply. A further one ends the oldest span.
const PENDING_MAX: usize = 64;

/// A client's sampled requests, each with its request id.
#[derive(Default)]
pub struct PendingTraces(Vec<(i64, Span)>);

impl State {
    /// Like [`dispatch`](Self::dispatch), as the root of a trace.
    #[cold]
    pub(super) fn dispatch_traced(
        &mut self,
        now: Mono,
        to: ProviderRef,
        dispatch: Dispatch,
        weight: Weight,
        payload: &[u8],
    ) -> Result<(), Loss> {
        let mut span = Span::root("linkd request");
        span.set("linkstead.module", &dispatch.type_id.module().0);
        span.set("linkstead.protocol", &dispatch.type_id.protocol().0);
        if let Some(provider) = self.provider(to) {
            span.set("linkstead.provider", &provider.link.peer.node);
        }
        let sent =
            self.dispatch(now, to, dispatch, weight, payload, span.context().and_then(Context::to_bytes));
        if let Err(why) = &sent {
            span.fail(&format_args!("it was not sent to the provider: {why:?}"));
        } else {
            self.keep_until_reply(dispatch.link_sid, payload, span);
        }
        sent
    }

    /// Starts the trace of a login or a resume, if it is sampled.
    #[cold]
    pub(super) fn trace_login(&mut self, sid: LinkSid, payload: &[u8]) {
        if self.sampler.sample() {
            self.keep_until_reply(sid, payload, Span::root("linkd login"));
        }
    }

    /// Returns the trace of a client that is logging in, which has no other request in flight.
    pub(super) fn login_trace(&mut self, sid: LinkSid) -> Option<Context> {
        self.client(sid)?.traces.as_ref()?.0.first()?.1.context()
    }

    fn keep_until_reply(&mut self, sid: LinkSid, payload: &[u8], mut span: Span) {
        if let Ok((head, _)) = payload::decode(payload)
            && head.family == Family::Request
            && let Some(client) = self.client(sid)
        {
            // It remains if the client disconnects first.
            span.fail(&"no reply was sent");
            let pending = &mut client.traces.get_or_insert_default().0;
            pending.push((head.session, span));
            pending.drain(..pending.len().saturating_sub(PENDING_MAX));
        }
    }
}

/// Ends the span of the request that a client frame replies to, if there is one.
#[cold]
pub(super) fn forwarded(traces: &mut Option<Box<PendingTraces>>, frame: &[u8]) {
    if let Ok(Decoded::Frame(frame)) = frame::decode(frame, frame::PAYLOAD_BYTES_CEILING)
        && let Ok((head, _)) = payload::decode(frame.payload)
        && head.family == Family::Response
    {
        replied(traces, head.session, head.code);
    }
}

/// Ends the span of a request, if it has one.
pub(super) fn replied(traces: &mut Option<Box<PendingTraces>>, request: i64, result: i64) {
    let Some(PendingTraces(pending)) = traces.as_deref_mut() else { return };
    let Some(at) = pending.iter().position(|(id, _)| *id == request) else { return };
    let (_, mut span) = pending.remove(at);
    span.set("linkstead.result", &result);
    match Code::of_result(result) {
        Some(code) => span.fail(&code.name),
        None => span.succeed(),
    }
    traces.take_if(|traces| traces.0.is_empty());
}
