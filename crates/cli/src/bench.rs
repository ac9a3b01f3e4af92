//! `linkstead bench`: finds or builds `linkstead-bench` and runs it in place of this process.
//!
//! The benchmarks are a separate program so that this one links none of their baselines.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, anyhow};

use crate::Failed;

const PROGRAM: &str = "linkstead-bench";

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Arguments for `linkstead-bench`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Returns only if the program could not be started.
pub fn run(arguments: &Arguments) -> Result<(), Failed> {
    platform::require_unix("linkstead bench").map_err(|error| Failed::Usage(error.to_string()))?;

    let program = locate()?;
    let error = platform::process::exec(Command::new(&program).args(&arguments.arguments));
    Err(anyhow!(error).context(format!("failed to start {}", program.display())).into())
}

fn locate() -> Result<PathBuf, Failed> {
    let this = std::env::current_exe().context("failed to find the path of this program")?;
    let dir = this.parent().unwrap_or(Path::new("."));
    let checkout = checkout();
    // In a target directory an existing program may be older than the source, so cargo checks it every time.
    if let (Some(checkout), Some(target), true) = (&checkout, dir.parent(), dir.join(".cargo-lock").is_file())
    {
        let profile = dir.file_name().unwrap_or_default().to_string_lossy();
        return build(checkout, target, &profile);
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let dirs = std::iter::once(dir.to_owned()).chain(std::env::split_paths(&path));
    match (dirs.map(|dir| dir.join(PROGRAM)).find(|file| file.is_file()), checkout) {
        (Some(installed), _) => Ok(installed),
        (None, Some(checkout)) => build(&checkout, &checkout.join("target"), "release"),
        (None, None) => Err(Failed::Usage(format!(
            "failed to find {PROGRAM} in {} or on PATH; install it with \
             `cargo install --locked --git <repository URL> {PROGRAM}`",
            dir.display()
        ))),
    }
}

/// Returns the checkout that this program was built from, if it still exists.
fn checkout() -> Option<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent()?.parent()?;
    // `.cargo-ok` marks cargo's own cached clone, which must not be built in.
    (root.join("bench/Cargo.toml").is_file() && !root.join(".cargo-ok").exists()).then(|| root.to_owned())
}

/// Builds the program into `target/profile_dir` and returns its path.
fn build(checkout: &Path, target: &Path, profile_dir: &str) -> Result<PathBuf, Failed> {
    let program = target.join(profile_dir).join(PROGRAM);
    let profile = if profile_dir == "debug" { "dev" } else { profile_dir };
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["build", "--package", PROGRAM, "--profile", profile, "--target-dir"]).arg(target);
    if program.is_file() {
        cargo.arg("--quiet");
    }
    // `cargo run` sets these, and build scripts that watch them would rebuild every dependency.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            cargo.env_remove(name);
        }
    }
    match cargo.current_dir(checkout).status() {
        Ok(status) if status.success() => Ok(program),
        Ok(status) => Err(anyhow!("failed to build {PROGRAM}: cargo ended with {status}").into()),
        // Without cargo nothing can have been rebuilt either.
        Err(_) if program.is_file() => Ok(program),
        Err(error) => {
            Err(anyhow!("failed to start cargo to build {PROGRAM}: {error}; put cargo on PATH").into())
        }
    }
}
