//! The child process that runs the cluster. `child` describes the protocol.

use std::collections::VecDeque;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use platform::process::{pass_own_name, set_own_group, was_terminated};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, Command};
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::Failure;
use super::child::{DATA, OUTDATED, PREPARED, STARTED, STOP, STOP_MAX, Watched};
use super::files::Files;
use crate::Error;

/// The longest step of a start. The cluster's own limits are shorter, and name the node that is late.
const START_MAX: Duration = Duration::from_secs(60);
/// The wait for the end of standard error after an exit. A grandchild may keep the pipe open.
const OUTPUT_WAIT: Duration = Duration::from_secs(2);
/// The lines of standard error that are kept; older ones are only in the terminal.
const TAIL_LINES: usize = 60;
/// A longer line is split.
const LINE_BYTES_MAX: u64 = 64 * 1024;

/// One run of the game's program. A drop kills it.
pub(super) struct Process {
    child: Child,
    input: Option<ChildStdin>,
    is_stopping: bool,
    stderr: Arc<Stderr>,
}

impl Process {
    /// Runs `command` with this process's flags, and waits until it has validated its configuration.
    pub async fn prepare(mut command: Command, watched: &Watched) -> Result<Self, Failure> {
        pass_own_name(command.as_std_mut()).args(std::env::args_os().skip(1));
        command.arg("--watched").arg(serde_json::to_string(watched).map_err(Failure::new)?);
        // In the terminal's group it would get Ctrl-C twice, and skip the waits of its stop.
        set_own_group(command.as_std_mut());
        command.stdin(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);

        let mut child = command.spawn().map_err(Failure::new)?;
        let stderr = Stderr::forward(&mut child);
        let mut process =
            Self { input: child.stdin.take(), is_stopping: false, child, stderr: stderr.clone() };
        process.reach(&stderr.prepared).await?;
        Ok(process)
    }

    /// Lets the process take the ports and the records, and waits until it serves clients.
    pub async fn start(&mut self) -> Result<(), Failure> {
        self.send("").await;
        self.reach(&self.stderr.started.clone()).await
    }

    async fn send(&mut self, line: &str) {
        if let Some(input) = &mut self.input {
            // This fails only after an exit, which the caller's wait reports.
            let _ = input.write_all(format!("{line}\n").as_bytes()).await;
        }
    }

    async fn reach(&mut self, step: &CancellationToken) -> Result<(), Failure> {
        match timeout(START_MAX, step.run_until_cancelled(self.child.wait())).await {
            Ok(None) => Ok(()),
            Ok(Some(_)) => Err(self.exited().await),
            Err(_) => Err(self.kill_after(START_MAX).await),
        }
    }

    /// Waits until the process asks for a restart. Cancel-safe.
    pub fn outdated(&self) -> impl Future<Output = ()> + use<> {
        let stderr = self.stderr.clone();
        async move { stderr.outdated.notified().await }
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Waits for the exit. Cancel-safe.
    pub async fn exited(&mut self) -> Failure {
        match self.child.wait().await {
            Ok(status) => Failure {
                cause: format!("it ended with {status}"),
                output: self.stderr.tail().await,
                status: Some(status),
                data: self.stderr.data.lock().take(),
            },
            Err(error) => Failure::new(error),
        }
    }

    /// Stops the cluster gracefully, or kills it after [`STOP_MAX`]. Cancel-safe.
    pub async fn stop(&mut self) -> Result<(), Error> {
        if !self.is_stopping {
            self.send(STOP).await;
            self.is_stopping = true;
        }

        let exit = match timeout(STOP_MAX, self.exited()).await {
            Ok(exit) => exit,
            Err(_) => self.kill_after(STOP_MAX).await,
        };

        // Early in its start, the process has no signal handler and no records.
        match exit.status {
            Some(status) if status.success() || was_terminated(status) => Ok(()),
            _ => Err(Error::failed_to("stop the game gracefully")(exit.cause)),
        }
    }

    /// Passes on a second stop signal.
    pub fn skip_waits(&mut self) {
        self.input = None;
    }

    async fn kill_after(&mut self, limit: Duration) -> Failure {
        // It may have exited meanwhile.
        let _ = self.child.start_kill();
        Failure { cause: format!("it was killed after {} s", limit.as_secs()), ..self.exited().await }
    }
}

/// The standard error of a child process.
#[derive(Default)]
pub(super) struct Stderr {
    lines: Mutex<VecDeque<String>>,
    data: Mutex<Option<Box<Files>>>,
    prepared: CancellationToken,
    started: CancellationToken,
    closed: CancellationToken,
    outdated: Notify,
}

impl Stderr {
    /// Copies the child's lines to this process's standard error.
    pub fn forward(child: &mut Child) -> Arc<Self> {
        let stderr = Arc::new(Self::default());
        node::task::spawn(stderr.clone().read(child.stderr.take().expect("standard error is piped")));
        stderr
    }

    /// Returns the last lines of a child that has exited.
    pub async fn tail(&self) -> String {
        let _ = timeout(OUTPUT_WAIT, self.closed.cancelled()).await;
        self.lines.lock().make_contiguous().join("\n")
    }

    async fn read(self: Arc<Self>, pipe: ChildStderr) {
        let mut pipe = BufReader::new(pipe);
        let mut line = Vec::new();
        while let Ok(1..) = (&mut pipe).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
            self.handle_line(String::from_utf8_lossy(&line).trim_end());
            line.clear();
        }
        self.closed.cancel();
    }

    fn handle_line(&self, line: &str) {
        let line = match self.take_report(line) {
            Some("") => return,
            Some(unfinished) => unfinished,
            None => line,
        };

        node::output::error_line(line);
        let mut lines = self.lines.lock();
        if lines.len() == TAIL_LINES {
            lines.pop_front();
        }
        lines.push_back(line.to_owned());
    }

    /// Records a report of the child. Returns the text before it, since the game may have left a line unfinished.
    fn take_report<'a>(&self, line: &'a str) -> Option<&'a str> {
        if let Some((before, path)) = line.split_once(DATA) {
            self.data.lock().get_or_insert_with(|| Box::new(Files::new([]))).add(vec![path.into()]);
            return Some(before);
        }

        if let Some(before) = line.strip_suffix(OUTDATED) {
            self.outdated.notify_one();
            return Some(before);
        }

        let steps = [(PREPARED, &self.prepared), (STARTED, &self.started)];
        steps.into_iter().find_map(|(report, step)| line.strip_suffix(report).inspect(|_| step.cancel()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_count_after_an_unfinished_line() {
        let stderr = Stderr::default();
        stderr.handle_line(&format!("loading{DATA}missing"));
        stderr.handle_line(&format!("loaded{PREPARED}"));
        stderr.handle_line(STARTED);

        assert!(stderr.data.lock().is_some());
        assert!(stderr.prepared.is_cancelled() && stderr.started.is_cancelled());
        assert_eq!(*stderr.lines.lock(), ["loading", "loaded"]);
    }
}
