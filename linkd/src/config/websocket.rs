//! The `[linkd.websocket]` section.

use net::sites::LOCAL_PAGES;
use net::ws::Origins;
use node::config::{BadSetting, Size};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::frame::HEADER_BYTES;

use super::{Auth, Config, Extra, Listen, ProxyProtocol};

/// The wildcard origin.
const ANY: &str = "*";

/// WebSocket upgrade and message limits.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct WebSocket {
    /// Allowed origins, such as `https://game.example`; `*` allows all. Empty is an error beyond loopback; on
    /// loopback, see `local_pages_only`. Only browsers send an origin, so this blocks only other sites' pages.
    pub origins: Vec<String>,
    /// The largest message a client may send, all its fragments together. A message may carry many frames.
    pub message_max: Size,
}

impl Default for WebSocket {
    fn default() -> Self {
        Self { origins: Vec::new(), message_max: Size::kib(256) }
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

    pub fn origins(&self) -> Origins {
        match self.origins.is_empty() || self.origins.iter().any(|origin| origin == ANY) {
            true => Origins::Any,
            false => Origins::Only(self.origins.clone().into()),
        }
    }
}

impl Config {
    /// Returns the pages that may connect. Without a list, an authenticating gateway admits all by default, because
    /// it cannot distinguish a browser on this machine from a proxy that brings the game's players.
    pub(crate) fn origins(&self, extra: &Extra) -> Origins {
        let is_local_only = self.auth == Auth::Open || extra.websocket.local_pages_only;
        match is_local_only && self.websocket.origins.is_empty() {
            true => Origins::Only([LOCAL_PAGES.to_owned()].into()),
            false => self.websocket.origins(),
        }
    }

    /// Returns the risk of a gateway that is evidently behind a proxy, but admits only local pages.
    pub(super) fn check_proxied_pages(&self, extra: &Extra) -> Option<BadSetting> {
        let has_proxy =
            !extra.websocket.trusted_proxies.is_empty() || self.proxy_protocol == ProxyProtocol::Required;
        let is_local_only = self.websocket.origins.is_empty() && !matches!(self.origins(extra), Origins::Any);
        let why = "the gateway is behind a proxy but admits only local pages, so the game's page on another host \
                   gets 403; list its origin, such as \"https://game.example\"";
        (has_proxy && is_local_only && self.ws_listen.addr().is_some())
            .then(|| BadSetting::new("linkd", "websocket.origins", why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_list_admits_other_sites_only_behind_a_login() {
        let admits_all = |auth, local_pages_only, origins: &[&str]| {
            let mut config = Config { auth, ..Config::default() };
            config.websocket.origins = origins.iter().map(ToString::to_string).collect();
            let mut extra = Extra::default();
            extra.websocket.local_pages_only = local_pages_only;
            matches!(config.origins(&extra), Origins::Any)
        };

        assert!(!admits_all(Auth::Open, false, &[]));
        assert!(!admits_all(Auth::Module, true, &[]));
        assert!(admits_all(Auth::Module, false, &[]));
        assert!(admits_all(Auth::Open, true, &[ANY]));
    }

    #[test]
    fn local_pages_behind_a_proxy_are_reported() {
        let reports = |config: &Config, extra: &Extra| {
            let found = [config.warnings(extra), config.check_production(extra)].concat();
            found.iter().filter(|bad| bad.key == "linkd.websocket.origins").count()
        };
        let mut config = Config { auth: Auth::Module, ..Config::default() };
        let balanced = Config { proxy_protocol: ProxyProtocol::Required, ..config.clone() };
        let mut extra = Extra::default();
        assert_eq!(reports(&balanced, &extra), 0);

        extra.websocket.local_pages_only = true;
        assert_eq!([reports(&config, &extra), reports(&balanced, &extra)], [0, 2]);

        extra.websocket.trusted_proxies = vec!["127.0.0.1".to_owned().try_into().unwrap()];
        assert_eq!(reports(&config, &extra), 2);

        config.websocket.origins = vec!["https://game.example".to_owned()];
        assert_eq!(reports(&config, &extra), 0);
    }
}
