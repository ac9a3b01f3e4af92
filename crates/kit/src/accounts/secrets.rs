//! Account IDs, device secrets and refresh tokens. A new secret is the account ID, a dot and 256 random bits.

use linkstead::crates::net::machine::random;
use linkstead::prelude::Account;
use ring::{digest, hmac};

/// Without the letters that are mistaken for digits.
const ALPHABET: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";

/// Returns an ID of 100 random bits.
pub(super) fn new_account() -> Account {
    let id: String = random::<20>().iter().map(|byte| char::from(ALPHABET[usize::from(byte % 32)])).collect();
    Account::new(&id).expect("20 letters and digits are a valid account")
}

pub(super) fn new_secret(account: &Account) -> String {
    format!("{account}.{}", hex::encode(random::<32>()))
}

/// Returns whether a secret has the form of a new one.
pub(super) fn is_well_formed(secret: &str) -> bool {
    secret.rsplit_once('.').is_some_and(|(_, bits)| bits.len() == 64 && hex::decode(bits).is_ok())
}

pub(super) fn sign(key: &str, text: &str) -> String {
    hex::encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes()))
}

pub(super) fn account_of(secret: &str) -> Option<Account> {
    Account::new(secret.rsplit_once('.')?.0).ok()
}

/// The time that a comparison of two hashes takes reveals nothing about a random secret.
pub(super) fn hash(secret: &str) -> String {
    hex::encode(digest::digest(&digest::SHA256, secret.as_bytes()))
}
