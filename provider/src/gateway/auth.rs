//! Authentication of logins by the game, for `linkd.auth = "module"`.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::{Account, AppVersion, Blame, ModuleId, Retry, Secret};
use net::link::Link;
use node::trace::{Context, Kind, Span};
use prost::Message;
use tokio::sync::Semaphore;
use wire::code::{self, Code};
use wire::hello::Refusal;
use wire::link::message;
use wire::login::{
    GameRefusal, ISSUED_BYTES_MAX, Issued, OUTCOME_UNKNOWN, PANICKED, append_early_attach,
    encode_authenticated,
};
use wire::node::Frame;

use super::login_commit::{EarlySession, LoginCommit};
use super::state::Gateways;
use crate::shared::error::{Cause, Error, Result};
use crate::shared::game_codes::{AllCodes, GameCodes};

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

/// An accepted login.
///
/// ```
/// use linkstead::authentication::{Issued, Login};
/// use linkstead::prelude::*;
///
/// fn accept(account: Account, refresh_token: String) -> Login {
///     Login::new(account).with_issued(Issued::new(refresh_token))
/// }
/// ```
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Login {
    /// The account that the credential proves.
    pub account: Account,
    /// The secrets for the client's later logins.
    pub issued: Option<Issued>,
}

impl Login {
    /// Accepts a login, and issues nothing.
    pub fn new(account: Account) -> Self {
        Self { account, issued: None }
    }

    /// Sends the client secrets of up to 4 KiB in all. It receives them even if the login fails afterwards.
    pub fn with_issued(self, issued: Issued) -> Self {
        Self { issued: Some(issued), ..self }
    }
}

/// Authenticates players. One provider with an authenticator is enough for a cluster; if there are several, a
/// gateway always uses the same one for a given account, and spreads the logins that name none.
///
/// The gateway waits for `linkd.auth_call_timeout` (5 s by default). It never retries a login, because a
/// credential may be single-use. An [`Error::Game`] reaches the client as `AUTH_REFUSED`; an [`Issuer`] can pass
/// it on. The code of an [`Error::Framework`] is passed on if the client is at fault. After a temporary failure of
/// the cluster, the client receives `BUSY` and retries. After a panic, it receives `EXCEPTION`.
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

/// Like an [`Authenticator`], but may also send the client secrets for later logins, and the game's own errors.
///
/// ```
/// use linkstead::authentication::{AuthRequest, Issuer, Login};
/// use linkstead::prelude::*;
///
/// struct Closed;
///
/// impl Issuer for Closed {
///     async fn log_in(&self, _request: AuthRequest) -> Result<Login> {
///         Err(Error::code(1, "the game opens tomorrow"))
///     }
/// }
///
/// linkstead::provider("game").issuer(|_| Ok(Closed));
/// ```
pub trait Issuer: Send + Sync + 'static {
    /// Returns the account that the credential proves, with its secrets. Calls may run concurrently. On timeout
    /// the future is dropped at any `.await`.
    fn log_in(&self, request: AuthRequest) -> impl Future<Output = Result<Login>> + Send;

    /// Like [`log_in`](Self::log_in), for an issuer that lets the session share its last transaction.
    #[doc(hidden)]
    fn log_in_with_commit(
        &self,
        request: AuthRequest,
        _commit: LoginCommit,
    ) -> impl Future<Output = Result<Login>> + Send {
        self.log_in(request)
    }

    /// Returns the ID of a module of this provider that lists the issuer's codes in `errors(…)`. With
    /// one, the client receives the number and name of an [`Error::Game`], but never its text.
    fn error_module(&self) -> Option<i32> {
        None
    }
}

/// An authenticator as an issuer. A blanket implementation would add methods to games' types, and so make calls
/// to their own methods of these names ambiguous.
pub(crate) struct WithoutSecrets<A>(pub A);

impl<A: Authenticator> Issuer for WithoutSecrets<A> {
    async fn log_in(&self, request: AuthRequest) -> Result<Login> {
        self.0.authenticate(request).await.map(Login::new)
    }
}

type AuthFuture = Pin<Box<dyn Future<Output = Result<Login>> + Send>>;

/// A type-erased authenticator with its concurrency limit.
pub(crate) struct AuthHandler {
    auth_handler: Box<dyn Fn(AuthRequest, LoginCommit) -> AuthFuture + Send + Sync>,
    running: Arc<Semaphore>,
    errors: Option<Arc<ErrorModule>>,
}

/// The module that [`Issuer::error_module`] names.
pub(crate) struct ErrorModule {
    id: ModuleId,
    codes: GameCodes,
    all: AllCodes,
}

impl ErrorModule {
    pub fn find(id: i32, all: &AllCodes) -> Result<Arc<Self>, String> {
        match all.of_module(id) {
            Some(codes) => Ok(Arc::new(Self { id: ModuleId(id), codes, all: all.clone() })),
            None => Err(format!("its error module {id} is not a module of this provider")),
        }
    }
}

impl AuthHandler {
    pub fn new(authenticator: impl Issuer, errors: Option<Arc<ErrorModule>>) -> Self {
        let authenticator = Arc::new(authenticator);
        let auth_handler = move |request, commit| -> AuthFuture {
            let authenticator = authenticator.clone();
            Box::pin(async move { authenticator.log_in_with_commit(request, commit).await })
        };
        Self { auth_handler: Box::new(auth_handler), running: Arc::new(Semaphore::new(RUNNING_MAX)), errors }
    }
}

/// Replies to an Authenticate exactly once, unless the connection ends first.
pub(crate) fn authenticate(
    gateways: &Arc<Gateways>,
    link: &Link,
    frame: &Frame<'_>,
    session: Option<Box<dyn EarlySession>>,
) {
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

    // Most of the time stays for a transaction without the session.
    let commit = LoginCommit::new(session, deadline / 10);
    let authenticating = (auth_handler.auth_handler)(request, commit.clone());
    let link = link.clone();
    let pool = gateways.common.pool().clone();
    let errors = auth_handler.errors.clone();
    let span = Span::under(frame.meta.trace.and_then(Context::from_bytes), "authenticate", Kind::Server);
    gateways.common.spawn(async move {
        let _permit = permit;
        // A separate task, so that a panic can be caught here.
        let mut running = pool.spawn(span.around(authenticating));
        let error = match tokio::time::timeout(deadline, &mut running).await {
            Ok(Ok(Ok(Login { issued: Some(issued), .. }))) if issued.encoded_len() > ISSUED_BYTES_MAX => {
                tracing::error!(
                    "the authenticator issued more than {ISSUED_BYTES_MAX} bytes; refusing the login"
                );
                Error::framework(&code::REPLY_TOO_LARGE, "")
            }
            Ok(Ok(Ok(login))) => {
                let _ = link.reply_bytes(call, &acceptance(login, &commit));
                return;
            }
            Ok(Ok(Err(error))) => {
                if error.blame() == Blame::Client || error.result(0) == code::KICKED.result() {
                    tracing::debug!(%error, "a login was refused");
                } else {
                    tracing::warn!(%error, "failed to authenticate a login; refusing this attempt");
                }
                error
            }
            Ok(Err(_)) => {
                tracing::error!("the authenticator panicked");
                Cause::Panic.error("")
            }
            Err(_) => {
                running.abort();
                Error::framework(&code::TIMEOUT, "")
            }
        };
        let _ = link.refuse_with(call, &refusal(&error, errors.as_deref()));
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

fn acceptance(login: Login, commit: &LoginCommit) -> Vec<u8> {
    let mut body = encode_authenticated(login.account.to_string(), login.issued);
    if let Some(attached) = commit.attached(&login.account) {
        append_early_attach(&mut body, attached);
    }
    body
}

/// Omits the error's text, which may reveal something about the credential.
fn refusal(error: &Error, errors: Option<&ErrorModule>) -> Refusal {
    let (code, text) = match (error, errors) {
        (Error::Game { code, .. }, Some(ErrorModule { id, codes, all })) => {
            let (result, name) = all.resolve(*id, codes, error);
            return GameRefusal::encode(ModuleId((result >> 32) as i32), *code, name.unwrap_or_default());
        }
        // A gateway turns every server-side code but BUSY into AUTH_REFUSED, unless it knows the text.
        (Error::Framework { code, .. }, _) if **code == code::PROVIDER_BROKEN => {
            (&code::BUSY, OUTCOME_UNKNOWN)
        }
        (Error::Framework { code, .. }, _) if is_temporary(code) => (&code::BUSY, ""),
        // Other errors with the code EXCEPTION may come from a malformed credential, such as a text that `?` has converted.
        _ if Cause::Panic.explains(error) => (&code::EXCEPTION, PANICKED),
        (Error::Framework { code, .. }, _) => (*code, ""),
        (Error::Game { .. } | Error::Start(_), _) => (&code::AUTH_REFUSED, ""),
    };
    Refusal { code: code.number, text: text.to_owned(), ..Refusal::default() }
}

fn is_temporary(code: &Code) -> bool {
    code.blame != Blame::Client && code.retry != Retry::Never && *code != code::EXCEPTION
}
