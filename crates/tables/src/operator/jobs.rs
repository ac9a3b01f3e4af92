//! An operator's requests for a table's indexes and migrations.

use std::sync::Arc;

use base::Span;
use serde_json::{Value, json};

use super::{JsonTable, RecordFailure, RecordOperation, RecordRequest};
use crate::collections::Collections;
use crate::error::Error;
use crate::index::IndexJob;
use crate::jobs::{Failure, Job};
use crate::key_codec::{bytes_of, hex};
use crate::migration::{Migration, Outcome};
use crate::table::catalog::Catalog;

/// A check or a dry run replies after about this time, with a cursor.
const REQUEST_TIME: Span = Span::millis(500);
/// A reply lists this many differences, changes or failures, and counts the rest.
const LISTED_MAX: usize = 20;
/// A dry run shows the values of records up to this size.
const SHOWN_BYTES_MAX: usize = 16 * 1024;

/// The indexes and migrations that a database's game declares.
#[derive(Clone, Default)]
pub(crate) struct Declared {
    pub indexes: Vec<Arc<IndexJob>>,
    pub migrations: Vec<Arc<Migration>>,
}

/// Executes `check-index`, `drop-index`, `migrate` or `dry-run`.
pub(crate) async fn execute(
    declared: &Declared,
    catalog: &Catalog,
    collections: &Collections,
    request: &RecordRequest,
) -> Result<Value, RecordFailure> {
    let table = JsonTable::find(catalog, collections, &request.table)?;
    let cursor = request.after.as_deref().map_or(Some(Vec::new()), bytes_of);
    let cursor = cursor
        .ok_or_else(|| RecordFailure::Invalid("`after` must be the `next` of an earlier reply".to_owned()))?;
    let index = || find(&declared.indexes, |index| &index.job, "index", &table, request);
    let migration = || find(&declared.migrations, |migration| &migration.job, "migration", &table, request);
    let mut reply = match request.operation {
        RecordOperation::CheckIndex => check(index()?, cursor).await?,
        RecordOperation::DropIndex => {
            index()?.remove().await?;
            log(&table, request)
        }
        RecordOperation::DryRun => dry_run(unfinished(migration()?).await?, &table, cursor).await?,
        _ => {
            unfinished(migration()?).await?.start().await?;
            log(&table, request)
        }
    };
    reply["table"] = table.entry.info.name.into();
    Ok(reply)
}

fn find<'a, T>(
    all: &'a [Arc<T>],
    job: fn(&T) -> &Job,
    noun: &str,
    table: &JsonTable,
    request: &RecordRequest,
) -> Result<&'a T, RecordFailure> {
    let wanted = request.key.as_deref().unwrap_or_default();
    let of_table =
        || all.iter().map(|one| &**one).filter(|one| job(one).table.info.id == table.entry.info.id);
    let name = |one: &T| job(one).status.lock().name.clone();
    of_table().find(|one| name(one) == wanted).ok_or_else(|| {
        let known: Vec<_> = of_table().map(name).collect();
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        let table = table.entry.info.name;
        RecordFailure::Invalid(format!(
            "table {table} has no {noun} {wanted:?} on this provider; known: {known}"
        ))
    })
}

async fn unfinished(migration: &Migration) -> Result<&Migration, RecordFailure> {
    match migration.job.transaction::<_, Error>(|tx| migration.is_done(tx)).await? {
        true => Err(RecordFailure::Invalid(format!("migration {} has already run", migration.number))),
        false => Ok(migration),
    }
}

fn log(table: &JsonTable, request: &RecordRequest) -> Value {
    let RecordRequest { operation, key, operator, .. } = request;
    let table = table.entry.info.name;
    tracing::info!(
        table,
        name = key,
        operation = operation.name(),
        operator,
        "an operator changed a table job"
    );
    json!({})
}

async fn check(index: &IndexJob, cursor: Vec<u8>) -> Result<Value, RecordFailure> {
    let cache = &index.job.jobs.cache;
    let until = cache.now() + REQUEST_TIME;
    let mut all = index.check(&cursor).await?;
    while let Some(cursor) = all.next.clone().filter(|_| cache.now() < until) {
        let part = index.check(&cursor).await?;
        all.records += part.records;
        all.entries += part.entries;
        all.differences.extend(part.differences);
        all.next = part.next;
    }
    let count = all.differences.len();
    all.differences.truncate(LISTED_MAX);
    Ok(json!({
        "counts": { "records": all.records, "entries": all.entries, "differences": count },
        "listed": { "differences": all.differences },
        "next": all.next.as_deref().map(hex),
    }))
}

async fn dry_run(migration: &Migration, table: &JsonTable, cursor: Vec<u8>) -> Result<Value, RecordFailure> {
    let cache = &migration.job.jobs.cache;
    let until = cache.now() + REQUEST_TIME;
    let mut counts = [0_u64; 3];
    let mut changes = Vec::new();
    let mut failures = Vec::new();
    let mut next = Some(cursor);
    while let Some(cursor) = &next {
        let outcomes = migration.dry_run(cursor).await?;
        next = outcomes.last().map(|(key, _)| key.to_vec());
        for (key, outcome) in outcomes {
            let [records, changed, failed] = &mut counts;
            *records += 1;
            *changed += u64::from(matches!(outcome, Outcome::Changed { .. }));
            *failed += u64::from(matches!(outcome, Outcome::Failed(_)));
            match outcome {
                Outcome::Changed { before, after } if changes.len() < LISTED_MAX => {
                    let [before, after] = [before, after].map(|held| match &held {
                        Some(value) if value.bytes() > SHOWN_BYTES_MAX => {
                            Ok(format!("{} bytes", value.bytes()).into())
                        }
                        _ => table.value_json(&held),
                    });
                    changes.push(json!({ "key": table.key_json(&key), "before": before?, "value": after? }));
                }
                Outcome::Failed(error) if failures.len() < LISTED_MAX => {
                    failures.push(json!({ "key": table.key_json(&key), "error": error }));
                }
                _ => {}
            }
        }
        if cache.now() >= until {
            break;
        }
    }
    let [records, changed, failed] = counts;
    Ok(json!({
        "counts": { "records": records, "changes": changed, "failures": failed },
        "listed": { "changes": changes, "failures": failures },
        "next": next.as_deref().map(hex),
    }))
}

impl From<Failure> for RecordFailure {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure.to_string())
    }
}
