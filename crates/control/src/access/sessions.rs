//! Logins. A cookie is `name:secret`, and the store has only the secret's digest.

use std::net::IpAddr;

use control_store::{Update, Write};
use serde::{Deserialize, Serialize};

use super::operators::Account;
use super::roles::Principal;
use super::{Access, check_name, expiry};
use crate::api_error::{ApiError, Result};
use crate::now_ms;
use crate::secret::{random_hex, sha256_hex};

pub(super) const PREFIX: &str = "session/";
/// Sessions of one operator. A further login ends the oldest.
const SESSIONS_MAX: usize = 32;

#[derive(Serialize, Deserialize)]
struct Session {
    stamp: String,
    expires_ms: u64,
}

fn key(cookie: &str) -> Option<(&str, String)> {
    let (name, secret) = cookie.split_once(':').filter(|(name, _)| check_name("operator", name).is_ok())?;
    Some((name, format!("{PREFIX}{name}/{}", sha256_hex(secret))))
}

fn csrf_token(cookie: &str) -> Option<String> {
    Some(sha256_hex(format!("csrf:{cookie}")))
}

impl Access {
    /// Verifies a password within the login limits.
    pub async fn check_password(&self, name: &str, password: &str, address: IpAddr) -> Result<Account> {
        self.begin_attempt(Some(name), address).await?;
        let account = self.account(name).await?.filter(|account| !account.disabled);
        let hash = account.as_ref().and_then(|account| account.password_hash.clone());
        let is_right = self.verify_password(password, hash).await?;
        let account = account.filter(|_| is_right);
        let account =
            account.ok_or_else(|| ApiError::bad_credentials("the name or the password is wrong"))?;
        self.attempt_succeeded(name, address).await?;
        Ok(account)
    }

    pub async fn operator_exists(&self, name: &str) -> Result<bool> {
        Ok(self.account(name).await?.is_some())
    }

    /// Returns the new session's cookie and permissions.
    pub async fn open_session(&self, account: &Account) -> Result<(String, Principal)> {
        let (secret, prefix) = (random_hex(32), format!("{PREFIX}{}/", account.name));
        let session = Session {
            stamp: account.session_stamp.clone(),
            expires_ms: expiry(self.config.session_lifetime),
        };
        let mut write = Write::put(&format!("{prefix}{}", sha256_hex(&secret)), 0, &session);
        let mut others = self.store.scan_all::<Session>(&prefix).await?;
        others.sort_by_key(|row| std::cmp::Reverse(row.value.expires_ms));
        for row in others.iter().skip(SESSIONS_MAX - 1) {
            write = write.and_delete(&row.key);
        }
        self.store.commit(write).await?;
        let cookie = format!("{}:{secret}", account.name);
        let principal = Principal { csrf: csrf_token(&cookie), ..self.principal(account).await? };
        Ok((cookie, principal))
    }

    pub async fn authenticate_cookie(&self, cookie: &str) -> Result<Option<Principal>> {
        let Some((name, key)) = key(cookie) else { return Ok(None) };
        let Some(session) = self.store.get::<Session>(&key).await? else { return Ok(None) };
        let Session { stamp, expires_ms } = session.value;
        match self.account(name).await? {
            Some(account) if !account.disabled && account.session_stamp == stamp && expires_ms > now_ms() => {
                Ok(Some(Principal { csrf: csrf_token(cookie), ..self.principal(&account).await? }))
            }
            _ => Ok(None),
        }
    }

    pub async fn close_session(&self, cookie: &str) -> Result<()> {
        let Some((_, key)) = key(cookie) else { return Ok(()) };
        let delete = |session: Option<Session>| (session.map_or(Update::Keep, |_| Update::Delete), ());
        Ok(self.store.update(&key, delete).await?)
    }
}
