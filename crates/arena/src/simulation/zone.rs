//! Runs one tick of a [`Zone`]: its arrivals, departures and messages around the entries of an ordinary match.

use std::time::Duration;

use prost::Message;
use wire::arena::Refusal;
use wire::arena::message::INPUT_BYTES_MAX;

use super::Output;
use super::engine::{apply_checked, collect, fire_deadlines, within};
use crate::abort::Abort;
use crate::game::Context;
use crate::game::zone::{
    CrossingCause, PAYLOAD_BYTES_MAX, RawCrossing, Zone, ZoneEvent, ZoneEventKind, shorten,
};
use crate::storage::records::{Entry, EntryKind};

const MESSAGES_PER_TICK_MAX: usize = 256;

pub(super) fn tick<Z: Zone>(
    game: &mut Z,
    cx: &mut Context<Z>,
    output: &mut Output,
    checks_rejections: bool,
) -> Result<(), Abort> {
    cx.counters.tick += 1;
    // The rules may be the reason for the closure, so only `left` runs.
    let is_closing = output.entries.iter().any(|entry| entry.kind() == EntryKind::Close);
    let events = &mut output.zone_events;

    for entry in &mut output.entries {
        let is_present = cx.timeline.visitors.contains_key(&entry.seat);
        match entry.kind() {
            EntryKind::Input | EntryKind::Connect | EntryKind::Disconnect if is_present => {
                apply_checked(game, cx, entry, checks_rejections.then_some(&mut output.changed_rejection))?;
            }
            EntryKind::Input => entry.code = Refusal::Ended as i32,
            _ => events.extend(apply(game, cx, entry)),
        }
        send(game, cx, events)?;
    }

    // After the entries, so that `woke` and `data_changed` precede the deadlines.
    if !is_closing {
        fire_deadlines(game, cx);
        send(game, cx, events)?;
        game.tick(cx);
        send(game, cx, events)?;
    }

    let messages = events.iter().filter(|event| event.kind() == ZoneEventKind::Message).count();
    within("the number of messages of a tick", messages, MESSAGES_PER_TICK_MAX)?;
    cx.summary = None;
    cx.turn = None;
    collect(cx, output)
}

/// Applies an entry that only zones have. Returns an event that needs no further call of the rules.
fn apply<Z: Zone>(game: &mut Z, cx: &mut Context<Z>, entry: &Entry) -> Option<ZoneEvent> {
    let departure = ZoneEvent::departure(entry.seat, CrossingCause::Logout);
    match entry.kind() {
        EntryKind::Arrive => return arrive(game, cx, entry),
        EntryKind::Message => match Z::External::decode(entry.body.clone()) {
            Ok(message) if entry.code == 0 => game.external(cx, message),
            _ => {
                return Some(ZoneEvent {
                    body: entry.body.to_vec(),
                    ..ZoneEvent::new(ZoneEventKind::SetAside, 0)
                });
            }
        },
        EntryKind::Restart => return Some(ZoneEvent::new(ZoneEventKind::Restart, entry.seat)),
        EntryKind::Leave => cx.zone_events.push_back(departure),
        EntryKind::Evict => cx.zone_events.push_back(ZoneEvent { cause: entry.code, ..departure }),
        EntryKind::Wake => game.woke(cx, Duration::from_millis(entry.sequence)),
        EntryKind::Data => game.data_changed(cx),
        _ => {}
    }
    None
}

/// Returns the departure of a player that is refused.
fn arrive<Z: Zone>(game: &mut Z, cx: &mut Context<Z>, entry: &Entry) -> Option<ZoneEvent> {
    let crossing = RawCrossing::decode(&entry.body[..]).unwrap_or_default();
    cx.timeline.visitors.insert(entry.seat, cx.counters.tick);
    let reason = match entry.code {
        0 => crossing.typed().and_then(|player| game.entered(cx, entry.seat, player)).err()?,
        _ => format!("the rules of zone {:?} failed on this entry", crossing.to),
    };

    cx.timeline.visitors.remove(&entry.seat);
    let refusal = ZoneEvent::departure(entry.seat, CrossingCause::Refused);
    Some(ZoneEvent { body: crossing.payload, reason: shorten(&reason), ..refusal })
}

/// Completes the departures and messages that the context has collected. `left` may add further ones.
fn send<Z: Zone>(game: &mut Z, cx: &mut Context<Z>, events: &mut Vec<ZoneEvent>) -> Result<(), Abort> {
    while let Some(mut event) = cx.zone_events.pop_front() {
        if event.kind() == ZoneEventKind::Message {
            within("the size of a message", event.body.len(), INPUT_BYTES_MAX)?;
            events.push(event);
        } else if cx.timeline.visitors.remove(&event.seat).is_some() {
            event.body = game.left(cx, event.seat).encode_to_vec();
            // A failed tick would keep this player in the zone, and at last close it for all.
            if event.body.len() > PAYLOAD_BYTES_MAX {
                event.oversize = std::mem::take(&mut event.body).len() as u64;
            }
            events.push(event);
        }
    }
    Ok(())
}
