//! Authentication of logins by the game, for `linkd.auth = "module"`.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::{Account, AppVersion, Secret};
use net::link::Link;
use node::trace::{Context, Kind, Span};
use prost::Message;
use tokio::sync::Semaphore;
use wire::code::{self, Code};
use wire::link::message;
use wire::node::Frame;

use super::state::Gateways;
use crate::shared::error::{Error, Result};

/// Limit on concurrent authentications; further requests get BUSY.
const RUNNING_MAX: usize = 1_024;
/// The timeout if the gateway specifies none.
const DEADLINE: Duration = Duration::from_secs(10);

/// A login to authenticate.
#[derive(Debug, Clone)]
pub struct AuthRequest {
    /// The account that the client claims, if any. Not verified.
    pub account: Option<Account>,
    /// The game-defined credential, up to 64 KiB. `Debug` shows `***`.
    pub token: Secret,
    /// The client's version; 0 if it sends none.
    pub app_version: AppVersion,
    /// The client's `address:port`.
    pub client_addr: String,
}

/// Authenticates players. One provider with an authenticator is enough for a cluster; if there are several, a
/// gateway always uses the same one for a given account.
///
/// The gateway waits for `linkd.auth_call_timeout` (5 s by default). It never retries a login, because a
/// credential may be single-use. An [`Error::Game`] reaches the client as `AUTH_REFUSED`; the code of an
/// [`Error::Framework`] is passed on if the client is at fault.
///
/// ```
/// use linkstead::authentication::{AuthRequest, Authenticator};
/// use linkstead::prelude::*;
///
/// struct Passwords;
///
/// impl Authenticator for Passwords {
///     async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
///         match (request.account, request.token.expose()) {
///             (Some(account), b"open sesame") => Ok(account),
///             _ => Err(Error::code(1, "no such player, or another password")),
///         }
///     }
/// }
///
/// # struct Cave;
/// # #[module(id = 1)] impl Cave {}
/// let game = linkstead::provider("game").authenticator_with(|_| Ok(Passwords)).module(|_| Ok(Cave));
/// ```
pub trait Authenticator: Send + Sync + 'static {
    /// Returns the account that the credential proves. Calls may run concurrently. On timeout the future is
    /// dropped at any `.await`.
    fn authenticate(&self, request: AuthRequest) -> impl Future<Output = Result<Account>> + Send;
}

type AuthFuture = Pin<Box<dyn Future<Output = Result<Account>> + Send>>;

/// A type-erased authenticator with its concurrency limit.
pub(crate) struct AuthHandler {
    auth_handler: Box<dyn Fn(AuthRequest) -> AuthFuture + Send + Sync>,
    running: Arc<Semaphore>,
}

impl AuthHandler {
    pub fn new(authenticator: impl Authenticator) -> Self {
        let authenticator = Arc::new(authenticator);
        let auth_handler = move |request| -> AuthFuture {
            let authenticator = authenticator.clone();
            Box::pin(async move { authenticator.authenticate(request).await })
        };
        Self { auth_handler: Box::new(auth_handler), running: Arc::new(Semaphore::new(RUNNING_MAX)) }
    }
}

/// Replies to an Authenticate exactly once, unless the connection ends first.
pub(crate) fn authenticate(gateways: &Arc<Gateways>, link: &Link, frame: &Frame<'_>) {
    let call = frame.meta.call;
    let refuse = |code: &'static Code, text: &str| {
        // Queueing fails only on a closing connection, which the gateway notices.
        let _ = link.refuse(call, code, text);
    };
    let Some(auth_handler) = gateways.auth_handler.get().and_then(Weak::upgrade) else {
        return refuse(&code::ROLE_VIOLATION, "this provider has no authenticator");
    };
    let Some(request) = read(frame.body) else {
        return refuse(&code::DECODE_ERROR, "failed to decode an Authenticate message");
    };
    if gateways.common.draining.load(std::sync::atomic::Ordering::Acquire) {
        return refuse(&code::BUSY, "the provider is shutting down");
    }
    let Ok(permit) = auth_handler.running.clone().try_acquire_owned() else {
        return refuse(&code::BUSY, "too many concurrent authentications");
    };
    let deadline = match frame.meta.deadline_ms {
        0 => DEADLINE,
        ms => Duration::from_millis(ms.into()),
    };
    let (authenticating, link, pool) =
        ((auth_handler.auth_handler)(request), link.clone(), gateways.common.pool().clone());
    let span = Span::under(frame.meta.trace.and_then(Context::from_bytes), "authenticate", Kind::Server);
    gateways.common.spawn(async move {
        let _permit = permit;
        // A separate task, so that a panic can be caught here.
        let mut running = pool.spawn(span.around(authenticating));
        let code = match tokio::time::timeout(deadline, &mut running).await {
            Ok(Ok(Ok(account))) => {
                let account = account.as_str().to_owned();
                let _ = link.reply(call, &message::Authenticated { account });
                return;
            }
            Ok(Ok(Err(error))) => {
                tracing::debug!(%error, "a login was refused");
                refusal(&error)
            }
            Ok(Err(_)) => {
                tracing::error!("the authenticator panicked");
                &code::EXCEPTION
            }
            Err(_) => {
                running.abort();
                &code::TIMEOUT
            }
        };
        // The error text is not sent: it may reveal something about the credential.
        let _ = link.refuse(call, code, "");
    });
}

fn read(body: &[u8]) -> Option<AuthRequest> {
    let message::Authenticate { account, token, app_version, client_addr } =
        message::Authenticate::decode(body).ok()?;
    let account = match account.as_str() {
        "" => None,
        text => Some(Account::new(text).ok()?),
    };
    Some(AuthRequest {
        account,
        token: Secret::new(token),
        app_version: AppVersion(app_version),
        client_addr,
    })
}

fn refusal(error: &Error) -> &'static Code {
    match error {
        Error::Framework { code, .. } => code,
        Error::Game { .. } | Error::Start(_) => &code::AUTH_REFUSED,
    }
}
