//! The event loop that owns the core. Its queues are bounded in both directions: a slow session is closed and
//! counted, and resubscribes when it reconnects.
//!
//! Each iteration's saves are committed together before any of its messages is sent. No node sees state that
//! a crash could undo, or a message from a deposed leader.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::Generation;
use bytes::Bytes;
use node::Clock;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::{CancellationToken, DropGuard};
use wire::code;
use wire::directory::from_directory::Kind;

use super::ServeError;
use super::dialer::Dial;
use super::outbox::{Outbox, encode};
use super::persistence::{CommitError, Persistence};
use super::session::Input;
use crate::registry::{Action, Cause, Directory, Event, Refusal, Save, Status};

/// The check interval of leases and probes, while inputs come or a deadline is near.
const TICK: Duration = Duration::from_millis(100);
/// The interval between measurements of the store's size, which query the file system.
const SIZE_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum inputs per iteration. They share one disk write.
const INPUTS_PER_BATCH: usize = 256;
/// Pending output above this size is committed and sent mid-iteration.
const OUTPUT_BYTES: usize = 1024 * 1024;

/// The core with its sessions' queues.
#[derive(Debug)]
pub(super) struct Hub {
    core: Directory,
    clock: Clock,
    open: BTreeMap<Generation, Open>,
    status: Arc<Mutex<Status>>,
    persistence: Persistence,
    /// Has capacity for all concurrent dials.
    dials: mpsc::Sender<Dial>,
    /// Saves to commit before `output` is sent.
    saves: Vec<Save>,
    /// Pending output, in order.
    output: VecDeque<Output>,
    output_bytes: usize,
}

#[derive(Debug)]
struct Open {
    outbox: Outbox,
    /// Stops the reading half when dropped.
    _over: DropGuard,
}

#[derive(Debug)]
enum Output {
    /// One encoded message for several sessions.
    Send(Vec<Generation>, Bytes),
    Close(Generation),
    Count(Cause),
}

impl Hub {
    /// `status` is the core's, at most one tick old.
    pub fn new(
        core: Directory,
        clock: Clock,
        persistence: Persistence,
        dials: mpsc::Sender<Dial>,
        status: Arc<Mutex<Status>>,
    ) -> Self {
        *status.lock() = core.status();
        let (open, saves, output) = (BTreeMap::new(), Vec::new(), VecDeque::new());
        Self { core, clock, open, status, persistence, dials, saves, output, output_bytes: 0 }
    }

    /// Runs until `over` is cancelled or a commit fails, in which case the pending output is not sent.
    pub async fn run(
        &mut self,
        inputs: &mut mpsc::Receiver<Input>,
        over: CancellationToken,
    ) -> Result<(), CommitError> {
        let mut busy_tick_at = Instant::now();
        let mut size_due = busy_tick_at;
        let mut tick = std::pin::pin!(sleep_until(busy_tick_at));
        let mut batch = Vec::with_capacity(INPUTS_PER_BATCH);
        loop {
            tokio::select! {
                biased;
                () = over.cancelled() => return Ok(()),
                () = &mut tick => {
                    self.step(Event::Tick);
                    self.publish();
                    let now = Instant::now();
                    if now >= size_due {
                        self.publish_size();
                        size_due = now + SIZE_INTERVAL;
                    }

                    // Sending may close a slow session, which is further work for a tick.
                    self.commit_and_send().await?;
                    busy_tick_at = Instant::now() + TICK;
                    let idle_time = Duration::from(self.core.idle_time(self.clock.now()));
                    tick.as_mut().reset(busy_tick_at.max(now + idle_time));
                }
                count = inputs.recv_many(&mut batch, INPUTS_PER_BATCH) => match count {
                    0 => return Ok(()),
                    _ => for input in batch.drain(..) {
                        if tick.deadline() > busy_tick_at {
                            tick.as_mut().reset(busy_tick_at);
                        }
                        self.take(input);
                        if self.output_bytes > OUTPUT_BYTES {
                            self.commit_and_send().await?;
                        }
                    }
                },
            }
            self.commit_and_send().await?;
        }
    }

    /// [`run`](Self::run) for an unreplicated service manager.
    pub async fn decide(
        mut self,
        mut inputs: mpsc::Receiver<Input>,
        over: CancellationToken,
    ) -> Result<(), ServeError> {
        match self.run(&mut inputs, over).await {
            Ok(()) => Ok(()),
            Err(CommitError::Store(error)) => Err(error.into()),
            Err(CommitError::Lost(lost)) => Err(ServeError::Member(lost.to_string())),
        }
    }

    fn take(&mut self, input: Input) {
        match input {
            Input::Opened { session, loopback, outbox, over } => {
                self.open.insert(session, Open { outbox, _over: over.drop_guard() });
                self.step(Event::Opened { session, loopback });
            }
            Input::Said { session, message } => self.step(Event::Said { session, message }),
            Input::Closed { session } => {
                self.open.remove(&session);
                self.step(Event::Closed { session });
            }
            Input::Dialled { node, name, address, failed } => {
                self.step(Event::Dialled { node, name, address, failed });
            }
            // The caller may be gone.
            Input::Nodes { reply } => drop(reply.send(self.core.nodes())),
        }
    }

    fn step(&mut self, event: Event) {
        let mut actions = Vec::new();
        self.core.step(self.clock.now(), event, &mut actions);
        for action in actions {
            match action {
                Action::Save(save) => self.saves.push(save),
                // The queue is never full, and the server stops if the dialler does.
                Action::Dial { node, name, address } => {
                    drop(self.dials.try_send(Dial { node, name, address }));
                }
                Action::Send { session, message } => self.queue(vec![session], message),
                Action::SendAll { sessions, message } => self.queue(sessions, message),
                Action::Close { session } => self.output.push_back(Output::Close(session)),
                Action::Count(cause) => self.output.push_back(Output::Count(cause)),
            }
        }
    }

    fn queue(&mut self, sessions: Vec<Generation>, message: Kind) {
        let bytes = encode(message);
        self.output_bytes += bytes.len();
        self.output.push_back(Output::Send(sessions, bytes));
    }

    /// Redirects all nodes to `leader`, which is empty if unknown.
    pub fn goodbye(self, leader: &str) {
        let refused = encode(Kind::Refused(Refusal::new(code::NOT_LEADER, leader).message()));
        for open in self.open.values() {
            // If the send buffer is full, the node just sees the connection close.
            let _ = open.outbox.push(refused.clone());
        }
    }

    /// Commits the pending saves, then sends the pending output.
    async fn commit_and_send(&mut self) -> Result<(), CommitError> {
        if cfg!(debug_assertions) {
            self.core.check();
        }
        // Each further round closes a slow session, so the loop terminates.
        while !self.saves.is_empty() || !self.output.is_empty() {
            let saves = std::mem::take(&mut self.saves);
            let (began, writes) = (std::time::Instant::now(), !saves.is_empty());
            self.persistence.commit(saves).await?;
            if writes {
                metrics::histogram!("linkstead_directory_save_seconds").record(began.elapsed().as_secs_f64());
            }
            self.output_bytes = 0;
            for output in std::mem::take(&mut self.output) {
                for slow in perform(&mut self.open, output) {
                    self.step(Event::Closed { session: slow });
                }
            }
        }
        Ok(())
    }

    fn publish_size(&self) {
        if let Some(bytes) = self.persistence.size_bytes() {
            metrics::gauge!("linkstead_directory_store_bytes").set(bytes as f64);
        }
    }

    fn publish(&self) {
        let status = self.core.status();
        metrics::gauge!("linkstead_directory_nodes").set(status.nodes as f64);
        metrics::gauge!("linkstead_directory_services").set(status.services as f64);
        metrics::gauge!("linkstead_directory_sessions").set(status.sessions as f64);
        metrics::gauge!("linkstead_directory_claims").set(status.claims as f64);
        metrics::gauge!("linkstead_directory_unreachable").set(status.unreachable as f64);
        metrics::gauge!("linkstead_directory_left_behind").set(status.left as f64);
        metrics::gauge!("linkstead_directory_revision").set(status.revision as f64);
        metrics::gauge!("linkstead_directory_warming").set(f64::from(u8::from(status.warming)));
        *self.status.lock() = status;
    }
}

/// Performs one output, and returns the sessions whose send buffer was full.
fn perform(open: &mut BTreeMap<Generation, Open>, output: Output) -> Vec<Generation> {
    match output {
        Output::Send(sessions, bytes) => {
            sessions.into_iter().filter(|session| !send(open, *session, bytes.clone())).collect()
        }
        Output::Close(session) => {
            open.remove(&session);
            Vec::new()
        }
        Output::Count(cause) => {
            metrics::counter!("linkstead_directory_sessions_total", "cause" => cause.name()).increment(1);
            Vec::new()
        }
    }
}

/// Queues a message. Returns false, closing the session, if its send buffer is full.
fn send(open: &mut BTreeMap<Generation, Open>, session: Generation, bytes: Bytes) -> bool {
    let Some(known) = open.get(&session) else { return true };
    if known.outbox.push(bytes).is_ok() {
        return true;
    }
    metrics::counter!("linkstead_directory_slow_total").increment(1);
    tracing::warn!(%session, "session send buffer is full; closing the session");
    open.remove(&session);
    false
}

#[cfg(test)]
mod tests;
