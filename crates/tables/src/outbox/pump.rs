//! The task of one outbox, which performs the scheduler's actions.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::Mono;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::scheduler::{Action, Event, Name, Scheduler};
use super::{Named, Outboxes, Running, watch};
use crate::tx::CacheHandle;

/// Drives the deliveries of one outbox.
pub(super) struct Pump {
    named: Arc<Named>,
    cache_handle: CacheHandle,
    close: CancellationToken,
    gone: CancellationToken,
    scheduler: Scheduler,
    doing: JoinSet<Done>,
    wake: Option<Mono>,
}

/// The numbers of committed entries, and the results of scans.
pub(super) struct Receivers {
    pub commits: mpsc::Receiver<u64>,
    pub finds: mpsc::Receiver<Vec<Name>>,
}

/// The result of a spawned task.
enum Done {
    Delivery(Name, Result<bool, String>),
    /// This provider's entries at the storage; `None`: they could not be read.
    Look(Option<Vec<Name>>),
}

impl Pump {
    pub fn new(outboxes: &Outboxes, running: Running) -> Self {
        let node = outboxes.node.clone();
        let is_unordered = running.named.is_unordered.load(Ordering::Relaxed);
        Self {
            named: running.named,
            cache_handle: outboxes.cache_handle.clone(),
            close: running.stop,
            gone: outboxes.gone.clone(),
            scheduler: if is_unordered { Scheduler::unordered(node) } else { Scheduler::new(node) },
            doing: JoinSet::new(),
            wake: None,
        }
    }

    /// Runs until the database is dropped, or the outbox is stopped and all running deliveries have finished.
    pub async fn run(mut self) {
        let mut receivers = self.named.receivers.clone().lock_owned().await;
        let Receivers { commits, finds } = &mut *receivers;

        self.step(Event::Wake);
        loop {
            let event = tokio::select! {
                biased;
                () = self.gone.cancelled() => return,
                () = self.close.cancelled() => break,
                Some(done) = self.doing.join_next() => self.done(done.ok()),
                Some(number) = commits.recv() => Event::Committed(number),
                () = self.named.behind.notified() => Event::Behind,
                Some(entries) = finds.recv() => Event::Found { entries, all: true },
                () = until(&self.cache_handle, self.wake) => {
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
        self.scheduler.step(self.cache_handle.now(), event, &mut actions);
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
        let ((waiting, failing), idle) = (self.scheduler.counts(), self.scheduler.is_idle());
        self.named.status.send_modify(|status| {
            (status.waiting, status.failing, status.idle) = (waiting, failing, idle);
        });
    }

    fn done(&mut self, done: Option<Done>) -> Event {
        match done {
            Some(Done::Delivery(name, Ok(there))) => {
                // An entry that a scan found again before its removal was flushed is not counted twice.
                self.named.status.send_modify(|status| status.delivered += u64::from(there));
                Event::Delivered(name)
            }
            Some(Done::Delivery(name, Err(error))) => {
                let (outbox, id) = (&self.named.name, name.1);
                tracing::warn!(outbox, id, error, "failed to deliver an outbox entry; retrying");
                self.named.status.send_modify(|status| {
                    status.failed += 1;
                    status.last_error = Some(error);
                });
                Event::Failed(name)
            }
            Some(Done::Look(Some(entries))) => Event::Found { entries, all: false },
            // The next full scan covers it.
            Some(Done::Look(None)) => Event::Found { entries: Vec::new(), all: false },
            // Panics are caught inside the task, and an aborted task has no result.
            None => Event::Wake,
        }
    }
}

async fn until(cache_handle: &CacheHandle, at: Option<Mono>) {
    match at {
        Some(at) => tokio::time::sleep(at.since(cache_handle.now()).into()).await,
        None => std::future::pending().await,
    }
}
