//! `linkstead record`: reads and writes records at a provider. Values pass through as JSON text, so that no
//! number is rounded.

mod input;
pub(crate) mod jobs;
pub mod providers;

use std::io::{ErrorKind, Write};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use node::admin::{AdminError, Client, RecordFailure, RecordOperation, RecordRequest};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use tables::operator::KeyCodec;
use tables::scan::SCAN_RECORDS_MAX;

use self::providers::Providers;
use crate::Failed;
use crate::operate::{OpsArgs, unreachable};

/// Subcommands of `record`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Print a record as JSON.
    Get(One),
    /// Create or replace a record.
    Set(Set),
    /// Remove a record.
    Delete(Change),
    /// List a table's records in key order.
    Scan(Scan),
    /// List a record's changes, oldest first.
    History(History),
    /// Show the progress of indexes and migrations.
    Jobs(OpsArgs),
    /// Compare an index with its table.
    CheckIndex(jobs::Index),
    /// Remove an index and free its entries.
    DropIndex(jobs::Index),
    /// Start a manual migration, or try any migration with --dry-run.
    Migrate(jobs::Migrate),
}

/// A table and the provider that executes the request.
#[derive(Debug, Args)]
struct Target {
    /// The table's name or id.
    table: String,
    /// The provider to use. By default, one of the newest game version that has the table.
    #[arg(long)]
    node: Option<String>,
    #[command(flatten)]
    args: OpsArgs,
}

#[derive(Debug, Args)]
pub struct One {
    #[command(flatten)]
    target: Target,
    /// The key as JSON, such as ["ann",7]. A text or a number needs no quotes.
    #[arg(allow_negative_numbers = true)]
    key: String,
}

#[derive(Debug, Args)]
pub struct Change {
    #[command(flatten)]
    record: One,
    /// The reason for the change. The provider logs it and stores it in the history.
    #[arg(long)]
    reason: String,
}

#[derive(Debug, Args)]
pub struct Set {
    #[command(flatten)]
    change: Change,
    /// The record as a JSON object, or - for standard input. Omitted fields get their defaults.
    #[arg(required_unless_present = "file")]
    value: Option<String>,
    /// Read the value from a file.
    #[arg(long, conflicts_with = "value")]
    file: Option<PathBuf>,
    /// Change only the top-level fields that the value names.
    #[arg(long)]
    merge: bool,
}

#[derive(Debug, Args)]
pub struct Scan {
    #[command(flatten)]
    target: Target,
    /// Start at this key, or at the first parts of a tuple key.
    #[arg(allow_negative_numbers = true)]
    key: Option<String>,
    /// List only keys with these first parts, or text keys with this beginning.
    #[arg(long, allow_hyphen_values = true)]
    prefix: Option<String>,
    /// Start after this key.
    #[arg(long, allow_hyphen_values = true)]
    after: Option<String>,
    /// Maximum number of records.
    #[arg(long, default_value_t = 100, value_parser = count())]
    count: usize,
}

#[derive(Debug, Args)]
pub struct History {
    #[command(flatten)]
    record: One,
    /// Search only this much of the recent history, such as 2h or 7d. By default all of it is read.
    #[arg(long, value_parser = base::duration::parse)]
    since: Option<Duration>,
    /// Maximum number of changes. The latest are listed.
    #[arg(long, default_value_t = 100, value_parser = count())]
    count: usize,
}

fn count() -> clap::builder::RangedU64ValueParser<usize> {
    (1..=SCAN_RECORDS_MAX as u64).into()
}

/// JSON that is passed on unchanged. `None` is null.
type Json = Option<Box<RawValue>>;

#[derive(Deserialize)]
struct RecordReply {
    table: String,
    key: Value,
    value: Json,
    before: Json,
}

#[derive(Deserialize, Serialize)]
struct ScanReply {
    table: String,
    records: Vec<Listed>,
    next: Option<String>,
}

#[derive(Deserialize, Serialize)]
struct Listed {
    key: Value,
    value: Json,
}

#[derive(Deserialize, Serialize)]
struct HistoryReply {
    table: String,
    key: Value,
    complete: bool,
    changes: Vec<Changed>,
    #[serde(skip_serializing)]
    next: Option<String>,
}

#[derive(Deserialize, Serialize)]
struct Changed {
    time: String,
    node: String,
    #[serde(skip_serializing)]
    position: String,
    account: Option<String>,
    handler: Option<String>,
    operator: Option<String>,
    reason: Option<String>,
    value: Json,
}

pub async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Get(record) => one(&record, record.request(RecordOperation::Get)).await,
        Command::Set(Set { change, value, file, merge }) => {
            let mut request = change.request(RecordOperation::Set);
            (request.value, request.merge) = (input::value(value.as_deref(), file.as_deref())?, merge);
            one(&change.record, request).await
        }
        Command::Delete(change) => one(&change.record, change.request(RecordOperation::Delete)).await,
        Command::Scan(options) => scan(options).await,
        Command::History(options) => history(options).await,
        Command::Jobs(args) => jobs::list(args).await,
        Command::CheckIndex(index) => jobs::check_index(index).await,
        Command::DropIndex(index) => jobs::drop_index(index).await,
        Command::Migrate(options) => jobs::migrate(options).await,
    }
}

impl One {
    fn request(&self, operation: RecordOperation) -> RecordRequest {
        let mut request = RecordRequest::new(operation, &self.target.table);
        request.key = Some(self.key.clone());
        request
    }
}

impl Change {
    fn request(&self, operation: RecordOperation) -> RecordRequest {
        let mut request = self.record.request(operation);
        request.reason.clone_from(&self.reason);
        request
    }
}

impl Target {
    async fn connect(&self) -> Result<Client, Failed> {
        let providers = Providers::of_cluster(&self.args).await?;
        let provider = providers.choose(&self.table, self.node.as_deref())?;
        self.args.connect(&provider.ops).await
    }
}

/// Returns the provider's reply as JSON text.
async fn send(client: &mut Client, request: &RecordRequest) -> Result<String, Failed> {
    let is_write = matches!(request.operation, RecordOperation::Set | RecordOperation::Delete);
    match client.table(request.clone()).await {
        Ok(Ok(json)) => Ok(json),
        Ok(Err(RecordFailure::Invalid(why))) => Err(Failed::Usage(why)),
        Ok(Err(failure)) => Err(anyhow!("record {} failed: {failure}", request.operation.name()).into()),
        Err(error @ AdminError::Unreachable { .. }) if is_write => {
            Err(Failed::Unreachable(format!("{error}; read the record to check whether it was written")))
        }
        Err(error) => Err(unreachable(error)),
    }
}

fn parse<T: DeserializeOwned>(json: &str) -> Result<T, Failed> {
    serde_json::from_str(json)
        .map_err(|error| anyhow!("failed to parse the provider's reply: {error}").into())
}

/// Runs `get`, `set` or `delete`. A record that is neither found nor created is a failure.
async fn one(record: &One, request: RecordRequest) -> Result<(), Failed> {
    let json = send(&mut record.target.connect().await?, &request).await?;
    let RecordReply { table, key, value, before } = parse(&json)?;
    let key = KeyCodec::display(&key);
    match (&before, &value) {
        _ if record.target.args.json => print(&json)?,
        (None, None) => {}
        (None, Some(value)) if request.operation == RecordOperation::Get => print(value.get())?,
        (None, Some(value)) => print(&format!("created {table} {key}\n  now {value}"))?,
        (Some(before), Some(value)) => {
            print(&format!("changed {table} {key}\n  was {before}\n  now {value}"))?
        }
        (Some(before), None) => print(&format!("deleted {table} {key}\n  was {before}"))?,
    }
    before.or(value).map(drop).ok_or_else(|| anyhow!("table {table} has no record {key}").into())
}

async fn scan(Scan { target, key, prefix, after, count }: Scan) -> Result<(), Failed> {
    let mut request = RecordRequest::new(RecordOperation::Scan, &target.table);
    (request.key, request.prefix, request.after) = (key, prefix, after);
    let (mut client, mut records) = (target.connect().await?, Vec::new());
    let all = loop {
        request.count = u32::try_from(count - records.len()).unwrap_or(u32::MAX);
        let page: ScanReply = parse(&send(&mut client, &request).await?)?;
        records.extend(page.records);
        if page.next.is_none() || records.len() >= count {
            break ScanReply { records, ..page };
        }
        request.after = page.next;
    };
    if target.args.json {
        return print_json(&all);
    }
    for Listed { key, value } in &all.records {
        print(&format!("{:<24} {}", KeyCodec::display(key), value.as_deref().map_or("null", RawValue::get)))?;
    }
    let more = all.next.map(|key| format!("; more follow, continue with --after {}", shell_word(&key)));
    print(&format!("{}{}", counted(all.records.len(), "record"), more.unwrap_or_default()))
}

fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|letter| letter.is_alphanumeric() || "-_./@:".contains(letter));
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

async fn history(History { record, since, count }: History) -> Result<(), Failed> {
    let mut request = record.request(RecordOperation::History);
    let now = Duration::from_micros(node::clock::unix_micros());
    let since = since.map_or(Duration::ZERO, |since| now.saturating_sub(since));
    request.since_unix_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
    let (mut client, mut changes, mut omitted) = (record.target.connect().await?, Vec::<Changed>::new(), 0);
    let all = loop {
        let page: HistoryReply = parse(&send(&mut client, &request).await?)?;
        changes.extend(page.changes);
        changes.sort_by(|a, b| a.position.cmp(&b.position));
        omitted += changes.drain(..changes.len().saturating_sub(count)).count();
        if page.next.is_none() {
            break HistoryReply { changes, ..page };
        }
        request.after = page.next;
    };
    if record.target.args.json {
        return print_json(&all);
    }
    for change in &all.changes {
        let value = change.value.as_deref().map_or("deleted", RawValue::get);
        print(&format!("{}  {}  {}  {value}", change.time, change.node, actor(change)))?;
    }
    let mut summary = counted(all.changes.len(), "change");
    if omitted > 0 {
        summary += &format!("; {omitted} earlier ones are omitted");
    }
    if !all.complete {
        summary += &format!("; table {} keeps no history, so only operators' writes are listed", all.table);
    }
    print(&summary)
}

fn actor(change: &Changed) -> String {
    match (&change.operator, &change.account) {
        (Some(operator), _) => {
            format!("operator {operator}: {:?}", change.reason.as_deref().unwrap_or_default())
        }
        (None, Some(account)) => format!("{} for {account:?}", change.handler.as_deref().unwrap_or("-")),
        (None, None) => change.handler.as_deref().unwrap_or("-").to_owned(),
    }
}

fn print_json(reply: &impl Serialize) -> Result<(), Failed> {
    print(&serde_json::to_string(reply).map_err(anyhow::Error::from)?)
}

/// Unlike `println!`, accepts a reader that has stopped, such as `head`.
fn print(line: &str) -> Result<(), Failed> {
    match writeln!(std::io::stdout(), "{line}") {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(anyhow!("failed to write the output: {error}").into())
        }
        _ => Ok(()),
    }
}

/// Formats a count with its noun, in the singular for 1.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
