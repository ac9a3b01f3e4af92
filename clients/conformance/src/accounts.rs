//! An authenticator with one account and fixed secrets, so that a scenario knows which credential comes next.

use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::authentication::{AuthRequest, Credential, Issued, Issuer, Login};
use linkstead::prelude::*;
use prost::Message;

use crate::game::{self, PASSWORD};
use crate::setup::ACCOUNT;

pub(crate) const DEVICE_SECRET: &str = "device é";
/// The refresh token of every login with another method.
pub(crate) const FIRST_TOKEN: &str = "first";
/// The successor of [`FIRST_TOKEN`], which is refused.
pub(crate) const REVOKED_TOKEN: &str = "revoked";

#[derive(Debug, Clone, Copy, linkstead::ErrorCode)]
enum LoginError {
    /// the credential is wrong
    WrongCredential = 1,
    /// the refresh token is not valid
    RefreshRefused = 2,
}

struct Accounts;

#[module(id = 3, errors(LoginError))]
impl Accounts {}

impl Issuer for Accounts {
    async fn log_in(&self, request: AuthRequest) -> Result<Login> {
        let credential = Credential::decode(request.token.expose()).unwrap_or_default();
        let mut issued = Issued::new(FIRST_TOKEN);
        match (credential.method.as_str(), credential.secret.as_str()) {
            ("guest", "") => {
                issued.device_secret = DEVICE_SECRET.into();
                issued.is_new = true;
            }
            ("guest", DEVICE_SECRET) | ("password", PASSWORD) => {}
            ("refresh", FIRST_TOKEN) => issued.refresh_token = REVOKED_TOKEN.into(),
            ("refresh", _) => return Err(LoginError::RefreshRefused.into()),
            _ => return Err(LoginError::WrongCredential.into()),
        }
        Ok(Login::new(Account::new(ACCOUNT).expect("the constant is a valid account")).with_issued(issued))
    }

    fn error_module(&self) -> Option<i32> {
        Some(3)
    }
}

#[derive(Debug, Clone, Copy, linkstead::ErrorCode)]
enum KitError {
    /// too many requests
    RateLimited = 1_120_002,
}

/// Refuses its first login with the kit's code for a rate limit.
#[derive(Default)]
struct Limited {
    has_refused: AtomicBool,
}

#[module(id = 11200, errors(KitError))]
impl Limited {}

impl Issuer for Limited {
    async fn log_in(&self, request: AuthRequest) -> Result<Login> {
        if self.has_refused.swap(true, Ordering::Relaxed) {
            Accounts.log_in(request).await
        } else {
            Err(KitError::RateLimited.into())
        }
    }

    fn error_module(&self) -> Option<i32> {
        Some(11200)
    }
}

pub(crate) fn rate_limited() -> Builder {
    game::without_sessions().issuer(|_| Ok(Limited::default())).module(|_| Ok(Limited::default()))
}

pub(crate) fn provider() -> Builder {
    without_sessions().sessions(|_| Ok(()))
}

pub(crate) fn without_sessions() -> Builder {
    game::without_sessions().issuer(|_| Ok(Accounts)).module(|_| Ok(Accounts))
}
