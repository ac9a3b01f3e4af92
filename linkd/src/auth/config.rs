//! `[linkd.ticket]` and `[linkd.jwt]`.

use std::path::PathBuf;
use std::sync::Arc;

use node::config::{BadSetting, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::attempts::Attempts;
use super::jwt::Tokens;
use super::ticket::{Replay, Tickets, Used};
use super::{AuthMode, Authenticator};
use crate::config::Config;
use crate::gateway::Env;

/// How clients authenticate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Auth {
    /// Accepts any account name unverified. Only on loopback, and for a game without accounts.
    Open,
    /// By a ticket that a login service has signed.
    Ticket,
    /// By a JSON Web Token.
    Jwt,
    /// By the game's own code, in a provider.
    Module,
}

/// Ticket authentication.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct TicketConfig {
    /// Public key files for verifying tickets, as written by `linkstead ticket keygen`. Reloaded every
    /// `linkd.keys_reload` and on SIGHUP.
    pub keys: Vec<PathBuf>,
    /// Where used tickets are recorded. `service_manager`: shared by all linkds. `local`: in
    /// each linkd's memory, so a ticket can be used once per linkd, and again after a restart.
    pub replay: ReplayConfig,
    /// Maximum used tickets that `local` records. At the limit, logins are refused with BUSY.
    pub replay_local_max: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReplayConfig {
    ServiceManager,
    Local,
}

/// JSON Web Tokens.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct JwtConfig {
    /// Keys for verifying tokens, each restricted to one algorithm.
    pub keys: Vec<JwtKey>,
    /// Accepted value of the `aud` claim. For several, use `audiences`; one of the two keys is required.
    pub audience: String,
    /// Accepted value of the `iss` claim. For several, use `issuers`. If both are empty, it is not checked.
    pub issuer: String,
    /// Whether the `nbf` claim is required. It is enforced whenever present; `exp` is always required.
    pub require_nbf: bool,
    /// The claim that names the account.
    pub account_claim: String,
    /// Whether a token is valid for one login only. Its `jti` claim is recorded as set by
    /// `linkd.ticket.replay`.
    pub single_use: bool,
    /// Tolerated clock skew.
    pub leeway: Time,
    /// Accepted values of the `aud` claim, in addition to `audience`. A token needs one of them.
    pub audiences: Vec<String>,
    /// Accepted values of the `iss` claim, in addition to `issuer`. They share all keys and account names.
    pub issuers: Vec<String>,
    /// A file with a JSON Web Key Set (JWKS), used in addition to `keys`. It is reloaded every
    /// `linkd.keys_reload`, on SIGHUP, and when a token has an unknown `kid`. Empty: not set.
    pub jwks_file: PathBuf,
    /// The `https` or `http` URL of a JWKS, instead of `jwks_file`. It is reloaded in the same way. Empty:
    /// not set.
    pub jwks_url: String,
    /// The CA certificates to trust for `jwks_url`, in PEM. Empty: those of the operating system.
    pub jwks_ca_file: PathBuf,
}

/// A token verification key.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct JwtKey {
    /// The `kid` header value that selects this key. Empty: tokens without a `kid`.
    pub kid: String,
    /// The one algorithm that it is used with.
    pub algorithm: Algorithm,
    /// A public key in PEM; for HS256 the secret itself, in a file of mode 0600, 0640 or 0440.
    pub file: PathBuf,
}

/// Signature algorithms. `none` is not supported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum Algorithm {
    #[default]
    EdDSA,
    ES256,
    RS256,
    /// Symmetric: any holder of the key can also issue tokens.
    HS256,
}

impl Default for TicketConfig {
    fn default() -> Self {
        Self { keys: Vec::new(), replay: ReplayConfig::ServiceManager, replay_local_max: 1_000_000 }
    }
}

impl Default for JwtConfig {
    fn default() -> Self {
        Self {
            keys: Vec::new(),
            audience: String::new(),
            issuer: String::new(),
            require_nbf: false,
            account_claim: "sub".to_owned(),
            single_use: false,
            leeway: Time::secs(30),
            audiences: Vec::new(),
            issuers: Vec::new(),
            jwks_file: PathBuf::new(),
            jwks_url: String::new(),
            jwks_ca_file: PathBuf::new(),
        }
    }
}

impl TicketConfig {
    pub fn check(&self) -> Result<(), BadSetting> {
        if self.replay_local_max == 0 {
            return bad("ticket.replay_local_max", "0 would refuse every login".into());
        }
        Ok(())
    }
}

impl JwtConfig {
    pub(crate) fn has_jwks(&self) -> bool {
        !self.jwks_url.is_empty() || !self.jwks_file.as_os_str().is_empty()
    }

    pub fn check(&self) -> Result<(), BadSetting> {
        if self.keys.is_empty() && !self.has_jwks() {
            return bad(
                "jwt.keys",
                "auth = \"jwt\" needs at least one key, or a key set in jwks_url or jwks_file".into(),
            );
        }
        for (key, values) in [("jwt.audiences", &self.audiences), ("jwt.issuers", &self.issuers)] {
            if values.iter().any(String::is_empty) {
                return bad(key, "has an empty entry; remove it".into());
            }
        }
        if self.audience.is_empty() && self.audiences.is_empty() {
            return bad(
                "jwt.audience",
                "must be set, or tokens for any other service would be accepted".into(),
            );
        }
        if self.account_claim.is_empty() {
            return bad("jwt.account_claim", "must name the claim that holds the account".into());
        }
        for (at, key) in self.keys.iter().enumerate() {
            if self.keys[..at].iter().any(|other| other.kid == key.kid) {
                return bad("jwt.keys", format!("two keys have the kid {:?}", key.kid));
            }
        }
        Ok(())
    }
}

impl Config {
    /// Validates the authentication settings. The error names the key.
    pub(crate) fn check_auth(&self) -> Result<(), BadSetting> {
        self.ticket.check()?;
        if self.auth == Some(Auth::Jwt) {
            self.jwt.check()?;
        }
        let zero = [
            ("auths_max", self.auths_max == 0),
            ("auth_failures_per_second", self.auth_failures_per_second == 0),
            ("auth_failures_burst", self.auth_failures_burst == 0),
            ("auth_call_timeout", self.auth_call_timeout.0.is_zero()),
            ("keys_reload", self.keys_reload.0.is_zero()),
        ];
        match zero.into_iter().find(|(_, zero)| *zero) {
            Some((key, _)) => bad(key, "0 would refuse every login".into()),
            None => Ok(()),
        }
    }

    /// Returns the kind of login. Only a gateway needs it, and other nodes may share a file without it.
    pub(crate) fn required_auth(&self) -> Result<Auth, BadSetting> {
        let why = "it is not set; use module for a game with accounts, ticket or jwt for a login service, or open to \
                   let every local client be any player";
        self.auth.ok_or_else(|| BadSetting::new("linkd", "auth", why))
    }

    /// Reads the key files and builds the authenticator.
    pub(crate) fn gate(&self, env: &Env) -> Result<Authenticator, BadSetting> {
        let replay = match self.ticket.replay {
            ReplayConfig::ServiceManager => {
                Replay::Directory { directory: env.directory.clone(), node: env.node.as_str().to_owned() }
            }
            ReplayConfig::Local => Replay::Local(Arc::new(Used::new(self.ticket.replay_local_max))),
        };
        if self.auth == Some(Auth::Open) {
            tracing::warn!("linkd.auth is \"open\": clients are not authenticated and can claim any account");
        }
        let (mode, warnings) = self.auth_mode(&env.cluster, &env.ticket_keys, replay)?;
        for warning in warnings {
            tracing::warn!("{warning}");
        }
        let attempts = Attempts::new(self.auth_failures_per_second, self.auth_failures_burst);
        Ok(Authenticator::new(mode, attempts, self.auths_max))
    }

    /// Reads the key files as a start does, and returns the warnings about them.
    pub(crate) fn check_keys(&self) -> Result<Vec<BadSetting>, BadSetting> {
        if self.auth.is_none() {
            return Ok(Vec::new());
        }

        let replay = Replay::Local(Arc::new(Used::new(0)));
        Ok(self.auth_mode("", &[], replay)?.1)
    }

    fn auth_mode(
        &self,
        cluster: &str,
        ticket_keys: &[wire::ticket::Key],
        replay: Replay,
    ) -> Result<(AuthMode, Vec<BadSetting>), BadSetting> {
        let mut warnings = Vec::new();
        let of_tickets = |why: &str| BadSetting::new("linkd", "ticket.keys", why);
        let mode = match self.required_auth()? {
            Auth::Open => AuthMode::Open,
            Auth::Ticket if self.ticket.keys.is_empty() && ticket_keys.is_empty() => {
                let why =
                    "auth = \"ticket\" needs at least one public key; linkstead ticket keygen makes one";
                return Err(of_tickets(why));
            }
            Auth::Ticket => {
                let tickets =
                    Tickets::new(cluster.into(), self.ticket.keys.clone(), ticket_keys.into(), replay);
                let tickets = tickets.map_err(|why| of_tickets(&why))?;
                if tickets.all_retired() {
                    warnings.push(of_tickets(
                        "every key is past its retire_at, so no login succeeds; add a new key",
                    ));
                }
                AuthMode::Ticket(Arc::new(tickets))
            }
            Auth::Jwt => {
                AuthMode::Jwt(Arc::new(Tokens::with_key_set(self.jwt.clone(), replay, &mut warnings)?))
            }
            Auth::Module => AuthMode::Module { timeout: self.auth_call_timeout.0 },
        };
        Ok((mode, warnings))
    }
}

fn bad(key: &'static str, why: String) -> Result<(), BadSetting> {
    Err(BadSetting::new("linkd", key, why))
}
