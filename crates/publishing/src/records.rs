//! The records of data tables and live settings. Their tags are part of the storage format.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;
use release::Change;
use serde::{Serialize, Serializer};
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
    /// Read it with [`withdrawal`](Self::withdrawal).
    #[prost(message, optional, tag = "7")]
    pub withdrawn: Option<Withdrawal>,
}

/// A proposal that the providers have accepted, and that does not become current now.
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Withdrawal {
    #[prost(string, tag = "1")]
    pub hash: String,
    /// A later round ends it, also one that a provider of 1859de7 begins.
    #[prost(uint64, tag = "2")]
    pub round: u64,
    /// `None` if it is only scheduled.
    #[prost(string, optional, tag = "3")]
    pub refusal: Option<String>,
    /// The build of a unique index has caused the refusal.
    #[prost(bool, tag = "4")]
    pub has_duplicates: bool,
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
    /// The parts that its latest upload has copied from `kept_from`.
    #[prost(string, repeated, tag = "7")]
    #[serde(skip)]
    pub kept: Vec<String>,
    /// The bundle that was current at that upload, until this one is published.
    #[prost(string, tag = "8")]
    #[serde(skip)]
    pub kept_from: String,
    /// The parts for which it was uploaded. Without any, those are all but `kept`.
    #[prost(string, repeated, tag = "9")]
    #[serde(skip)]
    pub parts: Vec<String>,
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
    /// The bundle that a scheduled publication expects before it.
    #[prost(string, tag = "8")]
    #[serde(skip_serializing_if = "String::is_empty")]
    pub base: String,
    #[prost(bool, tag = "9")]
    #[serde(skip)]
    pub is_rollback: bool,
    /// Whether the release of a deployed folder has made it.
    #[prost(bool, tag = "10")]
    #[serde(skip)]
    pub is_release: bool,
    /// It has its `changes` and `accepted`. A provider of 1859de7 stores neither.
    #[prost(bool, tag = "11")]
    #[serde(skip)]
    pub is_planned: bool,
    #[prost(message, repeated, tag = "12")]
    #[serde(rename = "parts", serialize_with = "names_of_parts")]
    pub changes: Vec<StoredChange>,
    /// The names of the harms that a scheduled publication may do.
    #[prost(string, repeated, tag = "13")]
    #[serde(skip)]
    pub accepted: Vec<String>,
}

/// A [`Change`].
#[derive(Clone, PartialEq, Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct StoredChange {
    #[prost(string, tag = "1")]
    pub part: String,
    #[prost(string, tag = "2")]
    pub from: String,
    #[prost(string, tag = "3")]
    pub to: String,
}

/// The [`release::Meanings`] of a subject's versions.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_data_meanings", id = 0xF000_00A5, key = String, durability = "sync")]
pub(crate) struct StoredMeanings {
    #[prost(string, tag = "1")]
    pub json: String,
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

/// The folder that was released last, and those that the providers have.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_data_releases", id = 0xF000_00A4, key = String, durability = "sync")]
pub(crate) struct Releases {
    /// The hash of its bundle; empty if none is known.
    #[prost(string, tag = "1")]
    pub folder: String,
    /// Those of its tables and its code.
    #[prost(btree_map = "string, string", tag = "2")]
    pub digests: BTreeMap<String, String>,
    /// The bundle that its release has made current.
    #[prost(string, tag = "3")]
    pub bundle: String,
    /// The tables of that folder that were not released.
    #[prost(string, repeated, tag = "4")]
    pub conflicts: Vec<String>,
    #[prost(message, repeated, tag = "5")]
    pub providers: Vec<Deployed>,
    /// The folders that were released before, the oldest first.
    #[prost(string, repeated, tag = "6")]
    pub earlier: Vec<String>,
    /// More than one provider had the folder at its release.
    #[prost(bool, tag = "7")]
    pub had_several: bool,
    /// The version that was current after its release.
    #[prost(uint64, tag = "8")]
    pub version: u64,
    /// Its `provider.accept`.
    #[prost(string, repeated, tag = "9")]
    pub accepted: Vec<String>,
}

/// The folder of a provider's latest start.
#[derive(Clone, PartialEq, Message, Shape, Serialize)]
#[record(crate = "tables")]
pub(crate) struct Deployed {
    #[prost(string, tag = "1")]
    pub node: String,
    /// Empty if it has none that it can read.
    #[prost(string, tag = "2")]
    pub folder: String,
    /// The provider has got this folder since the last release. Otherwise it has missed that one, and releases nothing.
    #[prost(bool, tag = "3")]
    #[serde(skip)]
    pub is_new: bool,
    /// It did not run during the last release, so the next one does not wait for it.
    #[prost(bool, tag = "4")]
    #[serde(skip)]
    pub is_gone: bool,
    /// Why the folder is not released.
    #[prost(string, tag = "5")]
    pub why: String,
    /// The stored bundle that awaits an approval or a consent.
    #[prost(string, tag = "6")]
    pub bundle: String,
    /// The digest of the code that was current when the first provider got this folder.
    #[prost(string, tag = "7")]
    #[serde(skip)]
    pub replaces_code: String,
}

impl From<&Change> for StoredChange {
    fn from(change: &Change) -> Self {
        Self { part: change.part.clone(), from: change.from.clone(), to: change.to.clone() }
    }
}

impl From<&StoredChange> for Change {
    fn from(change: &StoredChange) -> Self {
        Self { part: change.part.clone(), from: change.from.clone(), to: change.to.clone() }
    }
}

fn names_of_parts<S: Serializer>(changes: &[StoredChange], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(changes.iter().map(|change| &change.part))
}

impl Catalog {
    /// Returns why the latest proposal is refused, if that is for duplicates.
    pub fn duplicates(&self) -> Option<&str> {
        self.withdrawal().filter(|withdrawal| withdrawal.has_duplicates)?.refusal.as_deref()
    }

    pub fn withdrawal(&self) -> Option<&Withdrawal> {
        self.withdrawn.as_ref().filter(|withdrawal| withdrawal.round == self.round)
    }

    /// Returns the scheduled publications that have not failed, by time.
    pub fn pending(&self) -> impl Iterator<Item = &Publication> {
        self.scheduled.iter().filter(|entry| entry.failure.is_empty())
    }

    /// Returns the number of the publication that a version is, or returns to. It is 0 if that is no longer listed.
    pub fn origin(&self, version: &Publication) -> u64 {
        let mut earlier = self.versions.iter().filter(|other| other.number <= version.number);
        earlier
            .rfind(|other| !other.is_rollback && other.hash == version.hash)
            .map_or(0, |origin| origin.number)
    }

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

#[cfg(test)]
mod tests {
    use super::*;

    /// Never change these bytes.
    #[test]
    fn releases_of_format_1_decode() {
        let stored = b"\x0a\x01f\x12\x06\x0a\x01t\x12\x01d\x1a\x01b\x22\x01c\
                       \x2a\x13\x0a\x01n\x12\x01g\x18\x01\x20\x01\x2a\x01w\x32\x01a\x3a\x01r\x32\x01e\x38\x01";
        let provider = Deployed {
            node: "n".into(),
            folder: "g".into(),
            is_new: true,
            is_gone: true,
            why: "w".into(),
            bundle: "a".into(),
            replaces_code: "r".into(),
        };
        let releases = Releases {
            folder: "f".into(),
            digests: [("t".into(), "d".into())].into(),
            bundle: "b".into(),
            conflicts: vec!["c".into()],
            providers: vec![provider],
            earlier: vec!["e".into()],
            had_several: true,
            ..Releases::default()
        };
        assert_eq!(Releases::decode(&stored[..]).unwrap(), releases);
    }
}
