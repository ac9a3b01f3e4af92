//! Per-record checksums over key and value. Neither engine detects all corruption by itself.

use base::hash;

/// Size of the checksum that precedes the value.
pub(crate) const SEAL_BYTES: usize = 8;

fn checksum(key: &[u8], value: &[u8]) -> [u8; SEAL_BYTES] {
    hash::parts([key, value]).to_le_bytes()
}

/// Prepends the checksum to a value.
pub fn seal(key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut sealed = Vec::with_capacity(SEAL_BYTES + value.len());
    sealed.extend(checksum(key, value));
    sealed.extend(value);
    sealed
}

/// Verifies and strips the checksum. Returns `None` if the value is corrupt or belongs to another key.
pub fn unseal<'a>(key: &[u8], sealed: &'a [u8]) -> Option<&'a [u8]> {
    let (sum, value) = sealed.split_first_chunk::<SEAL_BYTES>()?;
    (*sum == checksum(key, value)).then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_flipped_bit_is_detected() {
        let sealed = seal(b"key", b"value");
        assert_eq!(unseal(b"key", &sealed), Some(&b"value"[..]));
        for bit in 0..sealed.len() * 8 {
            let mut flipped = sealed.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(unseal(b"key", &flipped), None, "bit {bit}");
        }
        assert_eq!(unseal(b"kez", &sealed), None);
        assert_eq!(unseal(b"key", &sealed[..7]), None);
    }
}
