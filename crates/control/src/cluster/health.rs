//! An agent's health according to its heartbeats. It only orders the candidates of a call: the least healthy agent still
//! gets the calls that no other can take.

use agent::protocol::Heartbeat;

/// From the best to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Health {
    #[default]
    Normal,
    NearLimit,
    /// It may exit during a call.
    Draining,
    Overloaded,
    /// It has missed a heartbeat. A write that it never answers has an unknown outcome, so it comes last.
    Silent,
}

impl Health {
    /// An agent is normal until its first heartbeat.
    pub fn of(heartbeat: Option<&Heartbeat>, is_silent: bool) -> Self {
        let Some(Heartbeat { sample, .. }) = heartbeat else { return Self::Normal };
        match sample.overload {
            _ if is_silent => Self::Silent,
            2.. => Self::Overloaded,
            _ if sample.draining => Self::Draining,
            1 => Self::NearLimit,
            0 => Self::Normal,
        }
    }
}
