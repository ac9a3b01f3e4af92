//! An account's credential, either fixed or fetched for each login.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use base::Secret;

type Fetched = Pin<Box<dyn Future<Output = Result<Secret, String>> + Send>>;

/// A login credential; `Debug` shows `***`. A ticket is valid for one login only, so a client that reconnects
/// needs [`Token::fresh`].
///
/// ```
/// use linkstead_client::{Options, Token};
///
/// async fn ask_login_service() -> Result<String, String> {
///     Ok("a new ticket".to_owned())
/// }
///
/// let options = Options::new("127.0.0.1:7710", "alice").token(Token::fresh(ask_login_service));
/// assert!(format!("{options:?}").contains("***"));
/// ```
#[derive(Clone, Default)]
pub struct Token {
    credential: Inner,
}

#[derive(Clone)]
enum Inner {
    Fixed(Secret),
    Fresh(Arc<dyn Fn() -> Fetched + Send + Sync>),
}

impl Default for Inner {
    fn default() -> Self {
        Self::Fixed(Secret::default())
    }
}

impl Token {
    fn new(credential: Inner) -> Self {
        Self { credential }
    }

    /// Calls `fetch` before each login, within [`Options::connect_timeout`](crate::Options). Its error fails
    /// that attempt with [`Error::NoToken`](crate::Error::NoToken) and is logged, so it must not contain the
    /// token.
    pub fn fresh<F>(fetch: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, String>> + Send + 'static,
    {
        Self::new(Inner::Fresh(Arc::new(move || {
            let fetched = fetch();
            Box::pin(async move { fetched.await.map(Secret::new) })
        })))
    }

    pub(crate) fn is_empty(&self) -> bool {
        matches!(&self.credential, Inner::Fixed(secret) if secret.expose().is_empty())
    }

    pub(crate) async fn get(&self) -> Result<Secret, String> {
        match &self.credential {
            Inner::Fixed(secret) => Ok(secret.clone()),
            Inner::Fresh(fetch) => fetch().await,
        }
    }
}

impl From<&str> for Token {
    fn from(text: &str) -> Self {
        Self::new(Inner::Fixed(Secret::new(text)))
    }
}

impl From<String> for Token {
    fn from(text: String) -> Self {
        Self::new(Inner::Fixed(Secret::new(text)))
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}
