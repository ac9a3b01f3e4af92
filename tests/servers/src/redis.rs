//! A private Redis server with an append-only file, or a Sentinel.

use std::process::Command;

use anyhow::Result;
use tempfile::TempDir;

use crate::program;
use crate::supervisor::{OnExit, Supervisor};

/// Killed when it is dropped. An exit of its own is handled like that of a [`Server`](crate::Server).
#[derive(Debug)]
pub struct Redis {
    pub port: u16,
    arguments: Vec<String>,
    dir: TempDir,
    on_exit: OnExit,
    child: Option<Supervisor>,
}

impl Redis {
    /// Starts a server. `arguments` override the defaults.
    pub fn start(arguments: &[&str]) -> Result<Self> {
        let arguments = arguments.iter().map(|&argument| argument.to_owned()).collect();
        let mut redis = Self {
            port: net::port::reserve()?.port(),
            arguments,
            dir: TempDir::new()?,
            on_exit: OnExit::Fail,
            child: None,
        };
        redis.run()?;
        Ok(redis)
    }

    /// Starts a replica of the server at `port`. It synchronizes in the background, and never waits for a disk.
    pub fn replica_of(port: u16) -> Result<Self> {
        Self::start(&["--appendonly", "no", "--replicaof", "127.0.0.1", &port.to_string()])
    }

    /// Starts a Sentinel that monitors this server as `main`, with a quorum of 1 and further configuration lines.
    pub fn sentinel(&self, lines: &str) -> Result<Self> {
        let port = net::port::reserve()?.port();
        let dir = TempDir::new()?;
        let file = dir.path().join("sentinel.conf");
        let monitor = format!("sentinel monitor main 127.0.0.1 {} 1", self.port);
        std::fs::write(&file, format!("bind 127.0.0.1\nport {port}\n{monitor}\n{lines}\n"))?;
        let mut command = server_command()?;
        command.arg(file).arg("--sentinel");
        let child = Supervisor::start(command, Some("+monitor"), OnExit::Fail)?;
        Ok(Self { port, arguments: Vec::new(), dir, on_exit: OnExit::Fail, child: Some(child) })
    }

    /// Runs a command, whose words are separated by spaces, and returns the reply.
    pub fn cli(&self, command: &str) -> Result<String> {
        let mut cli = Command::new(program::find("redis-cli")?);
        program::run(cli.args(["-h", "127.0.0.1", "-p", &self.port.to_string()]).args(command.split(' ')))
    }

    /// Starts the server again after [`kill`](Self::kill).
    pub fn run(&mut self) -> Result<()> {
        let mut command = server_command()?;
        command.args([
            "--bind",
            "127.0.0.1",
            "--port",
            &self.port.to_string(),
            "--repl-diskless-sync-delay",
            "0",
        ]);
        command
            .args(["--appendonly", "yes", "--appendfsync", "always", "--save", "", "--dir"])
            .arg(self.dir.path());
        command.args(&self.arguments);
        self.child = Some(Supervisor::start(command, Some("Ready to accept connections"), self.on_exit)?);
        Ok(())
    }

    pub fn kill(&mut self) {
        self.child = None;
        self.on_exit = OnExit::Restart;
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

fn server_command() -> Result<Command> {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "--"]).arg(program::find("redis-server")?);
    Ok(command)
}
