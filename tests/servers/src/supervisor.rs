//! Watches a database server for an exit that the test did not cause. Otherwise the test would wait for its
//! time limit, and then report only a symptom.

use std::io::Write;
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use parking_lot::Mutex;

use crate::{PATIENCE, Process, logs, program};

const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// PostgreSQL cannot start until the children of its dead predecessor have exited.
const RESTART_DELAY: Duration = Duration::from_millis(500);
/// A server that exits more often than this after one kill is broken, and fails the test.
const RESTARTS_MAX: u32 = 3;
/// MariaDB prints about a hundred lines after a failed assertion.
const LINES_KEPT_MAX: usize = 300;
const LINES_SHOWN_MAX: usize = 10;
/// Words of the line that explains a crash.
const CAUSES: [&str; 4] = ["Assertion", "assertion", "PANIC", "got signal"];
/// The exit code of a failed Rust test.
const FAILED: i32 = 101;

/// The reaction to an exit that the test did not cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnExit {
    /// Ends the test's process, because no other means interrupts every kind of wait.
    Fail,
    /// Logs the exit and starts the server again. It is for a server that was killed before: MariaDB can
    /// accept connections after its crash recovery and then abort.
    Restart,
    /// The test expects exits and handles them.
    Ignore,
}

/// A server process and the thread that watches it. The process is killed on drop.
#[derive(Debug)]
pub(crate) struct Supervisor {
    watched: Arc<Mutex<Watched>>,
    /// Its drop ends the thread.
    _stop: SyncSender<()>,
}

#[derive(Debug)]
struct Watched {
    name: String,
    command: Command,
    ready: Option<&'static str>,
    on_exit: OnExit,
    restarts: u32,
    /// `None` once the test has taken it to stop it.
    process: Option<Process>,
}

impl Supervisor {
    /// Starts a server, and waits until it logs `ready`, if that is given.
    pub fn start(command: Command, ready: Option<&'static str>, on_exit: OnExit) -> Result<Self> {
        let name = logs::program_name(&command);
        let watched =
            Arc::new(Mutex::new(Watched { name, command, ready, on_exit, restarts: 0, process: None }));
        let (stop, stopped) = sync_channel(0);
        let (started, result) = sync_channel(1);
        let shared = Arc::clone(&watched);
        // A server is killed when the thread that started it ends, so this thread does every start. It has the
        // test's name, under which the logs are kept.
        std::thread::Builder::new().name(logs::test_name()).spawn(move || {
            let _ = started.send(shared.lock().start(&stopped));
            while stopped.recv_timeout(CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                shared.lock().check(&stopped);
            }
        })?;
        result.recv().context("the thread that starts the server has panicked")??;
        Ok(Self { watched, _stop: stop })
    }

    pub fn id(&self) -> Option<u32> {
        self.watched.lock().process.as_ref().map(Process::id)
    }

    pub fn signal(&self, name: &str) -> Result<()> {
        self.watched.lock().process.as_ref().context("it does not run")?.try_signal(name)
    }

    pub fn has_exited(&self) -> bool {
        self.watched.lock().process.as_mut().is_none_or(|process| process.status().is_some())
    }

    /// Stops watching, and returns the process for a planned stop. It lives no longer than the supervisor.
    pub fn release(&self) -> Option<Process> {
        let mut watched = self.watched.lock();
        // An exit since the last check still counts.
        if let Some(exit) = watched.unplanned_exit() {
            match watched.on_exit {
                OnExit::Fail if !std::thread::panicking() => fail(&exit),
                _ => record(&exit),
            }
        }
        let mut process = watched.process.take()?;
        process.discard_output();
        Some(process)
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.release();
    }
}

impl Watched {
    fn start(&mut self, stopped: &Receiver<()>) -> Result<()> {
        loop {
            let began = Instant::now();
            let mut process = program::launch(&mut self.command)?;
            let waited = self.ready.map(|ready| process.try_wait_within(ready, PATIENCE));
            let Some(Err(error)) = waited else {
                self.process = Some(process);
                return Ok(());
            };
            // A server that hangs has not exited.
            if began.elapsed() >= PATIENCE || !self.may_restart() {
                return Err(error.context(format!("failed to start {:?}", self.command)));
            }
            let status = process.end();
            record(&describe(&self.name, status, &process.seen));
            let _ = stopped.recv_timeout(RESTART_DELAY);
        }
    }

    fn check(&mut self, stopped: &Receiver<()>) {
        let Some(exit) = self.unplanned_exit() else { return };
        if !self.may_restart() {
            fail(&exit);
        }
        record(&exit);
        let _ = stopped.recv_timeout(RESTART_DELAY);
        if let Err(error) = self.start(stopped) {
            fail(&format!("{exit}\n{error:#}"));
        }
    }

    /// Reads the server's output, and describes its exit if there was one.
    fn unplanned_exit(&mut self) -> Option<String> {
        let process = self.process.as_mut()?;
        let excess = process.output().len().saturating_sub(LINES_KEPT_MAX);
        process.seen.drain(..excess);
        if self.on_exit == OnExit::Ignore {
            return None;
        }
        process.status()?;
        let status = process.end();
        Some(describe(&self.name, status, &process.seen))
    }

    /// Counts a restart, and returns whether it is allowed.
    fn may_restart(&mut self) -> bool {
        self.restarts += 1;
        self.on_exit == OnExit::Restart && self.restarts <= RESTARTS_MAX
    }
}

/// Returns a line with the status and the probable cause, and then the end of the output.
fn describe(name: &str, status: ExitStatus, output: &[String]) -> String {
    let is_cause = |line: &&String| CAUSES.iter().any(|word| line.contains(word));
    let cause = output.iter().find(is_cause).map(|line| format!(": {line}")).unwrap_or_default();
    let end = output[output.len().saturating_sub(LINES_SHOWN_MAX)..].join("\n");
    format!("{name} exited unexpectedly ({status}){cause}\n{end}")
}

fn record(exit: &str) {
    eprintln!("{exit}");
    if let Err(error) = logs::record_restart(exit.lines().next().unwrap_or_default()) {
        eprintln!("failed to record the restart: {error:#}");
    }
}

fn fail(exit: &str) -> ! {
    // `eprintln!` would write to the test harness's buffer, which the exit discards.
    let _ = writeln!(std::io::stderr(), "test {} failed: {exit}", logs::test_name());
    // The exit runs no destructor, so the other children would stay.
    let _ = Command::new("pkill").args(["-KILL", "-P", &std::process::id().to_string()]).status();
    std::process::exit(FAILED)
}
