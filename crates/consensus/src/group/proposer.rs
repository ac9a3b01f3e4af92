//! Group commit: one write is in flight at a time, and proposals made meanwhile share the next entry.

use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

use super::config::Config;
use super::error::Error;
use crate::disk_space::DiskSpace;
use crate::election::LEASE;
use crate::transport::{View, since_quorum_ack};
use crate::types::{Ballot, Commands, Metrics, Outputs, Raft};

/// A queued command and the channel for its outcome.
pub(super) struct Proposal<O> {
    pub command: Bytes,
    pub outcome: oneshot::Sender<Result<O, Error>>,
}

pub(super) struct Proposer<O> {
    raft: Raft,
    view: View,
    proposals: mpsc::Receiver<Proposal<O>>,
    room: DiskSpace,
    commands_max: usize,
    bytes_max: usize,
    patience: Duration,
    /// A proposal that did not fit into the previous entry.
    left: Option<Proposal<O>>,
    /// Under which vote the last entry was proposed, and when.
    last: Option<(Ballot, Instant)>,
}

impl<O: Send + Sync + 'static> Proposer<O> {
    pub fn new(
        raft: Raft,
        view: View,
        proposals: mpsc::Receiver<Proposal<O>>,
        room: DiskSpace,
        config: &Config,
    ) -> Self {
        let (commands_max, bytes_max) = (config.commands_max.max(1), config.entry_bytes_max);
        let patience = config.patience;
        Self { raft, view, proposals, room, commands_max, bytes_max, patience, left: None, last: None }
    }

    /// Runs until all senders are dropped.
    pub async fn run(mut self) {
        while let Some(group) = self.gather().await {
            if self.room.is_short() {
                notify(group, Err(Error::NoRoom(self.room.text())));
                continue;
            }
            let outcome = self.write(group.iter().map(|proposal| proposal.command.clone()).collect()).await;
            notify(group, outcome);
        }
    }

    /// Commits one entry.
    async fn write(&mut self, commands: Vec<Bytes>) -> Result<Outputs, Error> {
        let deadline = Instant::now() + self.patience;
        // openraft rejects entries without a lease. A new leader has none yet, and a slow disk interrupts it.
        let has_lease = |metrics: &Metrics| since_quorum_ack(metrics).is_some_and(|since| since < LEASE);
        timeout_at(deadline, self.view.wait_as_leader(has_lease)).await.map_err(|_| Error::NoQuorum)?;

        let commands = Commands { elapsed_ms: self.elapsed_ms(), commands };
        let written = timeout_at(deadline, self.raft.client_write(commands)).await;
        Ok(written.map_err(|_| Error::Unknown)??.data)
    }

    /// Collects queued proposals for one entry, skipping cancelled ones.
    async fn gather(&mut self) -> Option<Vec<Proposal<O>>> {
        let first = match self.left.take() {
            Some(left) => left,
            None => self.proposals.recv().await?,
        };
        let (mut bytes, mut group) = (first.command.len(), vec![first]);
        while group.len() < self.commands_max {
            let Ok(next) = self.proposals.try_recv() else { break };
            if next.outcome.is_closed() {
                continue;
            }
            bytes += next.command.len();
            if bytes > self.bytes_max {
                self.left = Some(next);
                break;
            }
            group.push(next);
        }
        Some(group)
    }

    /// Milliseconds since this leader's previous entry, or 0 for its first. Fractions carry over to the next
    /// entry.
    fn elapsed_ms(&mut self) -> u64 {
        let (vote, now) = (self.raft.metrics().borrow_watched().vote, Instant::now());
        let (elapsed_ms, at) = match self.last {
            Some((before, at)) if before == vote => {
                let elapsed = now.duration_since(at).as_millis();
                let elapsed_ms = u64::try_from(elapsed).unwrap_or(u64::MAX);
                (elapsed_ms, at + Duration::from_millis(elapsed_ms))
            }
            _ => (0, now),
        };
        self.last = Some((vote, at));
        elapsed_ms
    }
}

/// Sends each proposer the outcome of its command.
fn notify<O: 'static>(group: Vec<Proposal<O>>, written: Result<Outputs, Error>) {
    let outputs = written.map(|outputs| match outputs.0.map(|outputs| outputs.downcast::<Vec<O>>()) {
        Some(Ok(outputs)) => *outputs,
        // Only another machine's outputs would be of another type, and a group has one.
        _ => Vec::new(),
    });
    match outputs {
        Ok(outputs) => {
            assert_eq!(outputs.len(), group.len(), "each command has an output");
            for (proposal, output) in group.into_iter().zip(outputs) {
                drop(proposal.outcome.send(Ok(output)));
            }
        }
        Err(error) => {
            group.into_iter().for_each(|proposal| drop(proposal.outcome.send(Err(error.clone()))));
        }
    }
}
