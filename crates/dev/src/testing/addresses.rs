//! How programs outside the test reach the services of its cluster.

use std::net::SocketAddr;

use super::Cluster;

impl Cluster {
    /// Returns the WebSocket address of each gateway, for clients in other languages.
    pub fn websocket_addrs(&self) -> Vec<SocketAddr> {
        self.services().ws_addrs()
    }

    /// Returns the certificate's hash for `Options::quic_pinned`, if `linkd.quic.enabled` is set.
    pub fn quic_certificate_hash(&self) -> Option<&str> {
        self.services().quic_certificate_hash()
    }

    /// Returns the service manager's ops address, for the `--ops` flag of `linkstead` commands.
    pub fn ops_addr(&self) -> Option<SocketAddr> {
        self.services().ops_addr()
    }
}
