//! Handles global-cache messages and session events.

use std::collections::BTreeMap;

use base::{Epoch, Fence, Mono};
use bytes::Bytes;
use wire::cache::message::{LogSupport, SchemaSurvey};

use super::{Cache, CellRef, Decoded};
use crate::cell::LockCell;
use crate::cell::permit::Event;
use crate::error::Error;
use crate::global_cache_client::{ArbiterListener, Evicted, FromArbiter, Mode, ToArbiter};

impl Cache {
    /// Drops all records. Commits that are not yet in flight to the storage are lost.
    pub(super) fn lose(&self) {
        self.log.set_orphaned(true);
        // No new commit can start after this. Commits in progress land in the discarded batch, since the
        // cells are visited afterwards.
        self.pipeline.halt(|| {
            self.lease.next();
        });
        self.counts.losses.add(1);
        for cell in self.index.all() {
            let mut locked = cell.locked();
            locked.forget_unwritten();
            self.step_locked(&cell, &mut locked, Event::Lost);
        }
    }

    fn asked_cell(&self, request: u64) -> Option<CellRef> {
        self.asked.lock().remove(&request)
    }

    /// Resends all unanswered acquires.
    fn ask_again(&self) {
        let cells: Vec<CellRef> = self.asked.lock().values().cloned().collect();
        for cell in cells {
            let mut locked = cell.locked();
            self.step_locked(&cell, &mut locked, Event::AskAgain);
        }
    }

    fn handle_message(&self, received: FromArbiter, value: Option<Bytes>) {
        match received {
            FromArbiter::Granted { request, mode, seq, must_reload, version_min, evicted } => {
                let value = value.filter(|_| evicted.is_empty());
                self.raise(evicted);
                let Some(cell) = self.asked_cell(request) else { return };
                let mut locked = cell.locked();
                let event = Event::Granted { request, mode, seq, must_reload, version_min };
                let value = value.and_then(|bytes| self.accept_passed(&locked, bytes, version_min));
                // As with a passed value, the barrier for loads also applies.
                let is_new = locked.permit.take_new() && !self.delays_loads();
                let value = value.or_else(|| is_new.then(Decoded::default));
                self.step_with_value(&cell, &mut locked, event, value);
                locked.set_session(self.lease.current(), self.pipeline.epoch());
            }
            FromArbiter::Denied { request, code, retry_after } => {
                let Some(cell) = self.asked_cell(request) else { return };
                let mut locked = cell.locked();
                if locked.permit.asked() == Some(request) {
                    self.step_locked(&cell, &mut locked, Event::Denied { request });
                    self.fail(&mut locked, &Error::Denied { code, retry_after });
                }
            }
            FromArbiter::Reduce { record, seq, to, within: _ } => {
                let Some(cell) = self.index.get(record) else {
                    // It was evicted, and the release message was lost with a connection.
                    return self.queue_message(ToArbiter::Reduced {
                        record,
                        seq,
                        to: Mode::Invalid,
                        flushed: 0,
                    });
                };
                let mut locked = cell.locked();
                self.step_locked(&cell, &mut locked, Event::Reduce { seq, to });
            }
            FromArbiter::Reasserted { record, seq } => {
                let Some(cell) = self.index.get(record) else { return };
                let mut locked = cell.locked();
                if seq.is_some() {
                    locked.set_session(self.lease.current(), self.pipeline.epoch());
                } else if self.is_unwritten(&locked) {
                    // Another provider may hold it now, and its commits share a batch with others, so all
                    // must be dropped.
                    drop(locked);
                    self.lose();
                    return self.io.abandon();
                }
                self.step_locked(&cell, &mut locked, Event::Renumbered { seq });
            }
        }
    }
}

impl ArbiterListener for Cache {
    fn receive(&self, messages: &mut Vec<FromArbiter>, mut values: BTreeMap<usize, Bytes>) {
        // An embedded global cache delivers single messages, within the group of the transaction that has asked.
        let _loads = (messages.len() > 1).then(|| self.group_loads());
        for (position, message) in messages.drain(..).enumerate() {
            let value = values.remove(&position);
            let grows = value.is_some();
            self.handle_message(message, value);
            if grows {
                self.evict();
            }
        }
        self.global_cache.send();
    }

    fn opened(&self, epoch: Epoch, fence: Fence, until: Mono) {
        tracing::info!(%epoch, %fence, "global-cache session started");
        self.pipeline.resume(fence);
        self.log.set_orphaned(false);
        // Fence this node's earlier sessions: their in-flight writes land before this or never.
        self.raise(vec![Evicted { node: Some(self.pipeline.node().clone()), below: fence }]);
        self.ask_again();
        self.extended(until);
        self.global_cache.send();
    }

    fn reopened(&self, epoch: Epoch, fence: Fence) -> Vec<ToArbiter> {
        tracing::info!(%epoch, %fence, "global cache restarted; reasserting held records");
        self.lease.next();
        self.pipeline.resume(fence);
        self.log.set_orphaned(false);
        let mut messages = Vec::new();
        for cell in self.cells() {
            let mut locked = cell.locked();
            // A record that is being released stays exclusive until it is flushed.
            let mode = if self.is_unwritten(&locked) { Mode::Modify } else { locked.permit.held() };
            if mode > Mode::Invalid {
                messages.push(ToArbiter::Reassert { record: locked.record, mode });
            } else {
                self.step_locked(&cell, &mut locked, Event::Renumbered { seq: None });
            }
        }
        self.ask_again();
        messages
    }

    fn resumed(&self) {
        self.ask_again();
        self.global_cache.send();
    }

    fn extended(&self, until: Mono) {
        // The global cache may renew a session that the storage has fenced out. Its commits would never be
        // written.
        self.pipeline.if_writing(|| self.lease.extend(until));
        self.changed.notify_waiters();
    }

    fn receive_log_support(&self, sent: Mono, support: &LogSupport) {
        self.log.update_support(sent, support);
    }

    fn report_schema(&self) -> SchemaSurvey {
        self.survey.report(self.pipeline.node().as_str())
    }

    fn receive_survey(&self, reply: &LogSupport) {
        self.survey.receive(reply);
    }

    fn released(&self) {
        tracing::warn!("global cache is not responding; commits are paused until it does");
        self.io.flush(true);
    }

    fn lost(&self) {
        if self.is_stopping() {
            tracing::info!("global-cache session ended; this provider has stopped");
        } else {
            tracing::error!("global-cache session lost; dropping all cached records");
        }
        self.lose();
        self.global_cache.send();
    }
}

#[cfg(test)]
mod tests;
