//! The child processes of a benchmark: this binary in another role, or a baseline. Each is killed when its
//! handle is dropped.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde::de::DeserializeOwned;

/// The prefix of a child's readiness line, followed by its address.
const READY: &str = "READY ";

/// Prints the readiness line.
pub fn say_ready(addr: &str) {
    println!("{READY}{addr}");
}

/// A running part.
#[derive(Debug)]
pub struct Part {
    child: Child,
    /// Where it listens.
    pub addr: String,
}

impl Part {
    /// The process's number.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// This binary with other arguments, on one core when `pinned`.
pub fn ourselves(args: &[&str], pinned: bool) -> Result<Command> {
    let exe = std::env::current_exe().context("failed to find the path of this binary")?;
    let mut command = if pinned {
        let mut command = Command::new("taskset");
        command.args(["-c", "0"]).arg(exe);
        command
    } else {
        Command::new(exe)
    };
    command.args(args);
    Ok(command)
}

/// Runs a load to completion and parses its JSON output. `what` names the load in errors.
pub fn measured<T: DeserializeOwned>(mut command: Command, what: &str) -> Result<T> {
    let output = command.output().context("running the load")?;
    if !output.status.success() {
        bail!("the load {what} failed: {}", String::from_utf8_lossy(&output.stderr));
    }
    serde_json::from_slice(&output.stdout).context("failed to parse the result of the load")
}

/// Starts a child and waits for its readiness line.
pub fn start(mut command: Command) -> Result<Part> {
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .with_context(|| format!("starting {:?}", command.get_program()))?;
    let stdout = child.stdout.take().context("the part has no output")?;
    for line in BufReader::new(stdout).lines() {
        if let Some(addr) = line?.strip_prefix(READY) {
            let addr = addr.to_string();
            return Ok(Part { child, addr });
        }
    }
    let _ = child.kill();
    bail!("{:?} ended before it was ready: {}", command.get_program(), child.wait()?)
}

/// Starts a program without a readiness line, and waits until its port accepts connections.
pub async fn start_silent(mut command: Command, addr: &str) -> Result<Part> {
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .with_context(|| format!("starting {:?}; is it installed?", command.get_program()))?;
    let part = Part { child, addr: addr.to_string() };
    for _ in 0..200 {
        if net::Tcp::dial(addr).await.is_ok() {
            return Ok(part);
        }
        tokio::time::sleep(Duration::from_millis(25)).await;
    }
    bail!("{:?} does not answer on {addr}", command.get_program())
}

/// Returns the CPU time that the live threads of these processes have used.
pub fn cpu_time(pids: &[u32]) -> Result<Duration> {
    let mut nanos = 0;
    for pid in pids {
        // A database's worker process may have ended.
        let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else { continue };
        for thread in threads {
            // The thread may have ended.
            let stat = std::fs::read_to_string(thread?.path().join("schedstat")).unwrap_or_default();
            nanos += stat.split(' ').next().and_then(|first| first.parse::<u64>().ok()).unwrap_or(0);
        }
    }
    Ok(Duration::from_nanos(nanos))
}

/// Returns a process and its children.
pub fn family(pid: u32) -> Result<Vec<u32>> {
    let output =
        Command::new("pgrep").args(["-P", &pid.to_string()]).output().context("failed to run pgrep")?;
    let children = String::from_utf8_lossy(&output.stdout);
    Ok(children.lines().filter_map(|child| child.parse().ok()).chain([pid]).collect())
}

/// Reserves a free port for a child.
pub fn free_port() -> Result<u16> {
    Ok(net::port::reserve().context("a free port")?.port())
}

/// Reserves a free loopback address for a child.
pub fn free_addr() -> Result<String> {
    Ok(format!("127.0.0.1:{}", free_port()?))
}
