//! Moves slots one at a time, so that each is unavailable only during its own transfer.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use wire::cache::{self, message};

use super::leader::{Leader, NoAnswer, RETRY_DELAY};
use super::{ShardClients, transfer};
use crate::lock_manager::Event;
use crate::server::hub::Hub;

/// Timeout of the initial probe of the target shard, and of each transfer.
const MOVE_TIMEOUT: Duration = Duration::from_secs(5);

/// An operator's request to move slots.
#[derive(Debug)]
pub struct MoveRequest {
    pub slots: Vec<u8>,
    pub to: String,
    pub answer: oneshot::Sender<Result<Moved, NotMoved>>,
}

/// The result of a move.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Moved {
    /// The number of slots moved. The others were already elsewhere.
    pub slots: usize,
    /// The longest time that one of them was unavailable.
    pub longest: Duration,
}

/// Why not all slots were moved.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotMoved {
    #[error("this global cache is not replicated; moving slots between shards needs mode = \"raft\"")]
    Alone,
    /// The leader's address; empty if unknown.
    #[error("this node is not the leader of its shard; send the request to the leader: {0}")]
    NotLeader(String),
    #[error("this node lost leadership; the next leader finishes the slot in transfer but moves no others")]
    Ended,
    #[error("the target is the shard that was asked to move the slots")]
    Here,
    #[error("{0}; nothing was moved")]
    Refused(String),
    #[error(
        "the transfer of slot {slot} is incomplete: {why}. It is retried until that shard is back; \
             the remaining slots stay here"
    )]
    Stuck { slot: u8, why: String },
    #[error("too many slot moves are queued")]
    Busy,
}

/// Finishes an earlier leader's transfers, then executes operators' requests.
pub(super) async fn carry(hub: &Rc<Hub>, shards: &ShardClients) -> Infallible {
    while hub.status().warming {
        tokio::time::sleep(RETRY_DELAY).await;
    }
    loop {
        for (slot, to) in hub.leaving() {
            // It may have arrived and returned during another slot's transfer.
            if hub.leaving().iter().any(|(leaving, _)| *leaving == slot)
                && let Err(error) = one(hub, &mut shards.leader(&to), slot, &to).await
            {
                tracing::warn!(%error, "failed to move a slot; its records are unavailable");
            }
        }
        // A stuck slot is retried between requests, so each waits for at most one attempt.
        let rest = if hub.leaving().is_empty() { Duration::MAX } else { RETRY_DELAY };
        let Ok(MoveRequest { slots, to, answer }) = tokio::time::timeout(rest, hub.order()).await else {
            continue;
        };
        let moved = move_all(hub, shards, &slots, &to).await;
        // The caller may be gone.
        let _ = answer.send(moved);
    }
}

async fn move_all(hub: &Rc<Hub>, shards: &ShardClients, slots: &[u8], to: &str) -> Result<Moved, NotMoved> {
    if *to == *shards.group {
        return Err(NotMoved::Here);
    }
    if hub.status().warming {
        let why = "this shard has just started, and providers are still reasserting their grants".to_owned();
        return Err(NotMoved::Refused(why));
    }
    let mut leader = shards.leader(to);
    // Probe first: a leaving slot is unavailable until the target accepts it.
    let would_take = message::Adopt { group: to.to_owned(), ..message::Adopt::default() };
    offer(&mut leader, &[would_take]).await.map_err(|error| NotMoved::Refused(error.to_string()))?;
    let mut moved = Moved::default();
    let here = hub.slots().0;
    for slot in slots.iter().copied().filter(|slot| here.contains_key(slot)) {
        let began = Instant::now();
        one(hub, &mut leader, slot, to).await?;
        moved.slots += 1;
        moved.longest = moved.longest.max(began.elapsed());
    }
    tracing::info!(
        slots = moved.slots,
        to,
        longest_ms = moved.longest.as_millis(),
        "moved slots to another shard"
    );
    Ok(moved)
}

/// Moves one slot. On failure it stays in transfer: an unresponsive target may already own it, so there is no
/// rollback.
async fn one(hub: &Rc<Hub>, leader: &mut Leader, slot: u8, to: &str) -> Result<(), NotMoved> {
    let parcel = hub.give(slot, to).await;
    let taken = offer(leader, &transfer::messages(to, &parcel)).await;
    taken.map_err(|error| NotMoved::Stuck { slot, why: error.to_string() })?;
    hub.step(Event::Given { slot, moves: parcel.moves });
    hub.flush();
    Ok(())
}

/// Sends with retries, for as long as a failover of the target may take.
async fn offer(leader: &mut Leader, messages: &[message::Adopt]) -> Result<(), NoAnswer> {
    let until = Instant::now() + MOVE_TIMEOUT;
    loop {
        match send(leader, messages).await {
            Err(_) if Instant::now() < until => tokio::time::sleep(RETRY_DELAY).await,
            sent => return sent,
        }
    }
}

async fn send(leader: &mut Leader, messages: &[message::Adopt]) -> Result<(), NoAnswer> {
    for message in messages {
        leader.call::<message::Done>(cache::ADOPT, message).await?;
    }
    Ok(())
}
