//! Outgoing Raft RPCs. openraft's pre-vote and leadership transfer have no message here, since `election` and
//! `Group::transfer` do that work.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use net::calls::CallError;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{ErrorSubject, ErrorVerb, OptionalSend, RaftNetworkFactory, RaftNetworkV2, StorageError};
use prost::Message;
use wire::node::Kind;
use wire::raft as message;

use super::connection::{PeerConnection, PeerConnections};
use super::view::View;
use crate::machine::SnapshotFile;
use crate::machine::format::Reader;
use crate::types::{
    BadMessage, Ballot, Member, Snapshot, Types, read_id_if, read_vote, write_entry, write_id, write_vote,
};

/// Backoff after a rejected call or a broken connection.
const BACKOFF: Duration = Duration::from_millis(200);
/// Size of a snapshot's chunks.
const CHUNK_BYTES: u64 = 512 * 1024;
/// Attempts to send one chunk, before the transfer starts again.
const CHUNK_ATTEMPTS_MAX: usize = 5;

type Failed = RPCError<Types>;

/// Creates openraft's client for each peer.
pub(crate) struct Clients {
    pub peer_conns: PeerConnections,
    pub view: View,
}

impl RaftNetworkFactory<Types> for Clients {
    type Network = Client;

    async fn new_client(&mut self, target: u64, node: &Member) -> Client {
        Client { id: target, peer_conn: self.peer_conns.to(target, node), view: self.view.clone() }
    }
}

/// Calls one member.
pub(crate) struct Client {
    id: u64,
    peer_conn: Arc<PeerConnection>,
    view: View,
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, Failed> {
        if rpc.entries.is_empty() {
            // Let this thread apply the entry and respond to its proposer first; the commit notification is
            // less urgent.
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
        }

        let append = message::Append {
            sender: Some(self.view.sender()),
            vote: Some(write_vote(&rpc.vote)),
            previous: rpc.prev_log_id.as_ref().map(write_id),
            committed: rpc.leader_commit.as_ref().map(write_id),
            entries: rpc.entries.iter().map(write_entry).collect(),
            to_learner: self.view.is_newcomer(self.id),
        };
        let body = append.encode_to_vec();
        let answer = match rpc.entries.is_empty() {
            true => self.call(message::APPEND, &[], &body, &option).await?,
            false => self.call_to_write(message::APPEND, &[], &body, &option).await?,
        };
        read_answer(answer, &rpc).map_err(|error| self.invalid(&error))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, Failed> {
        let request = message::VoteRequest {
            sender: Some(self.view.sender()),
            vote: Some(write_vote(&rpc.vote)),
            last: rpc.last_log_id.as_ref().map(write_id),
        };
        let answer: message::VoteAnswer =
            self.call(message::VOTE, &[], &request.encode_to_vec(), &option).await?;

        let vote = read_vote(&answer.vote).map_err(|error| self.invalid(&error))?;
        let last = read_id_if(&answer.last).map_err(|error| self.invalid(&error))?;
        Ok(VoteResponse::new(vote, last, answer.granted))
    }

    async fn full_snapshot(
        &mut self,
        vote: Ballot,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot.snapshot, &option) => sent.map(SnapshotResponse::new),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(BACKOFF)))
    }
}

impl Client {
    /// Sends a snapshot in chunks, and returns the receiver's vote. A higher vote ends the transfer early.
    async fn send_snapshot(
        &self,
        vote: Ballot,
        mut file: SnapshotFile,
        option: &RPCOption,
    ) -> Result<Ballot, StreamingError<Types>> {
        let unreadable =
            |error| StorageError::from_io_error(ErrorSubject::Snapshot(None), ErrorVerb::Read, error);
        let meta = announcement(&mut file).map_err(unreadable)?;
        let size_bytes = file.size_bytes().map_err(unreadable)?;
        let medium = file.medium().map_err(unreadable)?;

        let mut offset = 0;
        loop {
            let mut chunk = vec![0; CHUNK_BYTES.min(size_bytes - offset) as usize];
            medium.read_exact(&mut chunk).map_err(unreadable)?;
            let end = offset + chunk.len() as u64;
            let install = message::Install {
                sender: Some(self.view.sender()),
                vote: Some(write_vote(&vote)),
                meta: Some(meta.clone()),
                offset,
                done: end == size_bytes,
                to_learner: self.view.is_newcomer(self.id),
            };

            let theirs = self.send_chunk(&install, &chunk, option).await?;
            if install.done || theirs > vote {
                return Ok(theirs);
            }
            offset = end;
        }
    }

    /// Sends one chunk, and returns the receiver's vote. It retries, so that a lost connection need not repeat a
    /// long transfer.
    async fn send_chunk(
        &self,
        install: &message::Install,
        chunk: &[u8],
        option: &RPCOption,
    ) -> Result<Ballot, Failed> {
        let head = install.encode_to_vec();
        let mut attempts = 1;
        let answer: message::InstallAnswer = loop {
            match self.call_to_write(message::INSTALL, &head, chunk, option).await {
                Err(RPCError::Unreachable(_)) if attempts < CHUNK_ATTEMPTS_MAX => attempts += 1,
                answer => break answer?,
            }
            tokio::time::sleep(BACKOFF).await;
        };

        if answer.restart {
            let text = format!("{} has discarded the snapshot's earlier chunks", self.peer_conn.node());
            return Err(Unreachable::from_string(text).into());
        }
        read_vote(&answer.vote).map_err(|error| self.invalid(&error))
    }

    /// Sends data that the peer must write to disk, and records the outcome for the group's health.
    async fn call_to_write<A: Message + Default>(
        &self,
        kind: Kind,
        head: &[u8],
        body: &[u8],
        option: &RPCOption,
    ) -> Result<A, Failed> {
        self.peer_conn.failing_writes.extend();
        self.call(kind, head, body, option).await.inspect(|_| self.peer_conn.failing_writes.clear())
    }

    /// Calls the peer. openraft backs off after `Unreachable`, and retries at once after a timeout, which has
    /// already waited.
    async fn call<A: Message + Default>(
        &self,
        kind: Kind,
        head: &[u8],
        body: &[u8],
        option: &RPCOption,
    ) -> Result<A, Failed> {
        self.peer_conn.call(kind, head, body, option.hard_ttl()).await.map_err(|error| {
            let text = format!("{}: {error}", self.peer_conn.node());
            match error {
                CallError::Timeout => NetworkError::from_string(text).into(),
                _ => Unreachable::from_string(text).into(),
            }
        })
    }

    /// Logs an invalid response, and returns an error after which openraft backs off.
    fn invalid(&self, error: &BadMessage) -> Failed {
        let node = self.peer_conn.node();
        tracing::error!(node, %error, "invalid response from a Raft member");
        Unreachable::from_string(format!("invalid response from {node}: {error}")).into()
    }
}

/// Returns the metadata that accompanies each chunk. The receiver requires the ID that is in the file, and reads
/// the log's time from the file alone.
fn announcement(file: &mut SnapshotFile) -> io::Result<message::SnapshotMeta> {
    let (_, meta) = Reader::begin(file.medium()?).map_err(io::Error::other)?;
    Ok(message::SnapshotMeta { log_ms: 0, ..meta })
}

/// Validates the response, since openraft trusts it: a higher vote must be higher, and a partial success must
/// lie within the sent entries.
fn read_answer(
    answer: message::AppendAnswer,
    asked: &AppendEntriesRequest<Types>,
) -> Result<AppendResult<Types>, BadMessage> {
    use message::append_answer::Outcome;
    let lie = |what: &str| BadMessage::Decode(format!("impossible response: {what}"));
    Ok(match answer.outcome.ok_or(BadMessage::Missing("outcome"))? {
        Outcome::Done(_) => Ok(asked.last_log_id()),
        Outcome::Part(part) => {
            let upto = read_id_if(&part.upto)?;
            if upto != asked.prev_log_id && !asked.entries.iter().any(|entry| Some(entry.log_id) == upto) {
                return Err(lie("it acknowledges entries that were not sent"));
            }
            Ok(upto)
        }
        Outcome::Conflict(_) => {
            let log_id = asked.prev_log_id.ok_or_else(|| lie("a conflict without a previous entry"))?;
            Err(AppendError::Conflict { log_id, hint: None })
        }
        Outcome::Higher(vote) => {
            let vote = read_vote(&Some(vote))?;
            if vote.partial_cmp(&asked.vote) != Some(std::cmp::Ordering::Greater) {
                return Err(lie("a lower vote reported as higher"));
            }
            Err(AppendError::HigherVote(vote))
        }
    })
}
