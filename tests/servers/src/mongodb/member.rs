//! One `mongod` or `mongos`, with its own port and directory.

use std::process::Command;

use anyhow::{Context, Result};
use parking_lot::Mutex;
use serde_json::Value;
use tempfile::TempDir;

use super::POLL;
use crate::supervisor::{OnExit, Supervisor};
use crate::{logs, program};

#[derive(Debug)]
pub struct Member {
    pub port: u16,
    program: &'static str,
    arguments: String,
    process: Mutex<Option<Supervisor>>,
    dir: TempDir,
}

impl Member {
    /// Starts a server without waiting for it. The arguments are separated by spaces.
    pub fn mongod(arguments: &str) -> Result<Self> {
        Self::spawn("mongod", format!("--dbpath . --wiredTigerCacheSizeGB 0.5 --oplogSize 200 {arguments}"))
    }

    pub(super) fn mongos(arguments: &str) -> Result<Self> {
        Self::spawn("mongos", arguments.to_owned())
    }

    fn spawn(program: &'static str, arguments: String) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix("linkstead-mongodb-").tempdir()?;
        logs::create_at(&dir.path().join("log"), program)?;
        let member =
            Self { port: net::port::reserve()?.port(), program, arguments, process: Mutex::default(), dir };
        *member.process.lock() = Some(member.start(OnExit::Fail)?);
        Ok(member)
    }

    /// Starts the process if it does not run, and continues it if it is frozen.
    pub(super) fn resume(&self) -> Result<()> {
        let mut process = self.process.lock();
        if let Some(process) = &*process {
            return process.signal("CONT");
        }
        *process = Some(self.start(OnExit::Restart)?);
        Ok(())
    }

    fn start(&self, on_exit: OnExit) -> Result<Supervisor> {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "--"]).arg(program::find(self.program)?);
        command.args(["--port", &self.port.to_string(), "--bind_ip", "127.0.0.1", "--nounixsocket"]);
        command.args([
            "--logpath",
            "log",
            "--logappend",
            "--setParameter",
            "diagnosticDataCollectionEnabled=false",
        ]);
        command.args(self.arguments.split_whitespace()).current_dir(&self.dir);
        Supervisor::start(command, None, on_exit)
    }

    /// Waits until it responds.
    pub fn wait(&self) -> Result<()> {
        let is_listening = || std::net::TcpStream::connect(self.address()).is_ok();
        POLL.try_blocking_until("MongoDB listens", is_listening).with_context(|| {
            let log = std::fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            format!("the last lines of its log: {:#?}", log.lines().rev().take(30).collect::<Vec<_>>())
        })?;
        // A thawed primary closes its connections when it steps down.
        POLL.try_blocking_until("MongoDB responds", || self.hello().map_err(|error| format!("{error:#}")))
            .map(drop)
    }

    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub fn command(&self, database: &str, json: &str) -> Result<Value> {
        let url = format!("mongodb://{}/?directConnection=true", self.address());
        super::command(&url, database, json).with_context(|| format!("failed to run {json}"))
    }

    pub(super) fn hello(&self) -> Result<Value> {
        self.command("admin", r#"{"hello": 1}"#)
    }

    pub fn pid(&self) -> Option<u32> {
        self.process.lock().as_ref().and_then(Supervisor::id)
    }

    pub fn kill(&self) {
        self.process.lock().take();
    }

    pub fn signal(&self, name: &str) -> Result<()> {
        self.process.lock().as_ref().context("it does not run")?.signal(name)
    }
}
