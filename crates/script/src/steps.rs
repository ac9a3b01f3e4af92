//! Follows the steps of an action or an invariant in a simulation: it places faults between those of an action, and
//! finds the writers of the records that an invariant has read. Outside a simulation it does nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::time::Duration;

use linkstead::Error;
use linkstead::crates::net::machine::simulator;
use linkstead::prelude::DbTx;
use linkstead::raw::RawRow;
use parking_lot::Mutex;

use crate::fault::exception;
use crate::program::cause_of;
use crate::records::Table;
use crate::values::random_below;

/// Longer than a bot thinks, and than a commit takes to become durable.
const DELAY_MS_MAX: u64 = 1_500;
/// A further record is not part of the report.
const RECORDS_MAX: usize = 100_000;

pub(crate) struct Steps {
    is_action: bool,
    /// The table and the key of each record that an action has written, or an invariant has read.
    records: Mutex<BTreeSet<(&'static str, Vec<u8>)>>,
}

impl Steps {
    pub fn new(is_action: bool) -> Self {
        Self { is_action, records: Mutex::default() }
    }

    /// Applies the faults that precede the operation with this number, from 1.
    pub async fn before(&self, number: u32) {
        let faults = || simulator().map(|it| it.step_faults()).unwrap_or_default();
        if !self.is_action || number == 1 {
            return;
        }

        // Before its first write, a crash looks like a request that never arrived.
        let may_crash = || faults().crashes && !self.records.lock().is_empty();
        if faults().delays || may_crash() {
            // Sleep: the fault, in virtual time.
            tokio::time::sleep(Duration::from_millis(random_below(DELAY_MS_MAX))).await;
        }
        if may_crash() {
            tracing::warn!("crashing between two steps of an action");
            simulator().inspect(|it| it.crash());
            std::future::pending::<()>().await;
        }
    }

    pub fn note_attempt(&self, tx: &DbTx) {
        self.note(|| tx.records_used(!self.is_action));
    }

    pub fn note_rows(&self, table: &Table, rows: &[RawRow]) {
        if !self.is_action {
            self.note(|| rows.iter().map(|row| (table.kind.schema.name, row.key().to_vec())).collect());
        }
    }

    fn note(&self, used: impl FnOnce() -> Vec<(&'static str, Vec<u8>)>) {
        let mut records = self.records.lock();
        if simulator().is_some() && records.len() < RECORDS_MAX {
            records.extend(used());
        }
    }

    /// Adds the last writers to the error of an invariant, with one line for each table.
    pub fn explain(&self, error: Error) -> Error {
        let mut tables = BTreeMap::<_, BTreeMap<_, u32>>::new();
        for (table, key) in &*self.records.lock() {
            if let Some(writer) = simulator().and_then(|it| it.last_writer(table, key)) {
                *tables.entry(*table).or_default().entry(writer).or_default() += 1;
            }
        }

        let mut text = cause_of(error);
        for (table, writers) in tables {
            let writers: Vec<_> =
                writers.iter().map(|(writer, count)| format!("{count} by {writer}")).collect();
            let _ = write!(
                text,
                "\n  the records that it read of {table} were last written: {}",
                writers.join(", ")
            );
        }
        exception(text)
    }
}
