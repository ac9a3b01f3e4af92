//! Finds out what a transaction or scan was waiting for when it timed out. It runs only after the timeout, so the
//! waits themselves keep no record.

use std::fmt::Display;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use base::{Mono, Span};
use node::lock::Mutex;
use wire::code;

use super::Cache;
use crate::cell::permit::Obstacle;
use crate::cell::{CellRef, LockCell};

/// An older error of the storage is unlikely to explain a timeout.
const ERROR_AGE_MAX: Span = Span::secs(60);

/// What the shell knows about the storage.
#[derive(Default)]
pub(crate) struct StorageHealth {
    last_error: Mutex<Option<(Mono, String)>>,
    /// Fence barriers that now wait only for commit logs.
    pub recoveries: AtomicUsize,
    /// Whether the sealed batch waits for a write-back.
    pub is_log_full: AtomicBool,
}

/// The wait that a deadline has interrupted.
pub(crate) enum Awaited {
    /// `denial` is the code with which the global cache last denied one of the transaction's acquires.
    Record {
        cell: CellRef,
        denial: Option<i32>,
    },
    OwnFlush,
    /// Any other wait, in words.
    Other(&'static str),
}

impl Cache {
    pub(crate) fn note_storage_error(&self, error: &dyn Display) {
        *self.health.last_error.lock() = Some((self.now(), error.to_string()));
    }

    /// Logs a timeout with its cause, and returns the cause.
    pub(crate) fn report_timeout(&self, timeout: Span, awaited: &Awaited) -> String {
        let mut cause = self.describe(awaited);
        if let Some((at, error)) = self.health.last_error.lock().clone()
            && self.now().since(at) <= ERROR_AGE_MAX
        {
            cause += &format!(
                " (last storage error, {} s ago: {error})",
                self.now().since(at).as_millis() / 1_000
            );
        }

        tracing::warn!("timed out after {timeout} waiting for {cause}; failing the operation");
        cause
    }

    fn describe(&self, awaited: &Awaited) -> String {
        match awaited {
            Awaited::Record { cell, denial } => self.describe_record(cell, *denial),
            Awaited::OwnFlush if self.health.is_log_full.load(Ordering::Relaxed) => {
                "the write-back of this provider's commit log".to_owned()
            }
            Awaited::OwnFlush => "this provider's flush of its commits".to_owned(),
            Awaited::Other(what) => (*what).to_owned(),
        }
    }

    fn describe_record(&self, cell: &CellRef, denial: Option<i32>) -> String {
        let cell = cell.locked();
        let is_recovering = self.health.recoveries.load(Ordering::Relaxed) > 0;
        let what = match cell.permit.obstacle() {
            Some(Obstacle::Load) if !self.delays_loads() => "the storage to load",
            Some(Obstacle::Load) if is_recovering => "the recovery of a commit log before loading",
            Some(Obstacle::Load) => "the storage to raise a fence before loading",
            Some(Obstacle::Hold) => "the end of this provider's hold on",
            Some(Obstacle::Flush) if self.log.holds(&cell) => {
                "the write-back of this provider's commit log with"
            }
            Some(Obstacle::Flush) => "this provider's flush of",
            _ if denial == Some(code::TIMEOUT.number) => "another provider to flush and release",
            _ if denial == Some(code::WARMING.number) => {
                "the end of the global cache's grace period to acquire"
            }
            Some(Obstacle::Grant) | None => "the global cache to grant",
        };
        format!("{what} a record of table {}", cell.shelf.meta().name)
    }
}
