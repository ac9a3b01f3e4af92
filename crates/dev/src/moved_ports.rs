//! Replaces the default addresses in a page's text by those of a cluster on other ports. It finds only an address that
//! is written out, and none that a script puts together.

use std::net::SocketAddr;

use crate::ports::DEFAULT_BASE;
use crate::{Ports, Services};

const HOSTS: [&str; 2] = ["127.0.0.1", "localhost"];

/// The ports for browsers that are not at their defaults.
#[derive(Default)]
pub(crate) struct MovedPorts(Vec<Moved>);

struct Moved {
    default: u16,
    actual: u16,
}

impl MovedPorts {
    pub fn of(services: &Services, page: SocketAddr, routes: Option<SocketAddr>) -> Self {
        let defaults = Ports::new(DEFAULT_BASE);
        let clients = services.client_addrs().first().and_then(|addr| addr.parse().ok());
        let listeners = [
            (defaults.linkd_websockets(0), services.ws_addrs().first().copied()),
            // WebTransport uses this port.
            (defaults.linkd_clients(0), clients),
            (defaults.control_http(0), services.console_addr()),
            (defaults.provider_http(0), routes),
            (defaults.web(), Some(page)),
        ];

        let open = listeners
            .into_iter()
            .filter_map(|(default, actual)| Some(Moved { default: default.port(), actual: actual?.port() }));
        Self(open.filter(|it| it.default != it.actual).collect())
    }

    /// Returns `None` if the text names none of the ports. It makes one pass, because a port may have moved to the default
    /// of another.
    pub fn replace_in(&self, text: &str) -> Option<String> {
        let mut replaced = String::new();
        let mut copied = 0;

        for (colon, _) in text.match_indices(':') {
            if !HOSTS.iter().any(|host| text[..colon].ends_with(host)) {
                continue;
            }

            let start = colon + 1;
            let end = start + text[start..].bytes().take_while(u8::is_ascii_digit).count();
            let port = text[start..end].parse().ok();
            let Some(moved) = self.0.iter().find(|it| Some(it.default) == port) else { continue };

            replaced.push_str(&text[copied..start]);
            replaced.push_str(&moved.actual.to_string());
            copied = end;
        }
        (copied > 0).then(|| replaced + &text[copied..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_default_ports_are_replaced_once() {
        let ports =
            MovedPorts(vec![Moved { default: 7711, actual: 7760 }, Moved { default: 7760, actual: 7809 }]);

        let replaced = ports.replace_in("ws://127.0.0.1:7711 图 http://localhost:7760/paid");
        assert_eq!(replaced.as_deref(), Some("ws://127.0.0.1:7760 图 http://localhost:7809/paid"));
        assert_eq!(
            ports.replace_in("wss://play.example:7711 localhost:77110 127.0.0.1:8080 localhost:"),
            None
        );
    }
}
