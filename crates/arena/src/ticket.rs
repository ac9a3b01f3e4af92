//! Join tickets: an HMAC over account, match, generation, seat, serial number and expiry.
//!
//! Each allocation has its own random key, so there is none to configure or rotate. A seat stores the serial number
//! of its latest ticket, which detects every replay without a table of used tickets.

use ring::hmac;

/// The seat of a spectator's ticket.
pub(crate) const SPECTATOR: u64 = u64::MAX;
const CLAIMS_BYTES: usize = 5 * 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Claims {
    pub match_id: u64,
    pub generation: u64,
    pub seat: u64,
    pub serial: u64,
    pub expires_ms: u64,
}

impl Claims {
    /// Reads a token without checking its signature.
    pub fn unverified(token: &[u8]) -> Option<Self> {
        let numbers: [[u8; 8]; 5] = *token.as_chunks().0.first_chunk()?;
        let [match_id, generation, seat, serial, expires_ms] = numbers.map(u64::from_be_bytes);
        Some(Self { match_id, generation, seat, serial, expires_ms })
    }
}

pub(crate) struct TicketKey(hmac::Key);

impl TicketKey {
    pub fn new(secret: &[u8]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, secret))
    }

    pub fn sign(&self, claims: Claims, account: &str) -> Vec<u8> {
        let Claims { match_id, generation, seat, serial, expires_ms } = claims;
        let claims = [match_id, generation, seat, serial, expires_ms].map(u64::to_be_bytes);
        let tag = hmac::sign(&self.0, &[claims.as_flattened(), account.as_bytes()].concat());
        [claims.as_flattened(), tag.as_ref()].concat()
    }

    /// Returns the claims of a token that this key has signed for this account.
    pub fn verify(&self, token: &[u8], account: &str) -> Option<Claims> {
        let (claims, tag) = token.split_at_checked(CLAIMS_BYTES)?;
        hmac::verify(&self.0, &[claims, account.as_bytes()].concat(), tag).ok()?;
        Claims::unverified(claims)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_changed_bit_account_or_key_is_refused() {
        let key = TicketKey::new(b"one");
        let claims = Claims { match_id: 42, generation: 1, seat: 3, serial: 9, expires_ms: 1_000 };
        let token = key.sign(claims, "ann");
        assert_eq!(key.verify(&token, "ann"), Some(claims));
        assert_eq!(key.verify(&token, "bob"), None);
        assert_eq!(TicketKey::new(b"other").verify(&token, "ann"), None);
        for bit in 0..token.len() * 8 {
            let mut forged = token.clone();
            forged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!((key.verify(&forged, "ann"), key.verify(&token[..bit / 8], "ann")), (None, None));
        }
    }
}
