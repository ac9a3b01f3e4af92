//! Logins to a game that keeps its own accounts. The messages are in `proto/login.proto`. The game's
//! authenticator gives them their meaning; a linkd only passes them on.

use std::fmt;

use base::{ModuleId, ProtocolId, TypeId};
use prost::{DecodeError, Message};

use crate::hello::Refusal;
use crate::link::message::Authenticated;
use crate::{Push, code, session};
use message::{AuthenticatedOptions, EarlyAttach};
pub use message::{Credential, Issued};

mod message {
    #![allow(clippy::pedantic, missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/linkstead.login.rs"));
}

/// The size limit of an encoded [`Issued`].
pub const ISSUED_BYTES_MAX: usize = 4_096;
/// The text of a provider's refusal of Authenticate after a panic. An earlier release sends no text.
pub const PANICKED: &str = "panicked";
/// The text of its refusal with BUSY after a commit whose outcome is unknown.
pub const OUTCOME_UNKNOWN: &str = "unknown";

impl Credential {
    /// Creates a credential whose other fields are empty.
    pub fn new(method: impl Into<String>) -> Self {
        Self { method: method.into(), ..Self::default() }
    }

    /// Sets the login name or email address.
    pub fn with_name(self, name: impl Into<String>) -> Self {
        Self { name: name.into(), ..self }
    }

    /// Sets the password or token.
    pub fn with_secret(self, secret: impl Into<String>) -> Self {
        Self { secret: secret.into(), ..self }
    }

    /// Sets the one-time code or nonce.
    pub fn with_code(self, code: impl Into<String>) -> Self {
        Self { code: code.into(), ..self }
    }
}

/// The name is omitted as well, because it may be an email address.
impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credential").field("method", &self.method).finish_non_exhaustive()
    }
}

impl Issued {
    /// Issues a refresh token for an existing account.
    pub fn new(refresh_token: impl Into<String>) -> Self {
        Self { refresh_token: refresh_token.into(), ..Self::default() }
    }
}

impl fmt::Debug for Issued {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Issued").field("is_new", &self.is_new).finish_non_exhaustive()
    }
}

impl Push for Issued {
    const TYPE_ID: TypeId = TypeId::new(session::MODULE, ProtocolId(7));
    const NAME: &'static str = "Session.Issued";
}

/// Encodes a provider's reply to Authenticate.
pub fn encode_authenticated(account: String, issued: Option<Issued>) -> Vec<u8> {
    [Authenticated { account }.encode_to_vec(), AuthenticatedOptions { issued }.encode_to_vec()].concat()
}

/// Returns the account and the secrets in a provider's reply to Authenticate.
pub fn decode_authenticated(body: &[u8]) -> Result<(String, Option<Issued>), DecodeError> {
    Ok((Authenticated::decode(body)?.account, AuthenticatedOptions::decode(body)?.issued))
}

/// Appends an Attach to an Authenticate, or an Attached to its reply. An earlier release skips it.
pub fn append_early_attach(body: &mut Vec<u8>, message: &impl Message) {
    body.extend(EarlyAttach { message: Some(message.encode_to_vec().into()) }.encode_to_vec());
}

/// Returns the message that [`append_early_attach`] has appended, if any.
pub fn decode_early_attach<M: Message + Default>(body: &[u8]) -> Result<Option<M>, DecodeError> {
    EarlyAttach::decode(body)?.message.map(M::decode).transpose()
}

/// The game's own error for a login.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct GameRefusal {
    pub module: ModuleId,
    pub code: i32,
    /// Empty if the module does not list the code.
    pub name: String,
}

impl GameRefusal {
    /// Returns a provider's refusal of Authenticate, with `MODULE NAME` as its text. An earlier release reads
    /// only its code, AUTH_REFUSED.
    pub fn encode(module: ModuleId, game: i32, name: &str) -> Refusal {
        let text = format!("{} {name}", module.0);
        Refusal { code: code::AUTH_REFUSED.number, text, game, ..Refusal::default() }
    }

    /// Returns the game's error in a refusal of Authenticate, if it has one.
    pub fn decode(refusal: &Refusal) -> Option<Self> {
        let (module, name) = refusal.text.split_once(' ')?;
        let module = ModuleId(module.parse().ok()?);
        (module.0 > 0 && refusal.game != 0).then(|| Self {
            module,
            code: refusal.game,
            name: name.to_owned(),
        })
    }

    /// Returns the result code of the reply to Auth.
    pub fn result(&self) -> i64 {
        (i64::from(self.module.0) << 32) | i64::from(self.code.cast_unsigned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_are_compatible_with_earlier_releases() {
        let old = Authenticated { account: "ann".into() };
        assert_eq!(encode_authenticated("ann".into(), None), old.encode_to_vec());
        let new = encode_authenticated("ann".into(), Some(Issued::new("token")));
        assert_eq!(Authenticated::decode(&new[..]), Ok(old));
        assert_eq!(decode_authenticated(&new), Ok(("ann".into(), Some(Issued::new("token")))));
    }

    #[test]
    fn earlier_releases_skip_an_early_attach() {
        use crate::link::message::Authenticate;
        use crate::session::message::Attach;

        let request = Authenticate { account: "ann".into(), ..Authenticate::default() };
        let mut body = request.encode_to_vec();
        assert_eq!(decode_early_attach::<Attach>(&body), Ok(None));

        let attach = Attach { link_sid: 7, ..Attach::default() };
        append_early_attach(&mut body, &attach);
        assert!(Authenticate::decode(&body[..]) == Ok(request));
        assert_eq!(decode_early_attach(&body), Ok(Some(attach)));
    }

    /// With module 0, the client would read the result as a code of the framework.
    #[test]
    fn game_refusal_needs_a_module_and_a_code() {
        let decoded = |module, code| GameRefusal::decode(&GameRefusal::encode(ModuleId(module), code, "NO"));
        assert_eq!(decoded(7, -1).map(|it| (it.result(), it.name)), Some((0x7_ffff_ffff, "NO".into())));
        assert_eq!([decoded(0, 1), decoded(-1, 1), decoded(7, 0)], [None, None, None]);
    }

    #[test]
    fn debug_omits_secrets() {
        let credential = Credential::new("reset").with_name("xyz").with_secret("xyz").with_code("xyz");
        let issued = Issued { device_secret: "xyz".into(), ..Issued::new("xyz") };
        assert!(!format!("{credential:?} {issued:?}").contains("xyz"));
    }
}
