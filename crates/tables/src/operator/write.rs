//! An operator's writes. Each is logged, has a history row even if its table keeps no history, and is durable
//! before it returns.

use serde_json::{Value, json};

use super::json::Parsed;
use super::{JsonTable, KeyCodec, RecordFailure, RecordOperation, RecordRequest, entries};
use crate::cell::{Held, LockCell};
use crate::history::By;
use crate::record::Durability;
use crate::schema::keep;
use crate::schema::pieces::pieces;
use crate::tx::{Attempt, CacheHandle, Options, Tx};

const REASON_BYTES_MAX: usize = 1_024;
/// Starts the handler field of an operator's history row. A handler's name has no space.
const OPERATOR: &str = "operator ";

/// Executes `set` or `delete`.
pub(super) async fn write(
    cache: &CacheHandle,
    table: &JsonTable,
    request: &RecordRequest,
) -> Result<Value, RecordFailure> {
    check(table, request)?;
    let key = table.key(request)?;
    let parse = || table.values().parse(&request.value).map_err(|why| bad_value(table, &why));
    let given = (request.operation == RecordOperation::Set).then(parse).transpose()?;
    let shown = table.key_json(&key);
    let mut attempt = Attempt::new(cache.clone(), Options::default());
    // Returns the new value and the reply. `kept` is the stored value, if it may have unknown fields.
    let apply = |before: &Held, kept: Option<&[u8]>| {
        let base = if request.merge { before } else { &None };
        let after = given.as_ref().map_or(Ok(None), |given| new_value(table, kept, base, given))?;
        let reply =
            json!({ "key": shown, "before": table.value_json(before)?, "value": table.value_json(&after)? });
        Ok::<_, RecordFailure>((after, reply))
    };
    let written = attempt.run(|tx| {
        if let Some(collection) = &table.collection {
            let before = entries::get(tx, collection, &key)?;
            let (after, reply) = apply(&table.decode(before.as_deref())?, before.as_deref())?;
            if before.is_some() || after.is_some() {
                entries::write(tx, collection, &key, after.map(|after| after.encode().into()))?;
                record(tx, table, request, KeyCodec::display(&shown));
            }
            return Ok(reply);
        }
        let cell = table.entry.cell(tx, &key)?;
        // Unlike a blind `put`, a write after a read preserves the fields of newer game versions.
        let at = tx.read_to_write(cell.clone())?;
        let before = tx.value(at).clone();
        let kept = match table.entry.raw {
            Some(_) => before.as_ref().and_then(|value| keep::unknown(table.entry.shape(), &value.encode())),
            None => cell.locked().kept.as_deref().cloned(),
        };
        let (after, reply) = apply(&before, kept.as_deref())?;
        if before.is_some() || after.is_some() {
            tx.begin_write(at, *table.entry.erased.meta())?;
            *tx.value_mut(at) = after;
            record(tx, table, request, KeyCodec::display(&shown));
        }
        Ok(reply)
    });
    written.await
}

fn check(table: &JsonTable, request: &RecordRequest) -> Result<(), RecordFailure> {
    let why = if table.entry.info.internal || table.entry.has_dependents {
        "it belongs to the framework and is read-only".to_owned()
    } else if table.entry.info.durability == Durability::Memory {
        "it is in memory only, so the write could be neither durable nor recorded".to_owned()
    } else if request.reason.trim().is_empty() || request.reason.len() > REASON_BYTES_MAX {
        format!("a write needs a reason of 1 to {REASON_BYTES_MAX} bytes")
    } else {
        return Ok(());
    };
    Err(RecordFailure::Invalid(format!("failed to write table {}: {why}", table.entry.info.name)))
}

fn bad_value(table: &JsonTable, why: &str) -> RecordFailure {
    RecordFailure::Invalid(format!("invalid value for table {}: {why}", table.entry.info.name))
}

/// Returns `base` with the given fields replaced.
fn new_value(
    table: &JsonTable,
    kept: Option<&[u8]>,
    base: &Held,
    given: &Parsed,
) -> Result<Held, RecordFailure> {
    let shape = table.entry.shape();
    let malformed = || bad_value(table, "the stored record is malformed");
    let base = base.as_ref().map(|base| base.encode()).unwrap_or_default();
    let base = keep::without_unknown(shape, &base).ok_or_else(malformed)?;
    let base = pieces(&base).map_err(|_| malformed())?;
    let others = base.iter().filter(|piece| !given.tags.contains(&piece.tag)).map(|piece| piece.whole);
    let bytes = others.chain([&given.bytes[..]]).collect::<Vec<_>>().concat();

    let decode =
        |bytes: &[u8]| table.entry.erased.decode(bytes).map_err(|error| bad_value(table, &error.to_string()));
    let value = decode(&bytes)?;
    let (Some(kept), Some(known)) = (kept, &value) else { return Ok(value) };

    // A raw record keeps the unknown fields from here. A typed one drops them again, and its commit adds them.
    let merged =
        keep::merged(shape, kept, &known.encode()).map_err(|_| bad_value(table, keep::Loss::REASON))?;
    decode(&merged)
}

/// Adds the history row and the log line to the transaction.
fn record(tx: &mut Tx, table: &JsonTable, request: &RecordRequest, key: String) {
    let table = table.entry.info.name;
    let operation = request.operation.name();
    let operator = request.operator.replace(' ', "_");
    let reason = request.reason.clone();
    tx.require(Durability::Sync);
    tx.force_history(By {
        account: String::new(),
        handler: format!("{OPERATOR}{operator} {operation}: {reason}"),
    });
    // At the commit, because the caller may disconnect before the write is durable.
    tx.on_commit(move || {
        // Warnings are rate limited, so the line is one only if it would otherwise be hidden.
        if tracing::enabled!(tracing::Level::INFO) {
            tracing::info!(table, key, operation, operator, reason, "an operator wrote a record");
        } else {
            tracing::warn!(table, key, operation, operator, reason, "an operator wrote a record");
        }
    });
}

/// Returns the operator and the reason in the handler field of a history row.
pub(super) fn operator_and_reason(handler: &str) -> Option<(&str, &str)> {
    let (operator, rest) = handler.strip_prefix(OPERATOR)?.split_once(' ')?;
    Some((operator, rest.split_once(": ")?.1))
}
