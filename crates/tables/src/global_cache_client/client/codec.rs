//! Encoding and decoding of global-cache messages.

use std::collections::BTreeMap;

use base::{Epoch, Fence, NodeId, RequestId, Span};
use bytes::Bytes;
use net::link::{Closed, Link};
use net::outbox::NotQueued;
use prost::Message;
use wire::cache::{self, Acquire, Deny, Grant, Held, Reduce, Reduced, Refused, message};
use wire::code;
use wire::node::{Frame, Kind, Meta};

use crate::global_cache_client::{ArbiterListener, Evicted, FromArbiter, Mode, ToArbiter};

/// Body size at which a frame is closed, so that acquires with long keys stay well below the frame limit.
const BODY_BYTES_MAX: usize = 256 * 1024;
/// Record values are omitted while this much is unsent, or this much in values is undelivered.
const QUEUED_BYTES_MAX: usize = 1024 * 1024;

/// Messages that are received but not yet delivered.
#[derive(Default)]
pub(super) struct Received {
    pub messages: Vec<FromArbiter>,
    /// Record values by the position of their grant.
    values: BTreeMap<usize, Bytes>,
    value_bytes: usize,
}

impl Received {
    pub fn deliver(&mut self, listener: &dyn ArbiterListener) {
        listener.receive(&mut self.messages, std::mem::take(&mut self.values));
        self.clear();
    }

    pub fn clear(&mut self) {
        self.messages.clear();
        self.values.clear();
        self.value_bytes = 0;
    }
}

/// Entries of one kind, batched into one frame.
struct Body<'a> {
    link: &'a Link,
    kind: Kind,
    records: usize,
    bytes: Vec<u8>,
}

impl Body<'_> {
    fn add(&mut self, kind: Kind, write: impl FnOnce(&mut Vec<u8>)) -> Result<(), NotQueued> {
        if self.kind != kind || self.records == cache::RECORDS_MAX || self.bytes.len() >= BODY_BYTES_MAX {
            self.close()?;
        }
        self.kind = kind;
        self.records += 1;
        write(&mut self.bytes);
        Ok(())
    }

    fn close(&mut self) -> Result<(), NotQueued> {
        if self.records > 0 {
            self.link.push(&Meta::notice(self.kind), &[], &self.bytes)?;
            self.records = 0;
            self.bytes.clear();
        }
        Ok(())
    }
}

/// Queues messages in order. `value` is empty unless they are a single `Reduced`.
///
/// # Errors
///
/// Fails if the send buffer is full or closed. Messages removed from `messages` were queued or were in the
/// rejected frame.
pub(super) fn push(link: &Link, messages: &mut Vec<ToArbiter>, value: &[u8]) -> Result<(), NotQueued> {
    let mut body = Body { link, kind: cache::ACQUIRE, records: 0, bytes: Vec::new() };
    for message in messages.drain(..) {
        match message {
            ToArbiter::Ask { request, want, have, key } => body.add(cache::ACQUIRE, |out| {
                Acquire { request: RequestId(request), want: want.byte(), have, key: &key }.encode(out);
            })?,
            ToArbiter::Reassert { record, mode } => body.add(cache::REASSERT, |out| {
                out.extend_from_slice(&Held { record, mode: mode.byte(), seq: 0 }.encode());
            })?,
            ToArbiter::Reduced { record, seq, to, flushed } => {
                body.close()?;
                let head = Reduced { record, seq, to: to.byte(), flushed }.encode();
                let fits = !value.is_empty() && link.outbox.queued() < QUEUED_BYTES_MAX;
                link.push(&Meta::notice(cache::REDUCED), &head, if fits { value } else { &[] })?;
            }
            ToArbiter::Refused { record, seq, until } => {
                body.close()?;
                let until_ms = u32::try_from(until.as_millis()).unwrap_or(u32::MAX);
                let head = Refused { record, seq, until_ms }.encode();
                link.push(&Meta::notice(cache::REFUSED), &head, &[])?;
            }
        }
    }
    body.close()
}

/// Decodes a frame from the global cache.
pub(super) fn read(frame: &Frame<'_>, into: &mut Received) -> Result<(), Closed> {
    let received = &mut into.messages;
    match frame.meta.kind {
        cache::GRANT => {
            let Grant { request, mode, must_reload, seq, version_min } =
                Grant::decode(frame.head).map_err(unreadable)?;
            let evictions = message::Evictions::decode(frame.body).map_err(unreadable)?.evictions;
            let evicted = evictions.into_iter().map(evicted).collect::<Result<_, _>>()?;
            let (mode, must_reload) = (read_mode(mode)?, must_reload != 0);
            let value = message::GrantOptions::decode(frame.body).map_err(unreadable)?.value;
            if !value.is_empty() && into.value_bytes < QUEUED_BYTES_MAX {
                into.value_bytes += value.len();
                into.values.insert(received.len(), value);
            }
            received.push(FromArbiter::Granted { request, mode, seq, must_reload, version_min, evicted });
        }
        cache::DENY => {
            let Deny { request, code, retry_after_ms } = Deny::decode(frame.head).map_err(unreadable)?;
            let retry_after = Span::millis(retry_after_ms.into());
            received.push(FromArbiter::Denied { request, code, retry_after });
        }
        cache::REDUCE => {
            let Reduce { record, seq, to, within_ms } = Reduce::decode(frame.head).map_err(unreadable)?;
            let (to, within) = (read_mode(to)?, Span::millis(within_ms.into()));
            received.push(FromArbiter::Reduce { record, seq, to, within });
        }
        cache::REASSERTED => cache::held(frame.body, |Held { record, seq, .. }| {
            received.push(FromArbiter::Reasserted { record, seq: Some(seq).filter(|seq| *seq > 0) });
        })
        .map_err(unreadable)?,
        kind => return Err(unreadable(format!("kind {}", kind.0))),
    }
    Ok(())
}

fn evicted(eviction: message::Eviction) -> Result<Evicted, Closed> {
    let node = match eviction.node.as_str() {
        "" => None,
        name => Some(NodeId::new(name).map_err(unreadable)?),
    };
    Ok(Evicted { node, below: Fence::new(Epoch(eviction.epoch), eviction.session) })
}

fn read_mode(byte: u8) -> Result<Mode, Closed> {
    Mode::of_byte(byte).ok_or_else(|| unreadable(format!("mode {byte}")))
}

pub(super) fn unreadable(error: impl std::fmt::Display) -> Closed {
    Closed::Refused { code: &code::BAD_MESSAGE, text: error.to_string() }
}
