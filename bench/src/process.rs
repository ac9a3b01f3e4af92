//! The child processes of a benchmark: this binary in another role, or a baseline. Each is killed when its
//! handle is dropped.

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde::de::DeserializeOwned;
use servers::{Capture, Launcher, Poll, Process};

/// The prefix of a child's readiness line, followed by its address.
const READY: &str = "READY ";
const LISTEN_WAIT_MAX: Duration = Duration::from_secs(10);

/// Prints the readiness line.
pub fn print_ready(addr: &str) {
    println!("{READY}{addr}");
}

/// A running part.
#[derive(Debug)]
pub struct Part {
    child: Process,
    /// Where it listens.
    pub addr: String,
}

impl Part {
    /// The process's number.
    pub fn pid(&self) -> u32 {
        self.child.id()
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
    let mut child = Launcher::new(Capture::Stdout).start(&mut command)?;
    let addr = child.lines(Duration::MAX).find_map(|line| line.strip_prefix(READY).map(str::to_owned));
    let Some(addr) = addr else {
        child.kill();
        bail!("{:?} ended before it was ready: {}", command.get_program(), child.wait()?)
    };
    child.discard_output();
    Ok(Part { child, addr })
}

/// Starts a program without a readiness line, and waits until its port accepts connections.
pub async fn start_silent(mut command: Command, addr: &str) -> Result<Part> {
    let child = Launcher::new(Capture::Nothing).start(command.stdout(Stdio::null()))?;
    let what = format!("{:?} listens on {addr}", command.get_program());
    Poll::every_ms(25).within(LISTEN_WAIT_MAX).try_until(&what, || net::Tcp::dial(addr)).await?;
    Ok(Part { child, addr: addr.to_string() })
}

/// Returns the CPU time that the live threads of these processes have used.
pub fn cpu_time(pids: &[u32]) -> Result<Duration> {
    sum_of_threads(pids, "schedstat", |text| text.split(' ').next()).map(Duration::from_nanos)
}

/// Returns how often the live threads of these processes have slept and woken.
pub fn wake_ups(pids: &[u32]) -> Result<u64> {
    sum_of_threads(pids, "status", |text| {
        text.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))
    })
}

/// Adds up a field of a file that each thread has in `/proc`.
fn sum_of_threads(pids: &[u32], file: &str, field: fn(&str) -> Option<&str>) -> Result<u64> {
    let mut sum = 0;
    for pid in pids {
        // A database's worker process may have ended.
        let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else { continue };
        for thread in threads {
            // The thread may have ended.
            let text = std::fs::read_to_string(thread?.path().join(file)).unwrap_or_default();
            sum += field(&text).and_then(|number| number.trim().parse::<u64>().ok()).unwrap_or(0);
        }
    }
    Ok(sum)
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
