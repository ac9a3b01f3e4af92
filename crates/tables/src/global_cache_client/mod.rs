//! The provider's side of the global cache protocol: messages in both directions, and a session with a lease.

pub mod client;
pub mod convert;
pub mod embedded;
pub mod routing;
pub mod session;

use std::collections::BTreeMap;

use base::{Epoch, Fence, Mono, Span};
use bytes::Bytes;
pub use global_cache::lock_manager::{Evicted, Mode};
use wire::cache::message::{LogSupport, SchemaSurvey};

/// A message from a provider's record cache to the global cache.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ToArbiter {
    /// Acquires a record. `have` is the grant number of the cached copy, or 0 if there is none.
    Ask { request: u64, want: Mode, have: u64, key: Bytes },
    /// Confirms that the grant is reduced to `to`; `flushed` is the version in storage. A reduction to
    /// [`Mode::Invalid`] may also be unsolicited.
    Reduced { record: u128, seq: u64, to: Mode, flushed: u64 },
    /// Refuses to reduce yet. The global cache retries after `until`.
    Refused { record: u128, seq: u64, until: Span },
    /// Reasserts a grant from before the global cache restarted.
    Reassert { record: u128, mode: Mode },
}

/// A message from the global cache to a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FromArbiter {
    Granted {
        request: u64,
        mode: Mode,
        seq: u64,
        must_reload: bool,
        version_min: u64,
        evicted: Vec<Evicted>,
    },
    /// An acquire was denied, with an error code and a retry delay.
    Denied {
        request: u64,
        code: i32,
        retry_after: Span,
    },
    Reduce {
        record: u128,
        seq: u64,
        to: Mode,
        within: Span,
    },
    /// The new grant number, or `None` if the reassertion was rejected.
    Reasserted {
        record: u128,
        seq: Option<u64>,
    },
}

/// Client side of the global cache connection. Messages are delivered in order. Messages queued while there
/// is no session are dropped; see [`ArbiterListener::resumed`].
pub trait Arbiter: Send + Sync + std::fmt::Debug {
    /// Drains `messages` into the send queue. The caller holds the locks of the records involved, so no response
    /// is handled before this returns.
    fn say(&self, messages: &mut Vec<ToArbiter>);

    /// Queues a [`ToArbiter::Reduced`] with the record's encoded value for the next holder. The default omits the
    /// value, so that the next holder loads it.
    fn queue_with_value(&self, reduced: ToArbiter, _value: Bytes) {
        self.say(&mut vec![reduced]);
    }

    /// Flushes the send queue. Called without record locks.
    fn send(&self) {}

    /// As [`send`](Self::send), but may let other ready tasks queue their messages first, to share one write.
    fn send_soon(&self) {
        self.send();
    }

    /// Ends the session because the storage has fenced it out, regardless of the global cache's view, and
    /// starts a new one.
    fn abandon(&self) {}

    /// Receives the lowest fencing token that the storage accepts, before [`abandon`](Self::abandon).
    fn handle_fenced(&self, _below: Fence) {}

    /// Runs the survey of the schema now, if no lease renewals carry it.
    #[doc(hidden)]
    fn run_survey(&self) {}
}

/// Receives session events and messages. The session task calls these methods sequentially.
pub trait ArbiterListener: Send + Sync {
    /// Handles a batch of messages. The replies are sent as one batch. `values` has those that previous holders have
    /// passed on, each under the position of its grant in `messages`.
    fn receive(&self, messages: &mut Vec<FromArbiter>, values: BTreeMap<usize, Bytes>);

    /// A new session has begun with no records, and commits are allowed until `until`. Earlier grants are
    /// dropped. `epoch` is the global cache's epoch.
    fn opened(&self, epoch: Epoch, fence: Fence, until: Mono);

    /// A restarted global cache accepted the login while the lease was still valid. Returns the grants to
    /// reassert under the new fence. Commits pause until [`extended`](Self::extended), which follows once all
    /// reassertions are answered. Called again if the connection is lost before that.
    fn reopened(&self, epoch: Epoch, fence: Fence) -> Vec<ToArbiter>;

    /// The session continues on a new connection. Unanswered requests must be resent.
    fn resumed(&self);

    /// Commits are allowed until `until`.
    fn extended(&self, until: Mono);

    /// Reports whether the providers with a session can apply commit logs, in reply to a renewal from `sent`.
    #[doc(hidden)]
    fn receive_log_support(&self, _sent: Mono, _support: &LogSupport) {}

    /// Returns this provider's part of the survey of the schema.
    #[doc(hidden)]
    fn report_schema(&self) -> SchemaSurvey {
        SchemaSurvey::default()
    }

    /// Receives the merged survey.
    #[doc(hidden)]
    fn receive_survey(&self, _reply: &LogSupport) {}

    /// The lease expired without a renewal. Unflushed commits must be written now.
    fn released(&self);

    /// The session has ended. All records must be dropped.
    fn lost(&self);
}
