//! The error codes of matches. They travel as game codes of the module that received the request.

use std::fmt;

use crate::game_code::{ErrorCode, GameCode};

macro_rules! refusals {
    ($($variant:ident = $number:literal, $name:literal, $text:literal;)*) => {
        /// Why a request about a match was refused. A refused request changes nothing.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Refusal {
            $(#[doc = concat!("`", $name, "`: ", $text, ".")] $variant = $number,)*
        }

        impl ErrorCode for Refusal {
            const CODES: &'static [GameCode] = &[$(GameCode::new($number, $name, $text)),*];

            fn describe(&self) -> GameCode {
                match self {
                    $(Self::$variant => GameCode::new($number, $name, $text),)*
                }
            }

            fn from_code(code: i32) -> Option<Self> {
                match code {
                    $($number => Some(Self::$variant),)*
                    _ => None,
                }
            }
        }
    };
}

refusals! {
    NoMatch = 9001, "NO_MATCH", "the match does not exist, or the account is not in it";
    Queued = 9002, "QUEUED", "the account is still waiting in a matchmaking queue; retry";
    Starting = 9003, "STARTING", "the match is not ready yet; retry";
    Recovering = 9004, "RECOVERING", "the match is changing its owner; join again after a short delay";
    Ended = 9005, "ENDED", "the match has ended; request its result";
    NoResult = 9006, "NO_RESULT", "the match has no result for this account yet";
    TicketInvalid = 9010, "JOIN_TICKET_INVALID", "the ticket is for another account, match or generation, or is forged";
    TicketExpired = 9011, "JOIN_TICKET_EXPIRED", "the ticket has expired; request a new one";
    TicketReplayed = 9012, "JOIN_TICKET_REPLAYED", "another client has used the ticket; request a new one";
    Full = 9013, "MATCH_FULL", "every seat or spectator place is taken";
    NotJoined = 9020, "NOT_JOINED", "this connection has not joined the match at its current owner; join again";
    SessionClosed = 9021, "SESSION_CLOSED", "a newer join replaced this input session, or the player has left";
    QueueFull = 9022, "INPUT_QUEUE_FULL", "too many inputs are waiting for a tick; resend after a delay";
    OutOfOrder = 9023, "INPUT_OUT_OF_ORDER", "an earlier input is missing; resend all unanswered inputs";
    InputConflict = 9024, "INPUT_CONFLICT", "the id was already used with a different payload";
    Resync = 9025, "INPUT_TOO_OLD", "the input was applied, but its reply has left the dedup window; use the current state";
    InputInvalid = 9026, "INPUT_INVALID", "the input is too large or cannot be decoded";
    NoCapacity = 9030, "NO_CAPACITY", "no healthy host of this region and build has capacity; retry later";
    RequestConflict = 9031, "REQUEST_CONFLICT", "the request id was already used for a different request";
    RequestInvalid = 9032, "REQUEST_INVALID", "the request exceeds a limit or names something unknown";
    PlayerBusy = 9033, "PLAYER_BUSY", "a player is already in a match or a queue of this match type";
    EntryRefused = 9034, "ENTRY_REFUSED", "the game has refused a player's entry, such as its deck or fee";
    NoLobby = 9035, "NO_LOBBY", "no open lobby has this code, or the account does not lead one";
}

impl Refusal {
    /// Calls [`base::fault::note_outage`] if the same request may succeed later.
    #[doc(hidden)]
    pub fn note_if_outage(self) {
        if matches!(self, Self::QueueFull | Self::Recovering | Self::NoCapacity) {
            base::fault::note_outage();
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.note_if_outage();
        let GameCode { name, text, .. } = self.describe();
        write!(f, "{name}: {text}")
    }
}

impl std::error::Error for Refusal {}
