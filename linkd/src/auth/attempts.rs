//! Per-address rate limit on failed logins. An address over the limit is refused before its credentials are
//! verified, so guessing costs the gateway nothing.

use std::net::IpAddr;

use base::Mono;
use base::rate::Rate;
use net::admission::network;
use node::rate_limiter::RateLimiter;

/// Maximum tracked addresses. An attacker with that many addresses is limited by admission control.
const ADDRESSES_MAX: usize = 65_536;

/// Failed logins by address, shared by all workers.
#[derive(Debug)]
pub struct Attempts {
    failures: RateLimiter,
}

impl Attempts {
    pub fn new(per_second: u32, burst: u32) -> Self {
        let rate = Rate::new(per_second.max(1).into(), burst.max(1).into());
        Self { failures: RateLimiter::new(rate, ADDRESSES_MAX) }
    }

    /// Returns whether another attempt from `address` may be verified.
    pub fn allowed(&self, now: Mono, address: IpAddr) -> bool {
        self.failures.has_room(now, network(address))
    }

    /// Records a failed attempt.
    pub fn failed(&self, now: Mono, address: IpAddr) {
        self.failures.charge(now, network(address));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::Span;

    /// Holds: BI-026.
    #[test]
    fn failures_are_limited_by_burst_and_rate() {
        let attempts = Attempts::new(10, 20);
        let (a, b): (IpAddr, IpAddr) = ("10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap());
        let mut now = Mono(5_000_000);
        let tries = |now: Mono, tries: usize| {
            let looked_at = |_: &usize| {
                let allowed = attempts.allowed(now, a);
                if allowed {
                    attempts.failed(now, a);
                }
                allowed
            };
            (0..tries).filter(looked_at).count()
        };
        assert_eq!(tries(now, 10_000), 20);
        now += Span::millis(999);
        assert_eq!(tries(now, 10_000), 9);
        now += Span::secs(60);
        assert_eq!(tries(now, 10_000), 20);
        assert!(attempts.allowed(now, b), "other addresses are unaffected");
        // Failures already in flight extend the wait by at most one.
        for _ in 0..1_000 {
            attempts.failed(now, a);
        }
        assert!(attempts.allowed(now + Span::millis(201), a));
    }

    #[test]
    fn an_ipv6_network_counts_as_one_address() {
        let attempts = Attempts::new(1, 1);
        let address = |text: &str| -> IpAddr { text.parse().unwrap() };
        attempts.failed(Mono(0), address("2001:db8::1"));
        assert!(!attempts.allowed(Mono(0), address("2001:db8::ffff:1")));
        assert!(attempts.allowed(Mono(0), address("2001:db8:0:1::1")));
        attempts.failed(Mono(0), address("::ffff:10.0.0.1"));
        assert!(!attempts.allowed(Mono(0), address("10.0.0.1")));
    }

    /// Holds: BI-026.
    #[test]
    fn many_addresses_use_bounded_memory() {
        let attempts = Attempts::new(1, 1);
        for n in 0..300_000u32 {
            attempts.failed(Mono(0), IpAddr::V4(n.into()));
        }
        assert!(attempts.failures.key_count() <= ADDRESSES_MAX);
        assert!(!attempts.allowed(Mono(0), IpAddr::V4(299_999.into())));
    }
}
