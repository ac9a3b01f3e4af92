//! Carries a transaction's message into a running room. An outbox repeats it, and the room applies each entry once.

use linkstead::arena::{AllocationState, Arena, Refusal};
use linkstead::crates::base::hash;
use linkstead::crates::wire::arena::message::INPUT_BYTES_MAX;
use linkstead::prelude::{DbExt, DbTx, Setup};
use linkstead::raw::RawMessage;
use linkstead::transactions::EntryId;
use linkstead::{Error, arena};
use prost::Message;

use super::Script;
use crate::fault::{Result, misuse};
use crate::provider::Own;
use crate::transaction::Call;
use crate::work::Handle;

/// The name of the outbox, and its key among the work of a version.
pub(crate) const OUTBOX: &str = "linkstead.room-messages";

/// A stored entry of the outbox.
#[derive(Clone, PartialEq, Message)]
struct Letter {
    #[prost(int32, tag = "1")]
    module: i32,
    #[prost(uint64, tag = "2")]
    match_id: u64,
    #[prost(bytes = "vec", tag = "3")]
    body: Vec<u8>,
}

/// Returns `None` if Rust code has taken the name.
pub(crate) fn open(setup: &Setup, own: Own) -> Result<Option<Handle>, Error> {
    let deliver = move |id, entry| deliver(own.clone(), id, entry);
    Ok(setup.raw_outbox(OUTBOX, deliver)?.map(Handle::Outbox))
}

/// Refuses with `ENDED` if the room has a result, so that its transaction charges nothing.
pub(super) fn send(call: &Call<'_>, tx: &mut DbTx, name: &str, match_id: u64, body: Vec<u8>) -> Result<()> {
    let program = &call.version.program;
    let room =
        program.manifest.matches.iter().find(|it| it.name == name && program.matches[name].has("receive"));
    let module = room.ok_or_else(|| misuse(format_args!("{name} has no rule `receive`")))?.id;

    if body.len() > INPUT_BYTES_MAX {
        return Err(misuse(format_args!("a message to a room has at most {INPUT_BYTES_MAX} bytes")));
    }
    if !is_open(&call.provider.setup.raw_arena(module)?, tx, match_id)? {
        return Err(Error::from(arena::Error::from(Refusal::Ended)).into());
    }

    let Handle::Outbox(outbox) = call.version.work(OUTBOX)? else { unreachable!("`open` has made it") };
    outbox.send(tx, RawMessage::new(Letter { module, match_id, body }.encode_to_vec()))?;
    Ok(())
}

fn is_open(arena: &Arena<Script>, tx: &mut DbTx, match_id: u64) -> Result<bool, Error> {
    use AllocationState::{Allocated, Draining, Ready};
    Ok(arena.allocation(tx, match_id)?.is_some_and(|it| matches!(it.state, Allocated | Ready | Draining)))
}

async fn deliver(own: Own, id: EntryId, entry: RawMessage) -> Result<(), Error> {
    let provider = own.get()?;
    let Letter { module, match_id, body } =
        Letter::decode(&entry.bytes[..]).map_err(crate::fault::exception)?;
    let arena = provider.setup.raw_arena::<Script>(module)?;

    let event_id = hash::bytes(id.to_string().as_bytes());
    let Err(error) = arena.send(match_id, event_id, &RawMessage::new(body)).await else { return Ok(()) };
    let is_full = error.refusal() == Some(Refusal::RequestInvalid);
    if !is_full && provider.db.transact(|tx| is_open(&arena, tx, match_id)).await? {
        return Err(error.into());
    }

    metrics::counter!("linkstead_script_room_messages_dropped_total").increment(1);
    tracing::warn!(match_id, %error, "failed to deliver a message: its room has ended or has had 4,096; dropping it");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_of_a_letter_is_read() {
        let letter = Letter::decode(&b"\x08\x02\x10\x07\x1a\x02\x18\x07"[..]).unwrap();
        assert_eq!(letter, Letter { module: 2, match_id: 7, body: vec![0x18, 7] });
    }
}
