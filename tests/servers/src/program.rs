//! Finds the packages' programs and runs them as the package's user, since database servers refuse to run as
//! root.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use crate::Kind;

/// Startup timeout, long enough for a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Finds a package's program.
///
/// # Errors
///
/// Fails if it is not installed.
pub fn find(name: &str) -> Result<PathBuf> {
    if name == Kind::Mariadb.program()
        && let Some(mysqld) = crate::variant::mysqld()
    {
        return Ok(mysqld);
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut dirs: Vec<PathBuf> = std::env::split_paths(&path).collect();
    dirs.push("/usr/sbin".into());
    // Debian keeps one folder for each version; the last is the newest.
    if let Ok(entries) = std::fs::read_dir("/usr/lib/postgresql") {
        let mut versions: Vec<PathBuf> = entries.flatten().map(|entry| entry.path().join("bin")).collect();
        versions.sort();
        dirs.extend(versions.into_iter().rev());
    }
    let found = dirs.into_iter().map(|dir| dir.join(name)).find(|file| file.is_file());
    found.with_context(|| format!("{name} is not installed; ./test.sh installs what the tests need"))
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

/// Starts a program and waits until it logs `ready`.
pub(crate) fn start(command: &mut Command, ready: &str) -> Result<Child> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let lines = child.stderr.take().context("the program has no stderr")?;
    let (sender, logged) = mpsc::sync_channel(10_000);
    std::thread::spawn(move || {
        for line in BufReader::new(lines).lines().map_while(Result::ok) {
            // The receiver is dropped after startup, but the log must still be drained.
            let _ = sender.try_send(line);
        }
    });
    let (until, mut all) = (Instant::now() + PATIENCE, String::new());
    while let Ok(line) = logged.recv_timeout(until.saturating_duration_since(Instant::now())) {
        if line.contains(ready) {
            return Ok(child);
        }
        all = format!("{all}{line}\n");
    }
    end(child);
    bail!("{command:?} does not start:\n{all}")
}

/// Kills a program, which may have ended already.
pub(crate) fn end(mut child: Child) {
    let _ = child.kill();
    let _ = child.wait();
}

/// Runs a program to completion.
///
/// # Errors
///
/// Fails with the program's output if it exits with an error.
pub fn run(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("starting {:?}", command.get_program()))?;
    if !output.status.success() {
        let (said, also) = (String::from_utf8_lossy(&output.stderr), String::from_utf8_lossy(&output.stdout));
        bail!("{command:?}: {}: {said}{also}", output.status);
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
