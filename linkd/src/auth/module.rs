//! The call to a provider's authenticator, for `linkd.auth = "module"`. The router chooses the provider.

use std::time::Duration;

use base::{Account, Blame};
use net::calls::CallError;
use net::link::Link;
use node::trace::Context;
use prost::Message;
use wire::code::{self, Code};
use wire::link::{AUTHENTICATE, message};
use wire::login::{GameRefusal, Issued, append_early_attach, decode_authenticated, decode_early_attach};
use wire::node::Meta;
use wire::session::message::{Attach, Attached};

use super::AuthResult;
use crate::router::Proof;

/// The result of the call.
pub(crate) enum Outcome {
    Accepted { account: Account, issued: Option<Issued>, attached: Option<Box<Attached>> },
    RefusedByGame(GameRefusal),
    Failed(&'static Code),
}

impl Outcome {
    pub fn into_result(self) -> AuthResult {
        match self {
            Self::Accepted { account, .. } => Ok(account),
            Self::RefusedByGame(_) => Err(&code::AUTH_REFUSED),
            Self::Failed(code) => Err(code),
        }
    }
}

/// Calls the provider once, without retry: a lost call has an unknown outcome, and a token may be single-use.
pub(super) async fn call(
    link: Link,
    proof: Proof,
    attach: Option<Box<Attach>>,
    timeout: Duration,
) -> Outcome {
    let request = message::Authenticate {
        account: proof.account.as_ref().map_or_else(String::new, |account| account.as_str().to_owned()),
        token: proof.token.expose().to_vec().into(),
        app_version: proof.app_version.0,
        client_addr: proof.addr.to_string(),
    };
    let mut body = request.encode_to_vec();
    if let Some(attach) = attach {
        append_early_attach(&mut body, &attach);
    }

    let meta = Meta { trace: Context::current().and_then(Context::to_bytes), ..Meta::notice(AUTHENTICATE) };
    let reply = link.call_for_bytes(meta, &[], &body, timeout).await;
    let decode = |body: &[u8]| decode_authenticated(body).ok().zip(decode_early_attach(body).ok());
    match reply.and_then(|body| decode(&body).ok_or(CallError::BadAnswer)) {
        Ok(((account, issued), attached)) => match Account::new(&account) {
            Ok(account) => Outcome::Accepted { account, issued, attached },
            Err(error) => {
                tracing::warn!(node = %link.peer.node, %error, "authenticator returned an invalid account name; refusing the login");
                Outcome::Failed(&code::NAME_INVALID)
            }
        },
        Err(CallError::Refused(refusal)) => match GameRefusal::decode(&refusal) {
            Some(refusal) => Outcome::RefusedByGame(refusal),
            None if refusal.text == wire::login::PANICKED => Outcome::Failed(&code::EXCEPTION),
            None if refusal.text == wire::login::OUTCOME_UNKNOWN => Outcome::Failed(&code::PROVIDER_BROKEN),
            None => Outcome::Failed(client_code(refusal.code)),
        },
        Err(error) => {
            tracing::warn!(node = %link.peer.node, %error, "failed to call the authenticator; refusing the login");
            Outcome::Failed(match error {
                CallError::Busy => &code::BUSY,
                CallError::Timeout => &code::TIMEOUT,
                _ => &code::PROVIDER_BROKEN,
            })
        }
    }
}

/// Maps an authenticator's refusal to the client's code. Unknown and server-side codes, except BUSY, become
/// AUTH_REFUSED.
fn client_code(number: i32) -> &'static Code {
    Code::find(number)
        .filter(|code| code.blame == Blame::Client || code.number == code::BUSY.number)
        .unwrap_or(&code::AUTH_REFUSED)
}
