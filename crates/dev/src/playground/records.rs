//! The routes of the records panel. They only read; `linkstead record` writes, with a reason.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use node::task::Boxed;
use serde::Deserialize;
use serde_json::{Value, json};
use tables::operator::{RecordFailure, RecordOperation, RecordRequest, TableInfo};

/// Records per page of a scan.
const PAGE_RECORDS: u32 = 50;
/// A value up to this length is shown on one line.
const LINE_BYTES_MAX: usize = 160;

/// The records of a running provider.
pub trait Records: Send + Sync {
    fn tables(&self) -> Vec<TableInfo>;

    fn record(&self, request: RecordRequest) -> Boxed<'_, Result<Value, RecordFailure>>;
}

type Reply = Result<Json<Value>, (StatusCode, String)>;

#[derive(Deserialize)]
struct Get {
    table: String,
    key: String,
}

#[derive(Deserialize)]
struct Scan {
    table: String,
    prefix: Option<String>,
    after: Option<String>,
}

pub(super) fn router(provider: Arc<dyn Records>) -> Router {
    let router = Router::new().route("/tables", get(tables));
    router.route("/get", get(record)).route("/scan", get(scan)).with_state(provider)
}

async fn tables(State(provider): State<Arc<dyn Records>>) -> Json<Value> {
    let describe =
        |table: &TableInfo| json!({ "name": table.name, "key": table.key, "internal": table.internal });
    Json(provider.tables().iter().map(describe).collect())
}

async fn record(State(provider): State<Arc<dyn Records>>, Query(query): Query<Get>) -> Reply {
    let mut request = RecordRequest::new(RecordOperation::Get, &query.table);
    request.key = Some(query.key);

    let reply = provider.record(request).await.map_err(failure)?;
    let found = Some(&reply).filter(|record| !record["value"].is_null());
    Ok(Json(json!({ "rows": found.into_iter().map(row).collect::<Value>(), "next": null })))
}

async fn scan(State(provider): State<Arc<dyn Records>>, Query(query): Query<Scan>) -> Reply {
    let mut request = RecordRequest::new(RecordOperation::Scan, &query.table);
    request.prefix = query.prefix;
    request.after = query.after;
    request.count = PAGE_RECORDS;

    let reply = provider.record(request).await.map_err(failure)?;
    let rows: Value = reply["records"].as_array().into_iter().flatten().map(row).collect();
    Ok(Json(json!({ "rows": rows, "next": reply["next"] })))
}

/// Returns the key and the value as JSON text, which the page shows without parsing it.
fn row(record: &Value) -> Value {
    let indented = format!("{:#}", record["value"]);
    let line = indented.lines().map(str::trim_start).collect::<Vec<_>>().join(" ");
    let value = if line.len() <= LINE_BYTES_MAX { line } else { indented };
    json!({ "key": record["key"].to_string(), "value": value })
}

fn failure(failure: RecordFailure) -> (StatusCode, String) {
    let status = match failure {
        RecordFailure::Invalid(_) => StatusCode::BAD_REQUEST,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    (status, failure.to_string())
}
