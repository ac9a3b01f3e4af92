//! Sends a leader's small entries to the followers while the local write is in progress, so that the disks
//! work in parallel (Ongaro's dissertation, 10.2.1).
//!
//! openraft 0.9 still writes first and sends afterwards. The early message is an extra copy whose response is
//! ignored: when openraft's own arrives, the follower already has the entry and responds at once.
//!
//! A leader can therefore crash without an entry that followers have. It must never reuse that entry's ID, so
//! a restart ends its term: [`end_former_lead`].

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

fn send<N: NetIo>(
    Clients { peer_conns, view }: &Clients<N>,
    Unwritten { vote, previous, entry }: &Unwritten,
) {
    let append = message::Append {
        sender: Some(view.sender()),
        vote: Some(write_vote(vote)),
        previous: Some(write_id(previous)),
        entries: vec![write_entry(entry)],
        ..message::Append::default()
    };
    let body = Bytes::from(append.encode_to_vec());
    for (id, member) in voters(&view.membership()) {
        // A lagging follower could not append it. This also limits an unresponsive one to one copy in flight.
        if id != view.member && view.matched(id) == Some(*previous) {
            let (peer_conn, body) = (peer_conns.to(id, &member), body.clone());
            // openraft's own call will hit and report any error.
            tokio::spawn(async move {
                peer_conn.call::<message::AppendAnswer>(message::APPEND, &[], &body, CALL).await
            });
        }
    }
}

/// Ends the term in which `member` was leader when it crashed, if any. Must run before openraft starts, which
/// would resume that term.
///
/// # Errors
///
/// The log write failed.
pub(crate) async fn end_former_lead(log: &mut Log, member: u64) -> Result<(), StorageError<u64>> {
    let led = log.read_vote().await?.filter(|vote| vote.committed && vote.leader_id.node_id == member);
    match led {
        Some(vote) => log.save_vote(&for_nobody_after(&vote)).await,
        _ => Ok(()),
    }
}
