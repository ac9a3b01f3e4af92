//! Publishes, schedules and rolls back as an operator does, while another provider is sick. Players notice no change.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::testing::{Failure, Result};
use engine::launch::Parts;

/// Each step collects the providers' votes. `has_all_records` allows the steps that run the game's checks.
pub(super) async fn exercise(parts: Arc<Parts>, has_all_records: bool) -> Result {
    let listed = call(&parts, "list", json!({})).await?;
    for state in listed["subjects"].as_array().into_iter().flatten() {
        let subject = &state["subject"];
        if has_all_records {
            let far = json!({ "subject": subject, "hash": state["current"], "at": "2999-01-01T00:00+00:00" });
            let scheduled = call(&parts, "publish", far).await?;
            call(&parts, "cancel", json!({ "subject": subject, "number": scheduled["number"] })).await?;
        }
        if !state["settings"].is_null() && state["versions"].as_array().is_some_and(|all| all.len() > 1) {
            call(&parts, "rollback", json!({ "subject": subject })).await?;
        }
    }
    Ok(())
}

/// Gives each section of live settings a version to roll back: one that overrides its keys with their present values.
pub(super) async fn override_settings(parts: Arc<Parts>) -> Result {
    let listed = call(&parts, "list", json!({})).await?;
    for state in listed["subjects"].as_array().into_iter().flatten() {
        let Some(values) = state["settings"]["effective"].as_object() else { continue };
        let values: serde_json::Map<_, _> =
            values.clone().into_iter().filter(|(_, it)| !it.is_null()).collect();
        call(&parts, "set", json!({ "subject": state["subject"], "values": values })).await?;
    }
    Ok(())
}

/// Returns null if the game has no data or live settings.
async fn call(parts: &Parts, method: &str, arguments: Value) -> Result<Value> {
    let Some(calling) = parts.operate_data(method, &arguments) else { return Ok(Value::Null) };
    let reply =
        calling.await.map_err(|failure| Failure(format!("`data {method}` failed: {}", failure.text)))?;
    Ok(serde_json::from_str(&reply)?)
}
