//! Calls the built-in functions of a provider of the release 1859de7, so that `rollout`, `match`, `zone`, `data` and
//! `check-release` work during an upgrade. Its ops port has them as the methods of three services, with the same results.

use base64::prelude::{BASE64_STANDARD, Engine};
use prost::Message;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::admin::{Call, FunctionCall};

/// The method for each function.
const METHODS: &[(&str, &str)] = &[
    ("data.bundle.keep_code", "keep_code"),
    ("data.bundle.part", "upload"),
    ("data.cancel", "cancel"),
    ("data.list", "list"),
    ("data.publish", "publish"),
    ("data.publish.warnings", "publish_warnings"),
    ("data.rollback", "rollback"),
    ("data.rollback.warnings", "rollback_warnings"),
    ("data.set", "set"),
    ("match.end", "end"),
    ("match.entities", "entities"),
    ("match.handover", "handover"),
    ("match.list", "list"),
    ("match.recording.next", "next_recording"),
    ("match.recording.part", "recording_part"),
    ("match.recording.start", "recording"),
    ("match.replay", "replay"),
    ("match.seat_view", "entities"),
    ("match.show", "show"),
    ("match.unloaded_builds", "unloaded_builds"),
    ("rehearsal.about", "about"),
    ("rehearsal.load", "load"),
    ("rehearsal.scan", "scan"),
    ("rehearsal.scan_reverse", "scan_reverse"),
    ("zone.check", "zone_check"),
    ("zone.close", "zone_close"),
    ("zone.event.apply", "zone_apply_event"),
    ("zone.event.drop", "zone_drop_event"),
    ("zone.events", "zone_events"),
    ("zone.list", "zones"),
    ("zone.locate", "zone_player"),
    ("zone.move", "zone_move"),
    ("zone.open", "zone_open"),
    ("zone.reset", "zone_reset"),
    ("zone.send", "zone_send"),
    ("zone.show", "zone"),
];

/// The arguments of every method of `_rehearsal`.
#[derive(Deserialize, Message)]
#[serde(default)]
struct Read {
    #[prost(uint32, tag = "1")]
    table: u32,
    #[prost(bytes = "vec", optional, tag = "2")]
    key: Option<Vec<u8>>,
    #[prost(bool, tag = "3")]
    is_excluded: bool,
    #[prost(uint32, tag = "4")]
    count: u32,
}

/// Returns the same call for such a provider, or `None` if it has no such method.
pub(super) fn translate(call: &FunctionCall) -> Option<Call> {
    if !call.is_builtin {
        return None;
    }

    let (_, method) = METHODS.iter().find(|(id, _)| *id == call.id)?;
    let (service, json) = match call.id.split_once('.')? {
        ("data", _) => ("_data", with_caller(call)?),
        ("rehearsal", _) => ("_rehearsal", as_message(call)?),
        _ => ("_matches", call.json.clone()),
    };
    Some(Call { service: service.to_owned(), method: (*method).to_owned(), json, timeout: call.timeout })
}

/// `_data` reads the caller from the arguments.
fn with_caller(call: &FunctionCall) -> Option<String> {
    let mut arguments: Map<String, Value> = serde_json::from_str(&call.json).ok()?;
    arguments.insert("name".to_owned(), call.user.as_str().into());
    arguments.insert("reason".to_owned(), call.reason.as_str().into());
    Some(Value::Object(arguments).to_string())
}

/// `_rehearsal` reads a message in base64.
fn as_message(call: &FunctionCall) -> Option<String> {
    let read: Read = serde_json::from_str(&call.json).ok()?;
    Some(Value::String(BASE64_STANDARD.encode(read.encode_to_vec())).to_string())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;

    /// Returns the service, the method and the arguments.
    fn translated(id: &str, arguments: &Value) -> Value {
        let mut call = FunctionCall::builtin(id, arguments, Duration::ZERO);
        call.user = "ann".to_owned();
        call.reason = "sale".to_owned();

        let Call { service, method, json, .. } = translate(&call).unwrap();
        json!([service, method, json.parse::<Value>().unwrap()])
    }

    #[test]
    fn data_gets_the_caller_among_its_arguments() {
        let wanted =
            json!(["_data", "publish", { "hash": "ab", "at": null, "name": "ann", "reason": "sale" }]);
        assert_eq!(translated("data.publish", &json!({ "hash": "ab", "at": null })), wanted);
    }

    #[test]
    fn rehearsal_gets_its_arguments_as_a_message() {
        let read = json!({ "table": 7, "key": [1, 255], "is_excluded": true, "count": 9 });
        let message = BASE64_STANDARD.encode([0x08, 7, 0x12, 2, 1, 255, 0x18, 1, 0x20, 9]);
        assert_eq!(translated("rehearsal.scan", &read), json!(["_rehearsal", "scan", message]));
        assert_eq!(translated("rehearsal.about", &json!({})), json!(["_rehearsal", "about", ""]));
    }
}
