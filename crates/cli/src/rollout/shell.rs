//! Runs the operator's shell commands. Names and addresses are passed as variables, never as part of the command.

use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A command that is running.
pub struct Job {
    child: Child,
    deadline: Instant,
    timeout: Duration,
}

impl Job {
    /// Starts `command`, with its output on standard error. It has its own process group, so that Ctrl-C does not
    /// interrupt a restart halfway.
    pub fn start(command: &str, variables: &[(&str, &str)], timeout: Duration) -> Result<Self> {
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).envs(variables.iter().copied()).process_group(0);
        let child =
            shell.stdin(Stdio::null()).stdout(std::io::stderr()).spawn().context("failed to start sh")?;
        Ok(Self { child, deadline: Instant::now() + timeout, timeout })
    }

    /// Waits for a successful exit. At the timeout, kills the command and its children.
    pub async fn finish(mut self) -> Result<()> {
        loop {
            if let Some(status) = self.child.try_wait()? {
                ensure!(status.success(), "it ended with {status}");
                return Ok(());
            }
            if Instant::now() >= self.deadline {
                kill_process_group(Pid::from_child(&self.child), Signal::KILL)?;
                self.child.wait()?;
                bail!("it timed out after {}", humantime::format_duration(self.timeout));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn run(command: &str, node: &str, timeout: Duration) -> Result<(), String> {
        let job = Job::start(command, &[("ROLLOUT_NODE", node)], timeout).unwrap();
        job.finish().await.map_err(|error| error.to_string())
    }

    #[tokio::test]
    async fn variables_stay_text() {
        let test = r#"test "$ROLLOUT_NODE" = '$(exit 1); "x"'"#;
        assert_eq!(run(test, r#"$(exit 1); "x""#, Duration::from_secs(60)).await, Ok(()));
        assert_eq!(
            run(test, "other", Duration::from_secs(60)).await.unwrap_err(),
            "it ended with exit status: 1"
        );
    }

    #[tokio::test]
    async fn command_that_hangs_is_killed() {
        let error = run("sleep 600; true", "", Duration::from_millis(50)).await.unwrap_err();
        assert_eq!(error, "it timed out after 50ms");
    }
}
