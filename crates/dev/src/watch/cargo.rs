//! Repeats the build of `cargo run`, and lists its sources from cargo's messages and dep-info file. It parses
//! no manifest.

use std::collections::BTreeSet;
use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use platform::process::{set_own_group, terminate_group};
use serde::Deserialize;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use super::Failure;
use super::named_files::named_files;
use super::process::Stderr;
use super::scratch::are_equal;
use crate::Error;

/// The sources of every local package. The dep-info file lacks manifests, and files that have never compiled.
const PACKAGE_SOURCES: [&str; 4] = ["Cargo.toml", "build.rs", "src", "proto"];
/// The files that apply from the game's directory and from those above it.
const WORKSPACE_SOURCES: [&str; 3] = ["Cargo.toml", "Cargo.lock", ".cargo/config.toml"];
/// The compiler's errors that are kept for the playground. The terminal shows all.
const ERRORS_MAX: usize = 20;

/// The command that builds the game.
pub(super) struct Cargo {
    package_dir: PathBuf,
    program_name: OsString,
    args: Vec<OsString>,
}

/// The result of a build.
pub(super) struct Build {
    pub program: Result<PathBuf, Failure>,
    /// Files and directories. After a failure, some may be missing.
    pub sources: Vec<PathBuf>,
}

impl Cargo {
    /// Finds the package of `program` in the variables that `cargo run` sets.
    pub fn from_environment(program: &Path, flags: &str) -> Result<Self, Error> {
        let (Some(dir), Ok(package)) = (env::var_os("CARGO_MANIFEST_DIR"), env::var("CARGO_PKG_NAME")) else {
            return Err(Error::usage(
                "--watch: failed to find the game's package; start it with `cargo run -- dev --watch`",
            ));
        };
        Ok(Self::new(dir.into(), &package, program, flags))
    }

    pub fn new(package_dir: PathBuf, package: &str, program: &Path, flags: &str) -> Self {
        let program_name = program.file_name().unwrap_or_default().to_owned();
        let kind = if program.parent() == Some(profile_dir(program)) { "--bin" } else { "--example" };
        let mut args = vec!["--package".into(), package.into(), kind.into(), target_name(program).into()];

        let is_profile = |flag: &str| matches!(flag, "-r" | "--release") || flag.starts_with("--profile");
        let profile = profile_dir(program).file_name().unwrap_or_default();
        if profile != "debug" && !flags.split_whitespace().any(is_profile) {
            args.extend(["--profile".into(), profile.to_owned()]);
        }

        args.extend(flags.split_whitespace().map(OsString::from));
        Self { package_dir, program_name, args }
    }

    /// Returns the sources of `program` that are known without a build.
    pub fn own_sources(&self, program: &Path) -> Vec<PathBuf> {
        let mut sources = self.read_dep_info(program);
        sources.extend(PACKAGE_SOURCES.map(|name| self.package_dir.join(name)));
        sources.extend(self.package_dir.ancestors().flat_map(|dir| WORKSPACE_SOURCES.map(|it| dir.join(it))));
        sources
    }

    /// Builds the program, and prints the compiler's messages. Dropping the future ends the build.
    pub async fn build(&self) -> Build {
        let mut sources = Vec::new();
        let program = self.compile(&mut sources).await;

        sources.extend(match &program {
            Ok(program) => self.read_dep_info(program),
            Err(failure) => self.sources_of_errors(&failure.output, &sources),
        });
        Build { program, sources }
    }

    async fn compile(&self, sources: &mut Vec<PathBuf>) -> Result<PathBuf, Failure> {
        let failed = |error| Failure::new(format!("failed to run cargo: {error}"));
        let mut group = ProcessGroup { leader: self.command().spawn().map_err(failed)? };
        let stderr = Stderr::forward(&mut group.leader);
        let stdout = group.leader.stdout.take().expect("standard output is piped");

        let mut lines = BufReader::new(stdout).split(b'\n');
        let mut program = None;
        let mut errors = Vec::new();
        while let Some(line) = lines.next_segment().await.map_err(failed)? {
            // The other lines are about no package, or are the output of a macro.
            let Ok(message) = serde_json::from_slice::<Message>(&line) else { continue };
            if message.package_id.contains("path+file:") {
                sources.extend(PACKAGE_SOURCES.map(|name| message.manifest_path.with_file_name(name)));
            }
            program = message.executable.filter(|path| path.ends_with(&self.program_name)).or(program);

            let Some(Diagnostic { level, rendered }) = message.message else { continue };
            node::output::error_line(rendered.strip_suffix('\n').unwrap_or(&rendered));
            if level.starts_with("error") && errors.len() < ERRORS_MAX {
                errors.push(rendered);
            }
        }

        let status = group.leader.wait().await.map_err(failed)?;
        let tail = stderr.tail().await;
        if !status.success() {
            // The errors of a manifest or a build script are not the compiler's.
            let output = if errors.is_empty() { tail } else { errors.concat() };
            return Err(Failure { output, ..Failure::new(format!("cargo ended with {status}")) });
        }
        program.ok_or_else(|| Failure::new("cargo reported no program; check --build-flags"))
    }

    fn command(&self) -> Command {
        let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        command.args(["build", "--message-format=json", "--color=never", "--manifest-path"]);
        command.arg(self.package_dir.join("Cargo.toml")).args(&self.args);
        set_own_group(command.as_std_mut());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());

        // `cargo run` sets these, and build scripts that depend on them would rebuild most dependencies.
        for (name, _) in env::vars_os() {
            let text = name.to_string_lossy();
            if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") || text == "OUT_DIR" {
                command.env_remove(&name);
            }
        }
        command
    }

    /// Returns the local paths that the compiler has read or that a build script has declared.
    fn read_dep_info(&self, program: &Path) -> Vec<PathBuf> {
        let text = std::fs::read_to_string(program.with_extension("d")).unwrap_or_default();
        let text = text.lines().next().unwrap_or_default().replace("\\ ", "\0");
        let paths = text.split(' ').skip(1).map(|path| PathBuf::from(path.replace('\0', " ")));

        paths.filter(|path| !path.starts_with(profile_dir(program)) && self.is_source(path)).collect()
    }

    /// Returns the paths that errors name, since a failed build leaves the dep-info file as it was. A relative one
    /// starts at a local package or at the workspace, so it is listed for each.
    fn sources_of_errors(&self, errors: &str, known: &[PathBuf]) -> Vec<PathBuf> {
        let packages = known.iter().filter(|path| path.ends_with("Cargo.toml")).filter_map(|it| it.parent());
        let workspaces = self.package_dir.ancestors().filter(|dir| dir.join("Cargo.toml").exists());
        let dirs: BTreeSet<_> = packages.chain(workspaces).collect();

        let paths = named_files(errors).flat_map(|name| dirs.iter().map(move |dir| dir.join(name)));
        paths.filter(|path| self.is_source(path)).collect()
    }

    fn is_source(&self, path: &Path) -> bool {
        // A directory that contains the whole game also contains its records and logs.
        let contains_game = path.is_dir()
            && platform::files::canonical(path).is_ok_and(|dir| self.package_dir.starts_with(dir));
        !contains_game && !is_generated(path)
    }
}

/// Returns whether a build script has written `path`. With `build.build-dir`, that is outside the target directory.
fn is_generated(path: &Path) -> bool {
    path.ancestors().any(|dir| dir.ends_with("out") && dir.with_file_name("run/root-output").is_file())
}

/// Returns the file that cargo has linked or copied to `program`, such as `build/game/HASH/out/game`. The hash
/// covers the features of all packages and the profile but no source, so only a build with the same flags writes
/// it again.
pub(super) fn find_artifact(program: &Path) -> Option<PathBuf> {
    let name = target_name(program).replace('-', "_") + env::consts::EXE_SUFFIX;
    let entries = |dir| std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());

    let builds = entries(profile_dir(program).join("build")).flat_map(entries);
    builds.map(|dir| dir.join("out").join(&name)).find(|path| are_equal(path, program).unwrap_or(false))
}

/// Returns the name of a program without `.exe`.
fn target_name(program: &Path) -> String {
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    name.strip_suffix(env::consts::EXE_SUFFIX).unwrap_or(&name).to_owned()
}

/// Returns the directory of a program's profile, such as `target/debug`.
fn profile_dir(program: &Path) -> &Path {
    program.ancestors().skip(1).find(|dir| !dir.ends_with("examples")).unwrap_or(program)
}

/// A `compiler-artifact` or `compiler-message` of cargo.
#[derive(Deserialize)]
struct Message {
    package_id: String,
    manifest_path: PathBuf,
    executable: Option<PathBuf>,
    message: Option<Diagnostic>,
}

#[derive(Deserialize)]
struct Diagnostic {
    level: String,
    rendered: String,
}

/// Cargo and its compilers, which a drop ends. They would outlive a signal to cargo alone.
struct ProcessGroup {
    leader: Child,
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // After the leader was reaped it has no ID. On Windows, cargo's job object ends the compilers with it.
        if self.leader.id().is_some_and(|id| terminate_group(id).is_err()) {
            // It may have exited meanwhile.
            let _ = self.leader.start_kill();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn target_and_profile_follow_the_program() {
        for (program, flags, expected) in [
            ("target/debug/a", " -F  quic", "--bin a -F quic"),
            ("target/release/examples/a", "", "--example a --profile release"),
            ("target/release/a", "--release", "--bin a --release"),
        ] {
            let cargo = Cargo::new(PathBuf::new(), "game", Path::new(program), flags);
            assert_eq!(cargo.args[2..].join(" ".as_ref()), expected);
        }
    }

    /// The real cargo builds two tiny packages, in a directory with a space in its name.
    #[tokio::test]
    async fn build_reports_its_errors_and_sources() {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().canonicalize().unwrap().join("my games");
        let write = |path: &str, text: &str| {
            fs::create_dir_all(dir.join(path).parent().unwrap()).unwrap();
            fs::write(dir.join(path), text).unwrap();
        };
        let manifest = |name| format!("[package]\nname = '{name}'\nedition = '2024'\n");
        let mut cargo =
            Cargo::new(dir.join("game"), "game", Path::new("debug/game"), "--offline --target-dir");
        cargo.args.push(dir.join("target").into());

        write("game/Cargo.toml", "[package");
        assert!(cargo.build().await.program.unwrap_err().output.contains("Cargo.toml:1"));

        write(
            "game/Cargo.toml",
            &(manifest("game") + "[dependencies]\nrules.path = '../rules'\n[workspace]"),
        );
        write("game/src/main.rs", "fn main() { println!(\"{}\", rules::TEXT); }");
        write("rules/Cargo.toml", &manifest("rules"));
        write("rules/src/lib.rs", "pub const TEXT: &str = include_str!(\"../text\");");
        let build = cargo.build().await;
        assert!(build.program.unwrap_err().output.starts_with("error: couldn't read"));
        assert!(build.sources.contains(&dir.join("rules/src")), "{:?}", build.sources);
        assert!(build.sources.contains(&dir.join("rules/src/../text")), "{:?}", build.sources);

        write("rules/text", "hello");
        let build = cargo.build().await;
        assert!(build.program.unwrap().is_file());
        let sources: Vec<_> = build.sources.iter().flat_map(fs::canonicalize).collect();
        assert!(sources.contains(&dir.join("rules/text")), "{sources:?}");
    }
}
