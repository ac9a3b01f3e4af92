//! The stored form of a job.

use prost::Message;
use tables::{Record, Table};
use wire::code;

use crate::shared::error::{Error, Result};

const STATE_BYTES_MAX: usize = 64 * 1024;

/// The name of a job's kind, and its key.
pub(crate) type JobKey = (String, String);

pub(crate) type StoredJobs = Table<JobKey, StoredJob>;

/// Exists from a job's start until its last step.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_jobs", id = 0xF000_0042, key = JobKey, durability = "grouped")]
#[doc(hidden)]
pub struct StoredJob {
    #[prost(bytes = "vec", tag = "1")]
    pub state: Vec<u8>,
    /// The last key of the previous scan; empty before the first.
    #[prost(bytes = "vec", tag = "2")]
    pub cursor: Vec<u8>,
    #[prost(uint64, tag = "3")]
    pub steps: u64,
    #[prost(uint64, tag = "4")]
    pub records: u64,
    /// The provider that runs it.
    #[prost(string, tag = "5")]
    pub node: String,
    /// Grows during a long step, so that no other provider takes the job over.
    #[prost(uint64, tag = "6")]
    pub heartbeats: u64,
    /// The failed attempts of the current step.
    #[prost(uint32, tag = "7")]
    pub failures: u32,
    /// The error of the last of them.
    #[prost(string, tag = "8")]
    pub error: String,
}

impl StoredJob {
    /// Returns whether a step that began at `earlier` may still commit. The state separates two jobs with one key.
    pub fn is_still(&self, earlier: &Self) -> bool {
        self.node == earlier.node && self.steps == earlier.steps && self.state == earlier.state
    }

    pub(super) fn decode_state<S: Message + Default>(&self) -> Result<S> {
        let unreadable = |error| format!("failed to decode the state of a job: {error}");
        S::decode(self.state.as_slice())
            .map_err(|error| Error::framework(&code::DECODE_ERROR, unreadable(error)))
    }
}

pub(super) fn encode_state(state: &impl Message) -> Result<Vec<u8>> {
    if state.encoded_len() > STATE_BYTES_MAX {
        return Err(Error::framework(
            &code::LIMIT,
            "a job's state has at most 64 KiB; keep the rest in records",
        ));
    }
    Ok(state.encode_to_vec())
}
