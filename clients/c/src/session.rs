//! A client's state on the game's side. Every operation gets exactly one last event, unless the game cancels it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use client::arena::{MatchClient, PacketEvent, ZoneClient};
use client::{Client, Numbered};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;

use crate::abi::Status;
use crate::failure::Failure;
use crate::operations::Completion;
use crate::queue::{self, Delivery, Notice, Receiver, Sender};
use crate::raw::Raw;
use crate::settings::Settings;
use crate::worker::Worker;

/// Beyond this many open operations, a new one fails with [`Status::Busy`].
const OPERATIONS_MAX: usize = 1024;

pub(crate) struct Session {
    phase: Phase,
    operations: BTreeMap<u64, Operation>,
    last_id: u64,
    /// The operations whose packets the game has requested. Packets bypass the queue, so that they cannot fill it.
    packet_readers: BTreeSet<u64>,
    /// The last event of a match, which waits behind the match's remaining packets.
    delayed: Option<Delivery>,
    /// Receives the token for the login that waits for one.
    token: Option<oneshot::Sender<String>>,
    sender: Sender,
    receiver: Receiver,
    worker: Worker,
}

/// The client's state as far as the game has polled it.
enum Phase {
    Connecting,
    Open(Client),
    /// The open operations fail before the close is delivered. Holds its cause and their error.
    Failing {
        cause: Box<Failure>,
        error: Box<Failure>,
    },
    Closed,
}

enum Operation {
    /// It starts after the first login.
    Deferred(Box<dyn FnOnce(Client, Sender) -> BoxFuture<'static, Completion> + Send>),
    Running {
        _task: Task,
        game: Option<MatchClient>,
        world: Option<Arc<ZoneClient>>,
        /// The tick of the latest state that the game has polled.
        tick: u64,
    },
    Numbered(Arc<Numbered<Raw>>),
}

/// Aborts its task when dropped.
struct Task(Option<AbortHandle>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.iter().for_each(AbortHandle::abort);
    }
}

impl Session {
    pub fn connect(settings: &Settings<'_>) -> io::Result<Self> {
        let (sender, receiver) = queue::channel();
        let worker = Worker::start(settings.options(&sender), sender.clone())?;
        Ok(Self {
            phase: Phase::Connecting,
            operations: BTreeMap::new(),
            last_id: 0,
            packet_readers: BTreeSet::new(),
            delayed: None,
            token: None,
            sender,
            receiver,
            worker,
        })
    }

    pub fn is_closed(&self) -> bool {
        self.worker.is_closing()
    }

    /// Returns whether the last event has been delivered.
    pub fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Closed)
    }

    pub fn close(&self) {
        self.worker.close();
    }

    pub fn runtime(&self) -> Handle {
        self.worker.runtime.clone()
    }

    pub fn client(&self) -> Result<&Client, Status> {
        if let Phase::Open(client) = &self.phase { Ok(client) } else { Err(Status::NotConnected) }
    }

    pub fn game(&self, id: u64) -> Result<&MatchClient, Status> {
        match self.operations.get(&id) {
            Some(Operation::Running { game: Some(game), .. }) => Ok(game),
            _ => Err(Status::UnknownId),
        }
    }

    pub fn world(&self, id: u64) -> Option<Arc<ZoneClient>> {
        match self.operations.get(&id)? {
            Operation::Running { world, .. } => world.clone(),
            _ => None,
        }
    }

    pub fn numbered(&self, id: u64) -> Result<Arc<Numbered<Raw>>, Status> {
        match self.operations.get(&id) {
            Some(Operation::Numbered(request)) => Ok(request.clone()),
            _ => Err(Status::UnknownId),
        }
    }

    pub fn provide_token(&mut self, token: &str) -> Result<(), Status> {
        self.token.take().ok_or(Status::UnknownId)?.send(token.to_owned()).map_err(|_| Status::UnknownId)
    }

    pub fn check_capacity(&self) -> Result<(), Status> {
        if self.operations.len() < OPERATIONS_MAX { Ok(()) } else { Err(Status::Busy) }
    }

    /// Starts an operation, and returns its id.
    pub fn start<F>(
        &mut self,
        begin: impl FnOnce(Client, Sender) -> F + Send + 'static,
    ) -> Result<u64, Status>
    where
        F: Future<Output = Completion> + Send + 'static,
    {
        self.check_capacity()?;
        self.last_id += 1;
        self.add(self.last_id, Operation::Deferred(Box::new(|client, events| begin(client, events).boxed())));
        Ok(self.last_id)
    }

    pub fn receive_packets(&mut self, id: u64) -> Result<(), Status> {
        if !self.operations.contains_key(&id) {
            return Err(Status::UnknownId);
        }

        self.packet_readers.retain(|reader| self.operations.contains_key(reader));
        self.packet_readers.insert(id);
        Ok(())
    }

    pub fn cancel(&mut self, id: u64) -> Result<(), Status> {
        self.operations.remove(&id).map(drop).ok_or(Status::UnknownId)
    }

    /// Returns the next event for the game.
    pub fn next(&mut self) -> Option<Delivery> {
        loop {
            match &self.phase {
                Phase::Closed => return None,
                Phase::Failing { cause, error } => {
                    if let Some((id, _)) = self.operations.pop_first() {
                        return Some(Delivery::new(id, Notice::Failed(Failure::clone(error))));
                    }
                    let closed = Notice::Closed(Failure::clone(cause));
                    self.phase = Phase::Closed;
                    return Some(Delivery::new(0, closed));
                }
                Phase::Connecting | Phase::Open(_) => {}
            }

            let Some(mut delivery) = self.delayed.take().or_else(|| self.receiver.next()) else {
                return self.packet_readers.iter().find_map(|id| self.take_packet(*id));
            };
            if delivery.notice.is_last()
                && self.packet_readers.contains(&delivery.id)
                && let Some(packet) = self.take_packet(delivery.id)
            {
                self.delayed = Some(delivery);
                return Some(packet);
            }

            let is_wanted = match delivery.id {
                0 => self.handle_client_event(&mut delivery.notice),
                id => self.handle_operation_event(id, &delivery.notice),
            };
            if is_wanted {
                return Some(delivery);
            }
        }
    }

    /// Takes the next event of a match's packets whose state the game has polled.
    fn take_packet(&self, id: u64) -> Option<Delivery> {
        let Operation::Running { game: Some(game), tick, .. } = self.operations.get(&id)? else {
            return None;
        };
        let notice = match game.take_packet(*tick)? {
            PacketEvent::Packet(packet) => Notice::Packet(packet),
            PacketEvent::Gap { seat } => Notice::Gap(seat),
            PacketEvent::Throttled { count } => Notice::Throttled(count),
            // The enum is non-exhaustive, and a new event needs a new kind in the C interface first.
            _ => return None,
        };
        Some(Delivery::new(id, notice))
    }

    fn add(&mut self, id: u64, operation: Operation) {
        let operation = match (operation, &self.phase) {
            (Operation::Deferred(begin), Phase::Open(client)) if !self.is_closed() => {
                let events = self.sender.for_operation(id);
                Operation::Running {
                    _task: self.spawn(begin(client.clone(), events.clone()), events),
                    game: None,
                    world: None,
                    tick: 0,
                }
            }
            (operation, _) => operation,
        };
        self.operations.insert(id, operation);
    }

    fn spawn(&self, work: BoxFuture<'static, Completion>, events: Sender) -> Task {
        let mut task = Box::pin(async move {
            let completion = AssertUnwindSafe(work).catch_unwind().await;
            let completion = completion.unwrap_or_else(|_| Err(Failure::internal()));
            events.send(completion.unwrap_or_else(Notice::Failed)).await;
        });
        let _context = self.worker.runtime.enter();
        // The first poll queues the request, so that messages leave in the order of the game's calls.
        let is_done = task.as_mut().now_or_never().is_some();
        Task((!is_done).then(|| tokio::spawn(task).abort_handle()))
    }

    /// Returns whether the game gets the event now.
    fn handle_client_event(&mut self, notice: &mut Notice) -> bool {
        match notice {
            Notice::Connected { client, is_first: true, .. } => {
                self.phase = Phase::Open(client.clone());
                for (id, operation) in std::mem::take(&mut self.operations) {
                    self.add(id, operation);
                }
            }
            Notice::TokenNeeded(reply) => self.token = reply.take(),
            Notice::Closed(cause) => {
                // Without a login nothing was sent, so the operations fail with the login's own error.
                let error = if self.client().is_ok() { cause.interrupted() } else { cause.clone() };
                self.phase = Phase::Failing { cause: Box::new(cause.clone()), error: Box::new(error) };
                self.close();
                return false;
            }
            _ => {}
        }
        true
    }

    /// Returns false for an operation that the game has cancelled.
    fn handle_operation_event(&mut self, id: u64, notice: &Notice) -> bool {
        if notice.is_last() {
            return self.operations.remove(&id).is_some();
        }
        match (self.operations.get_mut(&id), notice) {
            (None, _) => return false,
            (Some(Operation::Running { game, .. }), Notice::Joined(joined)) => *game = Some(joined.clone()),
            // Until the game has polled this event, its inputs are meant for the earlier visit, and fail there.
            (Some(Operation::Running { game, world, .. }), Notice::Visit { visit, world: entered }) => {
                *game = Some(MatchClient::clone(visit));
                *world = Some(entered.clone());
            }
            (Some(Operation::Running { tick, .. }), Notice::State(state)) => *tick = state.tick,
            (Some(operation), Notice::Numbered(request)) => *operation = Operation::Numbered(request.clone()),
            (Some(_), _) => {}
        }
        true
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // Otherwise the worker could wait forever to queue its last event.
        self.receiver.close();
    }
}
