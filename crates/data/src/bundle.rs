//! The stored form of all tables: JSON in gzip, identified by the SHA-256 of the JSON. It is readable without the row
//! types, so one build can compare or validate another's bundle.

use std::collections::BTreeMap;
use std::io::{Read, Write};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::problem::{Problem, Problems};

/// The size limit of a bundle.
pub const BUNDLE_BYTES_MAX: usize = 30 * 1024 * 1024;
const UNPACKED_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The first line. It ends in the format's version.
const HEADER: &[u8] = b"linkstead-data 1\n";

/// The tables of a bundle, by name.
pub type Document = BTreeMap<String, StoredTable>;

/// A table of a bundle.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoredTable {
    /// The position of the key among the columns.
    pub key: usize,
    /// The positions of the other parts of a composite key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further_keys: Vec<usize>,
    /// The names of the columns.
    pub columns: Vec<String>,
    /// Sorted by key, with one value per column.
    pub rows: Vec<Vec<Value>>,
    /// The optional columns that one of its files lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omitted: Vec<String>,
}

/// An immutable version of all tables. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bundle {
    hash: String,
    bytes: Bytes,
}

impl Bundle {
    /// Encodes tables. Fails above the size limits.
    #[doc(hidden)]
    pub fn pack(document: &Document) -> Result<Self, Problems> {
        Self::pack_tables(document)
    }

    pub(crate) fn pack_tables(document: &BTreeMap<String, impl Serialize>) -> Result<Self, Problems> {
        let mut unpacked = HEADER.to_vec();
        serde_json::to_writer(&mut unpacked, document).map_err(problem)?;
        within(unpacked.len(), UNPACKED_BYTES_MAX)?;
        let mut encoder = GzEncoder::new(Vec::new(), Compression::new(2));
        let bytes = encoder.write_all(&unpacked).and_then(|()| encoder.finish()).map_err(problem)?;
        within(bytes.len(), BUNDLE_BYTES_MAX)?;
        Ok(Self { hash: sha256(&unpacked), bytes: bytes.into() })
    }

    /// Reads the [`bytes`](Self::bytes) of a bundle.
    ///
    /// # Errors
    ///
    /// Fails if they are damaged, too large, or of a later format.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, Problems> {
        within(bytes.len(), BUNDLE_BYTES_MAX)?;
        Ok(Self { hash: sha256(&unpack(&bytes)?), bytes })
    }

    /// Returns the hash of the content, as 64 hexadecimal digits.
    pub fn hash(&self) -> &str {
        &self.hash
    }

    /// Returns the content of a `.bundle` file.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the text of each table. Decoding and encoding it again might change the last digit of a number.
    pub(crate) fn encoded_tables(&self) -> Result<BTreeMap<String, Box<RawValue>>, Problems> {
        serde_json::from_slice(&unpack(&self.bytes)?[HEADER.len()..]).map_err(damaged)
    }

    /// Decodes the tables.
    #[doc(hidden)]
    pub fn document(&self) -> Result<Document, Problems> {
        let document: Document =
            serde_json::from_slice(&unpack(&self.bytes)?[HEADER.len()..]).map_err(damaged)?;
        for (name, StoredTable { key, further_keys, columns, rows, .. }) in &document {
            let has_keys = further_keys.iter().chain([key]).all(|at| *at < columns.len());
            if !has_keys || rows.iter().any(|row| row.len() != columns.len()) {
                return Err(damaged(format_args!("the rows of {name:?} do not fit its columns")));
            }
        }
        Ok(document)
    }
}

fn unpack(bytes: &[u8]) -> Result<Vec<u8>, Problems> {
    let mut unpacked = Vec::new();
    GzDecoder::new(bytes).take(UNPACKED_BYTES_MAX as u64 + 1).read_to_end(&mut unpacked).map_err(damaged)?;
    within(unpacked.len(), UNPACKED_BYTES_MAX)?;
    match unpacked.starts_with(HEADER) {
        true => Ok(unpacked),
        false => Err(problem("it is no bundle of format 1; build it with this release")),
    }
}

pub(crate) fn sha256(bytes: &[u8]) -> String {
    hex::encode(ring::digest::digest(&ring::digest::SHA256, bytes))
}

fn within(bytes: usize, max: usize) -> Result<(), Problems> {
    if bytes <= max {
        Ok(())
    } else {
        Err(problem("it exceeds 30 MiB, or 256 MiB unpacked; remove rows or columns"))
    }
}

fn damaged(cause: impl std::fmt::Display) -> Problems {
    problem(format_args!("it is damaged ({cause}); build it again"))
}

fn problem(text: impl std::fmt::Display) -> Problems {
    Problem::in_file("bundle", text).into()
}
