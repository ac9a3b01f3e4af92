//! Sends grants, with the value that the previous holder has passed on. A value lives only until its grant is
//! sent: the core never sees it, so it is neither saved nor replicated.

use metrics::{Counter, counter};
use prost::Message;
use prost::bytes::Bytes;
use wire::cache::{self, PASSED_BYTES_MAX, message};

use super::{Hub, Inner};
use crate::lock_manager::{Action, Event, Evicted, Grant, Key, SessionId};
use crate::server::pending::PendingItem;

/// Values are dropped while a send buffer has this much, or a pending batch this much in values.
const QUEUED_BYTES_MAX: usize = 1024 * 1024;

/// Whether an action gets the value that came with a Reduced of `key`. The action must result from that very
/// event: it then proves that the sender held the record until now, so no other provider has changed it.
pub fn takes_value(action: &Action, key: Key) -> bool {
    matches!(action, Action::Grant { grant, .. } if grant.key == key && grant.must_reload)
}

/// The value of the Reduced that is being handled, and the counters.
pub(super) struct Values {
    current: Option<(Key, Bytes)>,
    passed: Counter,
    dropped: Counter,
}

impl Values {
    pub fn new() -> Self {
        let outcome =
            |outcome: &'static str| counter!("linkstead_arbiter_values_total", "outcome" => outcome);
        Self { current: None, passed: outcome("passed"), dropped: outcome("dropped") }
    }
}

impl Hub {
    /// Handles the Reduced of `key`. `value` is empty if the provider passes none.
    pub fn reduced(&self, event: Event, key: Key, value: &[u8]) {
        let mut inner = self.inner.borrow_mut();
        match value.len() {
            0 => {}
            1..=PASSED_BYTES_MAX => inner.values.current = Some((key, Bytes::copy_from_slice(value))),
            _ => inner.values.dropped.increment(1),
        }
        inner.step(self.clock.now(), event);
        inner.values.current = None;
    }
}

impl Inner {
    /// Sends or queues a grant that takes the current value. Returns any other action.
    pub(super) fn pass_value(&mut self, action: Action) -> Option<Action> {
        let Some((_, value)) = self.values.current.as_ref().filter(|(key, _)| takes_value(&action, *key))
        else {
            return Some(action);
        };
        if self.turn.as_ref().is_some_and(|turn| turn.value_bytes >= QUEUED_BYTES_MAX) {
            self.values.dropped.increment(1);
            return Some(action);
        }
        let Action::Grant { session, request, grant } = action else { return Some(action) };
        let value = value.clone();
        match &mut self.turn {
            Some(turn) => {
                turn.value_bytes += value.len();
                turn.items.push(PendingItem::GrantWithValue { session, request, grant, value });
            }
            None => self.grant(session, request.0, &grant, Some(value)),
        }
        None
    }

    pub(super) fn grant(&mut self, session: SessionId, request: u64, grant: &Grant, value: Option<Bytes>) {
        let head = cache::Grant {
            request,
            mode: grant.mode.byte(),
            must_reload: grant.must_reload.into(),
            seq: grant.seq.0,
            version_min: grant.version_min,
        };
        let eviction = |evicted: &Evicted| message::Eviction {
            node: evicted.node.as_ref().map(|node| node.as_str().to_owned()).unwrap_or_default(),
            epoch: evicted.below.epoch.0,
            session: evicted.below.session,
        };
        let mut body = Vec::new();
        if let Some(value) = value {
            let open = self.conn(session).and_then(|conn| self.open.get(&conn));
            if open.is_some_and(|open| open.link.outbox.queued() < QUEUED_BYTES_MAX) {
                self.values.passed.increment(1);
                body = message::GrantOptions { value }.encode_to_vec();
            } else {
                self.values.dropped.increment(1);
            }
        }
        if !grant.evicted.is_empty() {
            body.extend(
                message::Evictions { evictions: grant.evicted.iter().map(eviction).collect() }
                    .encode_to_vec(),
            );
        }
        self.say(session, cache::GRANT, &head.encode(), &body);
    }
}
