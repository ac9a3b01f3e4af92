//! The cluster-wide address of a client session.

use std::fmt;

use base::{Epoch, LinkSid, NodeId};

/// One client session, for ever: a linkd's start never uses a link sid twice, and another start has another epoch. Keep
/// it in memory as long as you like; sending to a session that is gone does nothing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkRef {
    /// The gateway that holds the connection.
    pub linkd: NodeId,
    /// Which start of it.
    pub epoch: Epoch,
    pub sid: LinkSid,
}

impl fmt::Display for LinkRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.linkd, self.epoch, self.sid)
    }
}
