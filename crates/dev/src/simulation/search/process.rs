//! Runs one seed in a process of its own, so that a game's static variables, leaks and hangs affect no other seed.

use std::ffi::OsString;
use std::process::{Output, Stdio};
use std::time::Duration;

use platform::process::{pass_own_name, quote};
use tokio::process::Command;

use super::{Report, SimulateArgs, Violation};
use crate::Error;

/// The lines of standard error that are shown for a process that has died.
const TAIL_LINES: usize = 20;

/// This program, with the flags of its search.
pub(super) struct Program {
    pub args: SimulateArgs,
    /// The flags that select the configuration.
    pub sources: Vec<OsString>,
}

impl Program {
    /// # Errors
    ///
    /// Fails if the process does not start, or rejects its flags or settings.
    pub async fn run(&self, seed: u64, faults: Option<&[u32]>) -> Result<Report, Error> {
        let mut command =
            Command::new(std::env::current_exe().map_err(Error::failed_to("find this program"))?);
        // The path above has lost the name of a link.
        pass_own_name(command.as_std_mut());
        command
            .args(["simulate", "--json", "--until-input-closes"])
            .args(self.args.replay(seed, faults))
            .args(&self.sources);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().map_err(Error::failed_to("start this program again"))?;
        let _input = child.stdin.take();
        let output = child.wait_with_output();

        let limit = self.args.timeout;
        let failed =
            |check, cause| Report { seed, failure: Some(Violation::new(check, cause)), ..Report::default() };
        let Ok(output) = tokio::time::timeout(Duration::from_secs(limit), output).await else {
            let cause =
                format!("it ran for {limit} s; look for an endless loop or a deadlock, or raise --timeout");
            return Ok(failed("the process ends", cause));
        };
        let Output { status, stdout, stderr } =
            output.map_err(Error::failed_to("read the result of a seed"))?;

        // The game may print lines of its own.
        let stdout = String::from_utf8_lossy(&stdout);
        if let Some(report) = stdout.lines().rev().find_map(|line| serde_json::from_str(line).ok()) {
            return Ok(report);
        }

        let stderr = String::from_utf8_lossy(&stderr);
        let lines: Vec<_> = stderr.lines().collect();
        let tail = lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n");
        match status.code() {
            Some(2) => Err(Error::Usage(tail)),
            _ => Ok(failed("the process has a result", format!("{status}\n{tail}"))),
        }
    }

    /// Returns the command that runs a seed with logs, for this system's shell.
    pub fn replay_command(&self, seed: u64, faults: Option<&[u32]>) -> String {
        let program = std::env::args_os().next().unwrap_or_default();
        let flags = self.args.replay(seed, faults).into_iter().map(OsString::from);
        let words = [program, "simulate".into()].into_iter().chain(flags).chain(self.sources.iter().cloned());

        let words: Vec<_> = words.map(|word| quote(&word.to_string_lossy())).collect();
        format!("{} --log", words.join(" "))
    }
}
