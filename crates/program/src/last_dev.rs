//! The file in which `dev` leaves its address for the project's other commands. It stays after `dev` has ended.

use std::path::{Path, PathBuf};

use crate::sources::DATA_DIR;

/// The target of the other log lines of `dev`.
const LOG_TARGET: &str = "linkstead::dev";
const FILE_BYTES_MAX: usize = 4 * 1024;

/// The last `dev` that started in this project.
#[derive(Debug, Clone)]
pub struct LastDev {
    /// On loopback.
    pub ops_port: u16,
    pub game: String,
}

impl LastDev {
    pub fn read() -> Option<Self> {
        let text = node::files::read_text(&path(), FILE_BYTES_MAX).ok()?;
        let (port, game) = text.trim_end().split_once('\n')?;
        Some(Self { ops_port: port.parse().ok()?, game: game.to_owned() })
    }

    /// Only logs a failure, since `dev` may run in a read-only folder.
    pub fn write(&self) {
        let written = platform::files::private_dirs()
            .recursive(true)
            .create(DATA_DIR)
            .and_then(|()| std::fs::write(path(), format!("{}\n{}\n", self.ops_port, self.game)));
        if let Err(error) = written {
            tracing::warn!(target: LOG_TARGET, %error, "failed to write {}; give other commands this cluster's --ops", path().display());
        }
    }
}

fn path() -> PathBuf {
    Path::new(DATA_DIR).join("dev-address")
}
