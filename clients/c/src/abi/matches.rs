//! The functions of real-time and turn-based matches, and of zones.

use std::mem::MaybeUninit;

use client::arena::message::Ticket;
use client::arena::{MatchClient, ZoneClient};

use super::client::{Handle, begin, with_open};
use super::{Bytes, Status, Text, produce};
use crate::operations;
use crate::queue::Notice;
use crate::raw::Raw;

/// The `seen_tick` that stands for the tick of the newest state.
pub const LINKSTEAD_NEWEST_TICK: u64 = 0xffff_ffff_ffff_ffff;

/// Requests a ticket; a `match_id` of 0 is the account's current match. The operation waits while the account is in a
/// queue, and ends with TICKET or FAILED.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_ticket(
    client: Option<&Handle>,
    module_id: i32,
    match_id: u64,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        session.start(move |client, _| async move {
            Ok(Notice::Ticket(MatchClient::ticket(&client, module_id, match_id).await?))
        })
    })
}

/// Joins a match. If `ticket` is empty, it first requests one as linkstead_match_ticket does. The operation has one
/// JOINED event and then STATE events, rejoins after failures, and ends with ENDED or FAILED. A client follows one
/// match of each type.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_join(
    client: Option<&Handle>,
    module_id: i32,
    match_id: u64,
    ticket: Bytes,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let ticket = Ticket { match_id, token: ticket.copy()? };
        session.start(move |client, events| operations::play(client, module_id, ticket, events))
    })
}

/// Enters the zone `name`; with `resume`, it first tries the one in which the player logged out. The operation is used
/// like that of linkstead_match_join, but has a JOINED event for each visit, where ticks and sequence numbers start
/// again. It ends with FAILED, such as NO_ZONE with the server's `reason`.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_zone_enter(
    client: Option<&Handle>,
    module_id: i32,
    name: Text,
    resume: bool,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let name = name.read()?.to_owned();
        session.start(move |client, events| async move {
            let world = if resume {
                ZoneClient::resume(&client, module_id, &name).await?
            } else {
                ZoneClient::enter(&client, module_id, &name).await?
            };
            operations::follow(world, events).await
        })
    })
}

/// Sends an input to the match of the operation `joined`, which must have had its JOINED event. The new operation ends
/// with APPLIED or FAILED. `seen_tick` is the tick on the player's screen, or LINKSTEAD_NEWEST_TICK. `sequence`, which
/// may be null, receives the input's number for linkstead_predictor_predict, or 0 if it was not sent.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_input(
    client: Option<&Handle>,
    joined: u64,
    body: Bytes,
    seen_tick: u64,
    sequence: Option<&mut MaybeUninit<u64>>,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        // The input cannot be withdrawn, so its operation must not be refused afterwards.
        session.check_capacity()?;
        let game = session.game(joined)?;
        let input = Raw(body.copy()?);
        let pending = match seen_tick {
            LINKSTEAD_NEWEST_TICK => game.input(&input),
            tick => game.input_seen(&input, tick),
        };
        if let Some(sequence) = sequence {
            sequence.write(pending.sequence().unwrap_or(0));
        }
        session.start(|_, _| async { Ok(Notice::Applied(pending.await?)) })
    })
}

/// Gives up the seat for good once all inputs are answered. The new operation ends with an empty REPLY or FAILED, and
/// `joined` ends with ENDED or the error LEFT.
/// In a zone, it logs the player out at once, also during a crossing, and replies once the payload is saved.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_leave(
    client: Option<&Handle>,
    joined: u64,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let game = session.game(joined)?.clone();
        let world = session.world(joined);
        session.start(|_, _| async move {
            match world {
                Some(world) => world.leave().await?,
                None => game.leave().await?,
            }
            Ok(Notice::Reply(bytes::Bytes::new()))
        })
    })
}

/// Requests the result of a match. The operation ends with ENDED or FAILED.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_result(
    client: Option<&Handle>,
    module_id: i32,
    match_id: u64,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        session.start(move |client, _| async move {
            Ok(Notice::Ended(MatchClient::result(&client, module_id, match_id).await?))
        })
    })
}

/// Writes whether the match of the operation `joined` is rejoining after a failure. Inputs are held meanwhile.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_is_recovering(
    client: Option<&Handle>,
    joined: u64,
    is_recovering: Option<&mut MaybeUninit<bool>>,
) -> Status {
    produce(is_recovering, || with_open(client, |session| Ok(session.game(joined)?.is_recovering())))
}
