//! The `[provider.exit_watcher]` section.

use std::path::PathBuf;

use node::config::BadSetting;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The process that reports this one's exit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ExitWatcherConfig {
    /// Whether a provider with a mesh or a global cache has a watcher.
    pub enabled: bool,
    /// The socket of a separate watcher on this machine. Empty: the watcher is a child process.
    pub socket: PathBuf,
}

impl Default for ExitWatcherConfig {
    fn default() -> Self {
        Self { enabled: true, socket: PathBuf::new() }
    }
}

impl ExitWatcherConfig {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let bad = |why| Err(BadSetting::new("provider.exit_watcher", "socket", why));
        if !platform::files::is_socket_path(&self.socket) {
            return bad("the path of a socket must have at most 107 bytes, and no zero byte");
        }
        if self.socket.metadata().is_ok_and(|file| !platform::files::is_socket(&file)) {
            return bad(
                "it names a file or a directory; give the path of a socket, such as /run/game/exit.sock",
            );
        }
        Ok(())
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn long_path_or_directory_is_refused() {
        let check = |bytes| ExitWatcherConfig { enabled: true, socket: "x".repeat(bytes).into() }.check();
        assert!(check(0).is_ok() && check(100).is_ok());
        assert_eq!(check(108).unwrap_err().key, "provider.exit_watcher.socket");
        assert!(ExitWatcherConfig { enabled: true, socket: "/".into() }.check().is_err());
    }
}
