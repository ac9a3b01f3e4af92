//! The port of each listener in the cluster.

use std::net::{Ipv4Addr, SocketAddr};

/// The base without `--base-port`.
pub(crate) const DEFAULT_BASE: u16 = 7700;
/// The offsets of the ports that a user connects to: ops, TCP, WebSocket, console, HTTP routes and playground.
const PUBLIC_OFFSETS: [u16; 6] = [0, 10, 11, 51, 60, 80];

/// Ports at fixed offsets from a base, plus 100 per instance; or free ports.
#[derive(Debug, Clone, Copy, serde::Serialize, serde::Deserialize)]
pub struct Ports {
    base: u16,
    /// With a base of 0, the first instances' ports at [`PUBLIC_OFFSETS`].
    reserved: [u16; PUBLIC_OFFSETS.len()],
}

impl Ports {
    /// A base of 0 takes free ports.
    pub fn new(base: u16) -> Self {
        Self { base, reserved: Default::default() }
    }

    /// Like [`new`](Self::new), but successive clusters get the same public ports while this process lives.
    pub(crate) fn reserve(base: u16) -> std::io::Result<Self> {
        let mut ports = Self::new(base);
        for port in &mut ports.reserved {
            *port = net::port::reserve()?.port();
        }
        Ok(ports)
    }

    pub(crate) fn without_base(self) -> Self {
        Self { base: 0, ..self }
    }

    fn at(self, offset: u16, instance: u16) -> SocketAddr {
        let port = match self.base {
            0 if instance > 0 => 0,
            0 => PUBLIC_OFFSETS.iter().position(|it| *it == offset).map_or(0, |index| self.reserved[index]),
            base => base.saturating_add(offset).saturating_add(instance * 100),
        };
        SocketAddr::from((Ipv4Addr::LOCALHOST, port))
    }

    pub fn directory(self, instance: u16) -> SocketAddr {
        self.at(20, instance)
    }

    /// A service manager's Raft port.
    pub fn directory_raft(self, instance: u16) -> SocketAddr {
        self.at(21, instance)
    }

    pub fn directory_ops(self, instance: u16) -> SocketAddr {
        self.at(0, instance)
    }

    pub fn arbiter(self, instance: u16) -> SocketAddr {
        self.at(30, instance)
    }

    /// A global cache's Raft port.
    pub fn arbiter_raft(self, instance: u16) -> SocketAddr {
        self.at(31, instance)
    }

    pub fn arbiter_ops(self, instance: u16) -> SocketAddr {
        self.at(1, instance)
    }

    pub fn linkd_clients(self, instance: u16) -> SocketAddr {
        self.at(10, instance)
    }

    pub fn linkd_websockets(self, instance: u16) -> SocketAddr {
        self.at(11, instance)
    }

    pub fn linkd_providers(self, instance: u16) -> SocketAddr {
        self.at(12, instance)
    }

    pub fn linkd_ops(self, instance: u16) -> SocketAddr {
        self.at(2, instance)
    }

    pub fn control_mesh(self, instance: u16) -> SocketAddr {
        self.at(50, instance)
    }

    pub fn control_http(self, instance: u16) -> SocketAddr {
        self.at(51, instance)
    }

    pub fn control_agents(self, instance: u16) -> SocketAddr {
        self.at(52, instance)
    }

    pub fn control_ops(self, instance: u16) -> SocketAddr {
        self.at(4, instance)
    }

    pub fn web(self) -> SocketAddr {
        self.at(80, 0)
    }

    pub fn provider_mesh(self, instance: u16) -> SocketAddr {
        self.at(40, instance)
    }

    /// The port of a game's own HTTP routes.
    pub fn provider_http(self, instance: u16) -> SocketAddr {
        self.at(60, instance)
    }

    pub fn provider_ops(self, instance: u16) -> SocketAddr {
        self.at(3, instance)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instances_are_100_ports_apart() {
        let ports = Ports::new(7700);
        assert_eq!((ports.linkd_clients(0).port(), ports.linkd_clients(1).port()), (7710, 7810));
        assert_eq!((ports.linkd_websockets(0).port(), ports.linkd_websockets(1).port()), (7711, 7811));
        assert_eq!((ports.directory(0).port(), ports.provider_ops(1).port()), (7720, 7803));
        assert_eq!((ports.provider_mesh(0).port(), ports.provider_mesh(1).port()), (7740, 7840));
        assert_eq!((ports.arbiter(0).port(), ports.arbiter_ops(2).port()), (7730, 7901));
        assert_eq!(Ports::new(0).linkd_ops(3).port(), 0);
    }
}
