//! A private Redis server with an append-only file.

use std::process::{Child, Command};

use anyhow::Result;
use tempfile::TempDir;

use crate::program;

/// Killed when it is dropped.
#[derive(Debug)]
pub struct Redis {
    pub port: u16,
    arguments: Vec<String>,
    dir: TempDir,
    child: Option<Child>,
}

impl Redis {
    /// Starts a server. `arguments` override the defaults.
    pub fn start(arguments: &[&str]) -> Result<Self> {
        let arguments = arguments.iter().map(|&argument| argument.to_owned()).collect();
        let mut redis =
            Self { port: net::port::reserve()?.port(), arguments, dir: TempDir::new()?, child: None };
        redis.run()?;
        Ok(redis)
    }

    /// Starts the server again after [`kill`](Self::kill).
    pub fn run(&mut self) -> Result<()> {
        let mut command = Command::new("setpriv");
        // Redis logs to standard output.
        command.args(["--pdeathsig", "KILL", "--", "sh", "-c", r#"exec "$0" "$@" >&2"#]);
        command.arg(program::find("redis-server")?).args([
            "--bind",
            "127.0.0.1",
            "--port",
            &self.port.to_string(),
        ]);
        command
            .args(["--appendonly", "yes", "--appendfsync", "always", "--save", "", "--dir"])
            .arg(self.dir.path());
        self.child = Some(program::start(command.args(&self.arguments), "Ready to accept connections")?);
        Ok(())
    }

    pub fn kill(&mut self) {
        self.child.take().into_iter().for_each(program::end);
    }

    pub fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        self.kill();
    }
}
