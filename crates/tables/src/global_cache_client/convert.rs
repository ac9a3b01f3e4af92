//! Direct conversion between provider messages and the global cache's events and actions, without encoding.

use base::RequestId;
use global_cache::lock_manager::{AcquireRequest, Action, Event, Key, Seq, SessionId};

use super::{FromArbiter, ToArbiter};

/// Converts a provider's message to an event.
pub fn event(session: SessionId, message: ToArbiter) -> Event {
    match message {
        ToArbiter::Ask { request, want, have, key } => {
            let have = Some(have).filter(|seq| *seq > 0).map(Seq);
            let (request, key) = (RequestId(request), Key(wire::cache::record(&key)));
            Event::Acquire { session, ask: AcquireRequest { request, key, want, have } }
        }
        ToArbiter::Reduced { record, seq, to, flushed } => {
            Event::Reduced { session, key: Key(record), seq: Seq(seq), to, flushed }
        }
        ToArbiter::Refused { record, seq, until } => {
            Event::Refused { session, key: Key(record), seq: Seq(seq), until }
        }
        ToArbiter::Reassert { record, mode } => Event::Reassert { session, key: Key(record), mode },
    }
}

/// Converts an action to a message and its recipient. Returns `None` for session and connection actions.
pub fn heard(action: &Action) -> Option<(SessionId, FromArbiter)> {
    Some(match action {
        Action::Grant { session, request, grant } => {
            let received = FromArbiter::Granted {
                request: request.0,
                mode: grant.mode,
                seq: grant.seq.0,
                must_reload: grant.must_reload,
                version_min: grant.version_min,
                evicted: grant.evicted.clone(),
            };
            (*session, received)
        }
        Action::Deny { session, request, why, retry_after } => {
            let (request, code, retry_after) = (request.0, why.code().number, *retry_after);
            (*session, FromArbiter::Denied { request, code, retry_after })
        }
        Action::Reduce { session, key, seq, to, within } => {
            (*session, FromArbiter::Reduce { record: key.0, seq: seq.0, to: *to, within: *within })
        }
        Action::Reasserted { session, key, seq } => {
            (*session, FromArbiter::Reasserted { record: key.0, seq: seq.map(|seq| seq.0) })
        }
        _ => return None,
    })
}
