//! A subcommand's output and exit code.

use std::fmt::Display;
use std::io::{ErrorKind, Write};
use std::path::PathBuf;

use node::{out_file, output};

/// The flag of a subcommand whose output belongs in a file.
#[derive(Debug, clap::Args)]
pub struct OutArgs {
    /// Write to this file in UTF-8, instead of standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl OutArgs {
    /// Writes or prints the text and a line break, or exits with code 1.
    pub fn write_line(&self, text: &str) {
        let Some(path) = &self.out else { return print_line(text) };

        if let Err(error) = out_file::write(path, format!("{text}\n").as_bytes()) {
            exit(1, &format!("--out: failed to write {}: {error}", path.display()));
        }
    }
}

/// Returns the value, or exits with code 2.
pub fn usable<T>(result: Result<T, impl Display>) -> T {
    result.unwrap_or_else(|error| exit(2, &error))
}

/// Prints the error and exits. Code 2 means that the provider never served.
pub fn exit(code: i32, error: &dyn Display) -> ! {
    output::error_line(&error.to_string());
    output::flush();
    std::process::exit(code)
}

/// Prints a subcommand's output, or exits with code 1.
pub fn print_line(text: &str) {
    try_print_line(text).unwrap_or_else(|error| exit(1, &error));
}

/// Prints a subcommand's output. After the reader has closed the pipe, the command continues for its exit code.
///
/// # Errors
///
/// Fails on any other error of standard output.
pub fn try_print_line(text: &str) -> Result<(), String> {
    match writeln!(std::io::stdout().lock(), "{text}") {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(format!("failed to write to standard output: {error}"))
        }
        _ => Ok(()),
    }
}

/// Exits because `command` needs a feature of `linkstead` that this build lacks.
pub fn exit_without(feature: &str, command: &str) -> ! {
    let remedy =
        format!("enable that feature of linkstead: `cargo run --features linkstead/{feature} -- {command}`");
    exit(2, &format!("this program was built without `{feature}`; {remedy}"))
}
