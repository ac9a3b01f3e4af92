//! The task that keeps a member's time: it looks where the member stands, asks the others, and tells openraft what to do.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

use net::NetIo;
use openraft::error::{Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use openraft::{EntryPayload, ErrorSubject, ErrorVerb, Membership};
use tokio::task::JoinSet;
use tokio::time::sleep;
use wire::raft as message;

use super::blank::{Begin, Blank};
use super::poll::{self, Answer};
use super::standing::{CALL, HEARTBEAT, NOBODY, Next, Standing, for_nobody_after};
use crate::transport::{Lines, Server};
use crate::types::{Ballot, Entry, Id, Member, voters, write_id};

/// The member has stopped.
type Stopped = Box<Fatal<u64>>;

/// See the module.
pub(crate) struct Campaign<N> {
    pub server: Arc<Server>,
    pub lines: Lines<N>,
    pub founders: BTreeMap<u64, Member>,
}

impl<N: NetIo> Campaign<N> {
    /// Until the member stops.
    pub async fn run(&self) -> Result<Infallible, Stopped> {
        self.begin().await?;
        let mut wait = HEARTBEAT;
        loop {
            sleep(wait).await;
            wait = HEARTBEAT;
            let standing = self.server.standing().await?;
            self.server.view.lapse(standing.lapsed_vote());
            match standing.next() {
                Next::Wait(span) => wait = span,
                Next::Stand => self.stand(&standing).await?,
                _ if self.server.view.is_mute() => {}
                Next::Resign => self.resign(&standing, "its disk is full").await?,
                Next::Doubt if !self.majority(&standing, |answer| answer.vote <= standing.vote).await => {
                    self.resign(&standing, "it reaches no majority").await?;
                }
                Next::Beat | Next::Doubt => self.server.raft.trigger().heartbeat().await?,
            }
        }
    }

    /// Returns when the member remembers something: from before, by asking, or since it is being added.
    async fn begin(&self) -> Result<(), Stopped> {
        let Server { log, view, .. } = &*self.server;
        let mut blank =
            Blank { member: view.member, founders: self.founders.clone(), answers: BTreeMap::new() };
        while log.is_blank() {
            blank.answers.extend(self.poll(blank.voters()).join_all().await.into_iter().flatten());
            match blank.judge() {
                Ok(Begin::Found) => self.found().await?,
                Ok(Begin::Rejoin { vote, owed }) => {
                    tracing::info!(%owed, "this member begins with an empty folder, and learns what the others know");
                    // First: with a vote it is blank no more, also after a crash.
                    log.owe(owed)
                        .await
                        .map_err(|error| Fatal::from(error.of(ErrorSubject::Vote, ErrorVerb::Write)))?;
                    self.vote(vote).await?;
                }
                Err(waits) => view.wait_for(Some(waits)),
            }
            sleep(HEARTBEAT).await;
        }
        view.wait_for(None);
        Ok(())
    }

    /// Writes the first entry, which is the same at all founders. openraft's `initialize` would stand for election too.
    async fn found(&self) -> Result<(), Stopped> {
        let membership =
            Membership::new(vec![self.founders.keys().copied().collect()], self.founders.clone());
        let entries = vec![Entry { log_id: Id::default(), payload: EntryPayload::Membership(membership) }];
        let vote = Ballot::new_committed(0, NOBODY);
        let first = AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None };
        unless_fatal(self.server.raft.append_entries(first).await)
    }

    async fn stand(&self, standing: &Standing) -> Result<(), Stopped> {
        let wanted = self.majority(standing, |answer| answer.would_vote).await;
        // Somebody else may have been quicker meanwhile.
        if wanted && self.server.standing().await?.next() == Next::Stand {
            tracing::info!(quiet = ?standing.quiet, "nobody leads the group; this member stands for election");
            self.server.raft.trigger().elect().await?;
        }
        Ok(())
    }

    async fn resign(&self, standing: &Standing, why: &str) -> Result<(), Stopped> {
        tracing::warn!(why, "this member gives up the lead of its group");
        self.vote(for_nobody_after(&standing.vote)).await
    }

    /// Has the member vote as if it had been asked to. It does not if it has a later vote by now.
    async fn vote(&self, vote: Ballot) -> Result<(), Stopped> {
        unless_fatal(self.server.raft.vote(VoteRequest { vote, last_log_id: self.server.log.last() }).await)
    }

    /// Whether a majority answers like this. Nobody is waited for who is not needed.
    async fn majority(&self, standing: &Standing, agrees: impl Fn(&Answer) -> bool) -> bool {
        let (mut asked, mut agreed) = (self.poll(voters(&standing.membership)), BTreeSet::new());
        while !standing.is_majority(&agreed) {
            let Some(answered) = asked.join_next().await else { return false };
            agreed.extend(answered.ok().flatten().filter(|(_, answer)| agrees(answer)).map(|(id, _)| id));
        }
        // A call that is given up would count as a silence of its line.
        asked.detach_all();
        true
    }

    /// Asks all of these but itself at once.
    fn poll(&self, members: BTreeMap<u64, Member>) -> JoinSet<Option<(u64, Answer)>> {
        let Server { log, view, .. } = &*self.server;
        let poll = message::Poll { sender: Some(view.sender()), last: log.last().as_ref().map(write_id) };
        let ask = |(id, member)| {
            let (line, poll) = (self.lines.to(id, &member), poll.clone());
            async move {
                let answer = poll::ask(&line, &poll, CALL).await;
                let silent =
                    |why: &String| tracing::debug!(node = line.node(), why, "a member does not answer");
                Some((id, answer.inspect_err(silent).ok()?))
            }
        };
        members.into_iter().filter(|(id, _)| *id != view.member).map(ask).collect()
    }
}

/// What openraft refuses here it refuses since the member has got further by itself.
fn unless_fatal<T, E>(done: Result<T, RaftError<u64, E>>) -> Result<(), Stopped> {
    match done {
        Err(RaftError::Fatal(fatal)) => Err(fatal.into()),
        Ok(_) | Err(RaftError::APIError(_)) => Ok(()),
    }
}
