//! Keeps a command that runs in a project's folder away from other games. It knows a project only by its `game.toml`.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::LazyLock;

use node::files::{self, FileError, TextError};
use serde::Deserialize;
use serde_json::Value;

use crate::Failed;
use crate::operate::{OpsArgs, text};

const FILE: &str = "game.toml";
/// The limit of the server that reads the same file.
const FILE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A command may look up the nodes many times, and must compare them all with the same name.
static PROJECT_NAME: LazyLock<Result<Option<String>, String>> = LazyLock::new(read_name);

#[derive(Deserialize)]
struct GameFile {
    /// A provider's configuration may also be called `game.toml`, and has no name.
    name: Option<String>,
}

/// Fails if the providers among `nodes` run only other games. One that does not reply or report a name is ignored.
pub async fn require_among(args: &OpsArgs, nodes: &[Value]) -> Result<(), Failed> {
    let Some(own) = project_name()? else { return Ok(()) };

    let mut result = Ok(());
    for provider in nodes.iter().filter(|node| text(node, "role") == "provider") {
        let status = async { args.credentials.connect(text(provider, "ops")).await?.status().await };
        let Ok(status) = status.await else { continue };
        if text(&status, "game") == own {
            return Ok(());
        }
        result = result.and(require_in(args, &status));
    }
    result
}

/// Fails if a node's status names another game.
pub fn require_in(args: &OpsArgs, status: &Value) -> Result<(), Failed> {
    let (Some(own), Some(running)) = (project_name()?, status["game"].as_str()) else { return Ok(()) };
    if running == own {
        return Ok(());
    }

    Err(Failed::Usage(format!(
        "the game at {} is {running:?}, and this folder has {own:?}; correct --ops, or leave the folder",
        args.ops
    )))
}

/// Returns `None` outside a project.
fn project_name() -> Result<Option<&'static str>, Failed> {
    PROJECT_NAME.as_ref().map(Option::as_deref).map_err(|why| {
        Failed::Usage(format!(
            "failed to read the name of this folder's game; correct {FILE}, or leave the folder: {why}"
        ))
    })
}

fn read_name() -> Result<Option<String>, String> {
    let text = match files::read_text(Path::new(FILE), FILE_BYTES_MAX) {
        Ok(text) => text,
        Err(TextError::File(FileError::Io(error))) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(format!("{FILE} {error}")),
    };

    let file: GameFile = toml::from_str(&text).map_err(|error| error.to_string().trim_end().to_owned())?;
    Ok(file.name)
}
