//! API tokens. A token acts as its owner, with the owner's current roles, and the store has only its digest.

use control_store::Write;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::roles::Principal;
use super::{Access, DAY_MS};
use crate::api_error::{ApiError, Result};
use crate::now_ms;
use crate::secret::{random_hex, sha256_hex};

pub(super) const PREFIX: &str = "token/";
const PER_OPERATOR_MAX: usize = 32;
const DAYS_MAX: u32 = 365;
/// A token's id is the beginning of its digest.
const ID_DIGITS: usize = 24;

/// An API token, without its secret.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Token {
    pub id: String,
    pub name: String,
    pub owner: String,
    /// Whether it is limited to GET requests and `read` functions.
    pub read_only: bool,
    pub created_ms: u64,
    pub expires_ms: u64,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    token: Token,
    digest: String,
    stamp: String,
}

impl Access {
    /// Returns the token and its secret.
    pub async fn create_token(
        &self,
        owner: &str,
        name: &str,
        read_only: bool,
        days: u32,
    ) -> Result<(Token, String)> {
        if !(1..=DAYS_MAX).contains(&days) {
            return Err(ApiError::invalid(format!("invalid days: a token lasts 1 to {DAYS_MAX} days")));
        }
        let account = self.account(owner).await?.ok_or_else(|| ApiError::not_found("operator", owner))?;
        if self.tokens(Some(owner)).await?.len() >= PER_OPERATOR_MAX {
            return Err(ApiError::conflict(format!(
                "{owner} has {PER_OPERATOR_MAX} tokens; delete one first"
            )));
        }
        let (secret, created_ms) = (format!("lst_{}", random_hex(32)), now_ms());
        let digest = sha256_hex(&secret);
        let token = Token {
            id: digest[..ID_DIGITS].to_owned(),
            name: name.to_owned(),
            owner: owner.to_owned(),
            read_only,
            created_ms,
            expires_ms: created_ms + u64::from(days) * DAY_MS,
        };
        let stored = Stored { token, digest, stamp: account.token_stamp };
        self.store.commit(Write::put(&format!("{PREFIX}{}", stored.token.id), 0, &stored)).await?;
        Ok((stored.token, secret))
    }

    /// Returns the tokens of one operator or of all, without those that have expired or were revoked.
    pub async fn tokens(&self, owner: Option<&str>) -> Result<Vec<Token>> {
        let mut tokens = Vec::new();
        for row in self.store.scan_all::<Stored>(PREFIX).await? {
            let Stored { token, stamp, .. } = row.value;
            if token.expires_ms > now_ms()
                && owner.is_none_or(|owner| owner == token.owner)
                && self.account(&token.owner).await?.is_some_and(|account| account.token_stamp == stamp)
            {
                tokens.push(token);
            }
        }
        tokens.sort_by_key(|token| token.created_ms);
        Ok(tokens)
    }

    /// Deletes a token of `owner`, or of any operator.
    pub async fn delete_token(&self, id: &str, owner: Option<&str>) -> Result<Token> {
        let row = self.store.get::<Stored>(&format!("{PREFIX}{id}")).await?;
        let row = row.filter(|row| owner.is_none_or(|owner| owner == row.value.token.owner));
        let row = row.ok_or_else(|| ApiError::not_found("token", id))?;
        self.store.commit(Write::delete(&row.key, row.version)).await?;
        Ok(row.value.token)
    }

    pub async fn authenticate_token(&self, secret: &str) -> Result<Option<Principal>> {
        let presented = sha256_hex(secret);
        let row = self.store.get::<Stored>(&format!("{PREFIX}{}", &presented[..ID_DIGITS])).await?;
        let Some(Stored { token, digest, stamp }) = row.map(|row| row.value) else { return Ok(None) };
        let is_valid = digest == presented && token.expires_ms > now_ms();
        match self.account(&token.owner).await? {
            Some(account) if is_valid && !account.disabled && account.token_stamp == stamp => {
                let principal = self.principal(&account).await?;
                Ok(Some(Principal { token: Some(token.name), read_only: token.read_only, ..principal }))
            }
            _ => Ok(None),
        }
    }
}
