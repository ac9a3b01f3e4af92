//! `dev --watch`: rebuilds the game when a source is saved, and restarts its cluster. The watcher runs no
//! node itself. The cluster is a child process, which also reloads the data tables and scripts, and writes the client types.
//! A program that is built from a game's file needs no cargo, and is then only restarted.
//!
//! | module | purpose |
//! |---|---|
//! | `files` | detects saves |
//! | `includes` | lists the files of the configuration |
//! | `cargo` | runs a build, and lists its sources |
//! | `named_files` | lists the files that the errors of a build name |
//! | `scratch` | keeps the files that a build or a save would overwrite, and the status for the playground |
//! | `process` | starts and stops the child process |
//! | `child` | the child's side of that |

mod cargo;
mod child;
mod files;
mod includes;
mod named_files;
mod process;
mod scratch;

use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use node::output::{error_line, print_line};
use node::task::Boxed;
use platform::signals::Stops;
use serde::Serialize;
use tokio::process::Command;
use tokio::time::Instant;

use self::cargo::Cargo;
pub use self::child::Watched;
use self::files::Files;
use self::includes::with_includes;
use self::process::Process;
use self::scratch::{Kept, Scratch, Version};
use crate::{DevArgs, Error, Ports};

/// The builds in a row during which a source may change. The watcher then waits for the next save.
const BUILDS_MAX: usize = 20;

/// Runs until a signal or `stop --all`. A save of one of the `config` files restarts the cluster too.
///
/// # Errors
///
/// Fails if cargo did not start this program, or if the first start or the last stop of the cluster fails.
pub fn run<'a>(args: &'a DevArgs, config: &'a [PathBuf]) -> Boxed<'a, Result<(), Error>> {
    run_with(args, config, None)
}

/// Like [`run`], and also for the saves of the file that the game is built from.
///
/// # Errors
///
/// As [`run`], except that a game with such a file needs no cargo.
pub fn run_with<'a>(
    args: &'a DevArgs,
    config: &'a [PathBuf],
    game_file: Option<&'a Path>,
) -> Boxed<'a, Result<(), Error>> {
    Box::pin(async move {
        let mut stops = Stops::listen().map_err(Error::failed_to("install signal handlers"))?;
        let terminal_closed = crate::terminal::closed()?;

        let path = std::env::current_exe().map_err(Error::failed_to("find this program"))?;
        let cargo = Cargo::from_environment(&path, args.build_flags.as_deref().unwrap_or_default());
        let cargo = if game_file.is_some() { cargo.ok() } else { Some(cargo?) };
        let ports = Ports::reserve(args.base_port).map_err(Error::failed_to("reserve ports"))?;
        let mut watcher = Watcher::new(&path, cargo, ports, config, game_file)?;

        tokio::select! {
            biased;
            _ = stops.recv() => {}
            () = terminal_closed => {}
            ended = watcher.run() => return ended,
        }

        let Some(cluster) = &mut watcher.cluster else { return Ok(()) };
        loop {
            tokio::select! {
                biased;
                stopped = cluster.stop() => return stopped,
                _ = stops.recv() => {}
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
    /// The data files, as of the process's start.
    data: Option<Box<Files>>,
}

impl Failure {
    fn new(cause: impl ToString) -> Self {
        Self { cause: cause.to_string(), output: String::new(), status: None, data: None }
    }
}

struct Watcher {
    /// `None` for a program that is never rebuilt.
    cargo: Option<Cargo>,
    files: Files,
    /// The data files of a process that has failed. A running one reloads its own, except after a rollback.
    data: Option<Box<Files>>,
    config: Vec<PathBuf>,
    /// Whether a configuration file was saved after the cluster's start.
    is_config_stale: bool,
    /// Whether the cluster runs a copy of earlier scripts. It then ignores their sources, so each save restarts it.
    has_earlier_scripts: bool,
    watched: Watched,
    cluster: Option<Process>,
    game_file: Option<PathBuf>,
    /// The latest version that has started.
    version: Version,
    /// The file that a build with the flags of `cargo run` writes, until a build has matched it.
    first_artifact: Option<PathBuf>,
    scratch: Scratch,
}

impl Watcher {
    fn new(
        path: &Path,
        cargo: Option<Cargo>,
        ports: Ports,
        config: &[PathBuf],
        game_file: Option<&Path>,
    ) -> Result<Self, Error> {
        let scratch = if cargo.is_some() { Scratch::beside(path) } else { Scratch::temporary() };
        let mut scratch = scratch.map_err(Error::failed_to("create a directory for the watcher"))?;
        let mut sources: Vec<_> =
            with_includes(config).into_iter().chain(game_file.map(Into::into)).collect();

        let mut program = Kept::in_place(path);
        let artifact = cargo.as_ref().and_then(|_| cargo::find_artifact(path));
        if let Some(cargo) = &cargo {
            program = scratch.keep(path).map_err(Error::failed_to("keep a copy of this program"))?;
            for running in artifact.as_deref().into_iter().chain([path]) {
                scratch.make_replaceable(running).map_err(Error::failed_to("move this program aside"))?;
            }
            sources.extend(cargo.own_sources(path));
        }

        Ok(Self {
            files: Files::new(sources),
            data: None,
            cargo,
            config: config.to_vec(),
            is_config_stale: false,
            has_earlier_scripts: false,
            watched: Watched { ports, status_file: scratch.status_file() },
            cluster: None,
            // In an unknown layout of `target`, only the same program proves the same flags.
            first_artifact: Some(artifact.unwrap_or_else(|| program.path.clone())),
            version: scratch.version(program, game_file),
            game_file: game_file.map(Into::into),
            scratch,
        })
    }

    async fn run(&mut self) -> Result<(), Error> {
        if let Err(Failure { cause, status, .. }) = self.restart(self.version.command()).await {
            let text = format!("failed to start the game: {cause}");
            let is_usage = status.is_some_and(|status| status.code() == Some(2));
            return Err(if is_usage { Error::Usage(text) } else { Error::Failed(text) });
        }

        // The first round finds the path dependencies, and the saves during the build of `cargo run`.
        loop {
            self.update().await;

            let Some(saved) = self.next_save().await else { return Ok(()) };
            self.note_save(&saved);
            self.announce(&saved);
        }
    }

    /// Returns the saved files, or `None` if an operator has stopped the cluster.
    async fn next_save(&mut self) -> Option<Vec<PathBuf>> {
        if let Some(cluster) = &mut self.cluster {
            let outdated = cluster.outdated();
            let exit = tokio::select! {
                biased;
                exit = cluster.exited() => exit,
                () = outdated => {
                    self.is_config_stale = true;
                    return Some(vec!["a declaration".into()]);
                }
                saved = next_save_of(&mut self.files, &mut self.data) => return Some(saved),
            };
            if exit.status.is_some_and(|status| status.success()) {
                return None;
            }
            self.report("the game has crashed", exit);
        }
        Some(next_save_of(&mut self.files, &mut self.data).await)
    }

    fn note_save(&mut self, saved: &[PathBuf]) {
        let config = with_includes(&self.config);
        self.is_config_stale |= saved.iter().any(|path| config.contains(path));
    }

    /// Builds the game, and replaces the cluster if the program or its configuration is new.
    async fn update(&mut self) {
        let began = Instant::now();
        self.scratch.publish(&Status::Building);
        let program = match self.build().await {
            Ok(program) => program,
            Err(failure) => return self.report("failed to build the game", failure),
        };
        let version = self.scratch.version(program, self.game_file.as_deref());
        let built = Instant::now();
        let noun = self.noun();

        let is_stale = self.is_config_stale || self.has_earlier_scripts;
        if self.is_running() && !is_stale && version.has_content_of(&self.version) {
            self.scratch.publish(&Status::Current);
            return print_line(&format!("watch: the running {noun} is current; waiting for a save"));
        }

        if let Err(failure) = self.restart(version.command()).await {
            self.roll_back(&version, &failure).await;
            return self.report(&format!("failed to start the new {noun}"), failure);
        }

        self.version = version;
        self.has_earlier_scripts = false;
        self.data = None;
        self.scratch.publish(&Status::Current);
        let building =
            self.cargo.as_ref().map(|_| format!("built in {:.1} s, ", (built - began).as_secs_f64()));
        print_line(&format!(
            "watch: the new {noun} is running; {}restarted in {:.1} s",
            building.unwrap_or_default(),
            built.elapsed().as_secs_f64()
        ));
    }

    /// Builds until no file was saved meanwhile, so that a mix of two edits never opens the records.
    async fn build(&mut self) -> Result<Kept, Failure> {
        let mut builds = 0;
        loop {
            let Some(cargo) = &self.cargo else {
                let config = with_includes(&self.config);
                self.files.add(config);
                return Ok(Kept::in_place(&self.version.program.path));
            };

            let began_micros = node::clock::unix_micros();
            let mut build = cargo.build().await;
            build.sources.extend(with_includes(&self.config));
            builds += 1;

            let saved = self.files.saved_during_build(began_micros, build.sources);
            if saved.is_empty() {
                let program = build.program?;
                self.check_flags(&program)?;
                let kept = self.scratch.keep(&program);
                return kept.map_err(|error| Failure::new(format!("failed to copy its program: {error}")));
            }

            self.note_save(&saved);
            if builds == BUILDS_MAX {
                return Err(Failure::new(format!(
                    "sources changed during {BUILDS_MAX} builds in a row, last {}; if a build script writes \
                     there, let it write to OUT_DIR, and otherwise save again",
                    describe(&saved)
                )));
            }
            self.announce(&saved);
        }
    }

    /// Refuses a build with other flags than `cargo run`. After one match, only a save can change the features.
    fn check_flags(&mut self, built: &Path) -> Result<(), Failure> {
        const REMEDY: &str = "start again with the same flags in both places: \
                              `cargo run -p GAME FLAGS -- dev --watch --build-flags \"FLAGS\"`";

        let Some(artifact) = &self.first_artifact else { return Ok(()) };
        if !scratch::are_equal(artifact, built).unwrap_or(false) {
            let cause = "its features, flags or dependencies differ from those of `cargo run`";
            return Err(Failure::new(format!("{cause}; {REMEDY}")));
        }

        self.first_artifact = None;
        Ok(())
    }

    /// Stops the running cluster only after `program` has accepted the configuration.
    async fn restart(&mut self, program: Command) -> Result<(), Failure> {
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
    async fn roll_back(&mut self, failed: &Version, failure: &Failure) {
        if self.is_running() || (failed.has_content_of(&self.version) && !self.version.has_scripts()) {
            return;
        }

        self.has_earlier_scripts = self.version.has_scripts();
        match self.restart(self.version.rollback_command()).await {
            // The lines of this start have scrolled the error away.
            Ok(()) => error_line(&format!("\n{}", failure.output)),
            Err(again) => {
                error_line(&format!("watch: failed to start the previous {}: {}", self.noun(), again.cause));
            }
        }
    }

    fn noun(&self) -> &'static str {
        if self.cargo.is_some() { "build" } else { "version" }
    }

    fn announce(&self, saved: &[PathBuf]) {
        let next = if self.cargo.is_some() { "building" } else { "checking" };
        print_line(&format!("\nwatch: {} changed; {next}", describe(saved)));
    }

    fn is_running(&mut self) -> bool {
        self.cluster.as_mut().is_some_and(Process::is_running)
    }

    fn report(&mut self, event: &str, failure: Failure) {
        let next = if self.is_running() {
            format!("the previous {} is running", self.noun())
        } else {
            self.cluster = None;
            format!("no {} is running until the next save", self.noun())
        };

        let summary = format!("{event}: {}; {next}", failure.cause);
        self.scratch.publish(&Status::Failed { summary: &summary, output: &failure.output });
        print_line(&format!("watch: {summary}"));

        // A process with an invalid configuration fails before it has named any file.
        let needs_data = self.cluster.is_none() || self.has_earlier_scripts;
        self.data = failure.data.or(self.data.take().filter(|_| needs_data));
    }
}

async fn next_save_of(sources: &mut Files, data: &mut Option<Box<Files>>) -> Vec<PathBuf> {
    let Some(data) = data else { return sources.next_save().await };
    tokio::select! {
        biased;
        saved = sources.next_save() => saved,
        saved = data.next_save() => saved,
    }
}

/// Names the first file, and counts the others.
fn describe(files: &[PathBuf]) -> String {
    let Some((first, others)) = files.split_first() else { return String::new() };
    let first = first.strip_prefix(std::env::current_dir().unwrap_or_default()).unwrap_or(first);
    let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    format!("{}{others}", first.display())
}

#[cfg(test)]
mod tests;
