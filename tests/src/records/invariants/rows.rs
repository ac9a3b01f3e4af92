//! A row has its record's last durable value when the grant is reduced, and whenever no commit log is left. A
//! write-back therefore loses, undoes and revives nothing. A clean stop leaves no log.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct Rows;

impl Invariant for Rows {
    fn name(&self) -> &'static str {
        "rows catch up with the log"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::Row { key, row, when } => hold(*row == ledger.stored[*key], || {
                format!(
                    "record {key} has the row {row:?} when {when}, but {:?} is durable",
                    ledger.stored[*key]
                )
            }),
            Seen::LogLeft { entries } => hold(*entries == 0, || format!("{entries} log entries are left")),
            _ => Ok(()),
        }
    }
}
