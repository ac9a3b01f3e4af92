//! Client errors, with the party at fault and whether a retry helps.

use std::time::Duration;

use base::{Blame, ModuleId, Retry, Span};
use wire::code::Code;

use crate::game_code::decode_name;
use crate::{ErrorCode, Report};

/// Why a request or a connection attempt failed.
///
/// ```
/// # use linkstead_client::Error;
/// fn react(error: &Error) -> &'static str {
///     match error.retry() {
///         base::Retry::Now | base::Retry::After(_) => "nothing was executed: ask again",
///         base::Retry::Unknown => "look at the state first, or repeat with the same request id",
///         base::Retry::Never => "notify the player",
///     }
/// }
/// # assert_eq!(react(&Error::Busy { waiting: 64 }), "nothing was executed: ask again");
/// ```
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The options are invalid. Nothing was dialled.
    #[error("invalid options: {0}")]
    BadOptions(String),
    /// The connection could not be established.
    #[error(
        "failed to connect to the linkd at {addr}: {reason}; check the address and that the linkd is running"
    )]
    Unreachable {
        /// The address that was dialled.
        addr: String,
        /// The cause.
        reason: String,
    },
    /// Dial, handshake and login did not finish in time.
    #[error(
        "timed out after {within:?} connecting to {addr}; check that this is a linkd's TCP port and whether it \
         uses TLS, or retry"
    )]
    ConnectTimeout {
        /// The address that was dialled.
        addr: String,
        /// The timeout.
        within: Duration,
    },
    /// TLS verification failed and nothing was sent. Another server may be listening, or the certificate must
    /// be renewed.
    #[error("failed to verify the server at {addr}: {reason}")]
    Unproven {
        /// The address that was dialled.
        addr: String,
        /// The cause.
        reason: String,
    },
    /// The server does not use this client's protocol.
    #[error("{addr} does not use this client's protocol: {reason}")]
    NotLinkd {
        /// The address that was dialled.
        addr: String,
        /// The cause.
        reason: String,
    },
    /// [`Token::fresh`](crate::Token::fresh) or the [`LoginStorage`](crate::LoginStorage) failed.
    #[error("failed to get a login token: {0}")]
    NoToken(String),
    /// The cluster or the game rejected the request. [`Error::game_code`] returns game-defined codes.
    #[error("refused: {name} ({code})")]
    Refused {
        /// The result code.
        code: i64,
        /// The code's name. A game's code has one if its module lists it in `errors(…)`.
        name: &'static str,
    },
    /// The client is closed. Nothing was sent.
    #[error("the connection is closed: {0}")]
    Closed(Cause),
    /// The client is reconnecting. Nothing was sent.
    #[error("the client is reconnecting; nothing was sent")]
    Reconnecting,
    /// The request was sent, and its connection ended before the answer.
    #[error("the connection ended before the reply ({0}); the outcome is unknown")]
    Lost(Cause),
    /// No reply arrived in time. The request may have been executed.
    #[error("timed out after {0:?} waiting for the reply; the outcome is unknown")]
    Timeout(Duration),
    /// Too many requests or bytes are pending. Nothing was sent.
    #[error("{waiting} requests or bytes are already pending; nothing was sent")]
    Busy {
        /// The number of pending requests or bytes.
        waiting: usize,
    },
    /// The message exceeds the payload limit. Nothing was sent.
    #[error("the message has {bytes} bytes, at most {bytes_max} may be sent; send less")]
    TooLarge {
        /// The size of the message.
        bytes: usize,
        /// The limit.
        bytes_max: u32,
    },
    /// The reply could not be decoded.
    #[error(
        "failed to decode the reply of {name}: {reason}; the client and provider use different message \
         definitions"
    )]
    BadReply {
        /// The protocol's name.
        name: &'static str,
        /// The cause.
        reason: String,
    },
}

/// Why a connection ended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Cause {
    /// The client closed it.
    #[error("closed by the client")]
    ByUs,
    /// The server closed it without a report.
    #[error("closed by the server without a reason")]
    ByServer,
    /// The server sent this report immediately before closing.
    #[error("ended by the server: {0}")]
    Reported(Report),
    /// The server sent nothing for this long.
    #[error("received nothing for {0:?}")]
    Silent(Duration),
    /// An I/O error, or a login that failed during a reconnect.
    #[error("connection failed: {0}")]
    Broken(String),
    /// A server bug, or a different service is listening.
    #[error("the server violated the protocol: {0}")]
    BadFrame(String),
}

const SOON: Retry = Retry::After(Span::millis(200));
/// The result of the kit's RATE_LIMITED, the only code of a game after which a retry helps.
const KIT_RATE_LIMITED: i64 = (11_200 << 32) | 1_120_002;

impl Error {
    pub(crate) fn refused(code: i64) -> Self {
        let name = match Code::of_result(code) {
            Some(entry) => entry.name,
            None if game_code(code).is_some() => "a code of the game",
            None => "unknown code",
        };
        Self::Refused { code, name }
    }

    /// Takes the name of a game's code from the body of the reply.
    pub(crate) fn named(self, body: &[u8]) -> Self {
        match self {
            Self::Refused { code, name } if game_code(code).is_some() => {
                Self::Refused { code, name: decode_name(body).unwrap_or(name) }
            }
            other => other,
        }
    }

    /// Returns whether the game rejected the request with this code: `error.is(Refusal::NoGold)`.
    #[expect(clippy::needless_pass_by_value, reason = "the caller names a variant")]
    pub fn is(&self, code: impl ErrorCode) -> bool {
        self.game_code().is_some_and(|(_, number)| number == code.describe().code)
    }

    /// Returns the variant of `E` that the game rejected the request with.
    pub fn game<E: ErrorCode>(&self) -> Option<E> {
        E::from_code(self.game_code()?.1)
    }

    /// Returns the party at fault, as the cluster sees it: `Client` is this side, `Peer` another node or the
    /// network, `Us` the cluster.
    pub fn blame(&self) -> Blame {
        match self {
            Error::BadOptions(_) | Error::TooLarge { .. } | Error::Busy { .. } | Error::NoToken(_) => {
                Blame::Client
            }
            Error::Refused { code, .. } => Code::of_result(*code).map_or(Blame::Client, |entry| entry.blame),
            Error::Closed(cause) | Error::Lost(cause) => cause.blame(),
            Error::BadReply { .. } | Error::NotLinkd { .. } | Error::Unproven { .. } => Blame::Us,
            Error::Unreachable { .. }
            | Error::ConnectTimeout { .. }
            | Error::Reconnecting
            | Error::Timeout(_) => Blame::Peer,
        }
    }

    /// Returns whether a retry can help. `Unknown` means that the request may have been executed.
    pub fn retry(&self) -> Retry {
        match self {
            Error::BadOptions(_)
            | Error::NotLinkd { .. }
            | Error::Unproven { .. }
            | Error::TooLarge { .. }
            | Error::Closed(_) => Retry::Never,
            Error::Refused { code: KIT_RATE_LIMITED, .. } => Retry::After(Span::secs(1)),
            Error::Refused { code, .. } => Code::of_result(*code).map_or(Retry::Never, |entry| entry.retry),
            Error::Unreachable { .. } | Error::ConnectTimeout { .. } | Error::NoToken(_) => {
                Retry::After(Span::secs(1))
            }
            Error::Reconnecting | Error::Busy { .. } => SOON,
            Error::Lost(_) | Error::Timeout(_) | Error::BadReply { .. } => Retry::Unknown,
        }
    }

    /// Returns whether the failure may pass by itself, as after a crash, a restart, an overload or a rate limit.
    /// Unlike [`retry`](Self::retry), it excludes bugs. The request may have been executed.
    ///
    /// ```
    /// # use linkstead_client::Error;
    /// assert!(Error::Reconnecting.is_outage());
    /// assert!(!Error::BadReply { name: "Shop.buy", reason: String::new() }.is_outage());
    /// ```
    pub fn is_outage(&self) -> bool {
        let is_bug = matches!(self, Error::BadReply { .. }) || self.code() == Some(&wire::code::EXCEPTION);
        self.retry() != Retry::Never && !is_bug
    }

    /// Returns the registry code if the cluster rejected the request, such as `wire::code::NO_PROVIDER`.
    pub fn code(&self) -> Option<&'static Code> {
        match self {
            Error::Refused { code, .. } => Code::of_result(*code),
            Error::Closed(cause) | Error::Lost(cause) => cause.code(),
            _ => None,
        }
    }

    /// Returns the module and its code if the game rejected the request.
    ///
    /// ```
    /// # use linkstead_client::Error;
    /// let error = Error::Refused { code: 2 << 32 | 7, name: "a code of the game" };
    /// assert_eq!(error.game_code(), Some((base::ModuleId(2), 7)));
    /// ```
    pub fn game_code(&self) -> Option<(ModuleId, i32)> {
        match self {
            Error::Refused { code, .. } => game_code(*code),
            _ => None,
        }
    }
}

fn game_code(code: i64) -> Option<(ModuleId, i32)> {
    let module = ModuleId(i32::try_from(code >> 32).ok()?);
    (module.0 > 0).then_some((module, code as i32))
}

impl Cause {
    pub(crate) fn replaced() -> Self {
        let Code { number, name, .. } = wire::code::SESSION_REPLACED;
        Self::Reported(Report {
            from: wire::report::From::Link as i64,
            number: number.into(),
            text: name.into(),
            ban: None,
        })
    }

    /// Returns the party at fault; see [`Error::blame`].
    pub fn blame(&self) -> Blame {
        match self {
            Cause::ByUs => Blame::Client,
            Cause::ByServer | Cause::Silent(_) | Cause::Broken(_) => Blame::Peer,
            Cause::Reported(report) => report.code().map_or(Blame::Us, |entry| entry.blame),
            Cause::BadFrame(_) => Blame::Us,
        }
    }

    /// Whether connecting again can help.
    pub fn retry(&self) -> Retry {
        match self {
            Cause::ByUs | Cause::BadFrame(_) => Retry::Never,
            Cause::Reported(report) => report.code().map_or(Retry::Never, |entry| entry.retry),
            Cause::ByServer | Cause::Silent(_) | Cause::Broken(_) => Retry::Now,
        }
    }

    /// Returns the registry code that the server gave as its reason.
    pub fn code(&self) -> Option<&'static Code> {
        match self {
            Cause::Reported(report) => report.code(),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::code;

    #[test]
    fn refusal_takes_its_details_from_the_registry() {
        let error = Error::refused(code::NO_PROVIDER.result());
        assert_eq!(error, Error::Refused { code: -102, name: "NO_PROVIDER" });
        assert_eq!((error.code(), error.game_code()), (Some(&code::NO_PROVIDER), None));
        assert_eq!((error.blame(), error.retry()), (Blame::Us, Retry::After(Span::secs(1))));
    }

    #[test]
    fn game_codes_are_distinct_from_framework_codes() {
        let error = Error::refused((7 << 32) | 0xffff_ffff);
        assert_eq!(error.game_code(), Some((ModuleId(7), -1)));
        assert_eq!((error.code(), error.retry()), (None, Retry::Never));
        for ours in [-19, 1, 3, -230, i64::MIN, i64::from(u32::MAX)] {
            assert_eq!(Error::refused(ours).game_code(), None, "{ours}");
        }
    }

    #[test]
    fn kick_is_final_and_shutdown_is_retryable() {
        let reported = |code: &Code| {
            Cause::Reported(Report { from: 0, number: code.number.into(), text: String::new(), ban: None })
        };
        assert_eq!(reported(&code::KICKED).retry(), Retry::Never);
        assert_eq!(reported(&code::SHUTTING_DOWN).retry(), Retry::Now);
        assert_eq!(Error::Lost(reported(&code::KICKED)).retry(), Retry::Unknown);
    }
}
