//! Keeps a command that runs in a project's folder away from other games. It knows a project only by its `game.toml`.

use serde_json::Value;

use crate::Failed;
use crate::operate::{OpsArgs, text};

/// Fails if the providers among `nodes` run only other games. One that does not reply or report a name is ignored.
pub async fn require_among(args: &OpsArgs, nodes: &[Value]) -> Result<(), Failed> {
    let Some(own) = project_name() else { return Ok(()) };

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
    let (Some(own), Some(running)) = (project_name(), status["game"].as_str()) else { return Ok(()) };
    if running == own {
        return Ok(());
    }

    Err(Failed::Usage(format!(
        "the game at {} is {running:?}, and this folder has {own:?}; correct --ops, or leave the folder",
        args.ops
    )))
}

fn project_name() -> Option<String> {
    let file: toml::Table = std::fs::read_to_string("game.toml").ok()?.parse().ok()?;
    Some(file.get("name")?.as_str()?.to_owned())
}
