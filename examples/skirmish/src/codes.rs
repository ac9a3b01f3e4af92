//! The skirmish's error codes. The client receives the number and the name; the text is only logged.

/// Why a match rejects an input, or the lobby a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, linkstead::ErrorCode)]
#[non_exhaustive]
pub enum Refusal {
    /// you have no bullets; collect a crate
    NoAmmunition = 1,
    /// shots must be 4 ticks apart
    Reloading = 2,
    /// you cannot shoot until you respawn
    Dead = 3,
    /// the input has no action, an unknown direction, or an aim that is zero or too long
    BadInput = 4,
    /// a match has 2 to 10 fighters, either invited players or open seats, and lasts at most 1,800 seconds
    BadMatch = 11,
    /// this match is only for invited players
    NotInvited = 12,
}
