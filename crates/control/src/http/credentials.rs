//! API tokens and session cookies in HTTP headers. `access` validates them.
//!
//! Browsers share cookies between the ports of a host, so another console may overwrite [`COOKIE`]. A session is
//! therefore also set under a name that is derived from this console's address.

use axum::http::{HeaderMap, header};

use super::App;
use super::context::text;
use crate::access::roles::Principal;
use crate::api_error::{ApiError, Result};
use crate::secret::sha256_hex;

pub(super) const COOKIE: &str = "linkstead-session";
/// Carries an API token if a proxy needs `Authorization` for itself.
pub(super) const TOKEN_HEADER: &str = "X-Api-Token";
/// The session cookies of one request that are looked up in the store.
const COOKIES_MAX: usize = 6;
/// The beginning of every JWT. A single sign-on proxy passes one on as a bearer token.
const JWT_PREFIX: &str = "eyJ";

/// A request with a token is never authenticated by its cookie, so a wrong token cannot go unnoticed.
pub(super) async fn authenticate(app: &App, headers: &HeaderMap) -> Result<Principal> {
    let why =
        "the session or token is missing, wrong or expired; log in, or send Authorization: Bearer TOKEN";
    let refusal = || ApiError::new(401, "unauthenticated", why);
    if let Some(secret) = token(headers) {
        return app.access.authenticate_token(secret.trim()).await?.ok_or_else(refusal);
    }
    for cookie in cookies(app, headers) {
        if let Some(principal) = app.access.authenticate_cookie(cookie).await? {
            return Ok(principal);
        }
    }
    Err(refusal())
}

/// Returns the API token, which is empty if `Authorization` is malformed. A proxy's credentials are ignored.
fn token(headers: &HeaderMap) -> Option<&str> {
    text(headers, TOKEN_HEADER).or_else(|| {
        let Some((scheme, secret)) = text(headers, "authorization")?.split_once(' ') else { return Some("") };
        (scheme.eq_ignore_ascii_case("bearer") && !secret.starts_with(JWT_PREFIX)).then_some(secret)
    })
}

/// Returns the session cookies: those of the latest login on this host, this console's, and then others.
pub(super) fn cookies<'a>(app: &App, headers: &'a HeaderMap) -> Vec<&'a str> {
    let own_name = own_cookie_name(app, headers);
    // Other programs on this host may set cookies that are not ASCII.
    let pairs =
        headers.get_all(header::COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let mut found: Vec<_> = pairs
        .filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='))
        .filter(|(name, _)| name.starts_with(COOKIE))
        .collect();
    found.sort_by_key(|(name, _)| (*name != COOKIE, *name != own_name));
    found.dedup_by_key(|(_, value)| *value);
    found.into_iter().take(COOKIES_MAX).map(|(_, value)| value).collect()
}

/// Returns the values of the `Set-Cookie` headers for a session.
pub(super) fn set_cookies(app: &App, headers: &HeaderMap, value: &str, seconds: u64) -> [String; 2] {
    // Without a public URL, only the page's origin shows that a proxy ends TLS.
    let is_https_page = text(headers, "origin").is_some_and(|origin| origin.starts_with("https://"));
    let secure = if app.config.is_https() || is_https_page { "; Secure" } else { "" };
    let prefix = app.config.path_prefix();
    [COOKIE, &own_cookie_name(app, headers)].map(|name| {
        format!("{name}={value}; Path={prefix}/; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}")
    })
}

fn own_cookie_name(app: &App, headers: &HeaderMap) -> String {
    // `Host` differs between tunnels to consoles that have the same listen address.
    let address = format!("{} {}", app.base_url, text(headers, "host").unwrap_or_default());
    format!("{COOKIE}-{}", &sha256_hex(address)[..8])
}
