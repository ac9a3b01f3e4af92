//! The built-in functions for records. They adapt [`Db::operate`](tables::Db::operate) to the size limit of a result.

use agent::protocol::{Cause, Failure, PAYLOAD_BYTES_MAX};
use node::admin::{RecordFailure, RecordOperation, RecordRequest};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use tables::operator::KeyCodec;

use super::builtin::{Outcome, Text};
use crate::functions::call::GmCall;
use crate::runtime::serving::handle::Status;

/// The size of a reply's values, which leaves space for its other fields.
pub(super) const VALUES_BYTES_MAX: usize = PAYLOAD_BYTES_MAX * 7 / 8;

#[derive(Deserialize, JsonSchema)]
pub(super) struct Get {
    /// The table's name or id.
    table: String,
    /// The key as JSON text. A key with one part needs no quotes.
    key: Text,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Scan {
    /// The table's name or id.
    table: String,
    /// The first parts of a tuple key, or the beginning of a text key.
    prefix: Option<Text>,
    /// The field `next` of the previous reply.
    after: Option<String>,
    /// The maximum number of records; 100 by default.
    #[schemars(range(min = 1, max = 10_000))]
    count: Option<u32>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct History {
    /// The table's name or id.
    table: String,
    /// The key as JSON text. A key with one part needs no quotes.
    key: Text,
    /// The field `next` of the previous reply.
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Delete {
    /// The table's name or id.
    table: String,
    /// The key as JSON text. A key with one part needs no quotes.
    key: Text,
    /// The reason, for the record's history.
    reason: String,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Set {
    /// The table's name or id.
    table: String,
    /// The key as JSON text. A key with one part needs no quotes.
    key: Text,
    /// The record as JSON text.
    value: Text,
    /// Keeps the fields that `value` omits.
    #[serde(default)]
    merge: bool,
    /// The reason, for the record's history.
    reason: String,
}

fn request(operation: RecordOperation, table: &str, key: Text) -> RecordRequest {
    let mut request = RecordRequest::new(operation, table);
    request.key = Some(key.0);
    request
}

pub(super) async fn get(status: Status, get: Get, _: GmCall) -> Outcome {
    operate(&status, request(RecordOperation::Get, &get.table, get.key)).await
}

pub(super) async fn scan(status: Status, scan: Scan, _: GmCall) -> Outcome {
    let mut request = RecordRequest::new(RecordOperation::Scan, &scan.table);
    (request.prefix, request.after) = (scan.prefix.map(|prefix| prefix.0), scan.after);
    request.count = scan.count.unwrap_or(request.count);
    let mut reply = operate(&status, request).await?;
    let Some(records) = reply["records"].as_array_mut() else { return Ok(reply) };
    let mut bytes = 0;
    let excess = records.iter().position(|record| {
        bytes += size(record) + 1;
        bytes > VALUES_BYTES_MAX
    });
    if let Some(excess) = excess {
        records.truncate(excess.max(1));
        omit_values(records);
        reply["next"] = records.last().map(|last| KeyCodec::display(&last["key"])).into();
    }
    Ok(reply)
}

pub(super) async fn history(status: Status, history: History, _: GmCall) -> Outcome {
    let mut request = request(RecordOperation::History, &history.table, history.key);
    request.after = history.after;
    let mut reply = operate(&status, request).await?;
    if let Some(changes) = reply["changes"].as_array_mut() {
        omit_values(changes);
    }
    Ok(reply)
}

pub(super) async fn set(status: Status, set: Set, call: GmCall) -> Outcome {
    let mut request = request(RecordOperation::Set, &set.table, set.key);
    (request.value, request.merge) = (set.value.0, set.merge);
    write(&status, request, set.reason, &call).await
}

pub(super) async fn delete(status: Status, delete: Delete, call: GmCall) -> Outcome {
    write(&status, request(RecordOperation::Delete, &delete.table, delete.key), delete.reason, &call).await
}

async fn write(status: &Status, mut request: RecordRequest, reason: String, call: &GmCall) -> Outcome {
    (request.reason, request.operator) = (reason, call.operator().to_owned());
    let mut reply = operate(status, request).await?;
    // The write is durable, so its reply must not fail for its size.
    if size(&reply) > PAYLOAD_BYTES_MAX {
        (reply["before"], reply["value"], reply["omitted"]) = (Value::Null, Value::Null, true.into());
    }
    Ok(reply)
}

pub(super) async fn operate(status: &Status, request: RecordRequest) -> Outcome {
    let mut reply = status.record(request).await.map_err(|failure| match &failure {
        RecordFailure::Invalid(why) => Failure::new(Cause::InvalidArguments, why),
        RecordFailure::OutcomeUnknown(why) => Failure::new(Cause::OutcomeUnknown, why),
        _ => Failure::new(Cause::Failed, failure),
    })?;
    if status.tables().iter().any(|table| table.internal && reply["table"] == table.name) {
        mask_hashes(&mut reply);
    }
    Ok(reply)
}

/// Hides the hashes of passwords and tokens, against which any operator with a read role could test guesses.
fn mask_hashes(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(mask_hashes),
        Value::Object(fields) => fields.iter_mut().for_each(|(name, field)| match name.ends_with("_hash") {
            true => *field = "***".into(),
            false => mask_hashes(field),
        }),
        _ => {}
    }
}

/// Removes the values of the first entries until the list fits into a reply, and marks those entries as `omitted`.
pub(super) fn omit_values(entries: &mut [Value]) {
    let mut bytes: usize = entries.iter().map(size).sum();
    for entry in entries {
        if bytes <= VALUES_BYTES_MAX {
            return;
        }
        bytes -= size(entry);
        (entry["value"], entry["omitted"]) = (Value::Null, true.into());
        bytes += size(entry);
    }
}

fn size(value: &Value) -> usize {
    value.to_string().len()
}
