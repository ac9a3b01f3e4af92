//! Core: what becomes of a call that has no result: whether it is sent anew, who may have it then, and what its caller is told.
//!
//! It is sent anew when nothing was done, or when whoever does it can't do it twice. What was on its way when a connection
//! broke may have been done: whatever is said after that is not known to be the whole truth.

use base::{Epoch, Mono, NodeId, Span};
use net::calls::CallError;
use wire::code;

/// Times that a call is sent anew: after an answer that its owner is another one, or after a connection that broke.
pub const AGAIN_MAX: u32 = 2;
/// How long a node whose connection broke is waited for, or who takes its place.
pub const BACK: Span = Span::secs(2);

/// One call's.
#[derive(Debug)]
pub struct Tries {
    /// Whoever does it knows that it was done, or doing it twice is doing it once.
    kept: bool,
    again: u32,
    /// A connection broke while its answer was waited for.
    broke: bool,
    /// Until when it is tried anew after that.
    back: Mono,
    /// To which start of which node it was sent first.
    first: Option<(NodeId, Epoch)>,
}

/// After an answer that is no result.
#[derive(Debug, PartialEq)]
pub enum Next {
    /// It is sent anew, once views of who owns what have had time to agree.
    Again,
    /// The caller is told.
    Told(CallError),
}

/// After a try that did not leave.
#[derive(Debug, PartialEq, Eq)]
pub enum Unsent {
    /// The caller is told why: nothing was done.
    Told,
    /// It is tried anew a little later.
    Waits,
    /// Nobody can have it, and that says nothing about the first time.
    Unknown,
}

impl Tries {
    pub fn new(kept: bool) -> Self {
        Self { kept, again: 0, broke: false, back: Mono::ZERO, first: None }
    }

    /// Whether this start of a node may have it: after a connection that broke only one that can't do it twice.
    pub fn may_go(&self, node: &NodeId, epoch: Epoch) -> bool {
        let same = |(first, start): &(NodeId, Epoch)| first == node && *start == epoch;
        !self.broke || self.kept || self.first.as_ref().is_some_and(same)
    }

    /// It has left.
    pub fn went(&mut self, node: &NodeId, epoch: Epoch) {
        self.first.get_or_insert_with(|| (node.clone(), epoch));
    }

    /// It could not be sent.
    pub fn unsent(&self, now: Mono) -> Unsent {
        match self.broke {
            false => Unsent::Told,
            true if now < self.back => Unsent::Waits,
            true => Unsent::Unknown,
        }
    }

    /// Its answer is no result. `left`: how long its caller waits at most.
    pub fn failed(&mut self, now: Mono, left: Span, failed: CallError) -> Next {
        self.broke |= failed == CallError::Broken;
        let repeats = match &failed {
            // Nothing was done, this time.
            CallError::Refused(refusal) => refusal.code == code::NOT_OWNER.number,
            // It may have been done.
            CallError::Broken => true,
            _ => false,
        };
        if !repeats || self.again >= AGAIN_MAX {
            return Next::Told(if self.broke { unknown(failed) } else { failed });
        }
        self.again += 1;
        self.back = now + BACK.min(left);
        Next::Again
    }
}

/// What is known of a call that was refused after a connection had broken with it: nothing, unless its method has spoken.
fn unknown(failed: CallError) -> CallError {
    match failed {
        CallError::Refused(refusal) if refusal.game == 0 && refusal.code != code::EXCEPTION.number => {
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

    fn again(tries: &mut Tries, failed: CallError) -> bool {
        tries.failed(Mono(0), LEFT, failed) == Next::Again
    }

    #[test]
    fn a_wrong_owner_is_asked_no_more_often_than_said() {
        let mut tries = Tries::new(false);
        tries.went(&node("a"), Epoch(1));
        for _ in 0..AGAIN_MAX {
            assert!(again(&mut tries, refused(&code::NOT_OWNER)));
            assert!(tries.may_go(&node("b"), Epoch(1)), "nothing was done");
        }
        let told = tries.failed(Mono(0), LEFT, refused(&code::NOT_OWNER));
        assert_eq!(told, Next::Told(refused(&code::NOT_OWNER)));
        assert_eq!(tries.unsent(Mono(0)), Unsent::Told);
    }

    #[test]
    fn what_may_have_been_done_goes_only_to_whom_it_went() {
        let mut plain = Tries::new(false);
        plain.went(&node("a"), Epoch(1));
        assert!(again(&mut plain, CallError::Broken));
        let may = [("a", 1), ("a", 2), ("b", 1)].map(|(name, epoch)| plain.may_go(&node(name), Epoch(epoch)));
        assert_eq!(may, [true, false, false]);
        let mut kept = Tries::new(true);
        kept.went(&node("a"), Epoch(1));
        assert!(again(&mut kept, CallError::Broken) && kept.may_go(&node("b"), Epoch(7)));
    }

    #[test]
    fn after_a_break_a_refusal_is_not_the_whole_truth() {
        let mut tries = Tries::new(true);
        tries.went(&node("a"), Epoch(1));
        assert!(again(&mut tries, CallError::Broken));
        let told = |failed| Tries { broke: true, ..Tries::new(true) }.failed(Mono(0), LEFT, failed);
        assert_eq!(told(refused(&code::BUSY)), Next::Told(CallError::Broken));
        assert_eq!(told(refused(&code::EXCEPTION)), Next::Told(refused(&code::EXCEPTION)));
        assert_eq!(told(CallError::Timeout), Next::Told(CallError::Timeout));
    }

    #[test]
    fn who_broke_off_is_waited_for_while_there_is_time() {
        let mut tries = Tries::new(true);
        assert!(again(&mut tries, CallError::Broken));
        assert_eq!((tries.unsent(Mono(0)), tries.unsent(Mono(2_000_000))), (Unsent::Waits, Unsent::Unknown));
        assert_eq!(tries.failed(Mono(0), Span::millis(5), CallError::Broken), Next::Again);
        assert_eq!(tries.unsent(Mono(5_000)), Unsent::Unknown, "its caller waits no longer");
    }
}
