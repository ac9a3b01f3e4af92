//! The nats-server baseline for calls between servers: request-reply with one responder, using the official
//! client.

use std::process::Command;

use anyhow::{Context, Result};
use bytes::Bytes;
use tokio_stream::StreamExt;

use super::load::Measured;
use super::process::{self, Part};
use super::tally::{self, Pace};

/// The same sizes as the arguments and result of a redirect call.
const ARGUMENTS: Bytes = Bytes::from_static(&[7; 16]);
const RESULT: Bytes = Bytes::from_static(&[7; 9]);
const SUBJECT: &str = "method";

/// One run of the load, or the responder.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    #[arg(long)]
    pub addr: String,
    #[command(flatten)]
    pub pace: Pace,
}

/// A server, with its defaults, on one core when `pinned`.
pub async fn start(pinned: bool) -> Result<Part> {
    let port = process::free_port()?.to_string();
    let mut command = Command::new(if pinned { "taskset" } else { "nats-server" });
    if pinned {
        command.args(["-c", "0", "nats-server"]);
    }
    // Keep its log out of the result rows.
    command.args(["-a", "127.0.0.1", "-p", &port, "-l", "/dev/null"]);
    process::start_silent(command, &format!("127.0.0.1:{port}")).await
}

/// Answers every request until the process is killed.
pub async fn serve(addr: &str) -> Result<()> {
    let client = async_nats::connect(addr).await.context("reaching nats")?;
    let mut requests = client.subscribe(SUBJECT).await?;
    client.flush().await?;
    process::print_ready("");
    while let Some(request) = requests.next().await {
        if let Some(inbox) = request.reply {
            client.publish(inbox, RESULT).await?;
        }
    }
    Ok(())
}

/// Runs the plan on this process's runtime.
pub async fn run(plan: &Plan) -> Result<Measured> {
    let client = async_nats::connect(&plan.addr).await.context("reaching nats")?;
    tally::of_tasks(&plan.pace, plan.pace.window, move |turn| {
        let client = client.clone();
        async move {
            let answer = client.request(SUBJECT, ARGUMENTS).await;
            turn.tally.note(turn.began, answer.is_ok_and(|answer| answer.payload.len() == RESULT.len()));
        }
    })
    .await
}
