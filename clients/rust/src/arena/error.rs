//! The errors of a match client.

use std::time::Duration;

use wire::arena::packets::PACKET_BYTES_MAX;

use super::Refusal;
use super::message::{INPUT_BYTES_MAX, INPUT_WINDOW};
use crate::Error;

/// Why an operation of a [`MatchClient`](super::MatchClient) failed.
///
/// An error that ends the match client also fails its unanswered inputs. Only [`Ended`](Self::Ended) then specifies
/// whether the match applied them.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MatchError {
    /// The match refused the request.
    #[error("refused: {0}")]
    Refused(Refusal),
    /// The connection or the cluster failed.
    #[error(transparent)]
    Client(Error),
    /// The input has this many bytes, which is too many. Nothing was sent.
    #[error("failed to send an input: it has {0} bytes and the limit is {INPUT_BYTES_MAX}; send less")]
    InputTooLarge(usize),
    /// Too many inputs are unanswered. Nothing was sent.
    #[error(
        "failed to send an input: the window of {INPUT_WINDOW} unanswered inputs is full; wait for a reply"
    )]
    WindowFull,
    /// A spectator cannot send inputs or packets. Nothing was sent.
    #[error("failed to send to the match: this client is a spectator; join with a player's ticket")]
    Spectator,
    /// The match ended before the input's reply.
    #[error("the match has ended, and the input was {}", if *applied { "applied" } else { "not applied" })]
    Ended {
        /// The input used up its sequence number, so the result includes its effect, if it had one.
        applied: bool,
    },
    /// This client has left the match.
    #[error("this client has left the match")]
    Left,
    /// The connection has joined again with the same match type. It follows one match of each type.
    #[error("a newer join on this connection has replaced this match client; use the newer one")]
    Replaced,
    /// The new owner lacks inputs that were answered as predicted.
    #[error("failed to resume the match: its new owner lacks answered inputs; join with a new ticket")]
    InputsLost,
    /// No join succeeded within [`MatchOptions::join_timeout`](super::MatchOptions::join_timeout).
    #[error(
        "timed out after {after:?} trying to reach the match (last error: {last}); join with a new ticket"
    )]
    Unreachable {
        /// The timeout.
        after: Duration,
        /// The latest failure.
        last: Box<MatchError>,
    },
    /// The player is in no zone, for this reason of the server. It is empty after an ordinary logout.
    #[error("the player is in no zone: {}", if .0.is_empty() { "logged out" } else { .0.as_str() })]
    NoZone(String),
    /// The packet has this many bytes, which is too many. Nothing was sent.
    #[error("failed to send a packet: it has {0} bytes and the limit is {PACKET_BYTES_MAX}; send less")]
    PacketTooLarge(usize),
    /// The match has no packets. Nothing was sent.
    #[error("failed to send a packet: this match has no packets; allow them in its match type")]
    NoPackets,
    /// The packet's list of seats is empty. Nothing was sent.
    #[error("failed to send a packet: its list of seats is empty; name a seat, or omit the list")]
    NoRecipients,
}

impl MatchError {
    /// Returns the match's refusal, if that is the cause.
    pub fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::Refused(refusal) => Some(*refusal),
            _ => None,
        }
    }
}

impl From<Error> for MatchError {
    fn from(error: Error) -> Self {
        error.game().map_or(Self::Client(error), Self::Refused)
    }
}

/// Decodes the reply of the request `name`.
pub(super) fn decode<M: prost::Message + Default>(name: &'static str, body: &[u8]) -> Result<M, MatchError> {
    M::decode(body).map_err(|error| Error::BadReply { name, reason: error.to_string() }.into())
}
