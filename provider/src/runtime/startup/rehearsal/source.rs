//! The running game's side of a rehearsal: it describes its build, and reads its storage for the operator. It writes
//! nothing.

use std::ops::Bound;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use node::admin::{Call, CallFailure};
use prost::Message;
use tables::Backend;
use tables::backend::{BackendError, Stored, TableId};

use crate::dispatch::table::Table;
use crate::runtime::building::parts::Parts;
use crate::runtime::startup::start::Builder;

/// The service name at the ops port. Its arguments and results are messages in base64.
pub(crate) const SERVICE: &str = "_rehearsal";
/// A page of a scan ends once it has this size, so that it fits into a reply.
const PAGE_BYTES: usize = 1024 * 1024;
const PAGE_ROWS_MAX: u32 = 1_000;

/// A build of a game, before it has read its storage.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct About {
    /// The lines of `protocols.lock`, for the modules in Rust.
    #[prost(string, repeated, tag = "1")]
    pub protocols: Vec<String>,
    /// The text of its `game.toml`, which has no secrets.
    #[prost(string, tag = "2")]
    pub game_file: String,
    /// The registered tables, in a reply.
    #[prost(bytes = "bytes", tag = "3")]
    pub schema: Bytes,
    #[prost(string, tag = "4")]
    pub name: String,
    /// Also those that it has added for the published code and for open matches.
    #[prost(int32, repeated, tag = "5")]
    pub modules: Vec<i32>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Read {
    #[prost(uint32, tag = "1")]
    pub table: u32,
    /// The key of a load, or the start of a scan.
    #[prost(bytes = "vec", optional, tag = "2")]
    pub key: Option<Vec<u8>>,
    #[prost(bool, tag = "3")]
    pub is_excluded: bool,
    #[prost(uint32, tag = "4")]
    pub count: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Rows {
    #[prost(message, repeated, tag = "1")]
    pub rows: Vec<Row>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Row {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    #[prost(uint64, tag = "2")]
    pub version: u64,
    #[prost(bytes = "bytes", tag = "3")]
    pub value: Bytes,
}

impl About {
    pub fn of(game: &Builder) -> Self {
        let in_rust = game.modules.iter().filter(|module| !game.program.raw_modules.contains_key(&module.id));
        let game_file = game.program.file.as_ref().and_then(|file| std::fs::read(&file.path).ok());
        Self {
            protocols: Table::lock(&Vec::from_iter(in_rust.copied())),
            game_file: String::from_utf8_lossy(&game_file.unwrap_or_default()).into_owned(),
            name: game.name.clone(),
            ..Self::default()
        }
    }
}

pub(crate) fn to_json(message: &[u8]) -> String {
    format!("\"{}\"", BASE64_STANDARD.encode(message))
}

pub(crate) fn from_json<M: Message + Default>(json: &str) -> Result<M, String> {
    let bytes = BASE64_STANDARD.decode(json.trim_matches('"')).map_err(|error| error.to_string())?;
    M::decode(&bytes[..]).map_err(|error| error.to_string())
}

pub(crate) async fn serve(parts: &Parts, call: &Call) -> Result<String, CallFailure> {
    let failed = |text| CallFailure { code: wire::code::EXCEPTION.number, text };
    let read: Read = from_json(&call.json).map_err(failed)?;
    let backend = parts.records.get().and_then(|records| records.backend().upgrade());

    let reply = match (&*call.method, backend) {
        ("about", None) => Ok(parts.about.encode_to_vec()),
        ("about", Some(backend)) => {
            let read = backend.peek_schema().await;
            read.map(|(_, schema)| About { schema, ..parts.about.clone() }.encode_to_vec())
        }
        (_, None) => Ok(Vec::new()),
        (method, Some(backend)) => rows(&*backend, method, read).await.map(|rows| rows.encode_to_vec()),
    };
    reply.map(|bytes| to_json(&bytes)).map_err(|error| failed(error.to_string()))
}

async fn rows(backend: &dyn Backend, method: &str, read: Read) -> Result<Rows, BackendError> {
    let table = TableId(read.table);
    let count = read.count.min(PAGE_ROWS_MAX) as usize;
    let from = match read.key.as_deref() {
        Some(key) if read.is_excluded => Bound::Excluded(key),
        Some(key) => Bound::Included(key),
        None => Bound::Unbounded,
    };

    let found = match method {
        "scan" => backend.scan(table, from, count).await?,
        "scan_reverse" => backend.scan_reverse(table, from, count).await?,
        _ => {
            let stored = backend.load(table, read.key.as_deref().unwrap_or_default()).await?;
            Vec::from_iter(stored.map(|stored| (Bytes::new(), stored)))
        }
    };

    let mut page = Rows::default();
    let mut bytes = 0;
    for (key, Stored { version, value, .. }) in found {
        if bytes >= PAGE_BYTES {
            break;
        }
        bytes += key.len() + value.len();
        page.rows.push(Row { key, version, value });
    }
    Ok(page)
}
