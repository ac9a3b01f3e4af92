//! Queries to the global cache: contended records and their holders.

use clap::{Args, Subcommand};
use node::admin::{AdminError, Client};
use serde_json::Value;
use tables::TableId;
use tables::cache::arbiter_key;
use tables::operator::KeyCodec;
use tables::raw::INTERNAL_ID_MIN;

use crate::Failed;
use crate::operate::{OpsArgs, nodes, text, unreachable};
use crate::record::providers::Providers;

/// The longest key that the global cache accepts after a table id.
const KEY_BYTES_MAX: usize = wire::cache::KEY_BYTES_MAX - size_of::<TableId>();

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
    /// The table's name or id.
    table: String,
    /// The key as `record get` takes it, or its encoding as 0x followed by hex bytes.
    #[arg(allow_negative_numbers = true)]
    key: String,
    #[command(flatten)]
    args: OpsArgs,
}

/// Parses a key's bytes as the global cache shows them: text, or `0x` and hexadecimal digits.
fn raw_key(text: &str) -> Result<Vec<u8>, String> {
    let Some(hex) = text.strip_prefix("0x") else { return Ok(text.as_bytes().to_vec()) };
    let byte = |pair: &[u8]| {
        let pair = std::str::from_utf8(pair).ok()?;
        let digits = pair.len() == 2 && pair.bytes().all(|digit| digit.is_ascii_hexdigit());
        digits.then(|| u8::from_str_radix(pair, 16).ok())?
    };
    let bytes: Option<Vec<u8>> = hex.as_bytes().chunks(2).map(byte).collect();
    bytes.ok_or_else(|| "expected two hexadecimal digits per byte after 0x".to_owned())
}

/// Returns the encodings that a key may stand for, in the order to try them. Without the table's key type, these
/// are the bytes as given and the key of a table with text keys.
fn encodings(keys: Option<&KeyCodec>, text: &str) -> Result<Vec<Vec<u8>>, String> {
    let Some(keys) = keys else {
        let as_text = KeyCodec::new("text").encode(text).ok().filter(|key| key.len() <= KEY_BYTES_MAX);
        return Ok([raw_key(text)?].into_iter().chain(as_text).collect());
    };
    let raw = raw_key(text).ok().filter(|raw| keys.decode(raw).is_some());
    match (keys.encode(text), raw) {
        (Ok(key), Some(_)) if !text.starts_with("0x") => Ok(vec![key]),
        (_, Some(raw)) => Ok(vec![raw]),
        (key, None) => Ok(vec![key?]),
    }
}

/// Connects to the cluster's global cache, or to the Raft leader of each of its shards.
async fn global_caches(args: &OpsArgs, nodes: &[Value]) -> Result<Vec<(String, Client)>, Failed> {
    let mut last = Failed::Unreachable("the service manager lists no global cache".to_owned());
    let mut leaders = Vec::new();
    for node in nodes.iter().filter(|node| text(node, "role") == "arbiter") {
        let asked = async {
            let mut client = args.credentials.connect(text(node, "ops")).await?;
            let status = client.status().await?;
            Ok::<_, AdminError>((client, status))
        };
        match asked.await {
            Ok((client, status)) if status["raft"].is_null() || status["raft"]["part"] == "leader" => {
                leaders.push((text(node, "node").to_owned(), client));
            }
            Ok(_) => {
                last =
                    Failed::Unreachable("the global cache has no leader; retry after the election".to_owned())
            }
            Err(error) => last = unreachable(error),
        }
    }
    if leaders.is_empty() { Err(last) } else { Ok(leaders) }
}

pub async fn run(command: Command) -> Result<(), Failed> {
    let Command::Top(Top { count, args }) = command;
    let (nodes, mut records) = (nodes(&args).await?, Vec::new());
    for (_, mut client) in global_caches(&args, &nodes).await? {
        if let Value::Array(more) = client.locks(count).await.map_err(unreachable)? {
            records.extend(more);
        }
    }
    let per_second = |record: &Value| record["per_second"].as_f64().unwrap_or_default();
    records.sort_by(|a, b| per_second(b).total_cmp(&per_second(a)));
    records.truncate(count as usize);
    if !records.is_empty() {
        let providers = Providers::query(&args, &nodes).await;
        records.iter_mut().for_each(|record| add_names(record, &providers));
    }
    if args.json {
        println!("{}", Value::Array(records));
        return Ok(());
    }
    for record in &records {
        println!("{:>9.2}/s  {:<40} {}", per_second(record), name(record), state(record));
    }
    println!("{}", crate::record::counted(records.len(), "record"));
    Ok(())
}

/// Adds `table_name` and `decoded_key`, which are null if no provider lists the table.
fn add_names(record: &mut Value, providers: &Providers) {
    let table = record["table"].as_u64().and_then(|id| providers.table_with_id(id.try_into().ok()?));
    let key = table.as_ref().and_then(|table| table.keys.decode(&raw_key(text(record, "key")).ok()?));
    (record["table_name"], record["decoded_key"]) = (table.map(|table| table.name).into(), key.into());
}

/// Returns the record as the global cache that tracks it reports it, and the name of that node.
async fn find(Record { table, key, args }: &Record) -> Result<(String, Value), Failed> {
    // After a table's id, `0x` starts an encoded key, which can be validated without the cluster.
    if table.parse::<u32>().is_ok() {
        raw_key(key).map_err(|why| Failed::Usage(format!("invalid key {key:?}: {why}")))?;
    }
    let nodes = nodes(args).await?;
    let mut caches = global_caches(args, &nodes).await?;
    let providers = Providers::query(args, &nodes).await;
    for node in providers.embedded(table) {
        eprintln!("warning: {node} has an embedded global cache, so the records that it holds are not shown");
    }
    let (id, table) = match (providers.table(table), table.parse()) {
        (Ok(table), _) => (table.id, Some(table)),
        (Err(_), Ok(id)) => (id, None),
        (Err(unknown), Err(_)) => return Err(unknown),
    };
    let keys = encodings(table.as_ref().map(|table| &table.keys), key).map_err(|why| {
        let table =
            table.map_or(id.to_string(), |table| format!("{} (key type {})", table.name, table.key_type));
        Failed::Usage(format!("invalid key for table {table}: {why}"))
    })?;
    let mut found = Vec::new();
    for key in keys {
        for (node, client) in &mut caches {
            let mut record = client.record(arbiter_key(TableId(id), &key)).await.map_err(unreachable)?;
            add_names(&mut record, &providers);
            found.push((node.clone(), record));
        }
    }
    let in_use =
        found.iter().position(|(_, record)| record["holders_count"] != 0 || record["waiting_count"] != 0);
    Ok(found.swap_remove(in_use.unwrap_or(0)))
}

/// Prints a record's holders and waiters.
pub async fn lookup(lookup: &Lookup) -> Result<(), Failed> {
    let Lookup::Record(wanted) = lookup;
    let (node, record) = find(wanted).await?;
    if wanted.args.json {
        println!("{record}");
        return Ok(());
    }
    println!("{}  {}, reported by {node}", name(&record), state(&record));
    // Only the tables of the framework and the kit have dependent records.
    if record["holders_count"] == 0 && record["table"].as_u64() >= Some(INTERNAL_ID_MIN.into()) {
        println!("    if it is a dependent record, its parent has the grant");
    }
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
    let id = record["table"].as_u64().map_or("-".to_owned(), |id| id.to_string());
    let table = record["table_name"].as_str().unwrap_or(&id);
    match &record["decoded_key"] {
        Value::Null => format!("{table} {}", text(record, "key")),
        key => format!("{table} {}", KeyCodec::display(key)),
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
            assert_eq!(raw_key(text), Ok(bytes.to_vec()));
        }
        for text in ["0x1", "0x0g", "0x+1", "0x\u{e4}"] {
            assert!(raw_key(text).is_err(), "{text}");
        }
    }

    /// The encoded form is the field `key` of the JSON output.
    #[test]
    fn key_is_accepted_decoded_or_encoded() {
        for (shape, text, bytes) in [
            ("text", "ann", &b"ann\0\x01"[..]),
            ("text", "0x616e6e0001", b"ann\0\x01"),
            ("text", "0xab", b"0xab\0\x01"),
            ("u32", "1234", &[0, 0, 4, 0xd2]),
            ("u32", "abcd", b"abcd"),
            ("(text,i8)", r#"["a",-1]"#, b"a\0\x01\x7f"),
        ] {
            assert_eq!(encodings(Some(&KeyCodec::new(shape)), text), Ok(vec![bytes.to_vec()]), "{text}");
        }
        assert!(encodings(Some(&KeyCodec::new("u64")), "ann").is_err());
        assert_eq!(encodings(None, "ann"), Ok(vec![b"ann".to_vec(), b"ann\0\x01".to_vec()]));
    }
}
