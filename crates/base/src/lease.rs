//! Leases on monotonic time; wall clocks are never used.
//!
//! The holder counts from the **send** time of the last acknowledged renewal and the granter from its
//! **receipt**. The holder therefore always stops first, regardless of network latency.

use crate::{Mono, Span};

/// The timeouts of a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// How often the holder renews.
    pub renew: Span,
    /// Time without an acknowledged renewal after which the holder stops using the leased resources.
    pub self_release: Span,
    /// Additional time in which the holder may still flush earlier commits.
    pub flush: Span,
    /// Time without a renewal after which the granter evicts the holder.
    pub eviction: Span,
}

/// Terms under which granter and holder could disagree. They are rejected at start-up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid lease terms: (self_release {self_release} + flush {flush}) x 1.25 + 2 x ping {ping} + \
         scan {scan} = {sum}, which must be less than eviction {eviction}; raise the eviction or shorten \
         the others"
)]
pub struct BadTerms {
    pub self_release: Span,
    pub flush: Span,
    pub ping: Span,
    pub scan: Span,
    pub sum: Span,
    pub eviction: Span,
}

impl Terms {
    /// The default profile: renew 1 s, self-release 4 s, flush 3 s, eviction 10 s.
    pub const DEFAULT: Self = Self {
        renew: Span::secs(1),
        self_release: Span::secs(4),
        flush: Span::secs(3),
        eviction: Span::secs(10),
    };

    /// Rejects terms under which a holder with a 25 % slow clock could still be active after its eviction.
    pub fn check(&self, ping: Span, scan: Span) -> Result<(), BadTerms> {
        let held = self.self_release + self.flush;
        let sum = held + Span(held.0 / 4) + ping.times(2) + scan;
        if sum < self.eviction {
            return Ok(());
        }
        let (self_release, flush, eviction) = (self.self_release, self.flush, self.eviction);
        Err(BadTerms { self_release, flush, ping, scan, sum, eviction })
    }
}

/// The state of a lease at its holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaseState {
    /// The lease is valid.
    Held,
    /// The holder must start and commit nothing, and may flush earlier commits.
    Releasing,
    /// The holder must drop everything and log in again.
    Lost,
}

/// The holder's side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lease {
    terms: Terms,
    confirmed: Mono,
}

impl Lease {
    /// Creates a lease granted in response to a request sent at `sent`.
    pub fn new(terms: Terms, sent: Mono) -> Self {
        Self { terms, confirmed: sent }
    }

    /// Records that a renewal sent at `sent` was acknowledged. Reordered responses never shorten the lease.
    pub fn renewed(&mut self, sent: Mono) {
        self.confirmed = self.confirmed.max(sent);
    }

    pub fn state(&self, now: Mono) -> LeaseState {
        let silent = now.since(self.confirmed);
        if silent < self.terms.self_release {
            LeaseState::Held
        } else if silent < self.terms.self_release + self.terms.flush {
            LeaseState::Releasing
        } else {
            LeaseState::Lost
        }
    }

    /// Returns when the holder must stop, unless another renewal is acknowledged.
    pub fn self_release_at(&self) -> Mono {
        self.confirmed + self.terms.self_release
    }
}

/// The granter's side: the deadline for the holder's next renewal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GrantedLease {
    expires: Mono,
    eviction: Span,
}

impl GrantedLease {
    pub fn new(now: Mono, eviction: Span) -> Self {
        Self { expires: now + eviction, eviction }
    }

    /// Takes over from another granter, which had received no renewal for `silent`.
    pub fn taken_over(now: Mono, eviction: Span, silent: Span) -> Self {
        Self { expires: now + Span(eviction.0.saturating_sub(silent.0)), eviction }
    }

    pub fn renew(&mut self, now: Mono) {
        self.expires = self.expires.max(now + self.eviction);
    }

    pub fn expired(&self, now: Mono) -> bool {
        now >= self.expires
    }

    /// Returns the time since the last renewal, capped at the eviction timeout.
    pub fn silent(&self, now: Mono) -> Span {
        Span(self.eviction.0.saturating_sub(self.expires.since(now).0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_holder_stops_before_the_granter_evicts() {
        let lease = Lease::new(Terms::DEFAULT, Mono::ZERO);
        let granted = GrantedLease::new(Mono::ZERO, Terms::DEFAULT.eviction);
        let at = |s| Mono::ZERO + Span::millis(s);
        assert_eq!(lease.state(at(3_999)), LeaseState::Held);
        assert_eq!(lease.state(at(4_000)), LeaseState::Releasing);
        assert_eq!(lease.state(at(7_000)), LeaseState::Lost);
        assert!(!granted.expired(at(9_999)));
        assert!(granted.expired(at(10_000)));
    }

    #[test]
    fn late_response_never_shortens_the_lease() {
        let mut lease = Lease::new(Terms::DEFAULT, Mono(5_000_000));
        lease.renewed(Mono(1_000_000));
        assert_eq!(lease.self_release_at(), Mono(9_000_000));
    }

    /// Holds: Z-57.
    #[test]
    fn unsafe_terms_are_rejected_with_their_values() {
        assert!(Terms::DEFAULT.check(Span::millis(250), Span::millis(500)).is_ok());
        let broken = Terms { eviction: Span::secs(9), ..Terms::DEFAULT };
        let why = broken.check(Span::millis(250), Span::millis(500)).unwrap_err().to_string();
        assert!(why.contains("9.75s") && why.contains("eviction 9s"), "{why}");
    }
}
