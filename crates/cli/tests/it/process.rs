//! Runs the `linkstead` binary and the example games, and reads their output.

use std::process::Command;

pub use servers::cluster::free_addr;
pub use servers::{PATIENCE, Process};

pub fn linkstead(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_linkstead"));
    command.args(args);
    command
}

pub fn example(name: &str, args: &[&str]) -> Command {
    let mut command = Command::new(servers::ours::program(name).unwrap());
    command.args(args);
    command
}

/// An example's `dev`. Unless `flags` choose otherwise, it has free ports, two gateways, two providers and no console.
/// Its records are in memory, or in sled with `--data-dir`.
pub fn example_dev(name: &str, flags: &[&str]) -> Command {
    let backend = if flags.contains(&"--data-dir") { "sled" } else { "memory" };
    let mut command = example(name, &["dev", &format!("--set=provider.records.backend={backend}")]);

    for (flag, value) in [("--base-port", "0"), ("--linkds", "2"), ("--providers", "2"), ("--controls", "0")]
    {
        if !flags.contains(&flag) {
            command.args([flag, value]);
        }
    }
    command.args(flags);
    command
}

/// A word of the form `127.0.0.1:PORT` after `label` in a line.
pub fn addr_after(line: &str, label: &str) -> String {
    let rest = line.split(label).nth(1).unwrap_or_else(|| panic!("no {label:?} in {line:?}"));
    rest.split_whitespace().next().unwrap().trim_end_matches(',').to_string()
}

/// Runs to completion and returns the exit code, standard output and standard error.
pub fn output(args: &[&str]) -> (i32, String, String) {
    output_of(linkstead(args))
}

/// As [`output`], for any program.
pub fn output_of(mut command: Command) -> (i32, String, String) {
    let output = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap_or(-1), text(output.stdout), text(output.stderr))
}
