//! This binary as a node of a benchmark's cluster.

use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result};
use node::admin::Client;
use servers::cluster::{Node, Role, Spec};

use crate::process;

/// Starts any node but a provider, without waiting for it.
pub fn spawn(spec: Spec) -> Result<Node> {
    let mut command = process::ourselves(&[spec.role.command()], false)?;
    if spec.role == Role::Control {
        // The program name distinguishes the role from the benchmark of the same name.
        command.arg0(spec.role.command());
    }
    spec.try_spawn(command)
}

/// Starts any node but a provider, and waits for it.
pub async fn start(spec: Spec) -> Result<Node> {
    let mut node = spawn(spec)?;
    node.wait_ready().await?;
    Ok(node)
}

/// Returns the command of a provider. The program name selects its game.
pub fn provider(program: &str) -> Result<Command> {
    let mut command = process::ourselves(&[], false)?;
    command.arg0(program);
    Ok(command)
}

/// Restarts a linkd, or a provider of `program`, as the last argument of a command such as a profiler.
pub async fn restart_under(node: &mut Node, program: &str, wrapper: Vec<String>) -> Result<()> {
    node.terminate()?;
    node.exited().await?;

    // A wrapper passes no program name on, so a link supplies it.
    let dir = tempfile::tempdir()?;
    let link = dir.path().join(program);
    std::os::unix::fs::symlink(std::env::current_exe()?, &link)?;

    let (wrapper, arguments) = wrapper.split_first().context("the wrapper is empty")?;
    let mut command = Command::new(wrapper);
    command.args(arguments).arg(link).args((node.role == Role::Linkd).then_some(Role::Linkd.command()));
    node.replace(command, &["node.stop.propagation=0s"]);
    node.restart().await
}

pub async fn admin(node: &Node) -> Result<Client> {
    Client::connect(&node.ops).await.with_context(|| format!("failed to connect to {}", node.name))
}
