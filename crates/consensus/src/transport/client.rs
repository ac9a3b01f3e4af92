//! Outgoing Raft RPCs.

use std::sync::Arc;
use std::time::Duration;

use net::NetIo;
use net::calls::CallError;
use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, SnapshotMismatch,
};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{AnyError, SnapshotSegmentId};
use prost::Message;
use wire::node::Kind;
use wire::raft as message;

use super::connection::{PeerConnection, PeerConnections};
use super::view::View;
use crate::types::{BadMessage, Member, Types, read_id_if, read_vote, write_entry, write_id, write_vote};

/// Backoff after a rejected call or a broken connection. openraft's own backoff ends early at random when
/// another event arrives, which would make simulations nondeterministic.
const BACKOFF: Duration = Duration::from_millis(200);

/// Creates openraft's client for each peer.
#[derive(Debug, Clone)]
pub(crate) struct Clients<N> {
    pub peer_conns: PeerConnections<N>,
    pub view: View,
}

impl<N: NetIo + std::fmt::Debug> RaftNetworkFactory<Types> for Clients<N> {
    type Network = Client;

    async fn new_client(&mut self, target: u64, node: &Member) -> Client {
        Client { id: target, peer_conn: self.peer_conns.to(target, node), view: self.view.clone() }
    }
}

/// Calls one member.
#[derive(Debug)]
pub(crate) struct Client {
    id: u64,
    peer_conn: Arc<PeerConnection>,
    view: View,
}

type Failed<E = openraft::error::Infallible> = RPCError<u64, Member, RaftError<u64, E>>;

impl Client {
    /// Calls the peer, and backs off after any failure but a timeout. openraft's own timeout still applies.
    async fn call<A: Message + Default, E: std::error::Error>(
        &self,
        kind: Kind,
        head: &[u8],
        body: &[u8],
        option: &RPCOption,
    ) -> Result<A, Failed<E>> {
        let error = match self.peer_conn.call(kind, head, body, option.hard_ttl()).await {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        if error != CallError::Timeout {
            tokio::time::sleep(BACKOFF).await;
        }
        let text = format!("{}: {error}", self.peer_conn.node());
        Err(RPCError::Network(NetworkError::new(&AnyError::error(text))))
    }

    /// Logs an invalid response and backs off.
    async fn validated<A, E: std::error::Error>(&self, read: Result<A, BadMessage>) -> Result<A, Failed<E>> {
        let error = match read {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        tracing::error!(node = self.peer_conn.node(), %error, "invalid response from a Raft member");
        tokio::time::sleep(BACKOFF).await;
        let text = format!("invalid response from {}: {error}", self.peer_conn.node());
        Err(RPCError::Network(NetworkError::new(&AnyError::error(text))))
    }
}

impl RaftNetwork<Types> for Client {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, Failed> {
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
        let answer = self.call(message::APPEND, &[], &body, &option).await?;
        self.validated(read_answer(answer, &rpc)).await
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<Types>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, Failed<InstallSnapshotError>> {
        let install = message::Install {
            sender: Some(self.view.sender()),
            vote: Some(write_vote(&rpc.vote)),
            // The receiver reads the log time from the file.
            meta: Some(crate::types::write_meta(&rpc.meta, 0)),
            offset: rpc.offset,
            done: rpc.done,
            to_learner: self.view.is_newcomer(self.id),
        };
        let head = install.encode_to_vec();
        let answer: message::InstallAnswer = self.call(message::INSTALL, &head, &rpc.data, &option).await?;
        if answer.restart {
            let at = |offset| SnapshotSegmentId { id: rpc.meta.snapshot_id.clone(), offset };
            let mismatch = SnapshotMismatch { expect: at(0), got: at(rpc.offset) };
            let error = RaftError::APIError(InstallSnapshotError::SnapshotMismatch(mismatch));
            return Err(RPCError::RemoteError(RemoteError::new(self.id, error)));
        }
        let vote = self.validated(read_vote(&answer.vote)).await?;
        Ok(InstallSnapshotResponse { vote })
    }

    async fn vote(&mut self, rpc: VoteRequest<u64>, option: RPCOption) -> Result<VoteResponse<u64>, Failed> {
        let request = message::VoteRequest {
            sender: Some(self.view.sender()),
            vote: Some(write_vote(&rpc.vote)),
            last: rpc.last_log_id.as_ref().map(write_id),
        };
        let body = request.encode_to_vec();
        let answer: message::VoteAnswer = self.call(message::VOTE, &[], &body, &option).await?;
        let read = || Ok((read_vote(&answer.vote)?, read_id_if(&answer.last)?));
        let (vote, last) = self.validated(read()).await?;
        Ok(VoteResponse { vote, vote_granted: answer.granted, last_log_id: last })
    }
}

/// Validates the response, since openraft trusts it: a higher vote must be higher, and a partial success must
/// lie within the sent entries.
fn read_answer(
    answer: message::AppendAnswer,
    asked: &AppendEntriesRequest<Types>,
) -> Result<AppendEntriesResponse<u64>, BadMessage> {
    use message::append_answer::Outcome;
    let lie = |what: &str| BadMessage::Decode(format!("impossible response: {what}"));
    Ok(match answer.outcome.ok_or(BadMessage::Missing("outcome"))? {
        Outcome::Done(_) => AppendEntriesResponse::Success,
        Outcome::Part(part) => {
            let (upto, sent) = (read_id_if(&part.upto)?, asked.entries.iter().map(|entry| entry.log_id));
            if upto != asked.prev_log_id && !sent.map(Some).any(|sent| sent == upto) {
                return Err(lie("it acknowledges entries that were not sent"));
            }
            AppendEntriesResponse::PartialSuccess(upto)
        }
        Outcome::Conflict(_) if asked.prev_log_id.is_none() => {
            return Err(lie("a conflict without a previous entry"));
        }
        Outcome::Conflict(_) => AppendEntriesResponse::Conflict,
        Outcome::Higher(vote) => {
            let vote = read_vote(&Some(vote))?;
            if vote.partial_cmp(&asked.vote) != Some(std::cmp::Ordering::Greater) {
                return Err(lie("a lower vote reported as higher"));
            }
            AppendEntriesResponse::HigherVote(vote)
        }
    })
}
