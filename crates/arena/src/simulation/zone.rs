//! Runs one tick of a [`Zone`]: its arrivals, departures and messages around the entries of an ordinary match.

use std::time::Duration;

use prost::Message;
use wire::arena::Refusal;
use wire::arena::message::INPUT_BYTES_MAX;

use super::Output;
use super::engine::{EVENT_BYTES_MAX, EVENTS_MAX, apply_checked, collect, fire_deadlines, within};
use crate::abort::Abort;
use crate::game::Context;
use crate::game::zone::{
    CrossingCause, PAYLOAD_BYTES_MAX, RawCrossing, Zone, ZoneEvent, ZoneEventKind, shorten,
};
use crate::storage::checksum;
use crate::storage::records::{Entry, EntryKind, Price};

const MESSAGES_PER_TICK_MAX: usize = 256;
const SUMMARY_BYTES_MAX: usize = 16 * 1024;
/// A date that is further ahead of the clock came from a wrong one, and would stop the zone's time for that long.
const DATE_LEAD_MS_MAX: u64 = 24 * 3_600_000;

pub(super) fn tick<Z: Zone>(
    game: &mut Z,
    cx: &mut Context<Z>,
    output: &mut Output,
    checks_rejections: bool,
) -> Result<(), Abort> {
    cx.counters.tick += 1;
    let logged_date = output.entries.pop_if(|entry| entry.kind() == EntryKind::Date);
    cx.date_ms = logged_date.map_or_else(|| next_date(cx.timeline.date_ms, cx.date_ms), |it| it.sequence);

    // The rules may be the reason for the closure, so only `left` runs.
    let is_closing = output.entries.iter().any(|entry| entry.kind() == EntryKind::Close);
    let events = &mut output.zone_events;

    for entry in &mut output.entries {
        let is_present = cx.timeline.visitors.contains_key(&entry.seat);
        match entry.kind() {
            EntryKind::Input if entry.price() == Price::Unpaid => {}
            EntryKind::Input | EntryKind::Connect | EntryKind::Disconnect if is_present => {
                cx.actor = Some(entry.seat);
                apply_checked(game, cx, entry, checks_rejections)?;
            }
            EntryKind::Input => entry.code = Refusal::Ended as i32,
            _ => events.extend(apply(game, cx, entry)),
        }

        // Before a departure that the input has caused, since that refunds an open payment.
        if entry.price() != Price::Free {
            events.push(ZoneEvent::settlement(entry.seat, entry.code == 0));
        }
        send(game, cx, events)?;
    }

    // After the entries, so that `woke` and `data_changed` precede the deadlines.
    if !is_closing {
        fire_deadlines(game, cx);
        fire_dated_deadlines(game, cx);
        send(game, cx, events)?;
        game.tick(cx);
        send(game, cx, events)?;
    }

    let messages = events.iter().filter(|event| event.kind() == ZoneEventKind::Message).count();
    within("the number of messages of a tick", messages, MESSAGES_PER_TICK_MAX)?;
    events.extend(changed_summary(cx)?);

    let used_date = cx.record_date().map(|sequence| Entry { sequence, ..Entry::new(EntryKind::Date, 0) });
    output.entries.extend(used_date);
    output.event_seats = cx.event_actors.iter().map(|seat| seat.unwrap_or(u32::MAX)).collect();
    output.event_players = std::mem::take(&mut cx.event_players);
    cx.summary = None;
    cx.turn = None;
    collect(cx, output)
}

/// The clock of a replay is 0.
fn next_date(last_ms: u64, clock_ms: u64) -> u64 {
    if clock_ms != 0 && last_ms > clock_ms + DATE_LEAD_MS_MAX { clock_ms } else { last_ms.max(clock_ms) }
}

/// A tick that fires none has not used the date, and its replay has an earlier one that fires none either.
fn fire_dated_deadlines<Z: Zone>(game: &mut Z, cx: &mut Context<Z>) {
    while let Some((due_ms, key)) =
        cx.timeline.dated_deadlines.iter().map(|(key, due_ms)| (*due_ms, *key)).min()
        && due_ms <= cx.date_ms
    {
        cx.use_date();
        cx.timeline.dated_deadlines.remove(&key);
        game.deadline_passed(cx, key);

        // After a downtime all may be due, and their output together could exceed the limits of a tick.
        let bytes: usize = cx.events.iter().map(Message::encoded_len).sum();
        if cx.events.len() >= EVENTS_MAX / 4
            || bytes >= EVENT_BYTES_MAX / 4
            || cx.zone_events.len() >= MESSAGES_PER_TICK_MAX / 4
        {
            return;
        }
    }
}

fn changed_summary<Z: Zone>(cx: &mut Context<Z>) -> Result<Option<ZoneEvent>, Abort> {
    let Some(summary) = cx.zone_summary.take() else { return Ok(None) };
    within("the size of a zone's summary", summary.record.len(), SUMMARY_BYTES_MAX)?;

    // Each minute the same one is passed on again, which repairs one that could not be stored.
    let hash = checksum(&summary.encode_to_vec()).wrapping_add(cx.elapsed().as_secs() / 60);
    let is_new = std::mem::replace(&mut cx.timeline.summary_hash, hash) != hash;
    Ok(is_new.then(|| ZoneEvent::of_summary(summary)))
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
        EntryKind::Refund => return Some(ZoneEvent::settlement(entry.seat, false)),
        EntryKind::Wake => {
            // The time of a zone stands still in its sleep.
            cx.timeline.summary_hash = 0;
            game.woke(cx, Duration::from_millis(entry.sequence));
        }
        EntryKind::Data => game.data_changed(cx),
        _ => {}
    }
    None
}

/// Returns the departure of a player that is refused.
fn arrive<Z: Zone>(game: &mut Z, cx: &mut Context<Z>, entry: &Entry) -> Option<ZoneEvent> {
    let crossing = RawCrossing::decode(&entry.body[..]).unwrap_or_default();
    cx.timeline.visitors.insert(entry.seat, cx.counters.tick);
    cx.actor = Some(entry.seat);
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
            cx.actor = Some(event.seat);
            event.body = game.left(cx, event.seat).encode_to_vec();
            // A failed tick would keep this player in the zone, and at last close it for all.
            if event.body.len() > PAYLOAD_BYTES_MAX {
                event.oversize = std::mem::take(&mut event.body).len() as u64;
            }
            events.push(event);
        }
    }

    cx.actor = None;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_waits_for_a_clock_that_is_up_to_a_day_behind() {
        let last = 3 * DATE_LEAD_MS_MAX;
        let clocks = [last + 1, last - DATE_LEAD_MS_MAX, 0, DATE_LEAD_MS_MAX];
        assert_eq!(clocks.map(|clock| next_date(last, clock)), [last + 1, last, last, DATE_LEAD_MS_MAX]);
    }
}
