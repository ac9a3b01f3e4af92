//! The `[linkd.websocket]` section.

use std::time::Duration;

use net::sites::LOCAL_PAGES;
use net::ws::Origins;
use node::config::{BadSetting, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::frame::HEADER_BYTES;

use super::{Config, Listen, Net, ProxyProtocol};

/// The wildcard origin.
const ANY: &str = "*";
/// Pings are never sent more often, because each pong counts against the client's frame rate.
const PING_INTERVAL_MIN: Duration = Duration::from_millis(250);

/// WebSocket upgrade and message limits.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct WebSocket {
    /// Allowed origins, such as `https://game.example`; `*` allows all. Empty is an error beyond loopback; on
    /// loopback, it allows the pages of the browser's own machine, and an `https` origin that equals the `Host` header.
    /// Only browsers send an origin, so this blocks only other sites' pages.
    pub origins: Vec<String>,
    /// The largest message a client may send, all its fragments together. A message may carry many frames.
    pub message_max: Size,
    /// HTTP proxies that pass on each client's address in `X-Forwarded-For` or `Forwarded`: addresses, or
    /// networks such as `10.0.0.0/8`. These headers are ignored from other peers.
    pub trusted_proxies: Vec<Net>,
    /// The header that the trusted proxies write. `auto` uses the one that is present, and neither if both
    /// are present and disagree.
    pub forwarded_header: ForwardedHeader,
    /// How often each client is pinged, so that proxies keep an idle connection open. At most a third of
    /// `linkd.idle_timeout` is used; 0s disables pings.
    pub ping_interval: Time,
}

/// The HTTP header that holds a client's address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ForwardedHeader {
    Auto,
    #[serde(rename = "x-forwarded-for")]
    XForwardedFor,
    Forwarded,
}

impl From<ForwardedHeader> for net::ws::forwarded::Header {
    fn from(header: ForwardedHeader) -> Self {
        match header {
            ForwardedHeader::Auto => Self::Either,
            ForwardedHeader::XForwardedFor => Self::XForwardedFor,
            ForwardedHeader::Forwarded => Self::Forwarded,
        }
    }
}

impl Default for WebSocket {
    fn default() -> Self {
        Self {
            origins: Vec::new(),
            message_max: Size::kib(256),
            trusted_proxies: Vec::new(),
            forwarded_header: ForwardedHeader::Auto,
            ping_interval: Time::secs(20),
        }
    }
}

impl WebSocket {
    pub(super) fn check(&self, listen: &Listen, frame_max: Size) -> Result<(), BadSetting> {
        let bad = |key, why: String| Err(BadSetting::new("linkd", key, why));
        let Some(addr) = listen.addr() else { return Ok(()) };
        if self.origins.is_empty() && !addr.ip().is_loopback() {
            let why = format!("beyond loopback ({addr}), list the allowed origins or \"*\"");
            return bad("websocket.origins", why);
        }
        let odd = |origin: &&String| *origin != ANY && !origin.contains("://") && *origin != "null";
        if let Some(origin) = self.origins.iter().find(odd) {
            let why = format!("{origin:?} is not an origin; expected one such as \"https://game.example\"");
            return bad("websocket.origins", why);
        }
        if self.message_max.0 < frame_max.0 + HEADER_BYTES as u64 {
            let why = format!("must hold a frame of linkd.frame_max ({frame_max}) and its header");
            return bad("websocket.message_max", why);
        }
        Ok(())
    }

    /// Returns the pages that may connect.
    pub(crate) fn origins(&self) -> Origins {
        if self.origins.is_empty() {
            return Origins::Only([LOCAL_PAGES.to_owned()].into());
        }
        if self.origins.iter().any(|origin| origin == ANY) {
            return Origins::Any;
        }
        Origins::Only(self.origins.clone().into())
    }
}

impl Config {
    /// Returns the ping interval in effect. A client can then miss one ping and still not be idle.
    pub(crate) fn ping_every(&self) -> Option<Duration> {
        let idle = Some(self.idle_timeout.0).filter(|idle| !idle.is_zero()).unwrap_or(Duration::MAX);
        let interval = self.websocket.ping_interval.0;
        (!interval.is_zero()).then(|| interval.min(idle / 3).max(PING_INTERVAL_MIN))
    }

    /// Returns the risk of a gateway that is evidently behind a proxy, but admits only local pages.
    pub(super) fn check_proxied_pages(&self) -> Option<BadSetting> {
        let has_proxy =
            !self.websocket.trusted_proxies.is_empty() || self.proxy_protocol == ProxyProtocol::Required;
        let is_local_only = self.websocket.origins.is_empty();
        let why = "the gateway is behind a proxy but admits only local pages, so the game's page on another host \
                   gets 403; list its origin, such as \"https://game.example\"";
        (has_proxy && is_local_only && self.ws_listen.addr().is_some())
            .then(|| BadSetting::new("linkd", "websocket.origins", why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Auth;

    #[test]
    fn empty_list_admits_only_local_pages() {
        let mut websocket = WebSocket::default();
        assert!(matches!(websocket.origins(), Origins::Only(list) if *list == [LOCAL_PAGES]));

        websocket.origins = vec![ANY.to_owned()];
        assert!(matches!(websocket.origins(), Origins::Any));
    }

    #[test]
    fn local_pages_behind_a_proxy_are_reported() {
        let reports = |config: &Config| {
            let found = [config.warnings(), config.check_production()].concat();
            found.iter().filter(|bad| bad.key == "linkd.websocket.origins").count()
        };
        let mut config = Config { auth: Some(Auth::Module), ..Config::default() };
        let balanced = Config { proxy_protocol: ProxyProtocol::Required, ..config.clone() };
        assert_eq!([reports(&config), reports(&balanced)], [0, 2]);

        config.websocket.trusted_proxies = vec!["127.0.0.1".to_owned().try_into().unwrap()];
        assert_eq!(reports(&config), 2);

        config.websocket.origins = vec!["https://game.example".to_owned()];
        assert_eq!(reports(&config), 0);
    }
}
