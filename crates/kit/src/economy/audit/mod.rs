//! Verifies the ledger beside live traffic, and removes expired postings. Each is a resumable job of its own.
//!
//! | module | purpose |
//! |---|---|
//! | `job` | the stages of an audit |
//! | `batch` | reads the next books and balances from the storage |
//! | `recent` | checks a book's postings since the last audit |
//! | `book` | replays all of a book |
//! | `items` | checks that each unique item is in its owner's inventory |
//! | `retention` | removes expired postings |

mod batch;
mod book;
mod items;
mod job;
mod recent;
mod retention;
#[cfg(test)]
mod tests;

use linkstead::jobs::Job;
use linkstead::prelude::*;

use self::job::{Audit, Checker};
use self::retention::Retention;
use super::Ledger;
use super::records::{BookKey, ONLY};
use crate::common::{DAY_MS, millis, now_ms};

const LISTED_MAX: usize = 100;
/// The key of the only job of each kind.
const JOB_KEY: &str = "ledger";

/// The result of an audit.
#[derive(Clone, PartialEq, prost::Message, Shape, serde::Serialize)]
#[non_exhaustive]
pub struct AuditReport {
    /// Its start, in Unix milliseconds.
    #[prost(uint64, tag = "1")]
    pub started_ms: u64,
    /// The stored postings from before its start. Each move has two.
    #[prost(uint64, tag = "2")]
    pub postings: u64,
    /// The unique items. An incremental audit counts their moves since the previous audit instead.
    #[prost(uint64, tag = "3")]
    pub items: u64,
    /// 0 if the ledger is correct.
    #[prost(uint64, tag = "4")]
    pub mismatch_count: u64,
    /// The first 100 mismatches.
    #[prost(message, repeated, tag = "5")]
    pub mismatches: Vec<Mismatch>,
    /// Whether it has left out the postings that the previous audit covered.
    #[prost(bool, tag = "6")]
    pub is_incremental: bool,
    /// Those of the `postings` that it has checked.
    #[prost(uint64, tag = "7")]
    pub checked_postings: u64,
}

/// A fault that an audit has found.
#[derive(Clone, PartialEq, prost::Message, Shape, serde::Serialize)]
#[non_exhaustive]
pub struct Mismatch {
    /// The holder's text form; empty for an asset's total.
    #[prost(string, tag = "1")]
    pub holder: String,
    /// The values that differ.
    #[prost(string, tag = "2")]
    pub problem: String,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_ledger_audit", id = 0xF100_0079, key = u8, durability = "sync")]
struct Schedule {
    /// The start of the last scheduled audit.
    #[prost(uint64, tag = "1")]
    last_ms: u64,
    #[prost(message, optional, tag = "2")]
    report: Option<AuditReport>,
    /// The period that the last audit has covered.
    #[prost(uint64, optional, tag = "3")]
    period: Option<u64>,
    /// The same for the last full audit.
    #[prost(uint64, optional, tag = "4")]
    full_period: Option<u64>,
    /// The start of the last full audit; 0 if the next audit must be one.
    #[prost(uint64, tag = "5")]
    full_ms: u64,
    /// The start of the last removal of expired postings.
    #[prost(uint64, tag = "6")]
    retention_ms: u64,
}

/// A [`BookKey`] in the state of a job.
#[derive(Clone, PartialEq, prost::Message)]
struct BookCursor {
    #[prost(string, tag = "1")]
    holder: String,
    #[prost(uint32, tag = "2")]
    server: u32,
}

#[derive(Clone, Copy, PartialEq)]
enum Scope {
    Full,
    Incremental,
}

/// Verifies that every balance equals its postings, that each asset sums to zero, and that each unique item has one
/// owner. Cheap to clone.
#[derive(Clone)]
pub struct Auditor {
    checker: Checker,
    audits: Job<Audit>,
    removals: Job<Retention>,
}

impl Auditor {
    /// Returns the handle. Fails without [`Kit::economy`](crate::Kit::economy).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let checker = Checker {
                ledger: Ledger::open(setup)?,
                schedule: setup.table()?,
                totals: setup.ordered_map()?,
                mismatches: metrics::counter!("linkstead_ledger_mismatches_total"),
            };
            let audits = setup.job("kit_ledger_audit", {
                let checker = checker.clone();
                move |step| checker.clone().audit(step)
            })?;
            let removals = setup.job("kit_ledger_retention", {
                let checker = checker.clone();
                move |step| checker.clone().remove_expired(step)
            })?;

            let auditor = Self { checker, audits, removals };
            let checked = auditor.clone();
            setup.invariant("the ledger passes its audit", async move |records| {
                let mismatches = checked.verify_all().await?.mismatches;
                records.check(mismatches.is_empty(), format!("{mismatches:?}"))
            });
            Ok(auditor)
        })
    }

    /// Returns the report of the audit that has ended last.
    pub fn last_report(&self, tx: &mut DbTx) -> Result<Option<AuditReport>> {
        Ok(self.checker.schedule(tx)?.report.clone())
    }

    /// Runs a [full audit](Self::verify_all). If it finds no mismatch, this then removes the expired postings.
    ///
    /// # Errors
    ///
    /// As for `verify_all`.
    pub async fn run(&self) -> Result<AuditReport> {
        let report = self.verify_all().await?;
        if report.mismatch_count > 0 {
            return Ok(report);
        }

        // A running removal may have passed postings that have expired since.
        let mut has_started = false;
        while !has_started {
            has_started = self.checker.ledger.common.db.transact(|tx| self.start_removal(tx)).await?;
            self.removals.wait(JOB_KEY).await?;
        }
        Ok(report)
    }

    /// Runs an audit that replays every stored posting, and logs and counts each mismatch. It first waits for a running
    /// audit.
    ///
    /// # Errors
    ///
    /// Fails if records are unavailable. That is no mismatch, and the audit continues without its caller.
    pub async fn verify_all(&self) -> Result<AuditReport> {
        self.verify(Scope::Full).await
    }

    /// Runs the audit that the schedule runs. It checks the totals of all balances, and the postings since the previous
    /// audit. It becomes a full one if it finds a fault, if the previous one did, or after `full_audit_interval`.
    ///
    /// # Errors
    ///
    /// As for [`verify_all`](Self::verify_all).
    pub async fn verify_new(&self) -> Result<AuditReport> {
        self.verify(Scope::Incremental).await
    }

    /// Starts the audit and the removal of expired postings, each if its interval has passed.
    pub(super) fn start_if_due(&self, tx: &mut DbTx) -> Result<()> {
        let now = now_ms(tx);
        let interval_ms = millis(self.checker.ledger.common.settings.economy.audit_interval.0);
        let schedule = self.checker.schedule(tx)?;
        if schedule.last_ms + interval_ms <= now && self.start_audit(tx, Scope::Incremental)? {
            self.checker.schedule.get_or_default(tx, &ONLY)?.last_ms = now;
        }
        if schedule.retention_ms + interval_ms.min(DAY_MS) <= now {
            self.start_removal(tx)?;
        }
        Ok(())
    }

    async fn verify(&self, scope: Scope) -> Result<AuditReport> {
        let Ledger { common, period, .. } = &self.checker.ledger;
        let open_period = common.db.run(|tx| period.get(tx, &ONLY)).await?.map_or(0, |period| period.number);
        loop {
            let poll = common.db.transact(|tx| {
                let schedule = self.checker.schedule(tx)?;
                let covered = if scope == Scope::Full { schedule.full_period } else { schedule.period };
                if covered >= Some(open_period) {
                    return Ok(schedule.report.clone());
                }
                self.start_audit(tx, scope).map(|_| None)
            });
            match poll.await? {
                Some(report) => return Ok(report),
                None => self.audits.wait(JOB_KEY).await?,
            }
        }
    }

    /// Returns false if an audit is running.
    fn start_audit(&self, tx: &mut DbTx, scope: Scope) -> Result<bool> {
        if self.audits.state(tx, JOB_KEY)?.is_some() {
            return Ok(false);
        }
        let audit = self.checker.begin(tx, scope)?;
        self.audits.start(tx, JOB_KEY, &audit)
    }

    /// Returns false if a removal is running.
    fn start_removal(&self, tx: &mut DbTx) -> Result<bool> {
        let now = now_ms(tx);
        let kept_ms = millis(self.checker.ledger.common.settings.economy.retention.0);
        let has_started =
            self.removals.start(tx, JOB_KEY, &Retention::before(now.saturating_sub(kept_ms)))?;
        if has_started {
            self.checker.schedule.get_or_default(tx, &ONLY)?.retention_ms = now;
        }
        Ok(has_started)
    }
}

impl AuditReport {
    fn add(&mut self, holder: &str, problem: String) {
        self.mismatch_count += 1;
        if self.mismatches.len() < LISTED_MAX {
            self.mismatches.push(Mismatch { holder: holder.to_owned(), problem });
        }
    }
}

impl Schedule {
    fn has_mismatches(&self) -> bool {
        self.report.as_ref().is_some_and(|report| report.mismatch_count > 0)
    }
}

impl BookCursor {
    fn new((holder, server): &BookKey) -> Self {
        Self { holder: holder.clone(), server: *server }
    }

    fn key(&self) -> BookKey {
        (self.holder.clone(), self.server)
    }
}
