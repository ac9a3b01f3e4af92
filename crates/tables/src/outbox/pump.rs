//! The task of one outbox: does what the lanes decide.

use std::sync::Arc;

use base::Mono;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::lanes::{Action, Event, Lanes, Name};
use super::{Named, Outboxes, watch};
use crate::tx::Home;

/// See the module.
pub(super) struct Pump {
    named: Arc<Named>,
    home: Home,
    commits: mpsc::Receiver<u64>,
    finds: mpsc::Receiver<Vec<Name>>,
    close: CancellationToken,
    gone: CancellationToken,
    lanes: Lanes,
    doing: JoinSet<Done>,
    wake: Option<Mono>,
}

/// What a task of its own came to.
enum Done {
    Delivery(Name, Result<bool, String>),
    /// This provider's entries at the storage; `None`: they could not be read.
    Look(Option<Vec<Name>>),
}

impl Pump {
    pub fn new(
        outboxes: &Outboxes,
        named: Arc<Named>,
        commits: mpsc::Receiver<u64>,
        finds: mpsc::Receiver<Vec<Name>>,
    ) -> Self {
        let (home, lanes) = (outboxes.home.clone(), Lanes::new(outboxes.node.clone()));
        let (close, gone) = (outboxes.close.clone(), outboxes.gone.clone());
        Self { named, home, commits, finds, close, gone, lanes, doing: JoinSet::new(), wake: None }
    }

    /// Until the database is gone, or closed and what has begun is done.
    pub async fn run(mut self) {
        self.step(Event::Wake);
        loop {
            let event = tokio::select! {
                biased;
                () = self.gone.cancelled() => return,
                () = self.close.cancelled() => break,
                Some(done) = self.doing.join_next() => self.done(done.ok()),
                Some(number) = self.commits.recv() => Event::Committed(number),
                () = self.named.behind.notified() => Event::Behind,
                Some(entries) = self.finds.recv() => Event::Found { entries, all: true },
                () = until(&self.home, self.wake) => {
                    self.wake = None;
                    Event::Wake
                }
            };
            self.step(event);
        }
        loop {
            tokio::select! {
                biased;
                () = self.gone.cancelled() => return,
                done = self.doing.join_next() => match done {
                    Some(done) => drop(self.done(done.ok())),
                    None => return,
                },
            }
        }
    }

    fn step(&mut self, event: Event) {
        let mut actions = Vec::new();
        self.lanes.step(self.home.now(), event, &mut actions);
        for action in actions {
            match action {
                Action::Deliver(name) => {
                    let delivery = self.named.deliver.deliver(name.clone());
                    self.doing.spawn(async move { Done::Delivery(name, delivery.await) });
                }
                Action::Look => {
                    let (entries, outbox) = (self.named.entries.clone(), self.named.name.clone());
                    let node = self.named.node.clone();
                    self.doing.spawn(async move { Done::Look(watch::own(&entries, outbox, node).await) });
                }
                Action::WakeAt(at) => self.wake = Some(at),
            }
        }
        let ((waiting, failing), idle) = (self.lanes.counts(), self.lanes.is_idle());
        self.named.status.send_modify(|status| {
            (status.waiting, status.failing, status.idle) = (waiting, failing, idle);
        });
    }

    fn done(&mut self, done: Option<Done>) -> Event {
        match done {
            Some(Done::Delivery(name, Ok(there))) => {
                // One that was found again before its end was written was delivered before.
                self.named.status.send_modify(|status| status.delivered += u64::from(there));
                Event::Delivered(name)
            }
            Some(Done::Delivery(name, Err(error))) => {
                let (outbox, id) = (&self.named.name, name.1);
                tracing::warn!(outbox, id, error, "an entry could not be delivered; it is tried again");
                self.named.status.send_modify(|status| {
                    status.failed += 1;
                    status.last_error = Some(error);
                });
                Event::Failed(name)
            }
            Some(Done::Look(Some(entries))) => Event::Found { entries, all: false },
            // It is looked at again with everything else.
            Some(Done::Look(None)) => Event::Found { entries: Vec::new(), all: false },
            // A panic is caught where it happens, and what is aborted is nobody's.
            None => Event::Wake,
        }
    }
}

async fn until(home: &Home, at: Option<Mono>) {
    match at {
        Some(at) => tokio::time::sleep(at.since(home.now()).into()).await,
        None => std::future::pending().await,
    }
}
