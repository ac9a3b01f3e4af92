//! Cluster-wide sessions and the login queue. The messages are in `proto/session.proto`.
//!
//! A provider with cluster-wide sessions serves the static module [`MODULE`]. A linkd attaches each login to one
//! such provider before it replies to the client.
//!
//! | kind | from | head | body |
//! |---|---|---|---|
//! | [`ATTACH`] | linkd, a call | – | message |
//! | [`MEMBERSHIP`] | provider | – | message |
//! | [`PUBLISH`] | provider | the channel's name | one whole client frame |

use base::{ModuleId, ProtocolId, TypeId};
use bytes::BufMut;
use prost::Message;

use crate::auth::Auth;
use crate::node::Kind;
use crate::tagged::{Reader, Value, Writer};
use crate::{Push, Rpc};
use message::{LoginOptions, LoginResult, Logout, Queued, Reconnect, Reliable, Resume, Resync, Sync};

/// Messages of `proto/session.proto`.
pub mod message {
    #![allow(clippy::pedantic, missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/linkstead.session.rs"));
}

pub const ATTACH: Kind = Kind(31);
pub const MEMBERSHIP: Kind = Kind(32);
/// Sent to one worker of each linkd, which passes it to the others.
pub const PUBLISH: Kind = Kind(33);

/// The session module, in the range of ids that games cannot use.
pub const MODULE: ModuleId = ModuleId(11_100);
pub const SYNC: Rpc<Sync, ()> = Rpc::new(MODULE.0, 1, "Session.sync");
pub const LOGOUT: Rpc<Logout, ()> = Rpc::new(MODULE.0, 2, "Session.logout");

/// The length of a resume secret.
pub const SECRET_BYTES: usize = 32;
/// Secrets that one Resume may offer.
pub const SECRETS_MAX: usize = 8;
pub const DEVICE_BYTES_MAX: usize = 64;
pub const CHANNEL_BYTES_MAX: usize = 128;
/// Channels of one session.
pub const CHANNELS_MAX: usize = 64;

const OPTIONS_FIELD: u32 = 5;
const RESULT_FIELD: u32 = 1;

impl Push for Reliable {
    const TYPE_ID: TypeId = TypeId::new(MODULE, ProtocolId(3));
    const NAME: &'static str = "Session.Reliable";
}

impl Push for Resync {
    const TYPE_ID: TypeId = TypeId::new(MODULE, ProtocolId(4));
    const NAME: &'static str = "Session.Resync";
}

impl Push for Queued {
    const TYPE_ID: TypeId = TypeId::new(MODULE, ProtocolId(5));
    const NAME: &'static str = "Session.Queued";
}

impl Push for Reconnect {
    const TYPE_ID: TypeId = TypeId::new(MODULE, ProtocolId(6));
    const NAME: &'static str = "Session.Reconnect";
}

/// Encodes the body of an Auth with options.
pub fn encode_auth(auth: &Auth<'_>, options: &LoginOptions, out: &mut impl BufMut) {
    let mut writer = Writer::new(out);
    auth.write_fields(&mut writer);
    writer.bytes(OPTIONS_FIELD, &options.encode_to_vec());
    writer.end();
}

/// Returns the options in the body of an Auth; the defaults if it has none. Returns `None` if they are malformed or
/// exceed a limit.
pub fn decode_options(body: &[u8]) -> Option<LoginOptions> {
    let options = LoginOptions::decode(field(body, OPTIONS_FIELD)?).ok()?;
    let is_valid = |resume: &Resume| {
        (1..=SECRETS_MAX).contains(&resume.secrets.len())
            && resume.secrets.iter().chain([&resume.next_secret]).all(|secret| secret.len() == SECRET_BYTES)
    };
    (options.device.len() <= DEVICE_BYTES_MAX && options.resume.as_ref().is_none_or(is_valid))
        .then_some(options)
}

/// Encodes the body of a successful reply to Auth.
pub fn encode_result(result: &LoginResult, out: &mut impl BufMut) {
    let mut writer = Writer::new(out);
    writer.bytes(RESULT_FIELD, &result.encode_to_vec());
    writer.end();
}

/// Returns the session in the body of a successful reply to Auth, if there is one.
pub fn decode_result(body: &[u8]) -> Option<LoginResult> {
    LoginResult::decode(field(body, RESULT_FIELD)?).ok().filter(|result| result.session != 0)
}

/// Returns a bytes field; empty if it is absent, and `None` if the body is malformed.
fn field(body: &[u8], wanted: u32) -> Option<&[u8]> {
    let mut reader = Reader::new(body);
    while let Some((id, value)) = reader.field().ok()? {
        if let (true, Value::Bytes(bytes)) = (id == wanted, value) {
            return Some(bytes);
        }
    }
    Some(&[])
}

macro_rules! debug_without_secrets {
    ($($name:ident),*) => {$(
        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_struct(stringify!($name)).finish_non_exhaustive()
            }
        }
    )*};
}

debug_without_secrets!(Resume, LoginResult, Sync);

#[cfg(test)]
mod tests {
    use super::*;

    fn resume(secrets: usize, bytes: usize) -> LoginOptions {
        let secret = bytes::Bytes::from(vec![7; bytes]);
        let resume =
            Resume { session: 9, secrets: vec![secret.clone(); secrets], next_secret: secret, received: 3 };
        LoginOptions { resumable: true, resume: Some(resume), ..LoginOptions::default() }
    }

    fn body(options: &LoginOptions) -> Vec<u8> {
        let mut out = Vec::new();
        encode_auth(&Auth { account: b"ann", ..Auth::default() }, options, &mut out);
        out
    }

    #[test]
    fn options_round_trip_and_an_old_linkd_skips_them() {
        for options in [LoginOptions::default(), resume(SECRETS_MAX, SECRET_BYTES)] {
            assert_eq!(Auth::decode(&body(&options)).unwrap().account, b"ann");
            assert_eq!(decode_options(&body(&options)), Some(options));
        }
    }

    #[test]
    fn options_beyond_a_limit_are_rejected() {
        let device = LoginOptions { device: "x".repeat(DEVICE_BYTES_MAX + 1), ..LoginOptions::default() };
        for options in [resume(0, SECRET_BYTES), resume(SECRETS_MAX + 1, SECRET_BYTES), resume(1, 0), device]
        {
            assert_eq!(decode_options(&body(&options)), None);
        }
    }

    #[test]
    fn reply_of_an_old_linkd_has_no_session() {
        assert_eq!(decode_result(&[0]), None);
        let (result, mut out) = (LoginResult { session: 4, ..LoginResult::default() }, Vec::new());
        encode_result(&result, &mut out);
        assert_eq!(decode_result(&out), Some(result));
    }
}
