//! JSON Web Token verification. Each key has fixed algorithms, so a token cannot choose how it is verified.

mod key_set;
mod keys;
mod source;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use base::{Account, LinkSid};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm as Alg, Validation};
use node::config::BadSetting;
use serde_json::Value;
use wire::code::{self, Code};
use wire::ticket::Hex;

use super::AuthStep;
use super::config::JwtConfig;
use super::ticket::{Replay, bad_reload};
use crate::router::Proof;
pub(crate) use key_set::KeySet;
use keys::{Key, Loaded, load};
use source::Source;

/// Longer tokens are rejected unparsed.
const TOKEN_BYTES_MAX: usize = 8 * 1024;
/// Longest `jti` that can be recorded.
const JTI_BYTES_MAX: usize = 96;

/// Verifies tokens.
pub struct Tokens(Arc<Verifier>);

struct Verifier {
    config: JwtConfig,
    audiences: Vec<String>,
    /// Empty if `iss` is not checked.
    issuers: Vec<String>,
    files: ArcSwap<Loaded>,
    key_set: Option<Arc<KeySet>>,
    replay: Replay,
}

/// The reason a token yields no claims.
enum Unverified {
    /// A reload of the key set may bring its key.
    UnknownKey,
    Refused(&'static Code),
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let files = self.0.files.load();
        let kids: Vec<_> = files.keys.iter().map(|key| &key.kid).collect();
        f.debug_struct("Tokens").field("kids", &kids).finish_non_exhaustive()
    }
}

impl Tokens {
    /// Loads the keys. The error gives the file and the cause.
    pub fn new(config: JwtConfig, replay: Replay) -> Result<Self, String> {
        Self::with_key_set(config, replay, &mut Vec::new()).map_err(|bad| bad.why)
    }

    /// Loads the keys and the key set, and adds to `warnings`. The caller runs [`key_set`](Self::key_set).
    pub(crate) fn with_key_set(
        config: JwtConfig,
        replay: Replay,
        warnings: &mut Vec<BadSetting>,
    ) -> Result<Self, BadSetting> {
        let of_keys = |why: &String| BadSetting::new("linkd", "jwt.keys", why);
        let files = load(&config.keys).map_err(|why| of_keys(&why))?;
        warnings.extend(files.warnings.iter().map(of_keys));
        let source = Source::new(&config)?;
        if source.as_ref().is_some_and(Source::is_exposed) {
            let why = "with http, an attacker on the network path can replace the keys; use https";
            warnings.push(BadSetting::new("linkd", "jwt.jwks_url", why));
        }
        let key_set = source.map(KeySet::new).transpose()?.map(Arc::new);
        let audiences = accepted(&config.audience, &config.audiences);
        let issuers = accepted(&config.issuer, &config.issuers);
        Ok(Self(Arc::new(Verifier {
            config,
            audiences,
            issuers,
            files: ArcSwap::from_pointee(files),
            key_set,
            replay,
        })))
    }

    pub(crate) fn key_set(&self) -> Option<Arc<KeySet>> {
        self.0.key_set.clone()
    }

    pub fn begin(&self, sid: LinkSid, proof: &Proof) -> AuthStep {
        let (token, named) = (proof.token.expose(), proof.account.as_ref());
        let claims = self.0.claims(token);
        let key_set = match (&claims, &self.0.key_set) {
            (Err(Unverified::UnknownKey), Some(key_set)) if key_set.request() => key_set.clone(),
            _ => return self.0.log_in(sid, named, claims),
        };
        let (verifier, token, named) = (self.0.clone(), token.to_vec(), named.cloned());
        AuthStep::Waits(Box::pin(async move {
            key_set.reloaded().await;
            match verifier.log_in(sid, named.as_ref(), verifier.claims(&token)) {
                AuthStep::Judged(outcome) => outcome,
                AuthStep::Waits(pending) => pending.await,
            }
        }))
    }

    pub(crate) fn reload(&self) {
        match load(&self.0.config.keys) {
            Ok(files) => {
                let before = self.0.files.load();
                for why in files.warnings.iter().filter(|why| !before.warnings.contains(why)) {
                    tracing::warn!("linkd.jwt.keys: {why}");
                }
                self.0.files.store(Arc::new(files));
            }
            Err(why) => bad_reload(&why),
        }
    }
}

impl Verifier {
    /// Finishes a login. `named` is the account in the client's request, if it has one.
    fn log_in(&self, sid: LinkSid, named: Option<&Account>, claims: Result<Value, Unverified>) -> AuthStep {
        let claims = match claims {
            Ok(claims) => claims,
            // The token may be valid, so the client is asked to retry.
            Err(Unverified::UnknownKey) if self.key_set.as_ref().is_some_and(|set| !set.is_current()) => {
                return (&code::BUSY).into();
            }
            Err(Unverified::UnknownKey) => return (&code::TICKET_INVALID).into(),
            Err(Unverified::Refused(code)) => return code.into(),
        };
        let account = identifier(&claims[&self.config.account_claim]);
        let Some(account) = account.and_then(|text| Account::new(&text).ok()) else {
            return (&code::NAME_INVALID).into();
        };
        if named.is_some_and(|named| *named != account) {
            return (&code::TICKET_MISMATCH).into();
        }
        if !self.config.single_use {
            return AuthStep::Judged(Ok(account));
        }
        let jti = identifier(&claims["jti"]).filter(|jti| (1..=JTI_BYTES_MAX).contains(&jti.len()));
        let (Some(jti), Some(exp)) = (jti, claims.get("exp").and_then(seconds)) else {
            return (&code::TICKET_INVALID).into();
        };
        let now_unix = node::clock::unix_seconds();
        let last = exp.saturating_add(self.config.leeway.0.as_secs()).saturating_add(2);
        let key = format!("jwt/{}", Hex(jti.as_bytes()));
        self.replay.consume(sid, key, now_unix, last.saturating_sub(now_unix).max(1)).then(Ok(account))
    }

    fn claims(&self, token: &[u8]) -> Result<Value, Unverified> {
        let invalid = || Unverified::Refused(&code::TICKET_INVALID);
        if token.len() > TOKEN_BYTES_MAX {
            return Err(invalid());
        }
        let token = std::str::from_utf8(token).map_err(|_| invalid())?;
        let header = jsonwebtoken::decode_header(token).map_err(|_| invalid())?;
        let kid = header.kid.as_deref().unwrap_or("");
        let (files, set) = (self.files.load(), self.key_set.as_ref().map(|set| set.keys.load()));
        let set: &[Key] = set.as_ref().map_or(&[], |set| set.as_slice());
        // An issuer with a single key need not name it.
        let implied = kid.is_empty() && set.iter().all(|key| key.kid == set[0].kid);
        let of_files = files.keys.iter().filter(|key| key.kid == kid);
        let keys = of_files.chain(set.iter().filter(|key| implied || key.kid == kid));
        for key in keys.filter(|key| key.algorithm == header.alg) {
            let code = match node::jwt::decode(token, &key.key, &self.validation(key.algorithm)) {
                Ok(claims) => return self.check_not_before(claims).map_err(Unverified::Refused),
                Err(error) => match error.kind() {
                    ErrorKind::InvalidSignature => continue,
                    ErrorKind::ExpiredSignature => &code::TICKET_EXPIRED,
                    ErrorKind::InvalidAudience | ErrorKind::InvalidIssuer => &code::TICKET_MISMATCH,
                    _ => &code::TICKET_INVALID,
                },
            };
            return Err(Unverified::Refused(code));
        }
        let known = !kid.is_empty() && files.keys.iter().chain(set).any(|key| key.kid == kid);
        Err(if known { invalid() } else { Unverified::UnknownKey })
    }

    /// Enforces `nbf`. The library would ignore a value that it cannot parse.
    fn check_not_before(&self, claims: Value) -> Result<Value, &'static Code> {
        let latest = node::clock::unix_seconds().saturating_add(self.config.leeway.0.as_secs());
        match claims.get("nbf").map(Value::as_f64) {
            Some(None) => Err(&code::TICKET_INVALID),
            Some(Some(from)) if from.floor() > latest as f64 => Err(&code::TICKET_NOT_YET_VALID),
            _ => Ok(claims),
        }
    }

    fn validation(&self, algorithm: Alg) -> Validation {
        let mut validation = Validation::new(algorithm);
        validation.leeway = self.config.leeway.0.as_secs();
        validation.set_audience(&self.audiences);
        let mut required = vec!["exp", "aud"];
        if !self.issuers.is_empty() {
            validation.set_issuer(&self.issuers);
            required.push("iss");
        }
        if self.config.require_nbf {
            required.push("nbf");
        }
        validation.set_required_spec_claims(&required);
        validation
    }
}

/// Joins the two settings of a claim.
fn accepted(single: &str, list: &[String]) -> Vec<String> {
    list.iter().cloned().chain((!single.is_empty()).then(|| single.to_owned())).collect()
}

/// Returns a string, or an integer in decimal. Other numbers are rounded when parsed, so that two of them
/// could name one account.
fn identifier(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::String(text) => Some(text.into()),
        Value::Number(number) if !number.is_f64() => Some(number.to_string().into()),
        _ => None,
    }
}

/// Parses a timestamp as the library does, truncating a fraction.
fn seconds(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_f64().filter(|f| *f >= 0.0).map(|f| f as u64))
}

#[cfg(test)]
mod tests;
