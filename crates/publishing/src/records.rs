//! The records of data tables and live settings. Their tags are part of the storage format.

use bytes::Bytes;
use prost::Message;
use serde::Serialize;
use tables::{Record, Shape};

use crate::error::{Result, invalid};

/// The current bundle of a subject. It has a record of its own, so that only a publication takes it from its readers.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_data_heads", id = 0xF000_00A0, key = String, durability = "sync")]
pub(crate) struct Head {
    #[prost(string, tag = "1")]
    pub hash: String,
}

/// The bundles and versions of a subject.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_data_catalogs", id = 0xF000_00A1, key = String, durability = "sync")]
pub(crate) struct Catalog {
    /// The oldest first.
    #[prost(message, repeated, tag = "1")]
    pub bundles: Vec<StoredBundle>,
    /// The last one is current.
    #[prost(message, repeated, tag = "2")]
    pub versions: Vec<Publication>,
    /// By time.
    #[prost(message, repeated, tag = "3")]
    pub scheduled: Vec<Publication>,
    #[prost(uint64, tag = "4")]
    pub last_scheduled: u64,
    /// The bundle that the providers vote on; empty for none.
    #[prost(string, tag = "5")]
    pub proposal: String,
    /// The number of the latest proposal.
    #[prost(uint64, tag = "6")]
    pub round: u64,
}

#[derive(Clone, PartialEq, Message, Shape, Serialize)]
#[record(crate = "tables")]
pub(crate) struct StoredBundle {
    #[prost(string, tag = "1")]
    pub hash: String,
    #[prost(uint32, tag = "2")]
    pub bytes: u32,
    #[prost(uint64, tag = "3")]
    pub at_ms: u64,
    #[prost(string, tag = "4")]
    pub by: String,
    /// All parts are stored and have the hash.
    #[prost(bool, tag = "5")]
    #[serde(skip)]
    pub is_complete: bool,
    /// When it last stopped being current, or a match took it after that; 0 if it never was current.
    #[prost(uint64, tag = "6")]
    #[serde(skip)]
    pub replaced_ms: u64,
    /// The tables that an upload has copied from the bundle `kept_from`, until this one is published.
    #[prost(string, repeated, tag = "7")]
    #[serde(skip)]
    pub kept: Vec<String>,
    #[prost(string, tag = "8")]
    #[serde(skip)]
    pub kept_from: String,
}

/// A version, or a publication at a set time.
#[derive(Clone, PartialEq, Message, Shape, Serialize)]
#[record(crate = "tables")]
pub(crate) struct Publication {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(string, tag = "2")]
    pub hash: String,
    #[prost(uint64, tag = "3")]
    pub at_ms: u64,
    #[prost(string, tag = "4")]
    pub by: String,
    #[prost(string, tag = "5")]
    pub approved_by: String,
    #[prost(string, tag = "6")]
    pub note: String,
    /// Why it was refused at its time.
    #[prost(string, tag = "7")]
    pub failure: String,
}

/// A part of a bundle, by hash and position.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_data_parts", id = 0xF000_00A2, key = (String, u32), durability = "sync")]
pub(crate) struct Part {
    #[prost(bytes = "bytes", tag = "1")]
    pub bytes: Bytes,
}

/// A provider's latest vote on each subject that it declares, by node name.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_data_votes", id = 0xF000_00A3, key = String, durability = "sync")]
pub(crate) struct Votes {
    #[prost(message, repeated, tag = "1")]
    pub votes: Vec<Vote>,
}

#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Vote {
    #[prost(string, tag = "1")]
    pub subject: String,
    #[prost(uint64, tag = "2")]
    pub round: u64,
    #[prost(string, optional, tag = "3")]
    pub refusal: Option<String>,
}

impl Catalog {
    /// Returns the hash of the current bundle; empty before the first.
    pub fn current(&self) -> &str {
        self.versions.last().map_or("", |version| &version.hash)
    }

    /// Finds a complete bundle by at least 8 digits of its hash.
    pub fn bundle(&self, prefix: &str) -> Result<&StoredBundle> {
        let prefix = prefix.trim().to_lowercase();
        let found: Vec<_> =
            self.bundles.iter().filter(|it| it.is_complete && it.hash.starts_with(&prefix)).collect();

        match found[..] {
            [one] if prefix.len() >= 8 => Ok(one),
            [] => Err(invalid(format_args!("no stored bundle has the hash {prefix:?}; upload it first"))),
            _ => Err(invalid(format_args!("the hash {prefix:?} is too short; give more digits, at least 8"))),
        }
    }
}
