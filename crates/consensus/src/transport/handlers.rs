//! Handlers of Raft RPCs: decode, validate and pass to openraft.

use bytes::Bytes;
use net::Peer;
use openraft::raft::{AppendEntriesRequest, AppendError, VoteRequest};
use prost::Message;
use wire::code;
use wire::node::Kind;
use wire::raft as message;

use super::admit::Refused;
use super::receive::Step;
use super::serve::{Server, encode};
use crate::election::{Answer, JoinBlocked};
use crate::types::{
    BadMessage, Ballot, Snapshot, member_id, read_entry, read_header, read_id_if, read_vote, write_id,
    write_vote,
};

fn bad(error: impl Into<BadMessage>) -> Refused {
    (&code::BAD_MESSAGE, error.into().to_string())
}

/// The rejection of a stopped member.
fn over(error: impl ToString) -> Refused {
    (&code::UNAVAILABLE, format!("this member has stopped: {}", error.to_string()))
}

/// Rejects the call if the log is empty: the member must first recover its earlier votes and entries.
fn require_state(server: &Server) -> Result<(), Refused> {
    match server.log.is_blank() {
        true => Err((
            &code::UNAVAILABLE,
            "this member has an empty data directory and has not joined yet".to_owned(),
        )),
        false => Ok(()),
    }
}

/// Like [`require_state`], but accepts a member that both sides know to be new. Writes to disk, so validate the
/// message first.
async fn may_learn(server: &Server, newcomer: bool, sender: &Option<message::Sender>) -> Result<(), Refused> {
    if !(newcomer && server.log.is_blank() && server.view.waits() == Some(JoinBlocked::NotMember)) {
        return require_state(server);
    }
    // Earlier entries may list a previous incarnation as a voter, even as the only one.
    let added = read_id_if(&sender.as_ref().and_then(|sender| sender.membership)).map_err(bad)?;
    server.log.owe(added.ok_or_else(|| bad(BadMessage::Missing("membership")))?).await.map_err(over)
}

/// Handles a call and returns the encoded response.
pub(super) async fn answer(
    server: &Server,
    peer: &Peer,
    kind: Kind,
    head: Bytes,
    body: Bytes,
) -> Result<Vec<u8>, Refused> {
    match kind {
        message::VOTE => vote(server, peer, body).await,
        message::APPEND => append(server, peer, body).await,
        message::INSTALL => install(server, peer, head, body).await,
        message::POLL => poll(server, peer, body).await,
        _ => elect(server, peer, body).await,
    }
}

async fn vote(server: &Server, peer: &Peer, body: Bytes) -> Result<Vec<u8>, Refused> {
    let request = message::VoteRequest::decode(body).map_err(bad)?;
    let vote = read_vote(&request.vote).map_err(bad)?;
    server.admit(peer, &request.sender, &vote)?;
    if vote.committed {
        return Err(bad(BadMessage::Decode("the vote request carries a committed vote".to_owned())));
    }
    let last_log_id = read_id_if(&request.last).map_err(bad)?;
    require_state(server)?;
    if last_log_id < server.log.owed() {
        return Err((
            &code::UNAVAILABLE,
            "this member may have had a longer log than the candidate".to_owned(),
        ));
    }
    let answer = server.raft.vote(VoteRequest::new(vote, last_log_id)).await.map_err(over)?;
    Ok(encode(&message::VoteAnswer {
        vote: Some(write_vote(&answer.vote)),
        granted: answer.vote_granted,
        last: answer.last_log_id.as_ref().map(write_id),
    }))
}

async fn append(server: &Server, peer: &Peer, body: Bytes) -> Result<Vec<u8>, Refused> {
    use message::append_answer::{Conflict, Done, Outcome, Part};
    let request = message::Append::decode(body).map_err(bad)?;
    let vote = read_vote(&request.vote).map_err(bad)?;
    server.admit(peer, &request.sender, &vote)?;
    let prev_log_id = read_id_if(&request.previous).map_err(bad)?;
    let leader_commit = read_id_if(&request.committed).map_err(bad)?;
    let entries = request.entries.into_iter().map(read_entry).collect::<Result<Vec<_>, _>>().map_err(bad)?;
    let first = prev_log_id.map_or(0, |id| id.index + 1);
    let in_order = (first..).zip(&entries).all(|(index, entry)| entry.log_id.index == index);
    if !in_order || !vote.committed || entries.iter().any(|e| e.log_id.leader_id > vote.leader_id) {
        return Err(bad(BadMessage::Decode("the entries cannot come from a valid leader".to_owned())));
    }
    // Heartbeats are still accepted, so the leader stays known.
    if !entries.is_empty() && server.room.is_short() {
        return Err((&code::NO_ROOM, server.room.text()));
    }
    may_learn(server, request.to_learner, &request.sender).await?;
    let request = AppendEntriesRequest { vote, prev_log_id, entries, leader_commit };
    let last = request.last_log_id();
    let outcome = match server.raft.append_entries(request).await.map_err(over)? {
        Ok(upto) if upto == last => {
            server.view.observe_commit(&vote, leader_commit);
            Outcome::Done(Done {})
        }
        Ok(upto) => Outcome::Part(Part { upto: upto.as_ref().map(write_id) }),
        Err(AppendError::Conflict { .. }) => Outcome::Conflict(Conflict {}),
        Err(AppendError::HigherVote(vote)) => Outcome::Higher(write_vote(&vote)),
    };
    Ok(encode(&message::AppendAnswer { outcome: Some(outcome) }))
}

async fn install(server: &Server, peer: &Peer, head: Bytes, body: Bytes) -> Result<Vec<u8>, Refused> {
    let install = message::Install::decode(head).map_err(bad)?;
    let vote = read_vote(&install.vote).map_err(bad)?;
    server.admit(peer, &install.sender, &vote)?;
    let header = read_header(install.meta.as_ref().ok_or_else(|| bad(BadMessage::Missing("meta")))?);
    let header = header.map_err(bad)?;
    if !vote.committed || header.meta.last_log_id.is_some_and(|last| last.leader_id > vote.leader_id) {
        return Err(bad(BadMessage::Decode("the snapshot cannot come from a valid leader".to_owned())));
    }
    may_learn(server, install.to_learner, &install.sender).await?;
    let answer =
        |vote: &Ballot, restart| encode(&message::InstallAnswer { vote: Some(write_vote(vote)), restart });
    let ours = server.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(over)?;
    if vote < ours {
        return Ok(answer(&ours, false));
    }
    let step = {
        let mut receiver = server.receiver.lock().await;
        receiver.piece(vote, &header, install.offset, &body, install.done).await
    };
    let step = step.map_err(|error| {
        tracing::error!(node = %peer.node, %error, "failed to receive a snapshot");
        (error.code(), error.to_string())
    })?;
    match step {
        Step::More => Ok(answer(&ours, false)),
        Step::Restart => Ok(answer(&ours, true)),
        Step::Whole(file) => {
            let snapshot = Snapshot { meta: header.meta, snapshot: file };
            let installed = server.raft.install_full_snapshot(vote, snapshot).await.map_err(over)?;
            Ok(answer(&installed.vote, false))
        }
    }
}

/// Responds to non-members too, which might otherwise assume that the group is new and bootstrap another.
async fn poll(server: &Server, peer: &Peer, body: Bytes) -> Result<Vec<u8>, Refused> {
    let options = message::PollOptions::decode(body.clone()).map_err(bad)?;
    let poll = message::Poll::decode(body).map_err(bad)?;
    let (asks, last) = (member_id(&peer.node), read_id_if(&poll.last).map_err(bad)?);
    let of_ours = |sender: &message::Sender| *sender.group == *server.view.group && sender.member == asks;
    let is_member = match server.admit(peer, &poll.sender, &Ballot::new(0, asks)) {
        Ok(()) => true,
        Err(_) if poll.sender.as_ref().is_some_and(of_ours) => false,
        Err(refused) => return Err(refused),
    };
    let election_state = server.election_state().await.map_err(over)?;
    if options.transfers && is_member && election_state.vote.leader_id.node_id == asks {
        server.view.observe_transfer(election_state.vote);
    }

    let answer = Answer {
        would_vote: is_member && election_state.would_vote(last),
        vote: election_state.vote,
        last: election_state.last.max(election_state.owed),
        membership: election_state.membership,
        relies: server.view.matched(asks).is_some(),
    };
    Ok(encode(&answer.write()))
}

/// Starts an election at the leader's request.
async fn elect(server: &Server, peer: &Peer, body: Bytes) -> Result<Vec<u8>, Refused> {
    let elect = message::Elect::decode(body).map_err(bad)?;
    let vote = read_vote(&elect.vote).map_err(bad)?;
    server.admit(peer, &elect.sender, &vote)?;
    let ours = server.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(over)?;
    // The request is late, and this member's own timer has started the election.
    if ours > vote && ours.leader_id.node_id == server.view.member {
        return Ok(encode(&message::ElectAnswer {}));
    }
    if ours != vote {
        return Err((&code::NOT_MEMBER, "the sender is not this member's leader".to_owned()));
    }
    server.raft.trigger().elect(false).await.map_err(over)?;
    Ok(encode(&message::ElectAnswer {}))
}
