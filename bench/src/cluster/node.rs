//! One node of a benchmark's cluster: this binary in another role, which can be stopped and started again.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use node::admin::Client;
use serde_json::Value;
use servers::{Capture, Launcher, Poll, Process};

use crate::process;

pub const SERVICE_MANAGER: &str = "service-manager";
pub const GLOBAL_CACHE: &str = "global-cache";
pub const LINKD: &str = "linkd";
pub const CONTROL: &str = "control";
/// Timeout for every wait.
const WAIT_MAX: Duration = Duration::from_secs(90);
pub const POLL: Poll = Poll::every_ms(50).within(WAIT_MAX);
/// Frequent, because benchmarks measure the time until a node is ready.
const READY_POLL: Poll = Poll::every_ms(2).within(WAIT_MAX);

/// Dropping it kills the process.
pub struct Node {
    /// A subcommand of `linkstead`, or the program name under which this binary is a game's provider.
    pub role: &'static str,
    pub name: String,
    pub environment: &'static [(&'static str, &'static str)],
    /// The lines that its latest start printed, up to the ready line.
    pub banner: Vec<String>,
    /// The address of its ops port.
    pub ops: String,
    settings: Vec<String>,
    child: Option<Process>,
    is_starting: bool,
}

impl Node {
    /// Describes a node without starting it. Each setting is `key=value`.
    pub fn new(role: &'static str, name: &str, mut settings: Vec<String>) -> Result<Self> {
        let name = name.to_owned();
        let ops = process::free_addr()?;
        settings.extend([format!("node.id={name}"), format!("node.ops={ops}"), "node.insecure=true".into()]);
        Ok(Self {
            role,
            name,
            environment: &[],
            banner: Vec::new(),
            ops,
            settings,
            child: None,
            is_starting: false,
        })
    }

    pub fn spawn(&mut self) -> Result<()> {
        let mut command = process::ourselves(&[], false)?;
        match self.role {
            SERVICE_MANAGER | GLOBAL_CACHE | LINKD => command.arg(self.role),
            // The program name distinguishes the role from the benchmark of the same name.
            CONTROL => command.arg0(CONTROL).arg(CONTROL),
            program => command.arg0(program),
        };
        self.launch(command)
    }

    /// Restarts the node as the last argument of a command, such as a profiler.
    pub async fn restart_under(&mut self, wrapper: Vec<String>) -> Result<()> {
        self.settings.push("node.stop.propagation=0s".into());
        self.terminate()?;
        self.exited().await?;
        // A wrapper passes no program name on, so a link supplies it.
        let dir = tempfile::tempdir()?;
        let link = dir.path().join(self.role);
        std::os::unix::fs::symlink(std::env::current_exe()?, &link)?;
        let (program, arguments) = wrapper.split_first().context("the wrapper is empty")?;
        let mut command = Command::new(program);
        command.args(arguments).arg(link).args((self.role == LINKD).then_some(LINKD));
        self.launch(command)?;
        self.ready().await
    }

    fn launch(&mut self, mut command: Command) -> Result<()> {
        command.args(self.settings.iter().flat_map(|setting| ["--set", setting]));
        command.envs(self.environment.iter().copied());
        let started = Launcher::new(Capture::Stdout).start(&mut command);
        self.child = Some(started.with_context(|| format!("failed to start {}", self.name))?);
        self.is_starting = true;
        Ok(())
    }

    /// Waits for the ready line of the latest start. A provider prints it only once it has a linkd.
    pub async fn ready(&mut self) -> Result<()> {
        if !std::mem::take(&mut self.is_starting) {
            return Ok(());
        }
        let child = self.child.as_mut().context("the node is not running")?;
        let check = async || match child.find(" ready", Duration::ZERO) {
            Err(RecvTimeoutError::Timeout) => None,
            found => Some(found.is_ok()),
        };
        let is_ready = READY_POLL.try_until(&format!("{} is ready", self.name), check).await?;
        ensure!(is_ready, "{} exited before it was ready", self.name);
        child.discard_output();
        self.banner = std::mem::take(&mut child.seen);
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
        self.signal("TERM")
    }

    pub fn signal(&self, name: &str) -> Result<()> {
        let child = self.child.as_ref().context("the node is not running")?;
        child.try_signal(name).with_context(|| format!("failed to signal {}", self.name))
    }

    /// Sends SIGKILL, and returns when the process is gone.
    pub fn kill(&mut self) {
        self.child = None;
    }

    /// Waits for a clean exit.
    pub async fn exited(&mut self) -> Result<()> {
        let child = self.child.as_mut().context("the node is not running")?;
        let status = POLL.try_until(&format!("{} has exited", self.name), async || child.status()).await?;
        ensure!(status.success(), "{} did not stop cleanly: {status}", self.name);
        Ok(())
    }

    pub async fn admin(&self) -> Result<Client> {
        Client::connect(&self.ops).await.with_context(|| format!("failed to connect to {}", self.name))
    }

    pub async fn status(&self) -> Option<Value> {
        self.admin().await.ok()?.status().await.ok()
    }

    /// Whether this provider defers tables, but still writes their rows directly.
    pub async fn lacks_commit_log(&self) -> bool {
        self.status().await.is_none_or(|status| status["records"]["commit_log"]["active"] == false)
    }

    /// Waits until this linkd routes a module to this many providers.
    pub async fn routes(&self, module: &str, providers: usize) -> Result<()> {
        POLL.try_until(&format!("{} routes {module} to every provider", self.name), async || {
            (self.status().await?["modules"][module].as_array()?.len() == providers).then_some(())
        })
        .await
    }
}
