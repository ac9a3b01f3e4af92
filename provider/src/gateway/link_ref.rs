//! The cluster-wide address of a client session.

use std::fmt;

use base::{Epoch, LinkSid, NodeId};

/// Identifies one client session permanently: a linkd never reuses a link sid within an epoch, and a restart
/// changes the epoch. It can be held indefinitely; sending to an ended session does nothing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkRef {
    /// The gateway that holds the connection.
    pub linkd: NodeId,
    /// The gateway's incarnation.
    pub epoch: Epoch,
    /// The session's id on that gateway.
    pub sid: LinkSid,
}

impl fmt::Display for LinkRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.linkd, self.epoch, self.sid)
    }
}
