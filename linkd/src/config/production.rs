//! A gateway's part of `check-config --production`.

use std::net::SocketAddr;

use node::config::BadSetting;
use node::production::{check_sysctl, findings};

use super::{Auth, Config, ProxyProtocol};

/// All clients of a gateway reconnect at once after its crash.
const BACKLOG_MIN: u64 = 4_096;
/// All QUIC clients share one socket.
const UDP_BUFFER_BYTES_MIN: u64 = 8 * 1024 * 1024;

impl Config {
    /// Returns the valid settings, and the kernel parameters of this machine, that are risks for a live game.
    pub fn check_production(&self) -> Vec<BadSetting> {
        let is_clear = self.clear_beyond_loopback().is_some();
        let is_unlimited = self.frames_per_second == 0 || self.bytes_per_second.0 == 0;
        let mut found = findings(
            "linkd",
            [
                (
                    "auth",
                    self.auth == Some(Auth::Open),
                    "any client can log in as any player; use ticket, jwt or module",
                ),
                (
                    "insecure_client",
                    is_clear,
                    "clients are unencrypted unless a load balancer ends TLS; set linkd.tls",
                ),
                (
                    "per_address_max",
                    self.hides_addresses(),
                    "a port on loopback or without TLS implies a proxy, whose clients would share all limits per \
                     address; set linkd.proxy_protocol, or linkd.websocket.trusted_proxies for an HTTP proxy. That \
                     includes the kit's limit on sign-ups",
                ),
                (
                    "frames_per_second",
                    is_unlimited,
                    "one client can flood the game; set it and bytes_per_second above 0",
                ),
            ],
        );
        found.extend(self.check_proxied_pages());

        for name in ["net.core.somaxconn", "net.ipv4.tcp_max_syn_backlog"] {
            found.extend(check_sysctl(
                name,
                BACKLOG_MIN,
                "connections are dropped when many clients reconnect",
            ));
        }
        for name in ["net.core.rmem_max", "net.core.wmem_max"].into_iter().filter(|_| self.quic.enabled) {
            found.extend(check_sysctl(name, UDP_BUFFER_BYTES_MIN, "QUIC loses packets in a burst"));
        }
        found
    }

    /// Returns whether players evidently come through a proxy that does not pass on their addresses.
    fn hides_addresses(&self) -> bool {
        if self.proxy_protocol == ProxyProtocol::Required {
            return false;
        }

        let is_public = |addr: SocketAddr| !addr.ip().is_loopback();
        let has_http_proxy = self.ws_listen.addr().is_some() && !self.websocket.trusted_proxies.is_empty();
        // A port on loopback is unused if players have another one.
        let is_tcp_public = is_public(self.listen);
        let is_websocket_public = self.ws_listen.addr().is_some_and(is_public);
        match (is_tcp_public, is_websocket_public) {
            (true, _) => !self.tls.is_set(),
            (false, true) => !self.tls.is_set() && !has_http_proxy,
            (false, false) => !has_http_proxy,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Listen, Net};

    #[test]
    fn proxy_without_client_addresses_is_found() {
        let public = SocketAddr::from(([0, 0, 0, 0], 7710));
        let is_found = |config: &Config| {
            config.check_production().iter().any(|finding| finding.key == "linkd.per_address_max")
        };
        let behind_http = |mut config: Config| {
            config.websocket.trusted_proxies = vec![Net::try_from("10.0.0.1".to_owned()).unwrap()];
            config
        };

        for ws_listen in [Config::default().ws_listen, Listen::At(public)] {
            let config = Config { ws_listen, ..Config::default() };
            assert!(is_found(&config) && !is_found(&behind_http(config)));
        }

        let mut config = Config { listen: public, ..Config::default() };
        assert!(is_found(&behind_http(config.clone())));
        assert!(!is_found(&Config { proxy_protocol: ProxyProtocol::Required, ..config.clone() }));
        config.tls.cert = "play.pem".into();
        assert!(!is_found(&config));
    }
}
