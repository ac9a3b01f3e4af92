//! `linkstead match profile`: records a CPU profile at a room's owner, and lists its most costly functions.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, anyhow};
use clap::Args;
use serde_json::{Value, json};

use super::print::{cell, table};
use super::{Hosts, Target, items, output};
use crate::Failed;
use crate::operate::text;

const FUNCTIONS_LISTED: usize = 10;

#[derive(Debug, Args)]
pub struct ProfileArgs {
    #[command(flatten)]
    target: Target,
    /// How long it records.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=60))]
    seconds: u64,
    /// The file for Chrome's DevTools or VS Code [default: match-ID.cpuprofile].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub async fn run(ProfileArgs { target, seconds, out }: ProfileArgs) -> Result<(), Failed> {
    let Target { id, args } = target;
    let hosts = Hosts::find(&args).await?;
    let (_, shown) = hosts.show(id).await?;
    let owner = hosts.providers.iter().find(|it| shown["head"]["node"] == it.node.as_str());
    let owner = owner.ok_or_else(|| anyhow!("failed to profile match {id}: it is not running"))?;

    let recorded = hosts.call(owner, "match.profile", json!({ "id": id, "seconds": seconds })).await;
    let recorded = recorded.map_err(|error| error.during(&format!("profile match {id}")))?;
    let profile = text(&recorded, "profile");

    let file = out.unwrap_or_else(|| format!("match-{id}.cpuprofile").into());
    node::out_file::write(&file, profile.as_bytes())
        .with_context(|| format!("failed to write {}", file.display()))?;
    let profile = serde_json::from_str(profile).context("failed to read the profile")?;
    output(&args, &json!({ "file": file.to_string_lossy(), "functions": costliest(&profile) }), print);
    Ok(())
}

/// Returns the functions with the most samples of their own, each with its share of the busy time.
fn costliest(profile: &Value) -> Vec<Value> {
    let frames: BTreeMap<_, _> =
        items(&profile["nodes"]).iter().map(|it| (it["id"].as_u64(), &it["callFrame"])).collect();
    let mut counts = BTreeMap::<_, u32>::new();
    for frame in items(&profile["samples"]).iter().filter_map(|id| frames.get(&id.as_u64())) {
        let name = text(frame, "functionName");
        if name != "(idle)" {
            let line = frame["lineNumber"].as_u64().map(|line| line + 1);
            *counts.entry((name, text(frame, "url"), line)).or_default() += 1;
        }
    }

    let total: u32 = counts.values().sum();
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    counts.truncate(FUNCTIONS_LISTED);

    let mut functions = Vec::new();
    for ((name, file, line), count) in counts {
        let place = line.map(|line| format!("{file}:{line}"));
        functions.push(json!({ "percent": 100 * count / total, "function": name, "place": place }));
    }
    functions
}

fn print(summary: &Value) -> Vec<String> {
    let row = |it: &Value| vec![format!("{} %", it["percent"]), cell(&it["function"]), cell(&it["place"])];
    let mut lines = vec![format!("wrote {}", text(summary, "file"))];
    lines.extend(table(&["own time", "function", "place"], items(&summary["functions"]).iter().map(row)));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `chase` has two callers, and so two nodes.
    #[test]
    fn functions_are_listed_by_their_own_samples() {
        let node = |id, name, line| json!({ "id": id, "callFrame": { "functionName": name, "url": "src/a.ts", "lineNumber": line } });
        let nodes = [node(1, "(idle)", -1), node(2, "tick", 0), node(3, "chase", 8), node(4, "chase", 8)];

        let listed = costliest(&json!({ "nodes": nodes, "samples": [1, 1, 1, 2, 3, 4, 4] }));
        assert_eq!(listed[0], json!({ "percent": 75, "function": "chase", "place": "src/a.ts:9" }));
        assert_eq!(listed.len(), 2);
    }
}
