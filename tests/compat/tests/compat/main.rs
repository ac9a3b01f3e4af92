//! Opens a temporary copy of each fixture with the current code, checks its contents and writes to it.
//!
//! The expected values are literals, so that a change to the generator cannot change them.

mod control;
mod fair;
mod global_cache;
mod live;
mod records;
mod service_manager;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use tempfile::TempDir;

/// An unpacked fixture, removed on drop.
struct Fixture {
    /// The fixture's file or data directory.
    path: PathBuf,
    scratch: TempDir,
}

impl Fixture {
    fn unpack(version: &str, name: &str) -> Result<Self> {
        let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join(version).join(format!("{name}.tar.gz"));
        let scratch = tempfile::tempdir()?;
        servers::program::run(Command::new("tar").arg("-xmzf").arg(archive).arg("-C").arg(scratch.path()))?;
        Ok(Self { path: scratch.path().join(name), scratch })
    }

    /// Loads an SQL dump into a new server, and returns that with the database's URL.
    fn restore(&self, kind: servers::Kind) -> Result<(servers::Server, String)> {
        let server = servers::Server::start(kind)?;
        let url = server.create("game")?;
        let include = if kind == servers::Kind::Postgres { "\\i" } else { "source" };
        server.sql("game", &format!("{include} {}", self.path.display()))?;
        Ok((server, url))
    }
}
