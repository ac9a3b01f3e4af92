//! The `[provider.exit_watcher]` section.

use std::os::unix::net::SocketAddr;
use std::path::PathBuf;

use node::config::BadSetting;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The process that reports this one's exit.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct ExitWatcherConfig {
    /// Whether a provider with a mesh or a global cache has a watcher.
    pub enabled: bool,
    /// The socket of a `watch-exit` process on this machine. Empty: the watcher is a child process.
    pub socket: PathBuf,
}

impl Default for ExitWatcherConfig {
    fn default() -> Self {
        Self { enabled: true, socket: PathBuf::new() }
    }
}

impl ExitWatcherConfig {
    pub fn check(&self) -> Result<(), BadSetting> {
        let why = "it is no valid path of a socket, which has at most 107 bytes";
        let address = SocketAddr::from_pathname(&self.socket);
        address.map(drop).map_err(|_| BadSetting::new("provider.exit_watcher", "socket", why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_socket_path_is_refused() {
        let check = |bytes| ExitWatcherConfig { enabled: true, socket: "x".repeat(bytes).into() }.check();
        assert!(check(0).is_ok() && check(100).is_ok());
        assert_eq!(check(108).unwrap_err().key, "provider.exit_watcher.socket");
    }
}
