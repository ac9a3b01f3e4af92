//! The commands of `linkstead record` for indexes and migrations.

use std::collections::BTreeMap;

use anyhow::anyhow;
use clap::Args;
use node::admin::{RecordOperation, RecordRequest};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tables::operator::KeyCodec;

use super::providers::Providers;
use super::{Target, counted, parse, print, print_json, send};
use crate::Failed;
use crate::operate::{OpsArgs, text};

/// The most findings of one kind that a command lists.
const LISTED_MAX: usize = 20;
/// Providers that agree on these fields of a job share a line. Their counts differ by when they last read them.
const STATE_FIELDS: [&str; 6] = ["table", "kind", "name", "state", "waiting_for", "error"];

#[derive(Debug, Args)]
pub struct Index {
    #[command(flatten)]
    target: Target,
    /// The index's name.
    index: String,
}

#[derive(Debug, Args)]
pub struct Migrate {
    #[command(flatten)]
    target: Target,
    /// The migration's number.
    number: u32,
    /// Run it on every record, show its changes and failures, and discard them.
    #[arg(long)]
    dry_run: bool,
}

/// The result of a check or a dry run, or one page of it.
#[derive(Default, Deserialize, Serialize)]
struct Findings {
    table: String,
    counts: BTreeMap<String, usize>,
    listed: BTreeMap<String, Vec<Value>>,
    #[serde(skip_serializing)]
    next: Option<String>,
}

impl Findings {
    fn count(&self, kind: &str) -> usize {
        self.counts.get(kind).copied().unwrap_or_default()
    }

    fn listed(&self, kind: &str) -> &[Value] {
        self.listed.get(kind).map_or(&[], Vec::as_slice)
    }
}

fn request(operation: RecordOperation, target: &Target, name: String) -> RecordRequest {
    let mut request = RecordRequest::new(operation, &target.table);
    request.key = Some(name);
    request
}

async fn all_pages(target: &Target, mut request: RecordRequest) -> Result<Findings, Failed> {
    let mut client = target.connect().await?;
    let mut all = Findings::default();
    loop {
        let page: Findings = parse(&send(&mut client, &request).await?)?;
        for (kind, count) in page.counts {
            *all.counts.entry(kind).or_default() += count;
        }
        for (kind, found) in page.listed {
            let listed = all.listed.entry(kind).or_default();
            listed.extend(found);
            listed.truncate(LISTED_MAX);
        }
        if page.next.is_none() {
            return Ok(Findings { table: page.table, ..all });
        }
        request.after = page.next;
    }
}

pub async fn check_index(Index { target, index }: Index) -> Result<(), Failed> {
    let all = all_pages(&target, request(RecordOperation::CheckIndex, &target, index.clone())).await?;
    let differences = counted(all.count("differences"), "difference");
    if target.args.json {
        print_json(&all)?;
    } else {
        all.listed("differences").iter().try_for_each(|one| print(one.as_str().unwrap_or_default()))?;
        print(&format!(
            "records: {}, index entries: {}, {differences}",
            all.count("records"),
            all.count("entries")
        ))?;
    }
    if all.count("differences") == 0 {
        return Ok(());
    }
    let table = all.table;
    let remedy =
        format!("to rebuild it, run `linkstead record drop-index {table} {index}` and restart a provider");
    Err(anyhow!("index {index} does not match table {table}; {remedy}").into())
}

pub async fn drop_index(Index { target, index }: Index) -> Result<(), Failed> {
    let done = format!("dropped index {index}; a provider that declares it builds it again after a restart");
    change(&target, request(RecordOperation::DropIndex, &target, index), &done).await
}

async fn change(target: &Target, request: RecordRequest, done: &str) -> Result<(), Failed> {
    let json = send(&mut target.connect().await?, &request).await?;
    print(if target.args.json { &json } else { done })
}

pub async fn migrate(Migrate { target, number, dry_run }: Migrate) -> Result<(), Failed> {
    if !dry_run {
        let done = format!("migration {number} may start; `linkstead record jobs` shows its progress");
        return change(&target, request(RecordOperation::Migrate, &target, number.to_string()), &done).await;
    }
    let all = all_pages(&target, request(RecordOperation::DryRun, &target, number.to_string())).await?;
    let failures = all.count("failures");
    if target.args.json {
        print_json(&all)?;
    } else {
        for one in all.listed("changes") {
            let key = KeyCodec::display(&one["key"]);
            print(&format!("would change {key}\n  was {}\n  now {}", one["before"], one["value"]))?;
        }
        for one in all.listed("failures") {
            print(&format!("would fail at {}: {}", KeyCodec::display(&one["key"]), one["error"]))?;
        }
        let records = counted(all.count("records"), "record");
        print(&format!(
            "{records}: {} would change, {failures} would fail; nothing was changed",
            all.count("changes")
        ))?;
    }
    match failures {
        0 => Ok(()),
        _ => Err(anyhow!("migration {number} would fail at {}", counted(failures, "record")).into()),
    }
}

/// Lists the jobs of all providers. Those on which providers agree are shown once.
pub async fn list(args: OpsArgs) -> Result<(), Failed> {
    let providers = Providers::of_cluster(&args).await?;
    let mut all: Vec<(&Value, Vec<&str>)> = Vec::new();
    for provider in providers.iter() {
        let status = match &provider.status {
            Ok(status) => status,
            Err(why) => {
                eprintln!("failed to list the jobs of {}: {why}", provider.node);
                continue;
            }
        };
        for job in jobs(status) {
            let is_same = |known: &Value| STATE_FIELDS.iter().all(|field| known[field] == job[field]);
            match all.iter_mut().find(|(known, _)| is_same(known)) {
                Some((known, nodes)) => {
                    if job["records"].as_u64() > known["records"].as_u64() {
                        *known = job;
                    }
                    nodes.push(&provider.node);
                }
                None => all.push((job, vec![&provider.node])),
            }
        }
    }
    all.sort_by_key(|(job, _)| ["table", "kind", "name"].map(|field| text(job, field)));
    if args.json {
        let with_providers = |(job, nodes): (&Value, Vec<&str>)| {
            let mut job = job.clone();
            job["providers"] = nodes.into();
            job
        };
        return print_json(&all.into_iter().map(with_providers).collect::<Vec<_>>());
    }
    for (job, nodes) in &all {
        print(&format!("{}  ({})", describe(job), nodes.join(", ")))?;
        for one in job["duplicates"].as_array().into_iter().flatten() {
            let [first, second] = [0, 1].map(|at| one["keys"][at].as_str().unwrap_or_default());
            print(&format!("  records {first} and {second} have the value {}", text(one, "value")))?;
        }
    }
    if all.is_empty() { print("no provider declares an index or a migration") } else { Ok(()) }
}

fn jobs(status: &Value) -> impl Iterator<Item = &Value> {
    status["records"]["jobs"].as_array().into_iter().flatten()
}

/// Describes a provider's unfinished jobs, for `linkstead status`.
pub(crate) fn unfinished(status: &Value) -> impl Iterator<Item = String> {
    jobs(status).filter(|job| job["state"] != "done").map(describe)
}

fn describe(job: &Value) -> String {
    let [table, kind, name, state] = ["table", "kind", "name", "state"].map(|field| text(job, field));
    let mut line = if kind == "switch" {
        format!("switch of the table {table} to {name}: {state}")
    } else {
        format!("{kind} {name} of {table}: {state}")
    };
    if let Some(records) = job["records"].as_u64().filter(|records| *records > 0) {
        line += &format!(", {}", counted(usize::try_from(records).unwrap_or(usize::MAX), "record"));
    }
    if let Some(obstacle) = job["waiting_for"].as_str() {
        line += &format!("{} for {obstacle}", if state == "waiting" { "" } else { ", waiting" });
    } else if state == "waiting" {
        line += " to start";
    }
    if let Some(error) = job["error"].as_str() {
        line += &format!("; retrying after an error: {}", error.replace(char::is_control, " "));
    }
    line
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::describe;

    #[test]
    fn waiting_switch_reads_as_a_sentence() {
        let mut job =
            json!({ "table": "_once", "kind": "switch", "name": "dependent records", "state": "waiting" });
        assert_eq!(describe(&job), "switch of the table _once to dependent records: waiting to start");

        job["waiting_for"] = json!("game-2");
        assert_eq!(describe(&job), "switch of the table _once to dependent records: waiting for game-2");
    }
}
