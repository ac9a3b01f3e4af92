//! The stages of an audit. Every audit begins with the cheap pass over recent postings. A full one, or one that has
//! found a fault there, continues with the replay and the items, which name each damaged holder.

use std::sync::Arc;

use linkstead::collections::{OrderedMap, RANGE_ENTRIES_MAX};
use linkstead::jobs::{Progress, Step, Stepped};
use linkstead::prelude::*;

use super::batch::{Batch, Pass};
use super::{AuditReport, BookCursor, Mismatch, Schedule, Scope};
use crate::common::{millis, now_ms};
use crate::economy::Ledger;
use crate::economy::records::ONLY;

const STEP_ITEMS: usize = 256;

/// The state of a running audit.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Audit {
    /// The last period that it covers.
    #[prost(uint64, tag = "1")]
    period: u64,
    /// The recent postings are those after this period.
    #[prost(uint64, tag = "2")]
    verified_period: u64,
    #[prost(bool, tag = "3")]
    is_full: bool,
    #[prost(enumeration = "Stage", tag = "4")]
    stage: i32,
    /// The last book that this pass has checked.
    #[prost(message, optional, tag = "5")]
    after: Option<BookCursor>,
    #[prost(message, required, tag = "6")]
    report: AuditReport,
    /// The postings that this pass has counted, including removed ones.
    #[prost(uint64, tag = "7")]
    numbered: u64,
    /// The same for the previous pass of this stage.
    #[prost(uint64, optional, tag = "8")]
    numbered_before: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
enum Stage {
    Recent = 0,
    Replay = 1,
    Items = 2,
}

/// An asset's sum over the books that the running pass has checked, unless it is 0. A catalog may have more assets
/// than fit into a job's state.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_ledger_audit_total", id = 0xF100_007F, key = (u8, String), durability = "grouped")]
pub(super) struct Total {
    /// A decimal number. Earlier releases wrote up to 128 bits, of which the lower 64 count.
    #[prost(string, tag = "1")]
    sum: String,
}

/// Runs the steps of audits and of the retention.
#[derive(Clone)]
pub(super) struct Checker {
    pub ledger: Ledger,
    pub schedule: Table<u8, Schedule>,
    pub totals: OrderedMap<u8, String, Total>,
    pub mismatches: metrics::Counter,
}

impl Checker {
    pub fn schedule(&self, tx: &mut DbTx) -> Result<Arc<Schedule>> {
        Ok(self.schedule.get(tx, &ONLY)?.unwrap_or_default())
    }

    /// Ends the ledger's period, and returns the first state of its audit.
    pub fn begin(&self, tx: &mut DbTx, scope: Scope) -> Result<Audit> {
        let started_ms = now_ms(tx);
        let schedule = self.schedule(tx)?;
        let interval_ms = millis(self.ledger.common.settings.economy.full_audit_interval.0);
        let is_full = scope == Scope::Full
            || schedule.has_mismatches()
            || schedule.full_ms == 0
            || schedule.full_ms + interval_ms <= started_ms;

        self.totals.clear(tx, &ONLY)?;
        let open = self.ledger.period.get_or_default(tx, &ONLY)?;
        let period = open.number;
        open.number += 1;
        Ok(Audit {
            period,
            // The replay covers the recent postings too.
            verified_period: schedule.period.filter(|_| !is_full).unwrap_or(period),
            is_full,
            report: AuditReport { started_ms, ..AuditReport::default() },
            ..Audit::default()
        })
    }

    pub async fn audit(self, step: Step<Audit>) -> Result<Stepped> {
        let audit = step.state();
        let pass = match audit.stage() {
            Stage::Recent => Pass::Recent { period: audit.period, verified_period: audit.verified_period },
            Stage::Replay => Pass::Replay { period: audit.period },
            Stage::Items => return self.check_items(step).await,
        };
        let batch = self.ledger.check_batch(audit.after.as_ref().map(BookCursor::key), pass).await?;
        let commit = step.commit(|tx, audit| match &batch {
            Some(batch) => self.add(tx, audit, batch),
            None => self.end_pass(tx, audit),
        });
        commit.await
    }

    fn add(&self, tx: &mut DbTx, audit: &mut Audit, batch: &Batch) -> Result<Progress> {
        if batch.is_overtaken {
            *audit = self.begin(tx, if audit.is_full { Scope::Full } else { Scope::Incremental })?;
            return Ok(Progress::more(0));
        }

        for (asset, amount) in batch.totals.iter().filter(|(_, amount)| **amount != 0) {
            let before = self.totals.get(tx, &ONLY, asset)?.and_then(|total| total.sum.parse::<i128>().ok());
            match amount.wrapping_add(before.unwrap_or(0) as i64) {
                0 => self.totals.remove(tx, &ONLY, asset)?,
                sum => self.totals.insert(tx, &ONLY, asset, Total { sum: sum.to_string() })?,
            };
        }

        audit.after = Some(BookCursor::new(&batch.last));
        audit.numbered += batch.numbered;
        audit.report.postings += batch.postings;
        audit.report.checked_postings += batch.checked_postings;
        audit.report.items += batch.item_moves;
        for (holder, problem) in &batch.problems {
            audit.report.add(holder, problem.clone());
        }
        Ok(Progress::more(batch.books))
    }

    fn end_pass(&self, tx: &mut DbTx, audit: &mut Audit) -> Result<Progress> {
        let wrong_count = self.totals.len(tx, &ONLY)?;
        let wrong = self.totals.page(tx, &ONLY, None, RANGE_ENTRIES_MAX)?.entries;
        self.totals.clear(tx, &ONLY)?;

        // An entry of another provider may become durable between the scans of its two books. So a total is wrong
        // only if the next pass finds no further postings. The ended period has finitely many.
        let needs_replay = audit.stage() == Stage::Recent && audit.report.mismatch_count > 0;
        if wrong_count > 0 && !needs_replay && audit.numbered_before != Some(audit.numbered) {
            audit.restart_pass(audit.stage(), Some(audit.numbered));
            return Ok(Progress::more(0));
        }

        if audit.stage() == Stage::Replay {
            audit.report.mismatch_count += wrong_count - wrong.len() as u64;
            for (asset, total) in wrong {
                audit.report.add("", format!("{asset} sums to {} instead of 0", total.sum));
            }
            audit.set_stage(Stage::Items);
        } else if audit.is_full || wrong_count > 0 || needs_replay {
            audit.is_full = true;
            audit.restart_pass(Stage::Replay, None);
        } else {
            return self.finish(tx, audit);
        }
        Ok(Progress::more(0))
    }

    async fn check_items(&self, mut step: Step<Audit>) -> Result<Stepped> {
        let items = step.scan(&self.ledger.items, .., STEP_ITEMS).await?;
        let unlisted = self.ledger.find_unlisted(&items).await?;
        let commit = step.commit(|tx, audit| {
            if items.is_empty() {
                return self.finish(tx, audit);
            }
            audit.report.items += items.len() as u64;
            for (id, owner) in &unlisted {
                audit.report.add(&owner.0, format!("item {id} is missing from the inventory"));
            }
            Ok(Progress::more(items.len()))
        });
        commit.await
    }

    fn finish(&self, tx: &mut DbTx, audit: &Audit) -> Result<Progress> {
        let report = AuditReport { is_incremental: !audit.is_full, ..audit.report.clone() };
        let schedule = self.schedule.get_or_default(tx, &ONLY)?;
        schedule.report = Some(report.clone());
        schedule.period = Some(audit.period);
        if audit.is_full {
            schedule.full_period = Some(audit.period);
            schedule.full_ms = report.started_ms;
        }

        let mismatches = self.mismatches.clone();
        tx.on_commit(move || {
            for Mismatch { holder, problem } in &report.mismatches {
                tracing::error!(
                    holder,
                    problem,
                    "the ledger's audit has found a mismatch; compare these records with a backup"
                );
            }
            mismatches.increment(report.mismatch_count);
        });
        Ok(Progress::done())
    }
}

impl Audit {
    fn restart_pass(&mut self, stage: Stage, numbered_before: Option<u64>) {
        self.set_stage(stage);
        self.after = None;
        self.numbered = 0;
        self.numbered_before = numbered_before;
        self.report = AuditReport { started_ms: self.report.started_ms, ..AuditReport::default() };
    }
}
