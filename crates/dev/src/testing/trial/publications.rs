//! Publishes, schedules and rolls back as an operator does, while another provider is sick. Players notice no change.

use serde_json::{Value, json};

use crate::testing::{Failure, Result};
use engine::embedding::Running;
use engine::gm::Caller;

/// `DataError::Invalid`, which exists only with the feature `data`.
const NOTHING_TO_CHANGE: i32 = 1_128_002;

/// Each step collects the providers' votes. `has_all_records` allows the steps that run the game's checks.
pub(super) async fn exercise(provider: &Running, has_all_records: bool) -> Result {
    let listed = call(provider, "data.list", json!({})).await?;
    for state in listed["subjects"].as_array().into_iter().flatten() {
        let subject = &state["subject"];
        let far = |hash: &Value| json!({ "subject": subject, "hash": hash, "at": "2999-01-01T00:00+00:00" });
        let earlier = &state["versions"][1]["hash"];
        let has_earlier_settings = !state["settings"].is_null() && !earlier.is_null();

        if has_all_records && has_earlier_settings {
            let scheduled = call(provider, "data.publish", far(earlier)).await?;
            call(provider, "data.cancel", json!({ "subject": subject, "number": scheduled["number"] }))
                .await?;
        } else if has_all_records {
            // It changes nothing, which is refused only after the votes and the checks.
            let called = provider
                .call_function("data.publish", far(&state["current"]), Caller::new("simulation"), "")
                .await;
            if let Some(failure) = called.err().filter(|failure| failure.code != NOTHING_TO_CHANGE) {
                return Err(Failure(format!("data.publish failed: {}", failure.message)));
            }
        }
        if has_earlier_settings {
            call(provider, "data.rollback", json!({ "subject": subject })).await?;
        }
    }
    Ok(())
}

/// Gives each section of live settings a version to roll back: one that overrides its keys with their present values.
pub(super) async fn override_settings(provider: &Running) -> Result {
    let listed = call(provider, "data.list", json!({})).await?;
    for state in listed["subjects"].as_array().into_iter().flatten() {
        let Some(values) = state["settings"]["effective"].as_object() else { continue };
        let values: serde_json::Map<_, _> =
            values.clone().into_iter().filter(|(_, it)| !it.is_null()).collect();
        call(provider, "data.set", json!({ "subject": state["subject"], "values": values })).await?;
    }
    Ok(())
}

/// Returns null if the game has no data or live settings.
async fn call(provider: &Running, function: &str, arguments: Value) -> Result<Value> {
    if !provider.parts().has_data() {
        return Ok(Value::Null);
    }

    let called = provider.call_function(function, arguments, Caller::new("simulation"), "").await;
    called.map_err(|failure| Failure(format!("{function} failed: {}", failure.message)))
}
