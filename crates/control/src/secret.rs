//! Random tokens and their digests. Passwords are hashed in `access`.

use std::fmt::Write;

use ring::digest::{SHA256, digest};

/// Returns `bytes` random bytes as hexadecimal digits.
pub(crate) fn random_hex(bytes: usize) -> String {
    let mut random = vec![0; bytes];
    getrandom::fill(&mut random).expect("the operating system provides random numbers");
    hex(&random)
}

/// Returns the SHA-256 digest as hexadecimal digits. Secrets are compared by digest, so the time that a comparison
/// takes reveals nothing about them.
pub(crate) fn sha256_hex(bytes: impl AsRef<[u8]>) -> String {
    hex(digest(&SHA256, bytes.as_ref()).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(bytes.len() * 2), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}
