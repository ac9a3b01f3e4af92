//! The `[linkd.websocket]` section.

use net::sites::LOCAL_PAGES;
use net::ws::Origins;
use node::config::{BadSetting, Size};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::frame::HEADER_BYTES;

use super::{Auth, Config, Extra, Listen};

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
}
