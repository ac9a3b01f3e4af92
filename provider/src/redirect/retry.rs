//! Core: the retry policy of a call: whether it is resent, to which node, and which error its caller gets.
//!
//! A call is retried if it did not run, or if the callee cannot run it twice. A call in flight when its
//! connection broke may have run, so a later rejection does not prove that it did not.

use base::{Epoch, Mono, NodeId, Span};
use net::calls::CallError;
use wire::code;

/// Limit on retries, after NOT_OWNER or a broken connection.
pub const RETRIES_MAX: u32 = 2;
/// How long to wait for a disconnected node or its replacement.
pub const BACK: Span = Span::secs(2);

/// The retry state of one call.
#[derive(Debug)]
pub struct RetryState {
    /// The call is deduplicated in the storage, or is idempotent.
    kept: bool,
    again: u32,
    /// A connection broke while the call was in flight.
    broke: bool,
    /// Deadline for reconnecting after that.
    back: Mono,
    /// The node incarnation it was first sent to.
    first: Option<(NodeId, Epoch)>,
}

/// The decision after a failed attempt.
#[derive(Debug, PartialEq)]
pub enum Next {
    /// Retry, after providers have had time to agree on ownership.
    Again,
    /// Return this error to the caller.
    Told(CallError),
}

/// The decision after an attempt that could not be sent.
#[derive(Debug, PartialEq, Eq)]
pub enum Unsent {
    /// Return the send error: the call did not run.
    Told,
    /// Retry shortly.
    Waits,
    /// No provider can take the call, and the outcome of the first attempt is unknown.
    Unknown,
}

impl RetryState {
    /// Creates the state of a new call. `kept`: it is deduplicated or idempotent.
    pub fn new(kept: bool) -> Self {
        Self { kept, again: 0, broke: false, back: Mono::ZERO, first: None }
    }

    /// Returns whether the call may go to this incarnation. After a broken connection, only one that cannot
    /// run it twice qualifies.
    pub fn may_go(&self, node: &NodeId, epoch: Epoch) -> bool {
        let same = |(first, start): &(NodeId, Epoch)| first == node && *start == epoch;
        !self.broke || self.kept || self.first.as_ref().is_some_and(same)
    }

    /// Records that the call was sent.
    pub fn went(&mut self, node: &NodeId, epoch: Epoch) {
        self.first.get_or_insert_with(|| (node.clone(), epoch));
    }

    /// Decides what to do when the call could not be sent.
    pub fn unsent(&self, now: Mono) -> Unsent {
        match self.broke {
            false => Unsent::Told,
            true if now < self.back => Unsent::Waits,
            true => Unsent::Unknown,
        }
    }

    /// Decides what to do after a failure. `left` is the time until the caller's deadline.
    pub fn failed(&mut self, now: Mono, left: Span, failed: CallError) -> Next {
        self.broke |= failed == CallError::Broken;
        let repeats = match &failed {
            // This attempt did not run.
            CallError::Refused(refusal) => refusal.code == code::NOT_OWNER.number,
            // It may have run.
            CallError::Broken => true,
            _ => false,
        };
        if !repeats || self.again >= RETRIES_MAX {
            return Next::Told(if self.broke { unknown(failed) } else { failed });
        }
        self.again += 1;
        self.back = now + BACK.min(left);
        Next::Again
    }
}

/// After a broken connection a rejection leaves the outcome unknown, unless it comes from the method itself.
fn unknown(failed: CallError) -> CallError {
    let of_method = [code::EXCEPTION.number, code::PROVIDER_BROKEN.number];
    match failed {
        CallError::Refused(refusal) if refusal.game == 0 && !of_method.contains(&refusal.code) => {
            CallError::Broken
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use net::link::refusal;

    use super::*;

    const LEFT: Span = Span::secs(30);

    fn node(name: &str) -> NodeId {
        NodeId::new(name).unwrap()
    }

    fn refused(code: &code::Code) -> CallError {
        CallError::Refused(refusal(code, "so"))
    }

    fn again(tries: &mut RetryState, failed: CallError) -> bool {
        tries.failed(Mono(0), LEFT, failed) == Next::Again
    }

    #[test]
    fn not_owner_retries_are_limited() {
        let mut tries = RetryState::new(false);
        tries.went(&node("a"), Epoch(1));
        for _ in 0..RETRIES_MAX {
            assert!(again(&mut tries, refused(&code::NOT_OWNER)));
            assert!(tries.may_go(&node("b"), Epoch(1)), "nothing was done");
        }
        let next = tries.failed(Mono(0), LEFT, refused(&code::NOT_OWNER));
        assert_eq!(next, Next::Told(refused(&code::NOT_OWNER)));
        assert_eq!(tries.unsent(Mono(0)), Unsent::Told);
    }

    #[test]
    fn possibly_run_call_retries_only_on_the_same_node() {
        let mut plain = RetryState::new(false);
        plain.went(&node("a"), Epoch(1));
        assert!(again(&mut plain, CallError::Broken));
        let may = [("a", 1), ("a", 2), ("b", 1)].map(|(name, epoch)| plain.may_go(&node(name), Epoch(epoch)));
        assert_eq!(may, [true, false, false]);
        let mut kept = RetryState::new(true);
        kept.went(&node("a"), Epoch(1));
        assert!(again(&mut kept, CallError::Broken) && kept.may_go(&node("b"), Epoch(7)));
    }

    #[test]
    fn rejection_after_disconnect_is_unknown_outcome() {
        let mut tries = RetryState::new(true);
        tries.went(&node("a"), Epoch(1));
        assert!(again(&mut tries, CallError::Broken));
        let next = |failed| RetryState { broke: true, ..RetryState::new(true) }.failed(Mono(0), LEFT, failed);
        assert_eq!(next(refused(&code::BUSY)), Next::Told(CallError::Broken));
        for code in [&code::EXCEPTION, &code::PROVIDER_BROKEN] {
            assert_eq!(next(refused(code)), Next::Told(refused(code)));
        }
        assert_eq!(next(CallError::Timeout), Next::Told(CallError::Timeout));
    }

    #[test]
    fn disconnected_node_is_awaited_until_deadline() {
        let mut tries = RetryState::new(true);
        assert!(again(&mut tries, CallError::Broken));
        assert_eq!((tries.unsent(Mono(0)), tries.unsent(Mono(2_000_000))), (Unsent::Waits, Unsent::Unknown));
        assert_eq!(tries.failed(Mono(0), Span::millis(5), CallError::Broken), Next::Again);
        assert_eq!(tries.unsent(Mono(5_000)), Unsent::Unknown, "the caller's deadline has passed");
    }
}
