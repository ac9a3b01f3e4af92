//! Admission control, shared by all workers: limits on total, per-address and unauthenticated connections.
//! Also counts connections rejected before a session began, by cause.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use net::admission::PerAddress;
use parking_lot::Mutex;
use wire::code::{self, Code};

/// Connection limits of one linkd.
#[derive(Debug, Clone, Copy)]
pub struct Caps {
    pub connections_max: usize,
    pub per_address_max: usize,
    pub unauthed_max: usize,
}

/// Why a connection was rejected before it became a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    TooManyConnections,
    TooManyUnauthed,
    TooManyFromAddress,
    /// The peer is not a trusted load balancer.
    ProxyUntrusted,
    ProxyMissing,
    ProxyUnreadable,
    Tls,
    /// Not a WebSocket upgrade request, or its origin is not allowed.
    Upgrade,
    HandshakeTimeout,
    /// The client disconnected during the handshake.
    Left,
    /// The worker's mailbox was full.
    Handover,
    Stopping,
}

impl Rejection {
    pub(crate) const ALL: [Rejection; 12] = [
        Rejection::TooManyConnections,
        Rejection::TooManyUnauthed,
        Rejection::TooManyFromAddress,
        Rejection::ProxyUntrusted,
        Rejection::ProxyMissing,
        Rejection::ProxyUnreadable,
        Rejection::Tls,
        Rejection::Upgrade,
        Rejection::HandshakeTimeout,
        Rejection::Left,
        Rejection::Handover,
        Rejection::Stopping,
    ];

    /// The counter's label.
    pub const fn as_str(self) -> &'static str {
        match self {
            Rejection::TooManyConnections => "too_many_connections",
            Rejection::TooManyUnauthed => "too_many_unauthed",
            Rejection::TooManyFromAddress => "too_many_from_address",
            Rejection::ProxyUntrusted => "proxy_untrusted",
            Rejection::ProxyMissing => "proxy_missing",
            Rejection::ProxyUnreadable => "proxy_unreadable",
            Rejection::Tls => "tls",
            Rejection::Upgrade => "upgrade",
            Rejection::HandshakeTimeout => "handshake_timeout",
            Rejection::Left => "left",
            Rejection::Handover => "handover",
            Rejection::Stopping => "stopping",
        }
    }

    /// The code sent to the client, if there is one.
    pub const fn code(self) -> Option<&'static Code> {
        match self {
            Rejection::TooManyConnections => Some(&code::TOO_MANY_CONNECTIONS),
            Rejection::TooManyUnauthed => Some(&code::TOO_MANY_UNAUTHED),
            Rejection::TooManyFromAddress => Some(&code::TOO_MANY_FROM_ADDRESS),
            Rejection::HandshakeTimeout => Some(&code::HANDSHAKE_TIMEOUT),
            Rejection::Stopping => Some(&code::SHUTTING_DOWN),
            _ => None,
        }
    }
}

/// Counts admitted connections. Clones share the counts.
#[derive(Debug, Clone)]
pub struct AdmissionControl {
    caps: Caps,
    inside: Arc<Mutex<Occupancy>>,
    rejections: Arc<[AtomicU64; Rejection::ALL.len()]>,
}

#[derive(Debug, Default)]
struct Occupancy {
    connections: usize,
    unauthed: usize,
    per_address: PerAddress,
}

/// One connection's slot, released on drop.
#[derive(Debug)]
pub struct Admission {
    limits: AdmissionControl,
    /// `None` until the load balancer or HTTP proxy has sent the client's address.
    address: Option<IpAddr>,
    authed: bool,
}

impl AdmissionControl {
    pub fn new(caps: Caps) -> Self {
        Self { caps, inside: Arc::default(), rejections: Arc::default() }
    }

    pub(crate) fn connections_max(&self) -> usize {
        self.caps.connections_max
    }

    /// Admits a connection or returns the limit that rejects it. The caller counts the rejection.
    pub fn admit(&self, address: IpAddr) -> Result<Admission, Rejection> {
        let mut admission = self.admit_unknown()?;
        admission.comes_from(address)?;
        Ok(admission)
    }

    /// Admits a connection from a load balancer, whose client address is not known yet.
    pub fn admit_unknown(&self) -> Result<Admission, Rejection> {
        let mut inside = self.inside.lock();
        if inside.connections >= self.caps.connections_max {
            return Err(Rejection::TooManyConnections);
        }
        if inside.unauthed >= self.caps.unauthed_max {
            return Err(Rejection::TooManyUnauthed);
        }
        inside.connections += 1;
        inside.unauthed += 1;
        Ok(Admission { limits: self.clone(), address: None, authed: false })
    }

    /// Counts a rejection.
    pub(crate) fn count_rejection(&self, why: Rejection) {
        if let Some(index) = Rejection::ALL.iter().position(|&rejections| rejections == why) {
            self.rejections[index].fetch_add(1, Relaxed);
        }
    }

    /// Returns the rejections so far, by cause.
    pub fn rejections(&self) -> BTreeMap<&'static str, u64> {
        Rejection::ALL
            .iter()
            .zip(self.rejections.iter())
            .map(|(why, n)| (why.as_str(), n.load(Relaxed)))
            .collect()
    }

    pub fn connections(&self) -> usize {
        self.inside.lock().connections
    }
}

impl Admission {
    /// Sets the client's address and applies the per-address limit.
    pub(crate) fn comes_from(&mut self, address: IpAddr) -> Result<(), Rejection> {
        debug_assert!(self.address.is_none());
        if !self.limits.inside.lock().per_address.enter(address, self.limits.caps.per_address_max) {
            return Err(Rejection::TooManyFromAddress);
        }
        self.address = Some(address);
        Ok(())
    }

    /// Returns whether the per-address limit has been applied.
    pub(crate) fn has_address(&self) -> bool {
        self.address.is_some()
    }

    pub fn limits(&self) -> AdmissionControl {
        self.limits.clone()
    }

    /// Stops counting the connection as unauthenticated.
    pub(crate) fn authed(&mut self) {
        if !self.authed {
            self.authed = true;
            self.limits.inside.lock().unauthed -= 1;
        }
    }
}

impl Admission {
    /// Counts the connection as unauthenticated again.
    pub(crate) fn unauthed(&mut self) {
        if std::mem::take(&mut self.authed) {
            self.limits.inside.lock().unauthed += 1;
        }
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        let mut inside = self.limits.inside.lock();
        inside.connections -= 1;
        inside.unauthed -= usize::from(!self.authed);
        if let Some(address) = self.address {
            inside.per_address.leave(address);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: BI-010.
    #[test]
    fn each_limit_rejects_until_a_slot_is_released() {
        let limits = AdmissionControl::new(Caps { connections_max: 3, per_address_max: 2, unauthed_max: 2 });
        let (a, b): (IpAddr, IpAddr) = ("10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap());
        let mut first = limits.admit(a).unwrap();
        let mut second = limits.admit("::ffff:10.0.0.1".parse().unwrap()).unwrap();
        assert_eq!(limits.admit(b).unwrap_err(), Rejection::TooManyUnauthed);
        first.authed();
        second.authed();
        assert_eq!(limits.admit(a).unwrap_err(), Rejection::TooManyFromAddress);
        let third = limits.admit(b).unwrap();
        assert_eq!(limits.admit(b).unwrap_err(), Rejection::TooManyConnections);
        drop((first, third));
        assert!(limits.admit(a).is_ok());
        drop(second);
        let mut behind = limits.admit_unknown().unwrap();
        assert_eq!(limits.connections(), 1);
        behind.comes_from(a).unwrap();
        drop(behind);
        limits.count_rejection(Rejection::Tls);
        assert_eq!(limits.rejections()["tls"], 1);
        assert_eq!((limits.connections(), limits.inside.lock().per_address.len()), (0, 0));
    }
}
