//! Carries a transaction's message into a running match. An outbox repeats it, and the match applies each entry once. A
//! message that its match refuses for good goes to `onUndelivered`, also once.

use linkstead::arena::{AllocationState, Arena, Refusal};
use linkstead::crates::base::{NodeId, hash};
use linkstead::crates::wire::arena::message::INPUT_BYTES_MAX;
use linkstead::prelude::{DbExt, DbTx, Setup};
use linkstead::raw::RawMessage;
use linkstead::transactions::EntryId;
use linkstead::{Error, arena};
use prost::Message;

use super::Script;
use super::hooks::Hook;
use crate::fault::{Result, exception, misuse};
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
    /// The name of the match type.
    #[prost(string, tag = "4")]
    name: String,
    /// The provider in the entry's key.
    #[prost(string, tag = "5")]
    sender: String,
}

/// Returns `None` if Rust code has taken the name.
pub(crate) fn open(setup: &Setup, own: Own) -> Result<Option<Handle>, Error> {
    let deliver = move |id, entry| deliver(own.clone(), id, entry);
    // Each delivery waits for a tick, so a serial outbox would pass one message per tick to all rooms together.
    Ok(setup.raw_outbox(OUTBOX, deliver)?.map(|outbox| Handle::Outbox(outbox.unordered())))
}

/// Refuses with `ENDED` if the match has a result, so that its transaction charges nothing.
pub(super) fn send(call: &Call<'_>, tx: &mut DbTx, name: &str, match_id: u64, body: Vec<u8>) -> Result<()> {
    let program = &call.version.program;
    let found =
        program.manifest.matches.iter().find(|it| it.name == name && program.matches[name].has("receive"));
    let module = found.ok_or_else(|| misuse(format_args!("{name} has no rule `receive`")))?.id;

    if body.len() > INPUT_BYTES_MAX {
        return Err(misuse(format_args!("a message to a match has at most {INPUT_BYTES_MAX} bytes")));
    }
    if !is_open(&call.provider.setup.raw_arena(module)?, tx, match_id)? {
        return Err(Error::from(arena::Error::from(Refusal::Ended)).into());
    }

    let Handle::Outbox(outbox) = call.version.work(OUTBOX)? else { unreachable!("`open` has made it") };
    let sender = call.provider.setup.node().to_string();
    let letter = Letter { module, match_id, body, name: name.to_owned(), sender };
    outbox.send(tx, RawMessage::new(letter.encode_to_vec()))?;
    Ok(())
}

fn is_open(arena: &Arena<Script>, tx: &mut DbTx, match_id: u64) -> Result<bool, Error> {
    use AllocationState::{Allocated, Draining, Ready};
    Ok(arena.allocation(tx, match_id)?.is_some_and(|it| matches!(it.state, Allocated | Ready | Draining)))
}

async fn deliver(own: Own, id: EntryId, entry: RawMessage) -> Result<(), Error> {
    let provider = own.get()?;
    let letter = Letter::decode(&entry.bytes[..]).map_err(exception)?;
    let arena = provider.setup.raw_arena::<Script>(letter.module)?;

    // This comes first, since a match that is missing now may start, apply the message and end later.
    let was_open = provider.db.transact(|tx| is_open(&arena, tx, letter.match_id)).await?;
    let event_id = hash::bytes(id.to_string().as_bytes());
    let Err(error) = arena.send(letter.match_id, event_id, &RawMessage::new(letter.body.clone())).await
    else {
        return Ok(());
    };

    match error.refusal() {
        Some(Refusal::Ended | Refusal::RequestInvalid | Refusal::InputInvalid) => {
            give_back(own, id, &letter).await
        }
        Some(Refusal::NoMatch) if !was_open => give_back(own, id, &letter).await,
        Some(refusal) => {
            Err(exception(format_args!("match {} takes no message yet: {refusal:?}", letter.match_id)))
        }
        None => Err(error.into()),
    }
}

/// Runs `onUndelivered` in the transaction that removes the entry.
async fn give_back(own: Own, id: EntryId, letter: &Letter) -> Result<(), Error> {
    let provider = own.get()?;
    let sender = NodeId::new(&letter.sender).map_err(exception)?;
    let hook = Hook::undelivered(own, &letter.name);

    let give_back = |tx: &mut DbTx| {
        let version = provider.version(tx)?;
        let Some(Handle::Outbox(outbox)) = version.opened.work.get(OUTBOX) else {
            return Err(exception("the published code has no match with the rule `receive`"));
        };
        if outbox.take(tx, &sender, id)? {
            hook.return_message(tx, letter.match_id, &letter.body)?;
            tx.on_commit(|| {
                metrics::counter!("linkstead_script_room_messages_undelivered_total").increment(1)
            });
        }
        Ok(())
    };
    provider.db.transact(give_back).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_of_a_letter_is_read() {
        let letter = Letter::decode(&b"\x08\x02\x10\x07\x1a\x02\x18\x07\x22\x03Sea\x2a\x01p"[..]).unwrap();
        let expected =
            Letter { module: 2, match_id: 7, body: vec![0x18, 7], name: "Sea".into(), sender: "p".into() };
        assert_eq!(letter, expected);
    }
}
