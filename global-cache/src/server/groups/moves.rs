//! Slots are moved one after another: each is away for as long as its own records take to travel.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use net::NetIo;
use tokio::sync::oneshot;
use tokio::time::Instant;
use wire::cache::{self, message};

use super::leader::{AGAIN, Leader, NoAnswer};
use super::{Company, parcel};
use crate::arbiter::Event;
use crate::server::hub::Hub;

/// How long another group may take to say that it would have them, before anything is done; and then to take each.
const PATIENCE: Duration = Duration::from_secs(5);

/// What an operator asks for.
#[derive(Debug)]
pub struct Order {
    pub slots: Vec<u8>,
    pub to: String,
    pub answer: oneshot::Sender<Result<Moved, NotMoved>>,
}

/// What came of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Moved {
    /// Slots that were moved. The others were elsewhere already.
    pub slots: usize,
    /// The longest time for which one of them was nobody's.
    pub longest: Duration,
}

/// Why not all of them were moved.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotMoved {
    #[error("this arbiter is alone; slots move between groups with mode = \"raft\"")]
    Alone,
    /// Where the one is that does; empty: nobody knows.
    #[error("this arbiter does not lead its group; ask the one that does: {0}")]
    NotLeader(String),
    #[error(
        "this arbiter leads its group no more; the next one goes on with the slot that is on its way, and no others"
    )]
    Ended,
    #[error("these slots are here already")]
    Here,
    #[error("{0}; nothing was moved")]
    Refused(String),
    #[error(
        "slot {slot} has left and has not arrived: {why}. It is offered until that group is back; later slots stay here"
    )]
    Stuck { slot: u8, why: String },
    #[error("too many moves wait already")]
    Busy,
}

/// Goes on with what an earlier lead has begun, and then does as it is told.
pub(super) async fn carry<N: NetIo>(hub: &Rc<Hub>, company: &Company<N>) -> Infallible {
    while hub.status().warming {
        tokio::time::sleep(AGAIN).await;
    }
    loop {
        for (slot, to) in hub.leaving() {
            // It may have arrived and come back while another one was offered.
            if hub.leaving().iter().any(|(leaving, _)| *leaving == slot)
                && let Err(error) = one(hub, &mut company.leader(&to), slot, &to).await
            {
                tracing::warn!(%error, "the records of a slot can't be had");
            }
        }
        // A slot that nobody takes is offered between the orders, each of which waits for one such try at most.
        let rest = if hub.leaving().is_empty() { Duration::MAX } else { AGAIN };
        let Ok(Order { slots, to, answer }) = tokio::time::timeout(rest, hub.order()).await else { continue };
        let moved = several(hub, company, &slots, &to).await;
        // Whoever asked may be gone.
        let _ = answer.send(moved);
    }
}

async fn several<N: NetIo>(
    hub: &Rc<Hub>,
    company: &Company<N>,
    slots: &[u8],
    to: &str,
) -> Result<Moved, NotMoved> {
    if *to == *company.group {
        return Err(NotMoved::Here);
    }
    if hub.status().warming {
        let why = "this group has just started, and providers still say what they hold".to_owned();
        return Err(NotMoved::Refused(why));
    }
    let mut leader = company.leader(to);
    // Asked first: what leaves is nobody's until somebody takes it.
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
    tracing::info!(slots = moved.slots, to, longest = ?moved.longest, "slots were moved to another group");
    Ok(moved)
}

/// Errors: it stays on its way. It can't be called back, since a group that does not answer may have it already.
async fn one<N: NetIo>(hub: &Rc<Hub>, leader: &mut Leader<N>, slot: u8, to: &str) -> Result<(), NotMoved> {
    let parcel = hub.give(slot, to).await;
    let taken = offer(leader, &parcel::messages(to, &parcel)).await;
    taken.map_err(|error| NotMoved::Stuck { slot, why: error.to_string() })?;
    hub.step(Event::Given { slot, moves: parcel.moves });
    hub.flush();
    Ok(())
}

/// Again and again, for as long as a change of that group's leader may take.
async fn offer<N: NetIo>(leader: &mut Leader<N>, messages: &[message::Adopt]) -> Result<(), NoAnswer> {
    let until = Instant::now() + PATIENCE;
    loop {
        match send(leader, messages).await {
            Err(_) if Instant::now() < until => tokio::time::sleep(AGAIN).await,
            sent => return sent,
        }
    }
}

async fn send<N: NetIo>(leader: &mut Leader<N>, messages: &[message::Adopt]) -> Result<(), NoAnswer> {
    for message in messages {
        leader.call::<message::Done>(cache::ADOPT, message).await?;
    }
    Ok(())
}
