//! Queries to the global cache: contended records and their holders.

use clap::{Args, Subcommand};
use node::admin::{AdminError, Client};
use serde_json::Value;

use crate::Failed;
use crate::operate::{OpsArgs, nodes, text, unreachable};

/// Subcommands of `locks`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show the most contended records of the last minute.
    Top(Top),
}

#[derive(Debug, Args)]
pub struct Top {
    /// Maximum number of records to show.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=100))]
    count: u32,
    #[command(flatten)]
    args: OpsArgs,
}

/// Subcommands of `lookup`.
#[derive(Debug, Clone, Subcommand)]
pub enum Lookup {
    /// Show a record's holders and waiters.
    Record(Record),
}

#[derive(Debug, Clone, Args)]
pub struct Record {
    /// The table's number, as `locks top` shows it.
    table: u32,
    /// The record's key as shown by `locks top`: text, or 0x followed by hex bytes.
    #[arg(value_parser = key)]
    key: Key,
    #[command(flatten)]
    args: OpsArgs,
}

/// The bytes of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Key(Vec<u8>);

fn key(text: &str) -> Result<Key, String> {
    let Some(hex) = text.strip_prefix("0x") else { return Ok(Key(text.as_bytes().to_vec())) };
    let byte = |pair: &[u8]| {
        let pair = std::str::from_utf8(pair).ok()?;
        let digits = pair.len() == 2 && pair.bytes().all(|digit| digit.is_ascii_hexdigit());
        digits.then(|| u8::from_str_radix(pair, 16).ok())?
    };
    let bytes: Option<Vec<u8>> = hex.as_bytes().chunks(2).map(byte).collect();
    bytes.map(Key).ok_or_else(|| "expected two hexadecimal digits per byte after 0x".to_owned())
}

/// Connects to the cluster's global cache, or to its Raft leader.
async fn arbiter(args: &OpsArgs) -> Result<(String, Client), Failed> {
    let nodes = nodes(args).await?;
    let mut last = Failed::Unreachable("the service manager lists no global cache".to_owned());
    for node in nodes.iter().filter(|node| text(node, "role") == "arbiter") {
        let asked = async {
            let mut client = args.credentials.connect(text(node, "ops")).await?;
            let status = client.status().await?;
            Ok::<_, AdminError>((client, status))
        };
        match asked.await {
            Ok((client, status)) if status["raft"].is_null() || status["raft"]["part"] == "leader" => {
                return Ok((text(node, "node").to_owned(), client));
            }
            Ok(_) => {
                last =
                    Failed::Unreachable("the global cache has no leader; retry after the election".to_owned())
            }
            Err(error) => last = unreachable(error),
        }
    }
    Err(last)
}

pub async fn run(command: Command) -> Result<(), Failed> {
    let Command::Top(top) = command;
    let (_, mut arbiter) = arbiter(&top.args).await?;
    let records = arbiter.locks(top.count).await.map_err(unreachable)?;
    if top.args.json {
        println!("{records}");
        return Ok(());
    }
    let records = records.as_array().map(Vec::as_slice).unwrap_or_default();
    for record in records {
        let per_second = record["per_second"].as_f64().unwrap_or_default();
        println!("{per_second:>9.2}/s  {:<40} {}", name(record), state(record));
    }
    println!("{} records", records.len());
    Ok(())
}

/// Prints a record's holders and waiters.
pub async fn lookup(lookup: &Lookup) -> Result<(), Failed> {
    let Lookup::Record(Record { table, key, args }) = lookup;
    let (node, mut arbiter) = arbiter(args).await?;
    let whole = [&table.to_be_bytes()[..], &key.0].concat();
    let record = arbiter.record(whole).await.map_err(unreachable)?;
    if args.json {
        println!("{record}");
        return Ok(());
    }
    println!("{}  {}, reported by {node}", name(&record), state(&record));
    for holder in record["holders"].as_array().into_iter().flatten() {
        println!(
            "    {:<20} {:<8} grant {}",
            text(holder, "node"),
            text(holder, "mode"),
            text(holder, "seq")
        );
    }
    for waiter in record["waiting"].as_array().into_iter().flatten() {
        println!("    {:<20} waits for {}", text(waiter, "node"), text(waiter, "wants"));
    }
    Ok(())
}

fn name(record: &Value) -> String {
    match record["table"].as_u64() {
        Some(table) => format!("{table} {}", text(record, "key")),
        None => format!("- {}", text(record, "key")),
    }
}

fn state(record: &Value) -> String {
    let count = |key: &str| record[key].as_u64().unwrap_or_default();
    let first = record["holders"].get(0).map_or("", |holder| text(holder, "node"));
    let held = match (text(record, "mode"), count("holders_count")) {
        (_, 0) => "no holders".to_owned(),
        (mode, 1) => format!("{mode} at {first}"),
        (mode, others) => format!("{mode} at {first} and {} more", others - 1),
    };
    match count("waiting_count") {
        0 => held,
        waiting => format!("{held}, {waiting} waiting"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_parses_as_text_or_hex() {
        for (text, bytes) in [("role/1", &b"role/1"[..]), ("0x", b""), ("0x00fF", &[0, 255]), ("ab", b"ab")] {
            assert_eq!(key(text), Ok(Key(bytes.to_vec())));
        }
        for text in ["0x1", "0x0g", "0x+1", "0x\u{e4}"] {
            assert!(key(text).is_err(), "{text}");
        }
    }
}
