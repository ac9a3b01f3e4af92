//! `drain`: takes the sessions from a linkd or a provider, and shows the progress.

use std::time::Duration;

use clap::Args;
use node::admin::Client;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::Failed;
use crate::control::{self, Drain};
use crate::operate::{text, unreachable};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The minimum interval between two progress lines.
const PRINT_INTERVAL: Duration = Duration::from_secs(1);
/// How long `--move` waits without `--deadline`.
const MOVE_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after the deadline in which a linkd's last clients receive their final frames.
const LINGER: Duration = Duration::from_secs(3);

/// Options of `drain`.
#[derive(Debug, Clone, Args)]
pub struct Options {
    #[command(flatten)]
    drain: Drain,
    /// Also move a provider's matches and the sessions of its movable modules to other providers, and wait for that.
    #[arg(long = "move")]
    moves: bool,
    /// Wait at most this long, such as `30s`, until the node has no sessions and no matches. A linkd needs it, and closes the
    /// clients that are left by then.
    #[arg(long, value_parser = crate::duration::parse)]
    deadline: Option<Duration>,
}

pub async fn run(Options { drain, moves, deadline }: &Options) -> Result<(), Failed> {
    if !moves && deadline.is_none() {
        return control::drain(drain, true).await;
    }
    let addr = control::address(&drain.args, &drain.node).await?;
    let mut client = drain.args.connect(&addr).await?;
    let is_linkd = text(&client.status().await.map_err(unreachable)?, "role") == "linkd";
    if is_linkd && deadline.is_none() {
        return Err(Failed::Usage(format!("{} is a linkd; drain it with --deadline", drain.node)));
    }
    let (began, limit) = (Instant::now(), deadline.unwrap_or(MOVE_TIMEOUT));
    if is_linkd || *moves {
        client.evacuate(limit).await.map_err(unreachable)?;
    } else {
        control::acknowledged(&client.drain(true).await.map_err(unreachable)?)?;
    }
    let is_done = |progress: &Value| match (is_linkd, deadline) {
        (true, _) => progress["stage"] == "drained",
        _ if matches(progress) > 0 => false,
        (false, Some(_)) => progress["sessions"] == 0,
        (false, None) => progress["moving"] == 0,
    };
    let until = began + limit + if is_linkd { LINGER } else { Duration::ZERO };
    let mut last = follow(drain, &mut client, (began, until), is_done).await?;
    let (is_done, left) = (is_done(&last), last["sessions"].clone());
    if drain.args.json {
        (last["node"], last["drained"]) = (json!(drain.node), json!(is_done));
        last["seconds"] = json!(began.elapsed().as_secs_f64());
        println!("{last}");
    } else if is_done && left != 0 {
        println!("{} is closed to new players; {left} sessions cannot move and stay", drain.node);
    } else if is_done {
        println!(
            "{} is drained after {:.1} s: {}",
            drain.node,
            began.elapsed().as_secs_f64(),
            describe(&last)
        );
    }
    if is_done {
        return Ok(());
    }
    if let count @ 1.. = matches(&last) {
        let count = crate::matches::count_matches(count);
        let why = match moves {
            true => {
                "A match moves only to a provider of its region that runs or continues its build and has free capacity"
            }
            false => "Only --move hands matches over",
        };
        return Err(Failed::Unreachable(format!(
            "timed out after {limit:?} draining {}: {count} and {left} sessions remain; it stays closed to \
             new players. {why}; the others must finish there, or sleep if they are zones. Wait longer, or stop or undrain the node",
            drain.node
        )));
    }
    Err(Failed::Unreachable(format!(
        "timed out after {limit:?} draining {}: {left} sessions remain; it stays closed to new players. Check \
         that another node can take them, and wait longer, stop it or undrain it",
        drain.node
    )))
}

/// Prints the node's progress until it is done or the time is over, and returns the last one.
async fn follow(
    drain: &Drain,
    client: &mut Client,
    (began, until): (Instant, Instant),
    is_done: impl Fn(&Value) -> bool,
) -> Result<Value, Failed> {
    let (mut printed, mut print_at) = (String::new(), began);
    loop {
        let mut status = client.status().await.map_err(unreachable)?;
        let progress = status["drain"].take();
        if progress.is_null() {
            return Err(Failed::Unreachable(format!("{} was undrained in the meantime", drain.node)));
        }

        let now = Instant::now();
        if is_done(&progress) || now >= until {
            return Ok(progress);
        }
        let line = describe(&progress);
        if !drain.args.json && now >= print_at && line != printed {
            println!("{:>5.1} s  {line}", (now - began).as_secs_f64());
            (printed, print_at) = (line, now + PRINT_INTERVAL);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the matches that a provider still hosts.
fn matches(progress: &Value) -> u64 {
    progress["matches"].as_u64().unwrap_or(0)
}

fn describe(progress: &Value) -> String {
    let keys = ["sessions", "moving", "matches", "in_flight", "hinted", "closed", "rejected", "aborted"];
    let figures = keys.into_iter().filter_map(|key| Some(format!("{key} {}", progress[key].as_u64()?)));
    let waiting = (progress["stage"] == "waiting").then(|| "waiting for load balancers".to_owned());
    figures.chain(waiting).collect::<Vec<_>>().join("  ")
}
