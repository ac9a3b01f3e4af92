//! The stored heartbeat of a host. Its tags are part of the storage format.

use std::collections::BTreeMap;

use prost::Message;

use super::records::Uptime;

/// A host's state. Each heartbeat raises the version of this record.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct HostRecord {
    #[prost(string, tag = "1")]
    pub node: String,
    #[prost(uint64, tag = "2")]
    pub incarnation: u64,
    #[prost(string, tag = "3")]
    pub region: String,
    #[prost(string, tag = "4")]
    pub build: String,
    #[prost(fixed64, tag = "5")]
    pub content: u64,
    #[prost(uint32, tag = "6")]
    pub capacity: u32,
    #[prost(uint32, tag = "7")]
    pub matches: u32,
    #[prost(uint64, tag = "8")]
    pub lease_ms: u64,
    /// It is not draining, and has its gateways and its records.
    #[prost(bool, tag = "9")]
    pub available: bool,
    /// Its replies are late.
    #[prost(bool, tag = "10")]
    pub slow: bool,
    /// It has ended, so its lease does not need to expire.
    #[prost(bool, tag = "11")]
    pub stopped: bool,
    /// It has no gateway or has been replaced, and may release its matches.
    #[prost(bool, tag = "12")]
    pub cut_off: bool,
    /// The other builds whose matches it migrates.
    #[prost(string, repeated, tag = "13")]
    pub continues: Vec<String>,
    /// By region, and under the empty name for all together. Empty unless the clocks of its matches stop in downtime.
    #[prost(btree_map = "string, message", tag = "14")]
    pub uptimes: BTreeMap<String, Uptime>,
    /// It runs matches with `Spec::hashes_random`. A new match gets that only if all hosts do.
    #[prost(bool, tag = "15")]
    pub hashes_random: bool,
    /// It replays the logs of the builds in `continues`, and so needs no final snapshot.
    #[prost(bool, tag = "16")]
    pub continues_logs: bool,
}
