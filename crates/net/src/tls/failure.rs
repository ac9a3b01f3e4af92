//! TLS errors: a cause for metrics, and a message for operators.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, PeerIncompatible};

/// The cause of a TLS error, as a metric label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Cause {
    /// A certificate has expired.
    Expired,
    /// A certificate is not valid yet, or a clock is wrong.
    NotYetValid,
    /// A certificate is signed by an untrusted CA.
    UnknownAuthority,
    /// A certificate was required and none was presented.
    NoCertificate,
    /// The server's certificate is for another name.
    WrongName,
    /// A certificate from the right CA that has no node identity, or the wrong one.
    Identity,
    /// A certificate that can't be used for another reason.
    BadCertificate,
    /// The peer supports no TLS version that this port allows.
    Version,
    /// The received bytes are not TLS.
    NotTls,
    /// The handshake timed out.
    Deadline,
    /// The connection was lost, or could not be made.
    Broken,
    /// The peer aborted with another alert.
    Alert,
}

impl Cause {
    pub const ALL: [Cause; 12] = [
        Cause::Expired,
        Cause::NotYetValid,
        Cause::UnknownAuthority,
        Cause::NoCertificate,
        Cause::WrongName,
        Cause::Identity,
        Cause::BadCertificate,
        Cause::Version,
        Cause::NotTls,
        Cause::Deadline,
        Cause::Broken,
        Cause::Alert,
    ];

    /// The value of a counter's label.
    pub const fn label(self) -> &'static str {
        match self {
            Cause::Expired => "expired",
            Cause::NotYetValid => "not_yet_valid",
            Cause::UnknownAuthority => "unknown_authority",
            Cause::NoCertificate => "no_certificate",
            Cause::WrongName => "wrong_name",
            Cause::Identity => "identity",
            Cause::BadCertificate => "bad_certificate",
            Cause::Version => "version",
            Cause::NotTls => "not_tls",
            Cause::Deadline => "deadline",
            Cause::Broken => "broken",
            Cause::Alert => "alert",
        }
    }
}

/// A failed connection attempt. A retry helps only after [`Cause::Deadline`] and [`Cause::Broken`]; otherwise
/// a certificate must be changed on the side that the message names.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}{why}", prefix(*cause))]
pub struct TlsError {
    pub cause: Cause,
    /// The error, and the side on which it occurred.
    pub why: String,
}

impl TlsError {
    pub fn new(cause: Cause, why: impl Into<String>) -> Self {
        Self { cause, why: why.into() }
    }

    /// Extracts the TLS error from an I/O error, or returns `None` for a plain connection failure.
    pub fn find(error: &io::Error) -> Option<Self> {
        let error = error.get_ref()?.downcast_ref::<Error>()?;
        Some(Self::new(cause(error), describe(error)))
    }
}

impl From<io::Error> for TlsError {
    fn from(error: io::Error) -> Self {
        Self::find(&error).unwrap_or_else(|| Self::new(Cause::Broken, error.to_string()))
    }
}

/// A failed connection is not attributed to TLS, which may not even be in use.
fn prefix(cause: Cause) -> String {
    if cause == Cause::Broken { String::new() } else { format!("TLS error ({}): ", cause.label()) }
}

fn describe(error: &Error) -> String {
    match error {
        Error::AlertReceived(alert) => {
            format!("the peer rejected the handshake with the TLS alert {alert:?}")
        }
        Error::NoCertificatesPresented => "the peer presented no certificate".to_owned(),
        Error::InvalidCertificate(why) => format!("the peer's certificate is invalid: {why}"),
        other => other.to_string(),
    }
}

fn cause(error: &Error) -> Cause {
    use CertificateError as C;
    match error {
        Error::InvalidCertificate(C::Expired | C::ExpiredContext { .. }) => Cause::Expired,
        Error::InvalidCertificate(C::NotValidYet | C::NotValidYetContext { .. }) => Cause::NotYetValid,
        // A foreign CA may have the same name as the trusted one; then the signature is what fails.
        Error::InvalidCertificate(C::UnknownIssuer | C::BadSignature) => Cause::UnknownAuthority,
        Error::InvalidCertificate(C::NotValidForName | C::NotValidForNameContext { .. }) => Cause::WrongName,
        Error::InvalidCertificate(_) => Cause::BadCertificate,
        Error::NoCertificatesPresented => Cause::NoCertificate,
        Error::PeerIncompatible(PeerIncompatible::NoCertificateRequestSignatureSchemesInCommon) => {
            Cause::BadCertificate
        }
        Error::PeerIncompatible(_) | Error::PeerMisbehaved(_) => Cause::Version,
        Error::InvalidMessage(_) | Error::InappropriateMessage { .. } => Cause::NotTls,
        Error::AlertReceived(alert) => match alert {
            AlertDescription::CertificateExpired => Cause::Expired,
            AlertDescription::UnknownCA | AlertDescription::DecryptError => Cause::UnknownAuthority,
            AlertDescription::CertificateRequired => Cause::NoCertificate,
            AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateUnknown => Cause::BadCertificate,
            AlertDescription::ProtocolVersion => Cause::Version,
            _ => Cause::Alert,
        },
        _ => Cause::Broken,
    }
}
