//! Argon2id with the library's default cost: 19 MiB and two passes.

use std::time::Duration;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};

use super::Access;
use crate::api_error::{ApiError, Result};
use crate::secret::random_hex;

/// Hashes at once, which bounds the memory and the cores that logins can take.
pub(super) const CONCURRENT_MAX: usize = 2;
const WAIT_MAX: Duration = Duration::from_secs(10);
const CHARACTERS: std::ops::RangeInclusive<usize> = 12..=256;

pub(super) fn check(password: &str) -> Result<()> {
    match CHARACTERS.contains(&password.chars().count()) {
        true => Ok(()),
        false => Err(ApiError::invalid("invalid password: use 12 to 256 characters")),
    }
}

impl Access {
    /// Validates a new password and returns its hash in the PHC string format.
    pub(super) async fn hash_password(&self, password: &str) -> Result<String> {
        check(password)?;
        let password = password.to_owned();
        self.off_thread(move || hash(&password)).await
    }

    /// Takes as long without a hash as with one, so that the time does not reveal which names exist.
    pub(super) async fn verify_password(&self, password: &str, stored: Option<String>) -> Result<bool> {
        let password = password.to_owned();
        self.off_thread(move || match stored.and_then(|stored| PasswordHash::new(&stored).ok()) {
            Some(stored) => Argon2::default().verify_password(password.as_bytes(), &stored).is_ok(),
            None => {
                std::hint::black_box(hash(&password));
                false
            }
        })
        .await
    }

    async fn off_thread<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
        let busy = || ApiError::busy("too many passwords are being checked");
        let permit = tokio::time::timeout(WAIT_MAX, self.hashing.clone().acquire_owned()).await;
        let permit = permit.ok().and_then(Result::ok).ok_or_else(busy)?;
        let work = move || {
            let _permit = permit;
            work()
        };
        tokio::task::spawn_blocking(work).await.map_err(|_| busy())
    }
}

fn hash(password: &str) -> String {
    let hash = Argon2::default().hash_password_with_salt(password.as_bytes(), random_hex(16).as_bytes());
    hash.expect("the default parameters accept any request's password and a salt of 32 bytes").to_string()
}
