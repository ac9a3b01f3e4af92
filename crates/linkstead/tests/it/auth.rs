//! Authentication by the game, as a gateway requests it.

use std::time::Duration;

use linkstead::authentication::{AuthRequest, Authenticator};
use linkstead::identifiers::Account;
use linkstead::testing::simulated;
use linkstead::{Error, Result, code};
use net::calls::CallError;
use tables::backend::{BackendError, FailureKind};
use wire::link::{AUTHENTICATE, message};

use crate::game::game;
use crate::linkd::{Provider, SOON, pair};

/// Accepts the token `open`; other tokens select a failure.
struct TestAuthenticator;

impl Authenticator for TestAuthenticator {
    async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
        assert!(!format!("{request:?}").contains("open"), "a token is never shown");
        match request.token.expose() {
            b"open" => Ok(request.account.unwrap_or_else(|| Account::new("stranger").expect("a name"))),
            b"banned" => Err(Error::framework(&code::KICKED, "for cheating")),
            b"outage" => {
                let away = BackendError::Database { trouble: FailureKind::Away, text: String::new() };
                Err(tables::Error::Storage(away).into())
            }
            b"denied" => {
                let denied = BackendError::Database { trouble: FailureKind::Denied, text: String::new() };
                Err(tables::Error::Storage(denied).into())
            }
            b"late" => Err(tables::Error::Timeout(base::Span::secs(5)).into()),
            b"unknown" => Err(tables::Error::Unknown.into()),
            b"panic" => panic!("as the test wants it"),
            b"wait" => std::future::pending().await,
            _ => Err(Error::code(7, "the wrong word")),
        }
    }
}

async fn ask(
    linkd: &Provider,
    account: &str,
    token: &'static [u8],
    timeout: Duration,
) -> Result<String, i32> {
    let ask = message::Authenticate {
        account: account.to_owned(),
        token: token.into(),
        app_version: 1 << 48,
        client_addr: "203.0.113.7:4000".to_owned(),
    };
    match linkd.link.call::<message::Authenticated>(AUTHENTICATE, &ask, timeout).await {
        Ok(answer) => Ok(answer.account),
        Err(CallError::Refused(refusal)) => {
            let marks = ["", wire::login::PANICKED, wire::login::OUTCOME_UNKNOWN];
            assert!(
                marks.contains(&refusal.text.as_str()),
                "the game's error text must not be sent: {}",
                refusal.text
            );
            Err(refusal.code)
        }
        Err(error) => Err(error.code().number),
    }
}

#[simulated]
async fn authenticator_replies_once_per_call() {
    let (builder, _stage) = game();
    let (_running, _gateway, linkd) = pair(builder.authenticator(TestAuthenticator), crate::config()).await;
    assert_eq!(ask(&linkd, "ann", b"open", SOON).await, Ok("ann".to_owned()));
    assert_eq!(ask(&linkd, "", b"open", SOON).await, Ok("stranger".to_owned()));
    assert_eq!(ask(&linkd, "ann", b"shut", SOON).await, Err(code::AUTH_REFUSED.number));
    assert_eq!(ask(&linkd, "ann", b"banned", SOON).await, Err(code::KICKED.number));
    assert_eq!(ask(&linkd, "ann", b"panic", SOON).await, Err(code::EXCEPTION.number));
    assert_eq!(ask(&linkd, "ann", b"wait", Duration::from_millis(50)).await, Err(code::TIMEOUT.number));
    assert_eq!(ask(&linkd, "ann", b"open", SOON).await, Ok("ann".to_owned()), "it lives on");
}

/// A gateway passes only BUSY on. After any other code, the client would discard its credentials.
#[simulated]
async fn outage_is_no_wrong_credential() {
    let (builder, _stage) = game();
    let (_running, _gateway, linkd) = pair(builder.authenticator(TestAuthenticator), crate::config()).await;
    for token in ["outage", "denied", "late", "unknown"] {
        assert_eq!(ask(&linkd, "ann", token.as_bytes(), SOON).await, Err(code::BUSY.number), "{token}");
    }
}

#[simulated]
async fn missing_authenticator_is_a_role_violation() {
    let (builder, _stage) = game();
    let (_running, _gateway, linkd) = pair(builder, crate::config()).await;
    let ask = message::Authenticate { token: b"open"[..].into(), ..Default::default() };
    let answer = linkd.link.call::<message::Authenticated>(AUTHENTICATE, &ask, SOON).await;
    assert!(
        matches!(answer, Err(CallError::Refused(refusal)) if refusal.code == code::ROLE_VIOLATION.number)
    );
}
