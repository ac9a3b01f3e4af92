//! Builds the fuzz program and runs each target from its committed corpus.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use tidy::repo;

/// The variable that chooses the target.
const TARGET: &str = "LINKSTEAD_FUZZ";
/// A target with a deliberate bug. The fuzzer must find it, or its instrumentation is broken.
pub const CANARY: &str = "canary";
/// Equals `fuzz::INPUT_BYTES_MAX`. Longer inputs find no additional bugs.
const INPUT_BYTES_MAX: usize = 4_096;
/// Memory limit of the process. Each target also has a much tighter limit.
const RSS_MIB_MAX: usize = 512;
/// Timeout for one input.
const INPUT_SECONDS_MAX: u64 = 10;

/// The built program and where its corpora are.
#[derive(Debug)]
pub struct Fuzzer {
    program: PathBuf,
    corpus: PathBuf,
    /// Directory for newly found and failing inputs.
    scratch: PathBuf,
}

/// One target's run.
#[derive(Debug)]
pub struct Ran {
    pub took: Duration,
    /// Inputs tried.
    pub inputs: u64,
    /// The last lines of the output, if the fuzzer found a bug.
    pub finding: Option<String>,
}

impl Fuzzer {
    /// Builds the fuzzer. Only workspace packages are rebuilt with coverage counters; dependencies are
    /// reused.
    pub fn build() -> Result<Self> {
        let root = repo::root();
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        // The packages of the system lane, so that dependencies have the features of its build.
        cargo.args([
            "test",
            "--workspace",
            "--exclude",
            "linkstead-bench",
            "--no-run",
            "--test",
            "libfuzzer",
        ]);
        cargo.args(["--features", "linkstead-fuzz/libfuzzer"]);
        cargo.arg("--message-format=json-render-diagnostics");
        cargo.env("RUSTC_WORKSPACE_WRAPPER", root.join("tests/fuzz/rustc"));
        let out = cargo.current_dir(&root).stderr(Stdio::inherit()).output().context("cannot start cargo")?;
        if !out.status.success() {
            bail!("the fuzz program does not build");
        }
        let program = String::from_utf8_lossy(&out.stdout).lines().find_map(program);
        let program = program.context("cargo did not report the path of the fuzz program")?;
        let scratch = program.parent().unwrap_or(Path::new(".")).join("fuzzing");
        Ok(Self { program, corpus: root.join("tests/fuzz/corpus"), scratch })
    }

    /// Returns the target names, taken from the corpus directories.
    pub fn targets(&self) -> Result<Vec<String>> {
        let folders = std::fs::read_dir(&self.corpus).context("cannot list tests/fuzz/corpus")?;
        let mut names = Vec::new();
        for folder in folders {
            names.push(folder?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    /// Fuzzes `target` for `seconds`.
    pub fn run(&self, target: &str, seconds: u64) -> Result<Ran> {
        let folder = self.scratch.join(target);
        let found = folder.join("found");
        std::fs::create_dir_all(&found).with_context(|| format!("cannot make {}", found.display()))?;
        let mut command = Command::new(&self.program);
        command.arg(&found);
        if target != CANARY {
            command.arg(self.corpus.join(target));
        }
        command.arg(format!("-max_total_time={seconds}"));
        command.arg(format!("-max_len={INPUT_BYTES_MAX}"));
        command.arg(format!("-rss_limit_mb={RSS_MIB_MAX}"));
        command.arg(format!("-timeout={INPUT_SECONDS_MAX}"));
        command.arg(format!("-artifact_prefix={}/", folder.display()));
        command.arg("-print_final_stats=1");
        command.env(TARGET, target).stdin(Stdio::null());
        let began = Instant::now();
        let out = command.output().context("cannot start the fuzz program")?;
        let text = String::from_utf8_lossy(&out.stderr);
        let inputs = number(&text, "stat::number_of_executed_units:").unwrap_or(0);
        let finding = (!out.status.success()).then(|| tail(&text));
        Ok(Ran { took: began.elapsed(), inputs, finding })
    }
}

/// Extracts the fuzz program's path from one line of cargo's messages.
fn program(line: &str) -> Option<PathBuf> {
    let message: Value = serde_json::from_str(line).ok()?;
    let name = message["target"]["name"].as_str()?;
    (name == "libfuzzer").then(|| message["executable"].as_str().map(PathBuf::from)).flatten()
}

fn number(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
}

/// Returns the end of the output, which holds the finding, without progress lines.
fn tail(text: &str) -> String {
    let said: Vec<&str> =
        text.lines().filter(|line| !line.starts_with(['#', ' ']) || line.contains("/src/")).collect();
    said[said.len().saturating_sub(25)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_cargo_and_fuzzer_output() {
        let line =
            r#"{"reason":"compiler-artifact","target":{"name":"libfuzzer"},"executable":"/t/libfuzzer-1"}"#;
        assert_eq!(program(line), Some(PathBuf::from("/t/libfuzzer-1")));
        assert_eq!(program(&line.replace("r\"}", "\"}").replace("libfuzzer\"", "fuzz\"")), None);
        let text = "#2 INITED\nstat::number_of_executed_units: 512\nstat::peak_rss_mb: 9\n";
        assert_eq!(number(text, "stat::number_of_executed_units:"), Some(512));
        assert_eq!(number("", "stat::number_of_executed_units:"), None);
    }
}
