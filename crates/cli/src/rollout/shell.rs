//! Runs the operator's shell commands. Names and addresses are passed as variables, never as part of the command.

use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use node::shutdown::{EXIT_COMMITS_IN_LOG, EXIT_COMMITS_UNWRITTEN};
use platform::process::{kill_group, set_own_group, waits_for_terminal};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often a command that is still running is reported.
const NOTICE_INTERVAL: Duration = Duration::from_secs(15);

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
        set_own_group(&mut shell).args(["-c", command]).envs(variables.iter().copied());
        let child =
            shell.stdin(Stdio::null()).stdout(std::io::stderr()).spawn().context("failed to start sh")?;
        Ok(Self { child, deadline: Instant::now() + timeout, timeout })
    }

    /// Waits for a successful exit.
    pub async fn finish(self) -> Result<()> {
        let status = self.wait().await?;
        ensure!(status.success(), "it ended with {status}");
        Ok(())
    }

    /// Like [`finish`](Self::finish), for a command that stops a provider and may pass its exit code on. Returns
    /// whether the provider has left a commit log.
    pub async fn finish_provider_stop(self) -> Result<bool> {
        let status = self.wait().await?;
        match status.code() {
            Some(0) => Ok(false),
            Some(EXIT_COMMITS_IN_LOG) => Ok(true),
            Some(EXIT_COMMITS_UNWRITTEN) => bail!(
                "it returned 74, so the provider's stop left commits unwritten; check its log and the storage"
            ),
            _ => bail!("it ended with {status}"),
        }
    }

    /// Waits for the exit. Kills the command and its children at the timeout, or if it prompts.
    async fn wait(mut self) -> Result<ExitStatus> {
        let mut notice_at = Instant::now() + NOTICE_INTERVAL;
        loop {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            if waits_for_terminal(self.child.id()) {
                self.kill()?;
                bail!(
                    "it tried to prompt at the terminal, which a rollout's commands cannot use; make it run without \
                     input, for example with ssh-agent, `ssh -o BatchMode=yes` or `sudo -n`"
                );
            }
            let now = Instant::now();
            if now >= self.deadline {
                self.kill()?;
                bail!("it timed out after {}", base::duration::format(self.timeout));
            }
            // A prompt from another process group, as under `timeout`, does not stop the shell.
            if now >= notice_at {
                notice_at = now + NOTICE_INTERVAL;
                node::output::error_line(&format!(
                    "still waiting for the command (process {}), for at most {} s more; it cannot prompt for input",
                    self.child.id(),
                    (self.deadline - now).as_secs()
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn kill(&mut self) -> Result<()> {
        kill_group(self.child.id())?;
        self.child.wait()?;
        Ok(())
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
    async fn stop_may_leave_a_log_but_no_unwritten_commits() {
        let stop = async |code: i32| {
            let job = Job::start(&format!("exit {code}"), &[], Duration::from_secs(60)).unwrap();
            job.finish_provider_stop().await.map_err(|error| error.to_string())
        };
        assert_eq!((stop(0).await, stop(75).await), (Ok(false), Ok(true)));
        assert!(stop(74).await.unwrap_err().contains("left commits unwritten"));
        assert_eq!(stop(1).await.unwrap_err(), "it ended with exit status: 1");
    }

    /// A test has no terminal, so the command sends the kernel's signals itself. A test runner may ignore them.
    #[tokio::test]
    async fn command_that_prompts_fails_with_advice() {
        for signal in ["TTIN", "TTOU"] {
            let command = format!("exec env --default-signal sh -c 'kill -s {signal} $$'");
            let error = run(&command, "", Duration::from_secs(60)).await.unwrap_err();
            assert!(error.starts_with("it tried to prompt"), "{signal}: {error}");
        }
    }

    #[tokio::test]
    async fn command_that_hangs_is_killed() {
        let error = run("sleep 600; true", "", Duration::from_millis(50)).await.unwrap_err();
        assert_eq!(error, "it timed out after 50ms");
    }
}
