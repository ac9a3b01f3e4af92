//! The test game. Its handler records the request, sends a push and responds.

use std::time::Duration;

use base::Account;
use linkstead::authentication::{AuthRequest, Authenticator};
use linkstead::{Builder, Cx, Error, Result, module};

use crate::shells::ledger::Shared;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Ask {
    /// The player's request number.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// How long the handler waits.
    #[prost(uint32, tag = "2")]
    pub wait_ms: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Answer {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(string, tag = "2")]
    pub account: String,
}

/// Pushed by each request before its answer.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Note {
    #[prost(uint64, tag = "1")]
    pub number: u64,
}

pub struct Desk {
    ledger: Shared,
}

#[module(id = 9, choice = "hash_account", pushes(Note))]
impl Desk {
    #[handler]
    async fn ask(&self, cx: &Cx, ask: Ask) -> Result<Answer> {
        let account = cx.account().as_str();
        tracing::info!(account, number = ask.number, link = %cx.link(), "runs");
        self.ledger.lock().ran(account, ask.number, cx.link(), format!("game-{}", cx.server_id()));
        if ask.wait_ms > 0 {
            // Sleep: a handler that takes its time; time is virtual.
            tokio::time::sleep(Duration::from_millis(ask.wait_ms.into())).await;
        }
        // A session that has ended receives neither the push nor the response.
        let _ = cx.push(&Note { number: ask.number });
        Ok(Answer { number: ask.number, account: account.to_owned() })
    }
}

pub fn provider(ledger: Shared) -> Builder {
    linkstead::provider("desk").authenticator(TokenAuthenticator).module(|_| Ok(Desk { ledger }))
}

/// Accepts a login whose token equals its account name.
struct TokenAuthenticator;

impl Authenticator for TokenAuthenticator {
    async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
        match request.account {
            Some(account) if account.as_str().as_bytes() == request.token.expose() => Ok(account),
            _ => Err(Error::code(1, "the token is not the account's")),
        }
    }
}
