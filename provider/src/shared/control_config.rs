//! The `[provider.control]` section.

use std::time::Duration;

use agent::protocol::{Scope, check_name};
use node::config::{BadSetting, NodeConfig, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The provider's connection to the control plane.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct ControlConfig {
    /// The agent port of a control instance, or of their L4 load balancer, as HOST:PORT. Empty: no connection.
    pub address: String,
    /// The game's name in the control plane. Empty: the provider's name.
    pub game: String,
    /// The environment's name in the control plane, such as `production`. Empty: the cluster's name.
    pub env: String,
    /// Interval between heartbeats, 100 ms to 60 s. After two without a reply, the provider connects again.
    pub heartbeat: Time,
}

impl Default for ControlConfig {
    fn default() -> Self {
        let (address, game, env) = Default::default();
        Self { address, game, env, heartbeat: Time::secs(2) }
    }
}

impl ControlConfig {
    /// Selects a control instance of this process. A game whose own name is not a valid scope must still start.
    #[doc(hidden)]
    pub fn connect_to(&mut self, addr: std::net::SocketAddr, game: &str, cluster: &str) {
        self.address = addr.to_string();
        for (name, default, fallback) in [(&mut self.game, game, "game"), (&mut self.env, cluster, "dev")] {
            if name.is_empty() && agent::protocol::check_name("name", default).is_err() {
                fallback.clone_into(name);
            }
        }
    }

    /// Validates the settings, and returns the scope if there is an address. `name` and `cluster` are the defaults of
    /// `game` and `env`.
    pub(crate) fn scope(&self, name: &str, cluster: &str) -> Result<Option<Scope>, BadSetting> {
        let bad = |key, why: String| BadSetting::new("provider.control", key, why);
        if !(Duration::from_millis(100)..=Duration::from_secs(60)).contains(&self.heartbeat.0) {
            return Err(bad("heartbeat", "it must be 100 ms to 60 s".to_owned()));
        }
        let resolve = |key, given: &str, default: &str| {
            let name = if given.is_empty() { default } else { given };
            if !given.is_empty() || !self.address.is_empty() {
                check_name("name", name).map_err(|why| bad(key, why))?;
            }
            Ok::<_, BadSetting>(name.to_owned())
        };
        let scope =
            Scope { game: resolve("game", &self.game, name)?, env: resolve("env", &self.env, cluster)? };
        if self.address.is_empty() {
            return Ok(None);
        }
        // The rules are those of a service manager's address.
        let peer = NodeConfig { service_manager: vec![self.address.clone()], ..NodeConfig::default() };
        node::startup::service_managers(&peer).map_err(|error| bad("address", error.why))?;
        Ok(Some(scope))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_names_matter_only_with_an_address() {
        let mut config = ControlConfig::default();
        assert_eq!(config.scope("my game", "eu"), Ok(None));
        config.address = "localhost:7752".to_owned();
        assert_eq!(config.scope("chat", "eu").unwrap().unwrap().to_string(), "chat/eu");
        assert_eq!(config.scope("my game", "eu").unwrap_err().key, "provider.control.game");
        config.game = "mine".to_owned();
        assert_eq!(config.scope("my game", "eu").unwrap().unwrap().to_string(), "mine/eu");
    }
}
