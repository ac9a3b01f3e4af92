//! The `[provider.http]` section.

use std::net::{Ipv4Addr, SocketAddr};

use node::config::{BadSetting, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The server for a game's own HTTP routes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct HttpConfig {
    /// The address of the game's HTTP routes. It serves plaintext, so put a TLS proxy in front of it.
    pub listen: SocketAddr,
    /// Limit on open connections; further ones wait in the kernel's queue.
    pub connections_max: usize,
    /// Limit on a request body that an extractor reads; a larger one gets 413.
    pub body_max: Size,
    /// How long a route may take before the request gets 504.
    pub timeout: Time,
    /// The sites that may use the routes besides local pages, such as `https://game.example`; `*` allows all. Empty
    /// allows all too, except on loopback.
    pub origins: Vec<String>,
    /// The WebSocket addresses of the gateways, in a cluster for development.
    #[serde(skip)]
    #[doc(hidden)]
    pub dev_gateways: Vec<SocketAddr>,
}

impl Default for HttpConfig {
    fn default() -> Self {
        Self {
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 7760)),
            connections_max: 1_024,
            body_max: Size::kib(1_024),
            timeout: Time::secs(30),
            origins: Vec::new(),
            dev_gateways: Vec::new(),
        }
    }
}

impl HttpConfig {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let is_origin = |origin: &str| {
            origin.split_once("://").is_some_and(|(_, host)| !host.is_empty() && !host.contains(['/', '*']))
        };
        if let Some(origin) = self.origins.iter().find(|origin| *origin != "*" && !is_origin(origin)) {
            let why = format!("{origin:?} is not an origin; expected one such as \"https://game.example\"");
            return Err(BadSetting::new("provider.http", "origins", why));
        }

        let bad = |key| Err(BadSetting::new("provider.http", key, "0 would refuse every request"));
        match self {
            Self { connections_max: 0, .. } => bad("connections_max"),
            Self { timeout, .. } if timeout.0.is_zero() => bad("timeout"),
            _ => Ok(()),
        }
    }
}
