//! Collects a match's uncommitted ticks, and commits them. Viewers never see `ticks_per_commit` ticks that are not durable.

use std::sync::atomic::Ordering;

use node::trace::{Kind, Span};
use prost::Message;

use super::{Driver, Runner};
use crate::abort::{Abort, AbortCause};
use crate::running::admission::Held;
use crate::simulation::Output;
use crate::storage::journal::Deposed;
use crate::storage::records::{LogSegment, LoggedTick, StoredEvent, StoredResult};

/// Uncommitted bytes that force a commit, so that a log segment fits in a record.
const PENDING_BYTES: usize = 256 * 1024;
/// Limits on the events that wait for the result in mode `results_only`.
const UNLOGGED_EVENTS_MAX: usize = 10_000;
const UNLOGGED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Each commit writes their IDs. A sender repeats only an event whose reply it has not received.
const LATEST_EXTERNALS_MAX: usize = 64;

/// When the simulated ticks commit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Commit {
    /// Before their state is sent.
    First,
    /// After that, while the next ticks run.
    Overlapping,
    /// With later ticks.
    Later,
}

/// The ticks since the last commit began.
#[derive(Default)]
pub(super) struct Uncommitted {
    ticks: Vec<LoggedTick>,
    events: Vec<StoredEvent>,
    bytes: usize,
}

impl Uncommitted {
    /// Takes the events of a tick, and its entries if the match is logged.
    pub fn add(&mut self, tick: u64, output: &mut Output, is_logged: bool) -> Result<(), Abort> {
        self.bytes += output.events.iter().map(Vec::len).sum::<usize>();
        for (index, body) in (0..).zip(output.events.drain(..)) {
            let named = output.event_players.get(&index);
            let account = named.or(output.event_accounts.get(index as usize)).cloned().unwrap_or_default();
            self.events.push(StoredEvent { body, account, is_named: named.is_some() });
        }

        if is_logged && !output.entries.is_empty() {
            let logged = LoggedTick { tick, entries: std::mem::take(&mut output.entries) };
            self.bytes += logged.encoded_len();
            self.ticks.push(logged);
        }

        if self.events.len() > UNLOGGED_EVENTS_MAX || self.bytes > UNLOGGED_BYTES_MAX {
            let details =
                format!("the uncommitted events exceed {UNLOGGED_EVENTS_MAX} or {UNLOGGED_BYTES_MAX} bytes");
            return Err(AbortCause::Limit.because(details));
        }
        Ok(())
    }
}

impl Runner {
    pub fn is_logged(&self) -> bool {
        self.ticks_per_commit > 0
    }

    pub(super) fn is_commit_tick(&self, tick: u64) -> bool {
        self.is_logged() && tick >= self.durable_tick + self.ticks_per_commit
    }

    pub(super) fn is_segment_full(&self) -> bool {
        self.is_logged() && self.uncommitted.bytes >= PENDING_BYTES
    }

    /// Returns whether the current state must not leave before its commit. A client expects the reply to its join or its
    /// leave before the state of that tick.
    pub fn must_commit_first(&self) -> bool {
        let changes_viewers =
            self.selector.held.iter().any(|held| !matches!(held, Held::Input(..) | Held::Done(_)));
        self.is_commit_tick(self.state.ledger.tick)
            || self.is_segment_full()
            || self.is_logged() && changes_viewers
    }

    /// Events and the replies to anything but inputs do not wait for the next regular commit.
    pub fn is_commit_due(&self) -> bool {
        let has_caller = || self.selector.held.iter().any(|held| matches!(held, Held::Done(_)));
        self.must_commit_first() || self.is_logged() && (!self.uncommitted.events.is_empty() || has_caller())
    }

    /// Ends an overlapping commit that has its response, and waits for one that the match has run too far ahead of.
    pub(super) async fn choose_commit(
        &mut self,
        driver: &mut dyn Driver,
        is_last: bool,
    ) -> Result<Commit, Deposed> {
        if self.journal.has_response() || is_last || self.must_commit_first() {
            self.finish_commit(driver).await?;
        }

        let chosen = if is_last { Commit::First } else { driver.commit(self) };
        if self.has_paused() && chosen != Commit::First {
            self.commit(driver).await?;
        }
        Ok(if chosen == Commit::Overlapping && self.committing.is_some() { Commit::Later } else { chosen })
    }

    /// Returns whether the host has paused since the last call. Only a commit shows whether the match was taken over.
    pub(super) fn has_paused(&mut self) -> bool {
        let pauses = self.shared.pauses.load(Ordering::Relaxed);
        std::mem::replace(&mut self.pauses, pauses) != pauses
    }

    /// Adds the uncommitted ticks to the next commit, with the result or with a snapshot that is due.
    pub(super) async fn stage(
        &mut self,
        driver: &mut dyn Driver,
        hash: Option<u64>,
        summary: Option<Vec<u8>>,
    ) -> Result<Option<StoredResult>, Abort> {
        let hash = match hash {
            Some(hash) => hash,
            None => self.state.hash().await?,
        };
        if summary.is_some() || !self.is_logged() {
            self.append(driver, hash);
        } else if self.state.take_snapshot_duty() {
            self.append_with_snapshot(driver, hash).await?;
        } else {
            let snapshot = self.snapshots.take_if_due(self.journal.id, &mut self.state).await?;
            self.append(driver, hash);
            self.snapshots.stage(&mut self.journal, snapshot);
        }

        Ok(summary.map(|summary| {
            let mut result = self.result("");
            result.result.summary = summary.into();
            self.journal.end(&mut result);
            result
        }))
    }

    /// Stages the uncommitted ticks so that no recovery replays them.
    pub(super) async fn append_with_snapshot(
        &mut self,
        driver: &mut dyn Driver,
        hash: u64,
    ) -> Result<(), Abort> {
        let unsaved = |why| format!("failed to take the snapshot that its events need: {why}");
        let bytes = self.state.snapshot().await?.map_err(|why| AbortCause::Limit.because(unsaved(why)))?;

        self.append(driver, hash);
        let snapshot = self.snapshots.replace(&mut self.journal, &bytes);
        self.snapshots.publish(&mut self.journal, snapshot);
        Ok(())
    }

    pub fn append(&mut self, driver: &dyn Driver, hash: u64) {
        let Uncommitted { ticks, events, .. } = std::mem::take(&mut self.uncommitted);
        let ledger = &self.state.ledger;
        self.journal.append(&LogSegment { ticks, last: ledger.tick, hash }, events);
        self.kept_externals = self.applied_externals;

        if driver.has_result() {
            let progress = &mut self.journal.head.progress;
            progress.clear();
            progress.extend(ledger.seats.iter().flat_map(|it| [it.admission.session, it.processed]));

            let kept = &ledger.externals[..self.kept_externals];
            let latest = &kept[kept.len().saturating_sub(LATEST_EXTERNALS_MAX)..];
            self.journal.head.latest_externals = latest.iter().map(|external| external.id).collect();
        }
    }

    /// Commits what is staged. The caller sends the held replies.
    pub async fn commit(&mut self, driver: &mut dyn Driver) -> Result<(), Deposed> {
        let _span = Span::child("commit", Kind::Client);
        self.finish_commit(driver).await?;
        self.submit().await;
        self.journal.finish_commit().await?;
        self.note_durable(driver);
        Ok(())
    }

    /// Begins to commit the staged ticks. Their replies leave with the first state after its end.
    pub(super) async fn begin_commit(&mut self) {
        self.committing = Some(std::mem::take(&mut self.selector.held));
        self.submit().await;
    }

    /// Waits for the overlapping commit, if there is one.
    pub(super) async fn finish_commit(&mut self, driver: &mut dyn Driver) -> Result<(), Deposed> {
        if self.committing.is_none() {
            return Ok(());
        }
        // The round must not wait for the storage.
        self.turn.take_if(|_| !self.journal.has_response());

        self.journal.finish_commit().await?;
        self.committed.extend(self.committing.take().into_iter().flatten());
        self.note_durable(driver);
        Ok(())
    }

    async fn submit(&mut self) {
        self.shared.update_clock(&mut self.journal.head);
        let mut write = self.journal.begin_commit();
        write.is_patient = self.shared.game.is_event_driven;
        let alone = match &mut self.turn {
            Some(turn) => turn.add(write),
            None => Some(write),
        };
        if let Some(write) = alone {
            self.shared.store.storage.submit(vec![write]).await;
        }
    }

    fn note_durable(&mut self, driver: &mut dyn Driver) {
        let events = self.journal.head.events;
        self.durable_tick = self.journal.head.tick;
        self.events.send_if_modified(|known| std::mem::replace(known, events) != events);
        self.snapshots.committed(self.journal.id);
        driver.committed(self);
    }
}
