//! One node of a benchmark's cluster: this binary in another role, which can be stopped and started again.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use node::admin::Client;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::sync::oneshot;

use crate::process;

pub const SERVICE_MANAGER: &str = "service-manager";
pub const GLOBAL_CACHE: &str = "global-cache";
pub const LINKD: &str = "linkd";
pub const CONTROL: &str = "control";
/// Timeout for every wait.
const WAIT_MAX: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Dropping it kills the process.
pub struct Node {
    /// A subcommand of `linkstead`, or the program name under which this binary is a game's provider.
    pub role: &'static str,
    pub name: String,
    pub environment: &'static [(&'static str, &'static str)],
    /// The lines that its latest start printed, up to the ready line.
    pub banner: Vec<String>,
    ops: String,
    settings: Vec<String>,
    child: Option<Child>,
    ready: Option<oneshot::Receiver<Vec<String>>>,
}

impl Node {
    /// Describes a node without starting it. Each setting is `key=value`.
    pub fn new(role: &'static str, name: &str, mut settings: Vec<String>) -> Result<Self> {
        let (name, ops) = (name.to_owned(), process::free_addr()?);
        settings.extend([format!("node.id={name}"), format!("node.ops={ops}"), "node.insecure=true".into()]);
        Ok(Self { role, name, environment: &[], banner: Vec::new(), ops, settings, child: None, ready: None })
    }

    pub fn spawn(&mut self) -> Result<()> {
        let mut command = process::ourselves(&[], false)?;
        match self.role {
            SERVICE_MANAGER | GLOBAL_CACHE | LINKD => command.arg(self.role),
            // The program name distinguishes the role from the benchmark of the same name.
            CONTROL => command.arg0(CONTROL).arg(CONTROL),
            program => command.arg0(program),
        };
        command.args(self.settings.iter().flat_map(|setting| ["--set", setting]));
        command.envs(self.environment.iter().copied());
        let spawned = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
        let child = self.child.insert(spawned.with_context(|| format!("failed to start {}", self.name))?);
        let output = child.stdout.take().context("the node has no output")?;
        let (sender, ready) = oneshot::channel();
        std::thread::spawn(move || {
            let mut lines = BufReader::new(output).lines().map_while(Result::ok);
            let mut banner = Vec::new();
            if lines.by_ref().inspect(|line| banner.push(line.clone())).any(|line| line.contains(" ready")) {
                let _ = sender.send(banner);
            }
            lines.for_each(drop);
        });
        self.ready = Some(ready);
        Ok(())
    }

    /// Waits for the ready line of the latest start. A provider prints it only once it has a linkd.
    pub async fn ready(&mut self) -> Result<()> {
        let Some(ready) = self.ready.take() else { return Ok(()) };
        self.banner = match tokio::time::timeout(WAIT_MAX, ready).await {
            Ok(ready) => ready.with_context(|| format!("{} exited before it was ready", self.name))?,
            Err(_) => bail!("timed out waiting until {} is ready", self.name),
        };
        Ok(())
    }

    pub async fn start(&mut self) -> Result<()> {
        self.spawn()?;
        self.ready().await
    }

    pub fn pid(&self) -> Result<u32> {
        Ok(self.child.as_ref().context("the node is not running")?.id())
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) -> Result<()> {
        self.signal(Signal::TERM)
    }

    pub fn signal(&self, signal: Signal) -> Result<()> {
        let child = self.child.as_ref().context("the node is not running")?;
        kill_process(Pid::from_child(child), signal)
            .with_context(|| format!("failed to signal {}", self.name))
    }

    /// Sends SIGKILL, and returns when the process is gone.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // It may have ended by itself.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Waits for a clean exit.
    pub async fn exited(&mut self) -> Result<()> {
        let child = self.child.as_mut().context("the node is not running")?;
        let status =
            poll(&format!("{} has exited", self.name), async || child.try_wait().transpose()).await??;
        ensure!(status.success(), "{} did not stop cleanly: {status}", self.name);
        Ok(())
    }

    pub async fn admin(&self) -> Result<Client> {
        Client::connect(&self.ops).await.with_context(|| format!("failed to connect to {}", self.name))
    }

    pub async fn status(&self) -> Option<Value> {
        self.admin().await.ok()?.status().await.ok()
    }

    /// Waits until this linkd routes a module to this many providers.
    pub async fn routes(&self, module: &str, providers: usize) -> Result<()> {
        poll(&format!("{} routes {module} to every provider", self.name), async || {
            (self.status().await?["modules"][module].as_array()?.len() == providers).then_some(())
        })
        .await
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Repeats `check` until it returns a value. `until` describes the condition in the timeout error.
pub async fn poll<T>(until: &str, mut check: impl AsyncFnMut() -> Option<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        if let Some(found) = check().await {
            return Ok(found);
        }
        ensure!(began.elapsed() < WAIT_MAX, "timed out waiting until {until}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
