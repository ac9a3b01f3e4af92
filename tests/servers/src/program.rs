//! Finds the packages' programs and runs them as the package's user, since database servers refuse to run as
//! root.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::{Capture, Kind, Launcher, PATIENCE, Process};

/// Finds a package's program.
///
/// # Errors
///
/// Fails if it is not installed.
pub fn find(name: &str) -> Result<PathBuf> {
    crate::require_system_lane(name)?;

    if name == Kind::Mariadb.program()
        && let Some(mysqld) = crate::variant::mysqld()
    {
        return Ok(mysqld);
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut dirs: Vec<PathBuf> = std::env::split_paths(&path).collect();
    dirs.push("/usr/sbin".into());
    dirs.extend(crate::variant::mongodb());
    // Debian keeps one folder for each version; the last is the newest.
    if let Ok(entries) = std::fs::read_dir("/usr/lib/postgresql") {
        let mut versions: Vec<PathBuf> = entries.flatten().map(|entry| entry.path().join("bin")).collect();
        versions.sort();
        dirs.extend(versions.into_iter().rev());
    }
    let found = dirs.into_iter().map(|dir| dir.join(name)).find(|file| file.is_file());
    found.with_context(|| format!("{name} is not installed; ./test.sh system installs what the tests need"))
}

fn is_root() -> Result<bool> {
    let output = Command::new("id").arg("-u").output().context("failed to run `id -u`")?;
    Ok(output.stdout == b"0\n")
}

/// Runs a program as the user of its package, if we are root. It ends when we do.
pub fn command(kind: Kind, name: &str) -> Result<Command> {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL"]);
    if is_root()? {
        let user = kind.user();
        command.args(["--reuid", user, "--regid", user, "--clear-groups"]);
    }
    command.arg("--").arg(find(name)?);
    Ok(command)
}

/// Gives a folder to the user of the package, if it is not ours already.
pub fn give(kind: Kind, dir: &Path) -> Result<()> {
    if is_root()? {
        run(Command::new("chown").arg("-R").arg(kind.user()).arg(dir))?;
    }
    Ok(())
}

/// Starts a server, which may log to either stream.
pub(crate) fn launch(command: &mut Command) -> Result<Process> {
    Launcher::new(Capture::Both).start(command)
}

/// Starts a program and waits until it logs `ready`.
pub(crate) fn start(command: &mut Command, ready: &str) -> Result<Process> {
    let mut process = launch(command)?;
    process.try_wait_within(ready, PATIENCE).with_context(|| format!("failed to start {command:?}"))?;
    process.discard_output();
    Ok(process)
}

/// Runs a program to completion.
///
/// # Errors
///
/// Fails with the program's output if it exits with an error.
pub fn run(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("starting {:?}", command.get_program()))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let stdout = String::from_utf8_lossy(&output.stdout);
        bail!("{command:?}: {}: {stderr}{stdout}", output.status);
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
