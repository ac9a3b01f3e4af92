//! `dev --watch`: rebuilds the game when a source is saved, and restarts its cluster. The watcher runs no
//! node itself. The cluster is a child process, which also reloads the data tables and writes the client types.
//!
//! | module | purpose |
//! |---|---|
//! | `files` | detects saves |
//! | `cargo` | runs a build, and lists its sources |
//! | `scratch` | keeps the programs that a build would overwrite, and the status for the playground |
//! | `process` | starts and stops the child process |
//! | `child` | the child's side of that |

mod cargo;
mod child;
mod files;
mod process;
mod scratch;

use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use node::output::{error_line, print_line};
use node::task::Boxed;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::Instant;

use self::cargo::Cargo;
pub use self::child::Watched;
use self::files::Files;
use self::process::Process;
use self::scratch::{Program, Scratch};
use crate::{DevArgs, Error, Ports};

/// Runs until a signal or `stop --all`. A save of one of the `config` files restarts the cluster too.
///
/// # Errors
///
/// Fails if cargo did not start this program, or if the first start or the last stop of the cluster fails.
pub fn run<'a>(args: &'a DevArgs, config: &'a [PathBuf]) -> Boxed<'a, Result<(), Error>> {
    Box::pin(async move {
        let handle = |kind| signal(kind).map_err(Error::failed_to("install signal handlers"));
        let mut terminate = handle(SignalKind::terminate())?;
        let mut interrupt = handle(SignalKind::interrupt())?;
        let mut watcher = Watcher::new(args, config)?;

        tokio::select! {
            biased;
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            ended = watcher.run() => return ended,
        }

        let Some(cluster) = &mut watcher.cluster else { return Ok(()) };
        loop {
            tokio::select! {
                biased;
                stopped = cluster.stop() => return stopped,
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            cluster.skip_waits();
        }
    })
}

/// The state of the latest build, as the playground reads it.
#[derive(Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
enum Status<'a> {
    Building,
    Current,
    Failed { summary: &'a str, output: &'a str },
}

/// Why a build did not compile, or its process ended.
#[derive(Debug)]
struct Failure {
    cause: String,
    /// The compiler's errors, or the end of standard error.
    output: String,
    status: Option<ExitStatus>,
}

impl Failure {
    fn new(cause: impl ToString) -> Self {
        Self { cause: cause.to_string(), output: String::new(), status: None }
    }
}

struct Watcher {
    cargo: Cargo,
    files: Files,
    config: Vec<PathBuf>,
    /// Whether a configuration file was saved after the cluster's start.
    is_config_stale: bool,
    watched: Watched,
    cluster: Option<Process>,
    /// The latest build that has started.
    program: Program,
    scratch: Scratch,
}

impl Watcher {
    fn new(args: &DevArgs, config: &[PathBuf]) -> Result<Self, Error> {
        let path = std::env::current_exe().map_err(Error::failed_to("find this program"))?;
        let cargo = Cargo::from_environment(&path, args.build_flags.as_deref().unwrap_or_default())?;
        let mut scratch = Scratch::beside(&path);
        let program = scratch.keep(&path).map_err(Error::failed_to("keep a copy of this program"))?;
        let ports = Ports::reserve(args.base_port).map_err(Error::failed_to("reserve ports"))?;

        Ok(Self {
            files: Files::new(cargo.own_sources(&path).into_iter().chain(config.iter().cloned())),
            cargo,
            config: config.to_vec(),
            is_config_stale: false,
            watched: Watched { ports, status_file: scratch.status_file() },
            cluster: None,
            program,
            scratch,
        })
    }

    async fn run(&mut self) -> Result<(), Error> {
        if let Err(Failure { cause, status, .. }) = self.restart(&self.program.path()).await {
            let text = format!("failed to start the game: {cause}");
            let is_usage = status.is_some_and(|status| status.code() == Some(2));
            return Err(if is_usage { Error::Usage(text) } else { Error::Failed(text) });
        }

        // The first round finds the path dependencies, and the saves during the build of `cargo run`.
        loop {
            self.update().await;

            let Some(saved) = self.next_save().await else { return Ok(()) };
            self.note_save(&saved);
        }
    }

    /// Returns the saved files, or `None` if an operator has stopped the cluster.
    async fn next_save(&mut self) -> Option<Vec<PathBuf>> {
        if let Some(cluster) = &mut self.cluster {
            let exit = tokio::select! {
                biased;
                exit = cluster.exited() => exit,
                saved = self.files.next_save() => return Some(saved),
            };
            if exit.status.is_some_and(|status| status.success()) {
                return None;
            }
            self.report("the game has crashed", &exit);
        }
        Some(self.files.next_save().await)
    }

    fn note_save(&mut self, saved: &[PathBuf]) {
        self.is_config_stale |= saved.iter().any(|path| self.config.contains(path));

        let Some((first, others)) = saved.split_first() else { return };
        let first = first.strip_prefix(std::env::current_dir().unwrap_or_default()).unwrap_or(first);
        let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        print_line(&format!("\nwatch: {}{others} changed; building", first.display()));
    }

    /// Builds the game, and replaces the cluster if the program or its configuration is new.
    async fn update(&mut self) {
        let began = Instant::now();
        self.scratch.publish(&Status::Building);
        let program = match self.build().await {
            Ok(program) => program,
            Err(failure) => return self.report("failed to build the game", &failure),
        };
        let built = Instant::now();

        if self.is_running() && !self.is_config_stale && program.has_content_of(&self.program) {
            self.scratch.publish(&Status::Current);
            return print_line("watch: the running build is current; waiting for a save");
        }

        if let Err(failure) = self.restart(&program.path()).await {
            self.roll_back(&program, &failure).await;
            return self.report("failed to start the new build", &failure);
        }

        self.program = program;
        self.scratch.publish(&Status::Current);
        print_line(&format!(
            "watch: the new build is running; built in {:.1} s, restarted in {:.1} s",
            (built - began).as_secs_f64(),
            built.elapsed().as_secs_f64()
        ));
    }

    /// Builds until no file was saved meanwhile, so that a mix of two edits never opens the records.
    async fn build(&mut self) -> Result<Program, Failure> {
        loop {
            let began_micros = node::clock::unix_micros();
            let build = self.cargo.build().await;

            let saved = self.files.saved_during_build(began_micros, build.sources);
            if saved.is_empty() {
                let kept = self.scratch.keep(&build.program?);
                return kept.map_err(|error| Failure::new(format!("failed to copy its program: {error}")));
            }
            self.note_save(&saved);
        }
    }

    /// Stops the running cluster only after `program` has accepted the configuration.
    async fn restart(&mut self, program: &Path) -> Result<(), Failure> {
        let next = Process::prepare(program, &self.watched).await?;

        if self.is_running()
            && let Some(previous) = &mut self.cluster
            && let Err(error) = previous.stop().await
        {
            error_line(&format!("watch: {error}"));
        }

        self.cluster.insert(next).start().await?;
        self.is_config_stale = false;
        Ok(())
    }

    /// Starts the previous build again, if it was stopped for a program that failed.
    async fn roll_back(&mut self, failed: &Program, failure: &Failure) {
        if self.is_running() || failed.has_content_of(&self.program) {
            return;
        }

        match self.restart(&self.program.path()).await {
            // The lines of this start have scrolled the error away.
            Ok(()) => error_line(&format!("\n{}", failure.output)),
            Err(again) => error_line(&format!("watch: failed to start the previous build: {}", again.cause)),
        }
    }

    fn is_running(&mut self) -> bool {
        self.cluster.as_mut().is_some_and(Process::is_running)
    }

    fn report(&mut self, event: &str, failure: &Failure) {
        let next = if self.is_running() {
            "the previous build is running"
        } else {
            self.cluster = None;
            "no build is running until the next save"
        };

        let summary = format!("{event}: {}; {next}", failure.cause);
        self.scratch.publish(&Status::Failed { summary: &summary, output: &failure.output });
        print_line(&format!("watch: {summary}"));
    }
}
