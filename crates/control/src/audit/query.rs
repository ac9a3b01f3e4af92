//! Reads the audit log: filtered pages, newest first, and exports, oldest first.

use std::sync::Arc;

use control_store::{Error, Row, Store};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::entry::{Entry, HEAD_KEY, Head, Outcome, PREFIX, key};
use super::text;

/// Entries per read of the store.
pub(super) const PAGE: u64 = 256;
/// Reads of one listing. A filter that matches seldom gets a short page and a cursor.
const PAGES_MAX: usize = 40;
const COLUMNS: [&str; 17] = [
    "seq",
    "time",
    "instance",
    "actor",
    "token",
    "address",
    "action",
    "outcome",
    "game",
    "env",
    "function",
    "agent",
    "forwarded",
    "call",
    "detail",
    "prev",
    "hash",
];

/// Selects entries. All given conditions must hold.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Filter {
    pub actor: Option<String>,
    pub action: Option<String>,
    pub outcome: Option<Outcome>,
    pub function: Option<String>,
    pub game: Option<String>,
    pub env: Option<String>,
    /// A substring of the detail's JSON, or of a text in it.
    pub text: Option<String>,
    /// The whole value of an argument, or of a part of a record's key.
    pub account: Option<String>,
    pub since_ms: Option<u64>,
    pub until_ms: Option<u64>,
}

impl Filter {
    /// Returns whether the entry meets all conditions.
    pub fn matches(&self, entry: &Entry) -> bool {
        let is =
            |wanted: &Option<String>, found: Option<&String>| wanted.is_none() || wanted.as_ref() == found;
        is(&self.actor, Some(&entry.actor))
            && is(&self.action, Some(&entry.action))
            && is(&self.function, entry.function.as_ref())
            && is(&self.game, entry.scope.as_ref().map(|scope| &scope.game))
            && is(&self.env, entry.scope.as_ref().map(|scope| &scope.env))
            && self.outcome.is_none_or(|outcome| outcome == entry.outcome)
            && self.since_ms.is_none_or(|since| entry.at_ms >= since)
            && self.until_ms.is_none_or(|until| entry.at_ms < until)
            && self.text.as_ref().is_none_or(|text| contains_text(&json!(entry.detail).to_string(), text))
            && self.account.as_ref().is_none_or(|account| {
                let details = ["arguments", "account", "accounts"].map(|key| entry.detail.get(key));
                details.into_iter().flatten().any(|detail| names_account(detail, account))
            })
    }
}

/// JSON escapes quotes and backslashes, and does so twice in a record's key, which is JSON inside a string.
fn contains_text(json: &str, text: &str) -> bool {
    let escape = |text: &String| {
        let quoted = json!(text).to_string();
        Some(quoted[1..quoted.len() - 1].to_owned())
    };
    std::iter::successors(Some(text.to_owned()), escape).take(3).any(|form| json.contains(&form))
}

fn names_account(value: &Value, account: &str) -> bool {
    match value {
        // A record's key and truncated arguments are JSON inside a string.
        Value::String(text) => {
            text == account || text.starts_with(['"', '[', '{']) && text.contains(&json!(account).to_string())
        }
        Value::Array(items) => items.iter().any(|item| names_account(item, account)),
        Value::Object(fields) => fields.values().any(|field| names_account(field, account)),
        _ => false,
    }
}

/// Returns up to `count` selected entries older than `after`, and the cursor of the next page.
pub(crate) async fn list(
    store: &Store,
    mut after: Option<u64>,
    count: usize,
    is_selected: impl Fn(&Entry) -> bool,
) -> Result<(Vec<Entry>, Option<u64>), Error> {
    let mut entries = Vec::new();
    for _ in 0..PAGES_MAX {
        let rows = text::scan(store, after, PAGE as usize).await?;
        let is_last = rows.len() < PAGE as usize;
        for Row { key, value, .. } in rows {
            let entry = Entry::deserialize(value)
                .map_err(|error| Error::Damaged { key, cause: error.to_string() })?;
            if entries.len() == count {
                return Ok((entries, after));
            }
            after = Some(entry.seq);
            entries.extend(is_selected(&entry).then_some(entry));
        }
        if is_last {
            return Ok((entries, None));
        }
    }
    Ok((entries, after))
}

/// Returns the rows stored under the numbers `first..=last`, oldest first.
pub(super) async fn range(store: &Store, first: u64, last: u64) -> Result<Vec<Row<Value>>, Error> {
    let oldest = key(first);
    let rows = text::scan(store, Some(last.saturating_add(1)), (last - first + 1) as usize).await?;
    Ok(rows.into_iter().rev().filter(|row| row.key <= oldest).collect())
}

/// The file format of an export.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Format {
    /// An array with one entry per line.
    #[default]
    Json,
    Csv,
    /// CSV with a byte order mark, without which Excel does not read it as UTF-8.
    CsvBom,
}

/// An export of the entries that existed at its start. It holds one page in memory.
pub struct Export {
    store: Store,
    format: Format,
    is_selected: Arc<dyn Fn(&Entry) -> bool + Send + Sync>,
    /// `None` after the last chunk.
    next: Option<u64>,
    last: u64,
    is_empty: bool,
    /// Whether an entry lacked its text since `last` was read.
    lacks_text: bool,
}

impl Export {
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn start(
        store: Store,
        format: Format,
        is_selected: impl Fn(&Entry) -> bool + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        let newest = store.scan::<Head>(PREFIX, None, 1).await?.pop();
        let head = store.get::<Head>(HEAD_KEY).await?;
        let last = head.into_iter().chain(newest).map(|row| row.value.seq).max().unwrap_or(0);
        Ok(Self {
            store,
            format,
            is_selected: Arc::new(is_selected),
            next: Some(1),
            last,
            is_empty: true,
            lacks_text: false,
        })
    }

    /// Returns the next part of the file, which may be empty, or `None` at its end.
    ///
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn chunk(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let Some(first) = self.next else { return Ok(None) };
        let last = self.last.min(first + PAGE - 1);
        let rows = if first > last { Vec::new() } else { range(&self.store, first, last).await? };
        self.lacks_text |= rows.iter().any(|row| text::is_missing(&row.value));
        // The file verifies only with the entry that records an erasure, which may be newer than the export.
        if last == self.last && std::mem::take(&mut self.lacks_text) {
            self.last = self.store.get::<Head>(HEAD_KEY).await?.map_or(last, |row| row.value.seq.max(last));
        }
        self.next = (last < self.last).then_some(last + 1);
        let mut chunk = match (first, self.format) {
            (1, Format::Json) => b"[".to_vec(),
            (1, Format::Csv) => csv_row(COLUMNS.map(str::to_owned)),
            (1, Format::CsvBom) => ["\u{feff}".into(), csv_row(COLUMNS.map(str::to_owned))].concat(),
            _ => Vec::new(),
        };
        for Row { value, .. } in rows {
            // A damaged entry is exported as it is, so that the file shows the damage.
            let entry = Entry::deserialize(&value).unwrap_or_default();
            if (self.is_selected)(&entry) {
                let separator = if std::mem::take(&mut self.is_empty) { "" } else { "," };
                chunk.extend(match self.format {
                    Format::Json => format!("{separator}\n{value}").into_bytes(),
                    Format::Csv | Format::CsvBom => csv_row(cells(&value)),
                });
            }
        }
        if self.next.is_none() && self.format == Format::Json {
            chunk.extend(b"\n]\n");
        }
        Ok(Some(chunk))
    }
}

fn cells(entry: &Value) -> [String; COLUMNS.len()] {
    let text = |value: &Value| match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    COLUMNS.map(|column| match column {
        "time" => wire::timestamp::format_millis(entry["at_ms"].as_u64().unwrap_or(0)),
        "game" | "env" => text(&entry["scope"][column]),
        "detail" => without_inner_formulas(&text(&entry[column])),
        _ => text(&entry[column]),
    })
}

/// Escapes each `;` before a formula, because a spreadsheet that splits at `;` would start a cell there. The JSON keeps
/// its value.
fn without_inner_formulas(json: &str) -> String {
    let mut parts = json.split(';');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |whole, part| whole + if is_formula(part) { "\\u003b" } else { ";" } + part)
}

/// Quotes every cell.
fn csv_row(cells: [String; COLUMNS.len()]) -> Vec<u8> {
    let mut writer = csv::WriterBuilder::new().quote_style(csv::QuoteStyle::Always).from_writer(Vec::new());
    writer.write_record(cells.map(without_formula)).expect("writing to memory cannot fail");
    writer.into_inner().expect("writing to memory cannot fail")
}

/// Prefixes an apostrophe to text that a spreadsheet would evaluate.
fn without_formula(cell: String) -> String {
    if is_formula(&cell) { format!("'{cell}") } else { cell }
}

fn is_formula(cell: &str) -> bool {
    cell.starts_with(['\t', '\r', '\n'])
        || cell.trim_start().starts_with(['=', '+', '-', '@', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'])
}
