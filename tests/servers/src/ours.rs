//! Locates the workspace's build artifacts for tests of other packages: programs to start, and the libraries
//! that a game links.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Context, Result, bail};
use serde_json::Value;

/// Names a file with cargo's JSON messages of a finished build. `./test.sh` sets it, so that no test starts cargo.
const BUILD_MESSAGES: &str = "LINKSTEAD_TEST_BUILD";

/// The artifacts of the test's own build.
#[derive(Debug)]
pub struct Built {
    /// Programs.
    pub folder: PathBuf,
    /// The directories in which rustc finds the dependencies of the libraries.
    pub library_dirs: BTreeSet<PathBuf>,
    libraries: BTreeMap<String, Vec<PathBuf>>,
}

/// Returns the program `name`, built from the current tree.
///
/// # Errors
///
/// Fails if the build fails.
pub fn program(name: &str) -> Result<PathBuf> {
    crate::require_system_lane(name)?;
    Ok(built()?.folder.join(name))
}

/// Returns a link that starts the program `test-game` as the game `name`.
///
/// # Errors
///
/// Fails if the build fails, or if the link cannot be created.
pub fn test_game(name: &str) -> Result<PathBuf> {
    let folder = program("test-game")?.with_file_name("test-games");
    std::fs::create_dir_all(&folder).with_context(|| format!("failed to create {folder:?}"))?;

    let link = folder.join(name);
    match crate::symlink("../test-game", &link) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => bail!("failed to create {link:?}: {error}"),
        _ => Ok(link),
    }
}

/// Returns the artifacts. Outside `./test.sh`, the first call in a process builds them with cargo.
///
/// # Errors
///
/// Fails if the build fails.
pub fn built() -> Result<&'static Built> {
    static BUILT: OnceLock<Result<Built, String>> = OnceLock::new();
    match BUILT.get_or_init(|| locate().map_err(|error| format!("{error:#}"))) {
        Ok(built) => Ok(built),
        Err(error) => bail!("{error}"),
    }
}

impl Built {
    /// The libraries of this name: several, when build scripts or macros use it with other features than the rest does.
    pub fn libraries(&self, name: &str) -> &[PathBuf] {
        self.libraries.get(name).map_or(&[], Vec::as_slice)
    }
}

fn locate() -> Result<Built> {
    let test = std::env::current_exe().context("failed to find the path of this test")?;
    // Cargo writes a test to `PROFILE/build/PACKAGE/HASH/out`.
    let folder = test.ancestors().nth(5).context("the test is not in a profile directory")?;
    let messages = match std::env::var_os(BUILD_MESSAGES) {
        Some(file) => std::fs::read(file).context("failed to read the build messages of ./test.sh")?,
        None => build(folder)?,
    };
    let mut libraries: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    let mut library_dirs = BTreeSet::new();
    for (name, files) in String::from_utf8_lossy(&messages).lines().filter_map(artifact) {
        library_dirs.extend(files.iter().filter_map(|file| file.parent()).map(Path::to_owned));
        let library = files.into_iter().find(|file| file.extension().is_some_and(|it| it == "rlib"));
        libraries.entry(name).or_default().extend(library);
    }
    Ok(Built { folder: folder.to_owned(), library_dirs, libraries })
}

/// Builds every program into `folder` and returns cargo's JSON messages.
fn build(folder: &Path) -> Result<Vec<u8>> {
    let target = folder.parent().context("the profile directory has no parent")?;
    let mut build = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // `--examples` makes cargo pick the features of a test build, so nothing is compiled twice.
    build.args(["build", "-q", "--workspace", "--bins", "--examples", "--message-format=json"]);
    if cfg!(feature = "mongodb") {
        build.args(["--features", "linkstead-bench/mongodb"]);
    }
    build.arg("--target-dir").arg(target);
    build.args(["--profile", if folder.ends_with("release") { "release" } else { "test" }]);
    // These test-only variables would rerun some build scripts and cause a full rebuild.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            build.env_remove(&name);
        }
    }
    let built = build.current_dir(env!("CARGO_MANIFEST_DIR")).output().context("cannot start cargo")?;
    if !built.status.success() {
        bail!("the programs do not build: {}", String::from_utf8_lossy(&built.stderr));
    }
    Ok(built.stdout)
}

/// Reads one line of cargo's messages: the name of a target, and its files.
fn artifact(line: &str) -> Option<(String, Vec<PathBuf>)> {
    let message: Value = serde_json::from_str(line).ok()?;
    let files = message["filenames"].as_array()?.iter().filter_map(Value::as_str);
    Some((message["target"]["name"].as_str()?.to_owned(), files.map(PathBuf::from).collect()))
}
