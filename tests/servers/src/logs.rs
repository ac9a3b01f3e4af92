//! The log files of a test's child processes. `./test.sh` names a directory for them, prints the ends of a
//! failed test's logs, and removes the others. Without that directory, nothing is written.
//!
//! Output is written as it arrives, so a test that is killed leaves its logs too.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result};

/// Names the directory, which gets a subdirectory `BINARY/TEST` for each test.
pub const DIRECTORY: &str = "LINKSTEAD_TEST_LOGS";
/// The file in a test's directory that lists the unplanned restarts of its servers.
const RESTARTS: &str = "restarts.txt";

/// Creates the log of a command, with the command as its first line. Returns `None` if logs are not kept.
pub(crate) fn create(command: &Command) -> Result<Option<File>> {
    let Some(path) = next_path(&program_name(command))? else { return Ok(None) };
    let mut log = append(&path)?;
    writeln!(log, "$ {command:?}")?;
    Ok(Some(log))
}

/// Creates an empty log that the test reads at `path`. It outlives the test's temporary directory.
pub(crate) fn create_at(path: &Path, name: &str) -> Result<File> {
    if let Some(kept) = next_path(name)? {
        crate::symlink(kept, path).with_context(|| format!("failed to create {path:?}"))?;
    }
    append(path)
}

/// Records a restart, which `./test.sh` reports even if the test passes.
pub(crate) fn record_restart(text: &str) -> Result<()> {
    let Some(directory) = directory()? else { return Ok(()) };
    Ok(writeln!(append(&directory.join(RESTARTS))?, "{text}")?)
}

/// Returns the file name of the program, behind any wrappers such as `setpriv … --`.
pub(crate) fn program_name(command: &Command) -> String {
    let name = |path| Path::new(path).file_name().unwrap_or_default().to_string_lossy().into_owned();
    let program = name(command.get_program());
    let arguments: Vec<_> = command.get_args().collect();
    match (program.as_str(), arguments.windows(2).rfind(|pair| pair[0] == "--")) {
        ("setpriv" | "nsenter" | "ip", Some(pair)) => name(pair[1]),
        _ => program,
    }
}

/// Returns the name of the running test. Without nextest, it is the name of the thread.
pub(crate) fn test_name() -> String {
    let thread = || std::thread::current().name().unwrap_or("unnamed").to_owned();
    std::env::var("NEXTEST_TEST_NAME").unwrap_or_else(|_| thread())
}

fn next_path(name: &str) -> Result<Option<PathBuf>> {
    static COUNT: AtomicU32 = AtomicU32::new(1);
    // A child may start children of its own, so the count alone is not unique.
    let file = format!("{name}.{}.{:03}.log", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
    Ok(directory()?.map(|directory| directory.join(file)))
}

fn directory() -> Result<Option<PathBuf>> {
    let Some(root) = std::env::var_os(DIRECTORY) else { return Ok(None) };
    let binary = match std::env::var_os("NEXTEST_BINARY_ID") {
        Some(id) => id,
        None => std::env::current_exe()?.file_name().unwrap_or_default().to_owned(),
    };
    let directory = std::path::absolute(root)?.join(binary).join(test_name());
    std::fs::create_dir_all(&directory).with_context(|| format!("failed to create {directory:?}"))?;
    Ok(Some(directory))
}

fn append(path: &Path) -> Result<File> {
    File::options().create(true).append(true).open(path).with_context(|| format!("failed to open {path:?}"))
}
