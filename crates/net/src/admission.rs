//! Limits on unauthenticated connections, in total and per address, so that one address cannot lock others
//! out. Their log lines are rate-limited too, because any peer can cause thousands of rejections.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Minimum interval between two log lines about unauthenticated connections.
const LOG_INTERVAL: Duration = Duration::from_secs(1);

/// Counts pending handshakes. Clones share the count.
#[derive(Debug, Clone)]
pub struct HandshakeLimit {
    max: usize,
    per_address_max: usize,
    counts: Arc<Mutex<Counts>>,
    log: Arc<LogLimiter>,
}

#[derive(Debug, Default)]
struct Counts {
    all: usize,
    per_address: PerAddress,
}

/// Returns the key under which an address is counted: an IPv4 address, or the /64 network of an IPv6 address,
/// because one subscriber has a whole /64.
pub fn network(address: IpAddr) -> IpAddr {
    /// 64:ff9b::/96, under which a NAT64 translator presents all IPv4 clients.
    const TRANSLATED: u128 = 0x0064_ff9b << 64;
    match address.to_canonical() {
        IpAddr::V6(v6) if v6.to_bits() >> 32 == TRANSLATED => Ipv4Addr::from_bits(v6.to_bits() as u32).into(),
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() >> 64 << 64).into()),
        v4 @ IpAddr::V4(_) => v4,
    }
}

/// Connection counts per [`network`]. A connection must leave with the address it entered with.
#[derive(Debug, Default)]
pub struct PerAddress(HashMap<IpAddr, usize>);

impl PerAddress {
    /// Counts a connection from `address`, or returns false if there are already `max`.
    pub fn enter(&mut self, address: IpAddr, max: usize) -> bool {
        let address = network(address);
        let current = self.0.get(&address).copied().unwrap_or_default();
        let room = current < max;
        if room {
            self.0.insert(address, current + 1);
        }
        room
    }

    pub fn leave(&mut self, address: IpAddr) {
        let address = network(address);
        if let Some(count) = self.0.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                self.0.remove(&address);
            }
        }
    }

    /// Returns the number of addresses with at least one connection.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The slot of one pending handshake. Dropping it frees the slot.
#[derive(Debug)]
pub struct HandshakeSlot {
    limit: HandshakeLimit,
    address: IpAddr,
}

/// The limit that a connection hit. A later retry may succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Full {
    #[error("too many handshakes are pending")]
    Everywhere,
    #[error("too many handshakes from this address are pending")]
    FromAddress,
}

impl Full {
    /// The value of a counter's label.
    pub const fn label(self) -> &'static str {
        match self {
            Full::Everywhere => "strangers",
            Full::FromAddress => "strangers_from_address",
        }
    }
}

impl HandshakeLimit {
    /// At most `max` at once, and `per_address_max` of them from one address.
    pub fn new(max: usize, per_address_max: usize) -> Self {
        Self { max, per_address_max, counts: Arc::default(), log: Arc::default() }
    }

    pub fn enter(&self, address: IpAddr) -> Result<HandshakeSlot, Full> {
        let mut counts = self.counts.lock();
        if counts.all >= self.max {
            return Err(Full::Everywhere);
        }
        if !counts.per_address.enter(address, self.per_address_max) {
            return Err(Full::FromAddress);
        }
        counts.all += 1;
        Ok(HandshakeSlot { limit: self.clone(), address })
    }

    /// Returns the shared log rate limiter.
    pub fn log(&self) -> Arc<LogLimiter> {
        self.log.clone()
    }

    pub fn count(&self) -> usize {
        self.counts.lock().all
    }
}

/// Allows one log line per second and counts the suppressed ones.
#[derive(Debug, Default)]
pub struct LogLimiter(Mutex<(Option<Instant>, u64)>);

impl LogLimiter {
    /// Returns the number of suppressed lines since the last one, if another may be logged now.
    pub fn turn(&self) -> Option<u64> {
        let (now, mut last) = (Instant::now(), self.0.lock());
        if last.0.is_some_and(|last| now.duration_since(last) < LOG_INTERVAL) {
            last.1 += 1;
            return None;
        }
        last.0 = Some(now);
        Some(std::mem::take(&mut last.1))
    }
}

impl HandshakeSlot {
    /// Returns the shared log rate limiter.
    pub fn log(&self) -> Arc<LogLimiter> {
        self.limit.log()
    }
}

impl Drop for HandshakeSlot {
    fn drop(&mut self) {
        let mut counts = self.limit.counts.lock();
        counts.all -= 1;
        counts.per_address.leave(self.address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_cannot_take_every_slot() {
        let limit = HandshakeLimit::new(3, 2);
        let (a, b): (IpAddr, IpAddr) = ("10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap());
        let held = [limit.enter(a).unwrap(), limit.enter("::ffff:10.0.0.1".parse().unwrap()).unwrap()];
        assert_eq!(limit.enter(a).unwrap_err(), Full::FromAddress);
        let other = limit.enter(b).unwrap();
        assert_eq!(limit.enter(b).unwrap_err(), Full::Everywhere);
        drop(held);
        assert!(limit.enter(b).is_ok());
        drop(other);
        assert_eq!((limit.count(), limit.counts.lock().per_address.len()), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn log_lines_are_rate_limited() {
        let limiter = LogLimiter::default();
        assert_eq!(limiter.turn(), Some(0));
        assert_eq!((limiter.turn(), limiter.turn()), (None, None));
        tokio::time::advance(LOG_INTERVAL).await;
        assert_eq!(limiter.turn(), Some(2));
        assert_eq!(limiter.turn(), None);
    }

    #[test]
    fn ipv6_is_counted_per_64() {
        let mut counts = PerAddress::default();
        let mut enter = |address: &str| counts.enter(address.parse().unwrap(), 1);
        assert!(enter("2001:db8::1") && !enter("2001:db8::ffff:2") && enter("2001:db8:0:1::1"));
        assert!(enter("::ffff:192.0.2.1") && enter("::ffff:192.0.2.2") && !enter("192.0.2.1"));
        assert!(enter("64:ff9b::192.0.2.3") && enter("64:ff9b::192.0.2.4") && !enter("192.0.2.3"));
        counts.leave("2001:db8::1".parse().unwrap());
        assert!(counts.enter("2001:db8::2".parse().unwrap(), 1));
    }
}
