//! A leader's small entry goes to the followers while it is still being written here, so that the disks work side by side
//! (Ongaro's dissertation, 10.2.1).
//!
//! openraft 0.9 writes first and sends then, and is left to do so. What goes ahead is one more copy of its message, whose answer
//! counts for nothing: the follower that gets openraft's own finds the entry written, and answers at once.
//!
//! The price is that a leader can die without an entry that others have. It must never give that entry's id to another, so its
//! term ends with it: [`end_former_lead`].

use bytes::Bytes;
use net::NetIo;
use openraft::StorageError;
use openraft::storage::RaftLogStorage;
use prost::Message;
use tokio::sync::watch;
use wire::raft as message;

use super::Clients;
use crate::election::{CALL, for_nobody_after};
use crate::log::{Log, Unwritten};
use crate::types::{voters, write_entry, write_id, write_vote};

/// Sends until the log is closed.
pub(crate) async fn run<N: NetIo>(clients: Clients<N>, mut unwritten: watch::Receiver<Option<Unwritten>>) {
    while unwritten.changed().await.is_ok() {
        if let Some(unwritten) = &*unwritten.borrow_and_update() {
            send(&clients, unwritten);
        }
    }
}

fn send<N: NetIo>(Clients { lines, view }: &Clients<N>, Unwritten { vote, previous, entry }: &Unwritten) {
    let append = message::Append {
        sender: Some(view.sender()),
        vote: Some(write_vote(vote)),
        previous: Some(write_id(previous)),
        entries: vec![write_entry(entry)],
        ..message::Append::default()
    };
    let body = Bytes::from(append.encode_to_vec());
    for (id, member) in voters(&view.membership()) {
        // Who is behind could not take it; so no more than one copy is under way to who does not answer.
        if id != view.member && view.matched(id) == Some(*previous) {
            let (line, body) = (lines.to(id, &member), body.clone());
            // Whatever goes wrong with it, openraft's own call meets and reports.
            tokio::spawn(async move {
                line.call::<message::AppendAnswer>(message::APPEND, &[], &body, CALL).await
            });
        }
    }
}

/// Ends the term that `member` led when it died, if it did. Called before openraft starts, which would go on in that term.
///
/// Errors: the log can't be written.
pub(crate) async fn end_former_lead(log: &mut Log, member: u64) -> Result<(), StorageError<u64>> {
    let led = log.read_vote().await?.filter(|vote| vote.committed && vote.leader_id.node_id == member);
    match led {
        Some(vote) => log.save_vote(&for_nobody_after(&vote)).await,
        _ => Ok(()),
    }
}
