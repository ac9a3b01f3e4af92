//! Runs the project's `tsc` in the background under `dev`, and logs its errors. The code runs regardless.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{SyncSender, sync_channel};

const TSC: &str = "node_modules/typescript/bin/tsc";
const ERRORS_MAX: usize = 20;

/// Its thread ends with it.
pub(crate) struct TypeCheck(SyncSender<()>);

impl TypeCheck {
    /// Returns `None` for a project without TypeScript.
    pub fn start(project: &Path) -> Option<Self> {
        let tsc = project.ancestors().map(|directory| directory.join(TSC)).find(|path| path.is_file())?;
        let project = Some(project.to_owned()).filter(|it| it.join("tsconfig.json").is_file())?;

        // One waiting request stands for all saves during a run.
        let (sender, requests) = sync_channel(1);
        std::thread::spawn(move || {
            let mut had_errors = false;
            for () in requests {
                had_errors = report(&run(&tsc, &project), had_errors);
            }
        });
        Some(Self(sender))
    }

    pub fn request(&self) {
        let _ = self.0.try_send(());
    }
}

/// Returns the errors. A further line of one is indented.
fn run(tsc: &PathBuf, project: &Path) -> Vec<String> {
    let mut command = Command::new("node");
    command.arg(tsc).args(["--noEmit", "--pretty", "false"]).current_dir(project).stdin(Stdio::null());

    let output = match command.output() {
        Ok(output) if output.status.success() => return Vec::new(),
        Ok(output) => [output.stdout, output.stderr].concat(),
        Err(error) => return vec![format!("failed to run tsc with node: {error}")],
    };

    let mut errors: Vec<String> = Vec::new();
    for line in String::from_utf8_lossy(&output).lines().filter(|line| !line.is_empty()) {
        match errors.last_mut().filter(|_| line.starts_with(' ')) {
            Some(error) => error.extend([" ", line.trim()]),
            None => errors.push(line.to_owned()),
        }
    }
    errors
}

/// Returns whether there are any.
fn report(errors: &[String], had_errors: bool) -> bool {
    for error in errors.iter().take(ERRORS_MAX) {
        tracing::warn!("tsc: {error}");
    }
    if errors.len() > ERRORS_MAX {
        tracing::warn!("tsc: {} further errors; run `npm run check`", errors.len() - ERRORS_MAX);
    }
    if had_errors && errors.is_empty() {
        tracing::info!("tsc: the type errors are gone");
    }
    !errors.is_empty()
}
