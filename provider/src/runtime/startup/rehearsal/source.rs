//! The running game's side of a rehearsal: the functions that describe its build, and read its storage for the
//! operator. They write nothing, and each result is a message in base64.

use std::ops::Bound;
use std::sync::{Arc, LazyLock};

use agent::protocol::{Cause, Failure, Risk};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use prost::Message;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tables::Backend;
use tables::backend::{BackendError, Stored, TableId};

use crate::dispatch::table::Table;
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, NoArguments};
use crate::runtime::operators::functions::builtin::{Outcome, entry};
use crate::runtime::serving::handle::Status;
use crate::runtime::startup::start::Builder;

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

#[derive(Serialize, Deserialize, JsonSchema)]
pub(super) struct Load {
    /// The table's id.
    pub table: u32,
    pub key: Vec<u8>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub(super) struct Scan {
    /// The table's id.
    pub table: u32,
    /// The key at which the scan starts; by default an end of the table.
    pub key: Option<Vec<u8>>,
    /// Leaves out the row with that key.
    pub is_excluded: bool,
    /// The most rows.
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
        let in_rust = game.modules.iter().filter(|module| !game.program.raw_modules.contains(&module.id));
        let game_file = game.program.file.as_ref().and_then(|file| std::fs::read(&file.path).ok());
        Self {
            protocols: Table::lock(&Vec::from_iter(in_rust.copied())),
            game_file: String::from_utf8_lossy(&game_file.unwrap_or_default()).into_owned(),
            name: game.name.clone(),
            ..Self::default()
        }
    }
}

impl Scan {
    fn start(&self) -> Bound<&[u8]> {
        match self.key.as_deref() {
            Some(key) if self.is_excluded => Bound::Excluded(key),
            Some(key) => Bound::Included(key),
            None => Bound::Unbounded,
        }
    }

    fn rows_max(&self) -> usize {
        self.count.min(PAGE_ROWS_MAX) as usize
    }
}

/// Returns the functions. The control plane must not get them: they return every stored row, with personal data and
/// the hashes of passwords.
pub(crate) fn only_for_ops_port() -> &'static [Entry<Status>] {
    static ALL: LazyLock<Vec<Entry<Status>>> = LazyLock::new(|| {
        let mut all = vec![
            entry("rehearsal.about", Risk::Read, "Describes this build for check-release.", about),
            entry("rehearsal.load", Risk::Read, "Reads a stored row for check-release.", load),
            entry("rehearsal.scan", Risk::Read, "Reads stored rows for check-release.", scan),
            entry("rehearsal.scan_reverse", Risk::Read, "Reads them in reverse order.", scan_reverse),
        ];
        // The release that is checked may be the cure for an overloaded provider.
        for entry in &mut all {
            entry.function.polled = true;
        }
        all
    });
    &ALL
}

async fn about(status: Status, _: NoArguments, _: GmCall) -> Outcome {
    let mut about = status.parts.about.clone();
    if let Some(storage) = storage(&status) {
        (_, about.schema) = storage.peek_schema().await.map_err(failed)?;
    }
    reply(&about)
}

async fn load(status: Status, load: Load, _: GmCall) -> Outcome {
    let Some(storage) = storage(&status) else { return reply(&Rows::default()) };

    let stored = storage.load(TableId(load.table), &load.key).await.map_err(failed)?;
    reply(&page(Vec::from_iter(stored.map(|stored| (Bytes::new(), stored)))))
}

async fn scan(status: Status, scan: Scan, _: GmCall) -> Outcome {
    let Some(storage) = storage(&status) else { return reply(&Rows::default()) };

    let found = storage.scan(TableId(scan.table), scan.start(), scan.rows_max()).await;
    reply(&page(found.map_err(failed)?))
}

async fn scan_reverse(status: Status, scan: Scan, _: GmCall) -> Outcome {
    let Some(storage) = storage(&status) else { return reply(&Rows::default()) };

    let found = storage.scan_reverse(TableId(scan.table), scan.start(), scan.rows_max()).await;
    reply(&page(found.map_err(failed)?))
}

fn storage(status: &Status) -> Option<Arc<dyn Backend>> {
    status.parts.records.get()?.backend().upgrade()
}

fn failed(error: BackendError) -> Failure {
    Failure::new(Cause::Failed, error)
}

fn reply(message: &impl Message) -> Outcome {
    Ok(BASE64_STANDARD.encode(message.encode_to_vec()).into())
}

fn page(found: Vec<(Bytes, Stored)>) -> Rows {
    let mut page = Rows::default();
    let mut bytes = 0;
    for (key, Stored { version, value, .. }) in found {
        if bytes >= PAGE_BYTES {
            break;
        }
        bytes += key.len() + value.len();
        page.rows.push(Row { key, version, value });
    }
    page
}
