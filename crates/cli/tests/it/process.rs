//! Runs the `linkstead` binary and reads its output.

use std::process::Command;

pub use servers::cluster::free_addr;
pub use servers::{PATIENCE, Process};

pub fn linkstead(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_linkstead"));
    command.args(args);
    command
}

/// A word of the form `127.0.0.1:PORT` after `label` in a line.
pub fn addr_after(line: &str, label: &str) -> String {
    let rest = line.split(label).nth(1).unwrap_or_else(|| panic!("no {label:?} in {line:?}"));
    rest.split_whitespace().next().unwrap().trim_end_matches(',').to_string()
}

/// Runs to completion and returns the exit code, standard output and standard error.
pub fn output(args: &[&str]) -> (i32, String, String) {
    let output = linkstead(args).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap_or(-1), text(output.stdout), text(output.stderr))
}
