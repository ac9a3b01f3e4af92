//! Splits a slot transfer into messages that each fit into a frame.

use store::Change;
use wire::cache::message;

use crate::lock_manager::{Save, SlotTransfer};
use crate::server::saved_state;

/// Entries per message. Most have about fifty bytes, but a session may list long storage names.
const ENTRIES_MAX: usize = 8_192;
/// Entries per slot. There are 256 slots, and a provider may hold 20 million records.
const TRANSFER_ENTRIES_MAX: usize = 4 << 20;

/// The messages of a transfer. The last is acknowledged once the target has the slot.
pub(super) fn messages(group: &str, parcel: &SlotTransfer) -> Vec<message::Adopt> {
    let part = |facts: &[Save]| message::Adopt {
        group: group.to_owned(),
        slot: parcel.slot.into(),
        moves: parcel.moves,
        seq: parcel.seq,
        facts: saved_state::batch(facts).changes().iter().filter_map(fact).collect(),
        more: true,
    };
    let mut messages: Vec<_> = parcel.facts.chunks(ENTRIES_MAX).map(part).collect();
    if messages.is_empty() {
        messages.push(part(&[]));
    }
    if let Some(last) = messages.last_mut() {
        last.more = false;
    }
    messages
}

fn fact(change: &Change) -> Option<message::Fact> {
    match change {
        Change::Put { key, value } => {
            Some(message::Fact { key: key.to_vec().into(), value: value.to_vec().into() })
        }
        // A transfer contains no removals.
        Change::Remove { .. } => None,
    }
}

/// Adds a message to `begun`, and returns the transfer once it is complete.
///
/// # Errors
///
/// The message is invalid.
pub(super) fn read(
    message: message::Adopt,
    begun: &mut Option<Box<SlotTransfer>>,
) -> Result<Option<Box<SlotTransfer>>, String> {
    let message::Adopt { slot, moves, seq, facts, more, .. } = message;
    let slot = u8::try_from(slot).map_err(|_| format!("there is no slot {slot}"))?;
    let mut parcel = match begun.take() {
        Some(parcel) if (parcel.slot, parcel.moves, parcel.seq) == (slot, moves, seq) => parcel,
        // The sender has restarted the transfer.
        _ => Box::new(SlotTransfer { slot, moves, seq, facts: Vec::new() }),
    };
    if parcel.facts.len() + facts.len() > TRANSFER_ENTRIES_MAX {
        return Err(format!("slot transfer exceeds {TRANSFER_ENTRIES_MAX} entries"));
    }
    for fact in facts {
        parcel.facts.push(saved_state::read(&fact.key, &fact.value).map_err(|error| error.to_string())?);
    }
    if !more {
        return Ok(Some(parcel));
    }
    *begun = Some(parcel);
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock_manager::{Key, Mode, Seq};

    #[test]
    fn slot_transfer_round_trips_in_chunks() {
        let holds = |key: u64| {
            let (key, mode) = (Key(key.into()), Mode::Share);
            Save::Holds { key, session: 3, mode, seq: Seq(7), flushed: 9 }
        };
        for count in [0, 1, 8_192, 20_000] {
            let parcel = SlotTransfer { slot: 9, moves: 2, seq: 70, facts: (0..count).map(holds).collect() };
            let messages = messages("b", &parcel);
            assert_eq!(messages.len(), (count as usize).div_ceil(ENTRIES_MAX).max(1));
            let mut begun = None;
            let mut came: Vec<_> =
                messages.into_iter().filter_map(|message| read(message, &mut begun).unwrap()).collect();
            assert_eq!((came.pop().as_deref(), came.len(), begun), (Some(&parcel), 0, None));
        }
    }

    #[test]
    fn restarted_transfer_discards_partial_one() {
        let mut begun = None;
        let part = |moves, more| message::Adopt { slot: 1, moves, more, ..message::Adopt::default() };
        assert_eq!(read(part(2, true), &mut begun), Ok(None));
        let whole = read(part(4, false), &mut begun).unwrap().unwrap();
        assert_eq!((whole.moves, begun), (4, None));
        assert!(read(message::Adopt { slot: 256, ..message::Adopt::default() }, &mut None).is_err());
    }
}
