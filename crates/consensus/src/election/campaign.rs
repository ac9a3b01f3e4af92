//! The election timer task: checks the member's state, polls the other members and drives openraft.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use openraft::errors::{Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use openraft::storage::RaftLogStorage;
use openraft::{EntryPayload, ErrorSubject, ErrorVerb, RaftLogReader, StorageError};
use tokio::task::JoinSet;
use tokio::time::sleep;
use wire::raft as message;

use super::poll::{self, Answer};
use super::recovery::{Recovery, StartMode};
use super::state::{CALL, ElectionState, HEARTBEAT, NOBODY, Next, for_nobody_after};
use crate::log::Log;
use crate::transport::{PeerConnections, Server};
use crate::types::{Ballot, Entry, Member, Types, entry_id, voters, write_id};

/// The member has stopped.
type Stopped = Box<Fatal<Types>>;

/// The election timer task of one member.
pub(crate) struct Campaign {
    pub server: Arc<Server>,
    pub peer_conns: PeerConnections,
    pub founders: BTreeMap<u64, Member>,
}

impl Campaign {
    /// Runs until the member stops.
    pub async fn run(&self) -> Result<Infallible, Stopped> {
        self.begin().await?;
        let mut wait = HEARTBEAT;
        loop {
            sleep(wait).await;
            wait = HEARTBEAT;
            let election_state = self.server.election_state().await?;
            self.server.view.lapse(election_state.lapsed_vote());
            match election_state.next() {
                Next::Wait(span) => wait = span,
                Next::Campaign => self.campaign(&election_state).await?,
                _ if self.server.view.is_mute() => {}
                Next::StepDown => self.step_down(&election_state, "its disk is full or hangs").await?,
                Next::CheckQuorum
                    if !self.majority(&election_state, |answer| answer.vote <= election_state.vote).await =>
                {
                    self.step_down(&election_state, "no quorum is reachable").await?;
                }
                Next::Heartbeat | Next::CheckQuorum => self.server.raft.trigger().heartbeat().await?,
            }
        }
    }

    /// Returns once the member has Raft state: from disk, from recovery, or from being added to a group.
    async fn begin(&self) -> Result<(), Stopped> {
        let Server { log, view, .. } = &*self.server;
        let mut blank =
            Recovery { member: view.member, founders: self.founders.clone(), answers: BTreeMap::new() };
        while log.is_blank() {
            blank.answers.extend(self.poll(blank.voters()).join_all().await.into_iter().flatten());
            match blank.decide() {
                Ok(StartMode::Found) => self.found().await?,
                Ok(StartMode::Rejoin { vote, owed }) => {
                    tracing::info!(%owed, "data directory is empty; rejoining the Raft group and catching up");
                    // Persist this first: once a vote is stored, the log no longer counts as empty, even
                    // after a crash.
                    log.owe(owed).await.map_err(|error| {
                        Fatal::from(StorageError::from_io_error(
                            ErrorSubject::Vote,
                            ErrorVerb::Write,
                            error.into(),
                        ))
                    })?;
                    self.vote(VoteRequest::new(vote, log.last())).await?;
                }
                Err(waits) => view.wait_for(Some(waits)),
            }
            sleep(HEARTBEAT).await;
        }
        view.wait_for(None);
        Ok(())
    }

    /// Writes the first entry, identical on all founders. openraft's `initialize` would also start an
    /// election.
    async fn found(&self) -> Result<(), Stopped> {
        let payload = EntryPayload::Membership(self.founders.clone().into());
        let entries = vec![Entry { log_id: entry_id(0, NOBODY, 0), payload }];
        // It must outrank openraft's initial vote, which is one for this member in term 0.
        let vote = Ballot::new_committed(0, u64::MAX);
        let first = AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None };
        unless_fatal(self.server.raft.append_entries(first).await)
    }

    async fn campaign(&self, election_state: &ElectionState) -> Result<(), Stopped> {
        let wanted = self.majority(election_state, |answer| answer.would_vote).await;
        // Another member may have won in the meantime.
        if wanted && self.server.election_state().await?.next() == Next::Campaign {
            tracing::info!(
                quiet_ms = election_state.quiet.as_millis(),
                "Raft group has no leader; starting a leader election"
            );
            self.server.raft.trigger().elect(false).await?;
        }
        Ok(())
    }

    async fn step_down(&self, election_state: &ElectionState, why: &str) -> Result<(), Stopped> {
        tracing::warn!(why, "stepping down as Raft leader");
        let mut request = VoteRequest::new(for_nobody_after(&election_state.vote), self.server.log.last());
        // A leader with a lease rejects every vote that it has not authorized.
        request.leadership_transfer_from = Some(election_state.vote);
        self.vote(request).await
    }

    /// Handles a vote request from this member itself. It is ignored if the member has a later vote by now.
    async fn vote(&self, request: VoteRequest<Types>) -> Result<(), Stopped> {
        unless_fatal(self.server.raft.vote(request).await)
    }

    /// Whether a majority's responses satisfy `agrees`. Returns as soon as a majority does.
    async fn majority(&self, election_state: &ElectionState, agrees: impl Fn(&Answer) -> bool) -> bool {
        let (mut asked, mut agreed) = (self.poll(voters(&election_state.membership)), BTreeSet::new());
        while !election_state.is_majority(&agreed) {
            let Some(answered) = asked.join_next().await else { return false };
            agreed.extend(answered.ok().flatten().filter(|(_, answer)| agrees(answer)).map(|(id, _)| id));
        }
        // A cancelled call would mark its connection as unresponsive.
        asked.detach_all();
        true
    }

    /// Polls all other `members` concurrently.
    fn poll(&self, members: BTreeMap<u64, Member>) -> JoinSet<Option<(u64, Answer)>> {
        let Server { log, view, .. } = &*self.server;
        let poll = message::Poll { sender: Some(view.sender()), last: log.last().as_ref().map(write_id) };
        let ask = |(id, member)| {
            let (peer_conn, poll) = (self.peer_conns.to(id, &member), poll.clone());
            async move {
                let answer = poll::ask(&peer_conn, &poll, CALL).await;
                let silent = |why: &String| {
                    tracing::debug!(node = peer_conn.node(), why, "failed to poll a Raft member")
                };
                Some((id, answer.inspect_err(silent).ok()?))
            }
        };
        members.into_iter().filter(|(id, _)| *id != view.member).map(ask).collect()
    }
}

/// Ignores a rejection: openraft only rejects these calls when the member has already advanced.
fn unless_fatal<T>(done: Result<T, RaftError<Types>>) -> Result<(), Stopped> {
    match done {
        Err(RaftError::Fatal(fatal)) => Err(fatal.into()),
        _ => Ok(()),
    }
}

/// Ends the term in which `member` was the leader when it stopped, if any. Must run before openraft starts.
///
/// A leader sends an entry while it writes it, so it can crash without an entry that followers have. It must never
/// reuse that entry's ID. openraft would also not resume the term, but the member would wait as a candidate does.
///
/// # Errors
///
/// The log write failed.
pub(crate) async fn end_former_lead(log: &mut Log, member: u64) -> io::Result<()> {
    match log.read_vote().await? {
        Some(vote) if vote.committed && vote.leader_id.node_id == member => {
            log.save_vote(&for_nobody_after(&vote)).await
        }
        _ => Ok(()),
    }
}
