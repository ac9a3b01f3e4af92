//! Decoded messages between providers and the global cache.

use base::{Fence, Mono};
use bytes::Bytes;
use tables::{FromArbiter, ToArbiter};

/// One incarnation of a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProcessId {
    pub who: usize,
    /// The epoch of its node.
    pub life: u64,
}

impl std::fmt::Display for ProcessId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "p{}.{}", self.who, self.life)
    }
}

/// A connection; a later one has a larger number.
pub type ConnId = u64;

/// A message to the global cache.
#[derive(Debug, Clone)]
pub enum Up {
    /// `sent` is the time on the provider's clock, which the response echoes.
    Login {
        pid: ProcessId,
        sent: Mono,
    },
    /// Joins another shard under the first shard's session.
    Join {
        place: ProcessId,
        fence: Fence,
    },
    Renew {
        sent: Mono,
    },
    /// A Reduced may carry the record's value.
    Word(ToArbiter, Option<Bytes>),
    /// All records held under the previous global cache epoch have been reasserted.
    Settled,
    Bye,
}

/// A message from the global cache.
#[derive(Debug, Clone)]
pub enum Down {
    Welcome {
        sent: Mono,
        fence: Fence,
    },
    Renewed {
        sent: Mono,
    },
    /// A grant may carry the record's value.
    Received(FromArbiter, Option<Bytes>),
    /// The connection closes with this error code.
    Goodbye(i32),
    /// The answer to [`Up::Bye`].
    Done,
}
