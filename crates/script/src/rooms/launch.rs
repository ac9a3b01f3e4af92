//! Finds Node, and builds the command and the program of a worker.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use linkstead::crates::platform::process;

use super::pool::Options;
use crate::runtime::{self, files};

const NODE_VERSION_MIN: u32 = 26;
const BOOT: &str = include_str!("../../worker/boot.js");

const FILES: &[(&str, &str)] = files![
    "worker/codec/decoders.js",
    "worker/codec/encoders.js",
    "worker/codec/reader.js",
    "worker/codec/schema.js",
    "worker/codec/writer.js",
    "worker/delay.js",
    "worker/dice.js",
    "worker/effects.js",
    "worker/flat.js",
    "worker/freezer.js",
    "worker/frozen.js",
    "worker/main.js",
    "worker/orphan.js",
    "worker/past.js",
    "worker/pipe.js",
    "worker/plain-data.js",
    "worker/play.js",
    "worker/protocol.js",
    "worker/pushes.js",
    "worker/rehearsal.js",
    "worker/reports.js",
    "worker/room.js",
    "worker/rules.js",
    "worker/sandbox.js",
    "worker/seats.js",
    "worker/snapshot.js",
    "worker/standard.js",
    "worker/state-message.js",
    "worker/stepped-room.js",
    "worker/tables.js",
    "worker/undo.js",
    "worker/values.js",
    "worker/version.js",
    "worker/view.js",
    "worker/worker.js",
];

static FOUND: OnceLock<PathBuf> = OnceLock::new();

/// Returns whether a call of [`find_node`] has succeeded.
pub(super) fn has_node() -> bool {
    FOUND.get().is_some()
}

/// Returns the path of Node's own program. A version manager's launcher would need the environment.
pub(crate) fn find_node() -> Result<&'static Path, String> {
    if let Some(found) = FOUND.get() {
        return Ok(found);
    }

    let mut command = Command::new("node");
    command.args(["-p", "process.versions.node + ' ' + process.execPath"]).env_remove("NODE_OPTIONS");
    let printed =
        command.stdin(Stdio::null()).output().map_err(|error| format!("failed to run `node`: {error}"));
    let found = printed.and_then(|printed| read_answer(&String::from_utf8_lossy(&printed.stdout)));

    let found = found.map_err(|why| {
        format!("a game with rooms needs Node.js {NODE_VERSION_MIN} or later on the PATH; {why}")
    })?;
    Ok(FOUND.get_or_init(|| found))
}

fn read_answer(printed: &str) -> Result<PathBuf, String> {
    let (version, path) = printed.trim().split_once(' ').ok_or("`node` has printed no version")?;
    let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
    if major.is_none_or(|major| major < NODE_VERSION_MIN) {
        return Err(format!("{path} is version {version}"));
    }
    Ok(path.into())
}

/// The process reaches no file, socket or variable of the provider. It ends with the thread that spawns it.
pub(super) fn command(options: &Options) -> Result<Command, String> {
    let mut command = Command::new(find_node()?);
    // Windows has no random numbers without this variable.
    command.env_clear().env("TZ", "UTC").envs(std::env::var_os("SystemRoot").map(|it| ("SystemRoot", it)));
    command.args([
        "--permission",
        "--max-semi-space-size=8",
        "--disallow-code-generation-from-strings",
        "--disable-warning=ExperimentalWarning",
    ]);
    // The rest is for the young generation, code and typed arrays.
    command.arg(format!("--max-old-space-size={}", (options.memory_bytes_max >> 20) * 3 / 4));
    if let Some(port) = options.inspect_port {
        command.args(["--allow-inspector", "--disable-warning=SecurityWarning"]);
        command.arg(format!("--inspect=127.0.0.1:{port}"));
    }
    // For the thread that replaces `end_with_thread`. The worker drops this permission before it runs a rule.
    if !cfg!(target_os = "linux") {
        command.args(["--allow-worker", "--disable-warning=SecurityWarning"]);
    }
    command.args(["-e", BOOT]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());

    // It outlasts a Ctrl-C until the provider has handed its rooms over.
    process::set_own_group(&mut command);
    process::end_with_thread(&mut command);
    Ok(command)
}

/// Returns the first frame, which has the text of each file by its path.
pub(super) fn program() -> serde_json::Value {
    FILES.iter().chain(runtime::FILES).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_has_every_file_of_the_worker() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let walk = walkdir::WalkDir::new(root.join("worker"))
            .into_iter()
            .filter_entry(|it| it.file_name() != "test");
        for path in walk.map(|entry| entry.unwrap().into_path()) {
            let is_module = path.extension().is_some_and(|it| it == "js") && !path.ends_with("boot.js");
            let is_listed = FILES.iter().any(|(name, _)| root.join(name) == path);
            assert!(!is_module || is_listed, "{}", path.display());
        }
    }

    #[test]
    fn older_node_is_refused_with_its_path() {
        assert_eq!(read_answer("26.1.0 /opt/my node/node\n"), Ok("/opt/my node/node".into()));
        assert_eq!(read_answer("24.9.0 /usr/bin/node\n"), Err("/usr/bin/node is version 24.9.0".to_owned()));
        assert!(read_answer("").is_err());
    }
}
