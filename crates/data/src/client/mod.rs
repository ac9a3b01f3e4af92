//! The columns that clients fetch, as protobuf pages. Every SDK decodes them with its generated types.
//!
//! A field's tag is a hash of its name, so a shipped client still reads the pages after columns are added or reordered.

mod decode;
mod descriptors;

use std::time::Duration;

use bytes::Bytes;
use prost::encoding;
use serde_json::Value;

pub use self::decode::Page;
pub use self::descriptors::descriptors;
use crate::bundle::{Document, sha256};
use crate::field::{Field, Kind};
use crate::row::{Column, TableSpec};
use crate::schema::Schema;

/// A page ends once it has this size.
const PAGE_BYTES: usize = 48 * 1024;
/// Tags lie above protobuf's reserved range, and take four bytes.
const TAGS: std::ops::Range<u32> = 20_000..1 << 25;
/// The fields of an `ItemCount`.
const ITEM_TAG: u32 = 1;
const COUNT_TAG: u32 = 2;

/// The client columns of one version.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Pages {
    /// The hash of the pages alone, so it reveals nothing about other columns.
    pub hash: String,
    /// The rows of all tables, by key.
    pub pages: Vec<Page>,
}

impl Pages {
    /// The tables of `document` have the declared columns.
    pub(crate) fn encode(schema: &Schema, document: &Document) -> Self {
        let mut all = Vec::new();
        let mut ends = vec![0];
        let mut encoded = Vec::new();
        for spec in client_tables(schema) {
            let table_tag = tag(spec.name);
            let columns: Vec<_> = client_columns(spec).map(|(at, it)| (at, tag(it.name), it.kind)).collect();
            for row in document.get(spec.name).iter().flat_map(|table| &table.rows) {
                if all.len() - ends[ends.len() - 1] >= PAGE_BYTES {
                    ends.push(all.len());
                }
                encoded.clear();
                columns.iter().for_each(|(at, tag, kind)| encode(*tag, kind, &row[*at], &mut encoded));
                encoding::bytes::encode(table_tag, &encoded, &mut all);
            }
        }
        ends.push(all.len());
        let all = Bytes::from(all);
        Self {
            hash: sha256(&all),
            pages: ends.windows(2).map(|ends| Page(all.slice(ends[0]..ends[1]))).collect(),
        }
    }
}

pub(crate) fn tag(name: &str) -> u32 {
    TAGS.start + (base::hash::bytes(name.as_bytes()) % TAGS.len() as u64) as u32
}

fn client_tables(schema: &Schema) -> impl Iterator<Item = &TableSpec> {
    schema.tables.iter().filter(|spec| client_columns(spec).next().is_some())
}

fn client_columns(spec: &TableSpec) -> impl Iterator<Item = (usize, &Column)> {
    spec.columns.iter().enumerate().filter(|(_, column)| column.is_client)
}

fn encode(tag: u32, kind: &Kind, value: &Value, out: &mut Vec<u8>) {
    let mut double = |number: Option<f64>| encoding::double::encode(tag, &number.unwrap_or_default(), out);
    match (kind, value) {
        (_, Value::Null) => {}
        (Kind::List(inner), Value::Array(values)) => values.iter().for_each(|it| encode(tag, inner, it, out)),
        (Kind::Optional(inner), _) => encode(tag, inner, value, out),
        (Kind::Counted { item, count }, _) => {
            let mut message = Vec::new();
            encode(ITEM_TAG, item, &value["item"], &mut message);
            encode(COUNT_TAG, count, &value["count"], &mut message);
            encoding::bytes::encode(tag, &message, out);
        }
        (Kind::Float { .. }, _) => double(value.as_f64()),
        (Kind::Duration, _) => double(Duration::from_value(value).map(|it| it.as_nanos() as f64 / 1e6)),
        (Kind::Time, Value::String(text)) => {
            double(text.parse::<jiff::Timestamp>().ok().map(|it| it.as_millisecond() as f64))
        }
        // All integer types share this encoding, so a column can be widened.
        (Kind::Integer { .. }, Value::Number(number)) => {
            encoding::uint64::encode(tag, &(number.as_i128().unwrap_or_default() as u64), out);
        }
        (Kind::Bool, Value::Bool(value)) => encoding::bool::encode(tag, value, out),
        (Kind::Text | Kind::Literal | Kind::Choice(_), Value::String(text)) => {
            encoding::string::encode(tag, text, out)
        }
        _ => encoding::string::encode(tag, &value.to_string(), out),
    }
}
