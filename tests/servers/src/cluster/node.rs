//! The process of one node, which can be stopped and started again, and its ops port.
//!
//! A method that returns no `Result` fails the test with a panic.

use std::ops::Deref;
use std::process::{Command, Stdio};
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::Spec;
use crate::{PATIENCE, Poll, Process, or_panic};

/// Long enough for a node under a profiler.
const WAIT_MAX: Duration = Duration::from_secs(90);
const POLL: Poll = Poll::every_ms(20).within(WAIT_MAX);
/// Frequent, because benchmarks measure the time until a node is ready.
const READY_POLL: Poll = Poll::every_ms(2).within(WAIT_MAX);

/// Dropping it kills the process.
#[derive(Debug)]
pub struct Node {
    /// Its latest process, which may have ended.
    pub process: Process,
    spec: Spec,
    command: Command,
    has_ended: bool,
}

impl Deref for Node {
    type Target = Spec;

    fn deref(&self) -> &Spec {
        &self.spec
    }
}

impl Spec {
    /// Starts `command` as this node, without waiting for it.
    pub fn try_spawn(self, command: Command) -> Result<Node> {
        let mut command = self.configure(command);
        let process = self.launch(&mut command)?;
        Ok(Node { process, spec: self, command, has_ended: false })
    }

    #[track_caller]
    pub fn spawn(self, command: Command) -> Node {
        or_panic(self.try_spawn(command))
    }

    fn launch(&self, command: &mut Command) -> Result<Process> {
        // An earlier launch has disconnected it.
        command.stderr(Stdio::inherit());
        self.launcher.start(command).with_context(|| format!("failed to start {}", self.name))
    }
}

impl Node {
    /// Kills the process if it runs, and starts the same command again without waiting for it.
    pub fn respawn(&mut self) -> Result<()> {
        self.process.kill();
        self.process = self.spec.launch(&mut self.command)?;
        self.has_ended = false;
        Ok(())
    }

    /// Replaces the program of later starts. It inherits the environment, and `settings` are added to the node's.
    pub fn replace(&mut self, mut command: Command, settings: &[&str]) {
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        self.command = self.spec.clone().with(settings).configure(command);
    }

    /// Starts the node again, and [waits](Self::wait_ready) for it.
    pub async fn restart(&mut self) -> Result<()> {
        self.respawn()?;
        self.wait_ready().await
    }

    /// Blocks until its ready line. A provider prints that only once it has a linkd.
    #[track_caller]
    pub fn ready(mut self) -> Self {
        while !is_ready_line(&self.process.wait_for(" ready")) {}
        self
    }

    /// Waits for its ready line, and discards the further output, which would block a long run.
    pub async fn wait_ready(&mut self) -> Result<()> {
        let process = &mut self.process;
        let check = async || {
            let end = std::iter::repeat_with(|| process.next_line(Duration::ZERO)).find_map(Result::err);
            let is_ready = process.seen.iter().any(|line| is_ready_line(line));
            (is_ready || end == Some(RecvTimeoutError::Disconnected)).then_some(is_ready)
        };
        let is_ready = READY_POLL.try_until(&format!("{} is ready", self.spec.name), check).await?;
        ensure!(is_ready, "{} exited before it was ready", self.name);

        self.process.discard_output();
        Ok(())
    }

    /// Returns the process's number, unless one of these methods has ended it.
    pub fn pid(&self) -> Result<u32> {
        ensure!(!self.has_ended, "{} is not running", self.name);
        Ok(self.process.id())
    }

    pub fn signal(&self, name: &str) -> Result<()> {
        self.pid()?;
        self.process.try_signal(name).with_context(|| format!("failed to signal {}", self.name))
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) -> Result<()> {
        self.signal("TERM")
    }

    /// Waits for a clean exit.
    pub async fn exited(&mut self) -> Result<()> {
        let what = format!("{} has exited", self.name);
        let status = POLL.try_until(&what, async || self.process.status()).await?;
        self.has_ended = true;

        ensure!(status.success(), "{} did not stop cleanly: {status}", self.name);
        Ok(())
    }

    /// Sends SIGTERM, and blocks until a clean exit.
    #[track_caller]
    pub fn stop(&mut self) {
        or_panic(self.terminate());
        self.has_ended = true;
        assert!(self.process.end().success(), "{:#?}", self.process.seen);
    }

    /// Sends SIGKILL, and returns when the process is gone.
    pub fn kill(&mut self) {
        self.process.kill();
        self.has_ended = true;
    }

    pub async fn try_status(&self) -> Result<Value> {
        Ok(serde_json::from_str(&get(&self.ops, "/status").await?.1)?)
    }

    pub async fn status(&self) -> Value {
        or_panic(self.try_status().await)
    }

    /// Waits until this linkd routes a module to this many providers.
    pub async fn routes(&self, module: &str, providers: usize) -> Result<()> {
        let check = async || {
            let routes = self.try_status().await?["modules"][module].take();
            ensure!(routes.as_array().is_some_and(|all| all.len() == providers), "its routes are {routes}");
            Ok(())
        };
        POLL.try_until(&format!("{} routes {module} to {providers} providers", self.name), check).await
    }

    /// Polls a path of the ops port until the response contains `text`.
    pub async fn shows(&self, path: &str, text: &str) {
        let check = async || {
            let (head, body) = or_panic(get(&self.ops, path).await);
            let response = head + &body;
            if response.contains(text) { Ok(()) } else { Err(response) }
        };

        // Sleep: gives a signal that the caller has just sent the time to take effect.
        tokio::time::sleep(Duration::from_millis(20)).await;
        POLL.within(PATIENCE).until(&format!("{path} of {} shows {text:?}", self.name), check).await;
    }

    /// Returns a counter's value; 0 if it has none yet.
    pub async fn counter(&self, name: &str) -> u64 {
        let metrics = or_panic(get(&self.ops, "/metrics").await).1;
        metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0)
    }

    pub async fn has_metric(&self, line: &str) -> bool {
        or_panic(get(&self.ops, "/metrics").await).1.lines().any(|shown| shown == line)
    }
}

/// Returns the head, in lower case, and the body of an HTTP response.
pub async fn get(addr: &str, path: &str) -> Result<(String, String)> {
    let mut stream = net::Tcp::dial(addr).await?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;

    let mut text = String::new();
    stream.read_to_string(&mut text).await?;
    let (head, body) = text.split_once("\r\n\r\n").context("the response is incomplete")?;
    Ok((head.to_lowercase(), body.to_owned()))
}

/// Whether this is a node's own ready line and not a log line.
fn is_ready_line(line: &str) -> bool {
    line.split(' ').nth(1).is_some_and(|word| word.starts_with("ready"))
}
