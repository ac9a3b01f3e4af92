//! Calls the built-in functions of a provider of the release 1859de7, so that `rollout`, `match` and `zone` work during an
//! upgrade. Its ops port has them as the methods of a service, with the same arguments and results.

use crate::admin::{Call, FunctionCall};

const SERVICE: &str = "_matches";

/// The method for each function.
const METHODS: &[(&str, &str)] = &[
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

/// Returns the same call for such a provider, or `None` if it has no such method.
pub(super) fn translate(call: &FunctionCall) -> Option<Call> {
    if !call.is_builtin {
        return None;
    }

    let (_, method) = METHODS.iter().find(|(id, _)| *id == call.id)?;
    Some(Call {
        service: SERVICE.to_owned(),
        method: (*method).to_owned(),
        json: call.json.clone(),
        timeout: call.timeout,
    })
}
