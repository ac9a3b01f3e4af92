//! The rotation of refresh tokens. The tokens of one device form a chain: a random first one, and then
//! `ACCOUNT.CHAIN-GENERATION-SIGNATURE`. Only the client has the chain's ID and only the storage has the signing key,
//! so neither can make a token alone, and a record of constant size recognises every token of its chain.

use linkstead::prelude::*;

use super::records::StoredDevice;
use super::tokens::{Admitted, Attempt, TOKEN_BYTES_MAX};
use super::{AccountError, Accounts, secrets};
use crate::common::error::ensure;
use crate::common::now_ms;
use crate::hooks::Action;

/// A token's place in a chain.
struct Position {
    chain: String,
    generation: u64,
}

/// The relation of a token to a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// The latest token, its predecessor, or a later one that a restore has made the storage forget.
    Valid,
    /// Its successor has been used.
    Replaced,
    Foreign,
}

impl Accounts {
    /// Returns `None` after it has revoked a chain. That is no error, because the revocation must commit.
    pub(super) fn refresh(&self, tx: &mut DbTx, attempt: &Attempt) -> Result<Option<Admitted>> {
        let own = &attempt.credential.secret;
        ensure(own.len() <= TOKEN_BYTES_MAX, AccountError::RefreshRefused)?;
        let account = secrets::account_of(own).ok_or(AccountError::RefreshRefused)?;
        let devices = &mut self.table.get_mut(tx, &account)?.ok_or(AccountError::RefreshRefused)?.devices;

        // Another client with the same storage may have replaced the token. Only this account's devices are
        // searched, so a saved token of another account has no effect.
        let find = |token: &str, wanted| devices.iter().position(|it| it.standing(token) == wanted);
        let mut tokens = [own, &attempt.saved_token].into_iter();
        let Some((token, at)) = tokens.find_map(|token| Some((token, find(token, Standing::Valid)?))) else {
            let reused = find(own, Standing::Replaced);
            let id = devices.remove(reused.ok_or(AccountError::RefreshRefused)?).device.id;
            self.end_sessions(tx, &account, None)?;
            return self.common.forced_action(tx, &account, Action::RevokeDevice { id }).map(|()| None);
        };

        let mut device = devices.remove(at);
        ensure(!self.has_expired(&device, now_ms(tx)), AccountError::RefreshRefused)?;
        let next = device.rotate(&account, token);
        self.admit(tx, attempt, &account, device, next).map(Some)
    }
}

impl StoredDevice {
    pub(super) fn begin_chain(&mut self, first_token: &str) {
        self.chain_hash = secrets::hash(&Position::of(first_token, &self.seed_hash).chain);
    }

    pub(super) fn standing(&self, token: &str) -> Standing {
        let hash = secrets::hash(token);
        if hash == self.token_hash || hash == self.previous_hash {
            return Standing::Valid;
        }

        let position = Position::of(token, &self.seed_hash);
        if secrets::hash(&position.chain) != self.chain_hash {
            Standing::Foreign
        } else if position.generation > self.generation {
            Standing::Valid
        } else {
            Standing::Replaced
        }
    }

    /// Returns the token that follows a valid one. It is always the same, so that a late duplicate of a login cannot
    /// invalidate the token that the client has received.
    fn rotate(&mut self, account: &Account, token: &str) -> String {
        let mut position = Position::of(token, &self.seed_hash);
        position.generation += 1;

        self.previous_hash = secrets::hash(token);
        self.chain_hash = secrets::hash(&position.chain);
        self.generation = position.generation;
        position.token(account, &self.seed_hash)
    }
}

impl Position {
    /// A token without a valid signature is the first of a chain of its own.
    fn of(token: &str, seed: &str) -> Self {
        let first = || Self { chain: secrets::sign(seed, &format!("chain of {token}")), generation: 0 };
        Self::parse(token, seed).unwrap_or_else(first)
    }

    fn parse(token: &str, seed: &str) -> Option<Self> {
        let account = secrets::account_of(token)?;
        let mut parts = token.rsplit_once('.')?.1.split('-');
        let position = Self { chain: parts.next()?.to_owned(), generation: parts.next()?.parse().ok()? };
        (secrets::hash(&position.token(&account, seed)) == secrets::hash(token)).then_some(position)
    }

    fn token(&self, account: &Account, seed: &str) -> String {
        let text = format!("{account}.{}-{}", self.chain, self.generation);
        format!("{text}-{}", secrets::sign(seed, &text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first token, and a device as earlier releases stored it.
    fn new_device(account: &Account) -> (String, StoredDevice) {
        let token = secrets::new_secret(account);
        let seed_hash = secrets::hash(&secrets::new_secret(account));
        let device = StoredDevice { token_hash: secrets::hash(&token), seed_hash, ..StoredDevice::default() };
        (token, device)
    }

    fn refresh(device: &mut StoredDevice, account: &Account, token: &str) -> String {
        let next = device.rotate(account, token);
        device.token_hash = secrets::hash(&next);
        next
    }

    #[test]
    fn every_token_of_a_chain_is_recognised() {
        let account = secrets::new_account();
        let (first, mut device) = new_device(&account);
        let second = refresh(&mut device, &account, &first);
        let backup = device.clone();
        let third = refresh(&mut device, &account, &second);
        let fourth = refresh(&mut device, &account, &third);

        let standings = [&first, &second, &third, &fourth].map(|token| device.standing(token));
        assert_eq!(standings, [Standing::Replaced, Standing::Replaced, Standing::Valid, Standing::Valid]);
        assert_eq!(backup.standing(&fourth), Standing::Valid);

        let (other, _) = new_device(&account);
        for foreign in [&other, &second.replace("-1-", "-9-"), &format!("{fourth}0"), "", "."] {
            assert_eq!(device.standing(foreign), Standing::Foreign, "{foreign}");
        }
    }
}
