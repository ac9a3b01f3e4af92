//! The child processes of tests and benchmarks: their output by line, signals, and a kill on drop. To run a
//! program to completion, see [`run`].
//!
//! A method that returns no `Result` fails the test with a panic that shows the output.

use std::fs::File;
use std::io::{BufRead, BufReader, PipeReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use parking_lot::Mutex;

use crate::program::run;
use crate::{PATIENCE, Poll, logs, or_panic};

/// The wait for further output after an exit. The pipe closes at once unless a grandchild holds it.
const LAST_OUTPUT: Duration = Duration::from_secs(2);

/// The streams that become the lines of a process, and are copied to its [log](logs). The others stay as the
/// command has them, except where noted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Capture {
    Nothing,
    /// If logs are kept, standard error goes to the log instead of where the command sends it.
    Stdout,
    Stderr,
    Both,
}

/// The options for starting a [`Process`].
#[derive(Debug, Clone, Copy)]
pub struct Launcher {
    capture: Capture,
    has_input: bool,
    has_own_group: bool,
    has_own_stderr: bool,
    lines_max: usize,
}

impl Launcher {
    pub fn new(capture: Capture) -> Self {
        Self { capture, has_input: false, has_own_group: false, has_own_stderr: false, lines_max: 10_000 }
    }

    /// Connects [`Process::input`]. Otherwise the standard input is empty.
    pub fn with_input(self) -> Self {
        Self { has_input: true, ..self }
    }

    /// Starts a process group, so that signals and the kill also reach the descendants.
    pub fn with_own_group(self) -> Self {
        Self { has_own_group: true, ..self }
    }

    /// Sets the number of unread lines beyond which the process blocks.
    pub fn lines_max(self, lines_max: usize) -> Self {
        Self { lines_max, ..self }
    }

    pub fn start(self, command: &mut Command) -> Result<Process> {
        // Tests search the logs of nodes, and people read them after a failure.
        command.env("LINKSTEAD_NODE__LOG__FORMAT", "text");
        command.stdin(if self.has_input { Stdio::piped() } else { Stdio::null() });
        if self.has_own_group {
            platform::process::set_own_group(command);
        }
        let log = if self.capture == Capture::Nothing { None } else { logs::create(command)? };
        if let Some(log) = log.as_ref().filter(|_| !self.has_own_stderr) {
            command.stderr(log.try_clone()?);
        }
        let (reader, writer) = std::io::pipe()?;
        match self.capture {
            Capture::Nothing => &mut *command,
            Capture::Stdout => command.stdout(writer),
            Capture::Stderr => command.stderr(writer),
            Capture::Both => command.stdout(writer.try_clone()?).stderr(writer),
        };
        let spawned = command.spawn();
        // The command holds the writing ends, which would keep the pipe open after the child's exit.
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let program = command.get_program();
        let mut child = spawned.with_context(|| format!("failed to start {program:?}; is it installed?"))?;
        let (sender, lines) = sync_channel(self.lines_max);
        std::thread::spawn(move || forward(reader, log, &sender));
        Ok(Process {
            input: child.stdin.take(),
            seen: Vec::new(),
            child,
            has_own_group: self.has_own_group,
            lines: Mutex::new(lines),
        })
    }
}

/// A line of output, with invalid UTF-8 replaced.
#[derive(Debug, Clone)]
pub struct Line {
    pub text: String,
    /// The time of its arrival, which may be long before the test reads it.
    pub at: Instant,
}

/// A running process, which is killed on drop.
#[derive(Debug)]
pub struct Process {
    pub input: Option<ChildStdin>,
    /// The lines that have been read.
    pub seen: Vec<String>,
    child: Child,
    has_own_group: bool,
    /// The mutex only makes the process `Sync`.
    lines: Mutex<Receiver<Line>>,
}

impl Process {
    /// Starts a process and captures its standard output.
    #[track_caller]
    pub fn spawn(mut command: Command) -> Self {
        or_panic(Launcher::new(Capture::Stdout).start(&mut command))
    }

    /// Starts a process and captures its standard output and its log.
    #[track_caller]
    pub fn spawn_with_log(mut command: Command) -> Self {
        or_panic(Launcher::new(Capture::Both).start(&mut command))
    }

    /// Starts a process, captures its standard output, and writes its standard error to a new file.
    #[track_caller]
    pub fn spawn_logging_to(mut command: Command, log: &Path) -> Self {
        command.stderr(or_panic(logs::create_at(log, &logs::program_name(&command))));
        or_panic(Launcher { has_own_stderr: true, ..Launcher::new(Capture::Stdout) }.start(&mut command))
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Reads the next line. `Disconnected` is the end of the output.
    pub fn next_line(&mut self, timeout: Duration) -> Result<Line, RecvTimeoutError> {
        let line = self.lines.get_mut().recv_timeout(timeout)?;
        self.seen.push(line.text.clone());
        Ok(line)
    }

    /// Reads lines until the output ends or pauses for `silence_max`.
    pub fn lines(&mut self, silence_max: Duration) -> impl Iterator<Item = String> {
        std::iter::from_fn(move || Some(self.next_line(silence_max).ok()?.text))
    }

    /// Returns all output so far.
    pub fn output(&mut self) -> &[String] {
        self.lines(Duration::ZERO).for_each(drop);
        &self.seen
    }

    /// Discards all further lines, so that the process never blocks on them. They still reach its log.
    pub fn discard_output(&mut self) {
        *self.lines.get_mut() = sync_channel(0).1;
    }

    /// Reads up to the next line that contains `text`.
    pub fn find(&mut self, text: &str, timeout: Duration) -> Result<String, RecvTimeoutError> {
        let began = Instant::now();
        loop {
            let line = self.next_line(timeout.saturating_sub(began.elapsed()))?;
            if line.text.contains(text) {
                return Ok(line.text);
            }
        }
    }

    /// Returns the next line that contains `text`, or an error that shows the output.
    pub fn try_wait_within(&mut self, text: &str, timeout: Duration) -> Result<String> {
        match self.find(text, timeout) {
            Ok(line) => Ok(line),
            Err(RecvTimeoutError::Timeout) => bail!("no {text:?} within {timeout:?}; seen {:#?}", self.seen),
            Err(RecvTimeoutError::Disconnected) => bail!("ended without {text:?}; seen {:#?}", self.seen),
        }
    }

    #[track_caller]
    pub fn wait_within(&mut self, text: &str, timeout: Duration) -> String {
        or_panic(self.try_wait_within(text, timeout))
    }

    /// Returns the next line that contains `text`, within [`PATIENCE`].
    #[track_caller]
    pub fn wait_for(&mut self, text: &str) -> String {
        self.wait_within(text, PATIENCE)
    }

    /// Sends a signal such as `TERM`.
    pub fn try_signal(&self, name: &str) -> Result<()> {
        let sign = if self.has_own_group { "-" } else { "" };
        signal(&format!("{sign}{}", self.id()), name)
    }

    #[track_caller]
    pub fn signal(&self, name: &str) {
        or_panic(self.try_signal(name));
    }

    /// Returns the exit status, or `None` while the process runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("only this handle waits for the child")
    }

    /// Waits for the exit without a time limit.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        Ok(self.child.wait()?)
    }

    /// Waits for the exit within [`PATIENCE`], and reads the remaining output.
    #[track_caller]
    pub fn end(&mut self) -> ExitStatus {
        let exited = Poll::every_ms(10).try_blocking_until("the process exits", || self.status());
        let status = or_panic(exited.with_context(|| format!("seen {:#?}", self.seen)));
        self.lines(LAST_OUTPUT).for_each(drop);
        status
    }

    /// Sends SIGKILL, and returns when the process is gone. Its output stays readable.
    pub fn kill(&mut self) {
        // Each step fails if the process has ended already.
        if self.has_own_group {
            let _ = self.try_signal("KILL");
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns a command that runs one test of the current test binary.
pub fn own_test(name: &str) -> Command {
    let mut command = Command::new(std::env::current_exe().expect("a running test has a path"));
    command.args([name, "--exact", "--nocapture"]);
    command
}

/// Sends a signal to a process, or to a process group if `pid` is negative. After `STOP`, it waits for the effect.
pub fn signal(pid: &str, name: &str) -> Result<()> {
    // The shell's own `kill` needs no package.
    run(Command::new("sh").args(["-c", r#"kill -s "$0" -- "$1""#, name, pid]))?;
    if name != "STOP" {
        return Ok(());
    }

    // Linux gives the signal to one thread. The others run on until that one gets a core.
    Poll::every_ms(1)
        .try_blocking_until("the process has stopped", || is_stopped(pid.trim_start_matches('-')))
}

/// Also true if the process has exited, or the system has no `/proc`.
fn is_stopped(pid: &str) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else { return true };
    threads.flatten().any(|thread| {
        let status = std::fs::read_to_string(thread.path().join("status")).unwrap_or_default();
        status.contains("State:\tT") || status.contains("State:\tZ")
    })
}

fn forward(pipe: PipeReader, mut log: Option<File>, lines: &SyncSender<Line>) {
    for bytes in BufReader::new(pipe).split(b'\n').map_while(Result::ok) {
        let text = String::from_utf8_lossy(bytes.strip_suffix(b"\r").unwrap_or(&bytes)).into_owned();
        if let Some(log) = &mut log {
            // One write keeps the line whole beside standard error. A full disk must not stop the reading.
            let _ = log.write_all(format!("{text}\n").as_bytes());
        }
        // Reading continues without a receiver, because a full pipe would block the process.
        let _ = lines.send(Line { text, at: Instant::now() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(launcher: Launcher, script: &str) -> Process {
        launcher.start(Command::new("sh").args(["-c", script])).unwrap()
    }

    #[test]
    fn early_exit_is_reported_with_the_output() {
        let mut process = shell(Launcher::new(Capture::Both), r"printf 'a\377\n'; echo failed >&2; exit 3");
        let error = process.try_wait_within("ready", PATIENCE).unwrap_err().to_string();
        assert!(error.starts_with("ended without") && error.contains("failed"), "{error}");
        assert_eq!(process.end().code(), Some(3));
        assert_eq!(process.seen, ["a\u{fffd}", "failed"]);
    }

    #[test]
    fn discarded_output_never_blocks_the_process() {
        let mut process = shell(Launcher::new(Capture::Stdout).lines_max(1), "seq 50000");
        process.discard_output();
        assert!(process.end().success());
    }

    /// The grandchild holds the pipe, so the output ends only if it is killed too.
    #[test]
    fn kill_of_a_group_reaches_grandchildren() {
        let mut process = shell(Launcher::new(Capture::Stdout).with_own_group(), "sleep 100 & echo up; wait");
        process.wait_for("up");
        process.kill();
        assert_eq!(process.next_line(PATIENCE).unwrap_err(), RecvTimeoutError::Disconnected);
    }
}
