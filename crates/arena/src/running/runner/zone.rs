//! The entries that a zone adds to a tick: its mail, the ends of grace periods, and the work that its head lists.

use std::sync::Arc;
use std::time::Duration;

use net::InOrder;
use prost::Message;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use wire::arena::Refusal;

use super::{Runner, Stop};
use crate::allocation::zone_records::{Mail, ZoneRecord};
use crate::config::millis;
use crate::data::MatchData;
use crate::game::zone::{CrossingCause, ZoneEventKind};
use crate::running::admission::{Held, Selection};
use crate::running::zone::exchange::spawn_payment;
use crate::simulation::Output;
use crate::state::ledger::Ledger;
use crate::storage::records::{Entry, EntryKind, Head};
use crate::storage::zone::Phase;
use crate::view::Viewer;
use crate::zones::result_of;

/// Further mail waits for the next tick.
const MAIL_PER_TICK: usize = 64;
/// The events behind a failing hook or a full mailbox. With more, the zone closes.
const UNDELIVERED_MAX: u64 = 50_000;
/// How long a zone without players and mail stays loaded.
const UNLOAD_DELAY: Duration = Duration::from_secs(2);
const DATA_INTERVAL: Duration = Duration::from_millis(500);
/// Unavailable data tables delay a tick by this much.
const DATA_TIMEOUT: Duration = Duration::from_millis(10);

/// The part of a zone that is durable.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Progress {
    pub events: u64,
    pub received: u64,
}

impl Progress {
    pub fn of(head: &Head) -> Self {
        Self { events: head.events, received: head.zone.as_ref().map_or(0, |zone| zone.received) }
    }
}

/// The possible cause of a failure before the next commit.
pub(crate) enum Suspect {
    /// The mail up to this number, or anything else in its tick.
    AnyMail(u64),
    /// The only entry of its tick.
    Mail(u64),
    Data(MatchData),
    /// The only player that its tick evicts.
    Seat(u32),
}

pub(crate) struct ZoneState {
    pub progress: watch::Sender<Progress>,
    pub suspect: Option<Suspect>,
    /// The uncommitted ticks have entries that commit at once.
    pub is_urgent: bool,
    arrivals: u64,
    busy_at: Instant,
    data_checked_at: Instant,
}

impl ZoneState {
    pub fn new(head: &Head) -> Self {
        Self {
            progress: watch::Sender::new(Progress::of(head)),
            suspect: None,
            is_urgent: false,
            arrivals: 0,
            busy_at: Instant::now(),
            data_checked_at: Instant::now(),
        }
    }
}

impl Runner {
    fn zone_record(&self) -> Arc<ZoneRecord> {
        self.inbox.zone.borrow().clone()
    }

    fn has_deadline_soon(&self) -> bool {
        let soon_ms = self.shared.now_ms() + millis(UNLOAD_DELAY);
        self.journal.head.zone.as_ref().and_then(|zone| zone.deadline_ms).is_some_and(|due| due <= soon_ms)
    }

    /// Waits for the record of a zone that a deadline has woken, since an operator may have closed it in its sleep.
    async fn await_record(&mut self) -> Result<(), Stop> {
        let is_running = self.journal.head.zone_mut().phase() == Phase::Running;
        if !is_running || !self.has_deadline_soon() || self.state.ledger.visitors().next().is_some() {
            return Ok(());
        }

        let mut record = self.inbox.zone.subscribe();
        let read = async { record.wait_for(|zone| zone.match_id != 0).in_order().await.is_ok() };
        if timeout(UNLOAD_DELAY, read).await.is_ok() {
            return Ok(());
        }

        // A host without its records never reaches the tick after which it would hand the zone over.
        if self.state.ledger.tick > 0
            && let Some(handover) = self.inbox.take_handover()
        {
            self.release(handover).await?;
        }
        Err(Stop::Idle)
    }

    /// Does the work between two ticks, and waits for the next. `took` is the time of the last.
    pub(super) async fn await_zone_tick(&mut self, due: Instant, took: Duration) -> Result<(), Stop> {
        self.await_record().await?;
        let record = self.zone_record();
        let is_stuck = record.is_awake && self.journal.head.events > record.delivered + UNDELIVERED_MAX;
        let zone = self.journal.head.zone_mut();
        zone.tick_us = took.as_micros() as u64;
        let is_open = !zone.phase().is_closing_or_closed();
        if is_open && is_stuck {
            zone.start_closing(&format!("more than {UNDELIVERED_MAX} of its events wait behind a failing hook or a full mailbox, which a reset does not cure"));
        } else if is_open && record.is_closed(self.shared.now_ms()) {
            zone.start_closing("");
        }

        match zone.phase() {
            // If `left` fails, a corrected build needs this snapshot.
            Phase::Closing | Phase::Reopening => return self.save().await.map(drop),
            Phase::Closed => return Err(Stop::Idle),
            Phase::Running | Phase::Restarting => {}
        }

        let has_deadline = self.has_deadline_soon();
        let ledger = &self.state.ledger;
        for request in self.selector.payments.take_requests(ledger) {
            spawn_payment(&self.shared, &self.inbox, &self.journal, request);
        }

        let Some(state) = &mut self.zone else { return Ok(()) };
        let has_mail = record.mailbox.iter().any(|it| it.number > ledger.received);
        if ledger.visitors().next().is_some() || has_mail || has_deadline {
            state.busy_at = Instant::now();
        } else if state.busy_at.elapsed() >= UNLOAD_DELAY {
            return Err(Stop::Idle);
        }

        if state.data_checked_at.elapsed() >= DATA_INTERVAL {
            state.data_checked_at = Instant::now();
            self.adopt_data().await?;
        }

        // Without a viewer, a tick may run up to one period early for the first player.
        if self.selector.viewers.is_empty() && due <= Instant::now() + self.shared.game.period() {
            let _ = timeout_at(due, self.inbox.changed.notified()).await;
        } else {
            sleep_until(due).await;
        }
        Ok(())
    }

    /// Keeps a zone loaded that could not go to sleep.
    pub fn stay_awake(&mut self) {
        self.zone.iter_mut().for_each(|state| state.busy_at = Instant::now());
    }

    /// Commits the current tick, and returns whether it has a published snapshot.
    pub async fn save(&mut self) -> Result<bool, Stop> {
        let tick = self.state.ledger.tick;
        let is_saved = self.journal.head.final_snapshot().is_some_and(|snapshot| snapshot.tick == tick);
        // A snapshot does not include the events of `init`.
        if is_saved || tick == 0 {
            return Ok(is_saved);
        }

        let is_saved = self.freeze().await?.is_ok();
        if !is_saved {
            let hash = self.state.hash().await?;
            self.append(hash);
        }
        self.commit().await?;
        Ok(is_saved)
    }

    /// Switches to new data tables at a snapshot, so that a replay needs only one version. The next tick commits that.
    async fn adopt_data(&mut self) -> Result<(), Stop> {
        let Ok(Ok(Some(data))) = timeout(DATA_TIMEOUT, self.shared.data_for_start()).await else {
            return Ok(());
        };
        let head = &mut self.journal.head;
        if head.tick == 0 || data.hash == head.data || data.hash == head.zone_mut().data_refused {
            return Ok(());
        }

        if !self.save().await? {
            self.journal.head.zone_mut().data_refused = data.hash;
            return Ok(());
        }
        self.journal.head.data.clone_from(&data.hash);
        self.journal.head.zone_mut().data_refused.clear();
        self.zone.iter_mut().for_each(|state| state.suspect = Some(Suspect::Data(data.clone())));
        Ok(self.state.set_data(data).await?)
    }

    /// Selects the entries of a tick. After a failure, each possible cause gets a tick without other entries.
    pub(super) fn select_in_zone(&mut self, now: Instant) -> Selection {
        let mut selection = Selection::default();
        let is_exclusive = self.select_from_head(&mut selection) || self.select_mail(&mut selection);

        let record = self.zone_record();
        let ledger = &mut self.state.ledger;
        if !is_exclusive && let Some(zone) = self.shared.game.zone {
            let grace = self.shared.game.ticks(zone.grace);
            let absent =
                ledger.visitors().filter(|(_, it)| !it.connected && ledger.tick - it.absent_tick >= grace);
            let evictions: Vec<_> = absent.map(|(seat, _)| evict(seat, CrossingCause::Timeout)).collect();
            evictions.into_iter().take(MAIL_PER_TICK).for_each(|entry| selection.record(ledger, entry));

            for seat in self.selector.payments.unclaimed(&record, ledger) {
                selection.record(ledger, Entry::new(EntryKind::Refund, seat));
            }
        }

        if let Some(state) = self.zone.as_mut().filter(|_| is_exclusive || !selection.entries.is_empty()) {
            state.is_urgent = true;
            state.busy_at = now;
        }
        if is_exclusive { selection } else { self.selector.select_after(selection, &self.inbox, ledger, now) }
    }

    /// Returns whether the tick must have no other entries.
    fn select_from_head(&mut self, selection: &mut Selection) -> bool {
        let ledger = &mut self.state.ledger;
        let Head { zone: Some(zone), data, .. } = &mut self.journal.head else { return false };
        let phase = zone.phase();
        let restarts = phase == Phase::Restarting;

        let mut entries = Vec::new();
        if phase.evicts() {
            let seats = || ledger.visitors().map(|(seat, _)| seat);
            let single = zone.next_evicted.and_then(|first| seats().find(|seat| *seat >= first));
            self.zone.iter_mut().for_each(|state| state.suspect = single.map(Suspect::Seat));

            let seats = seats().filter(|seat| single.is_none_or(|single| *seat == single));
            entries.extend(seats.take(MAIL_PER_TICK).map(|seat| evict(seat, CrossingCause::Closed)));
            if entries.len() == ledger.visitors().count() {
                zone.set_phase(if phase == Phase::Closing { Phase::Closed } else { Phase::Running });
            }
            entries.push(Entry::new(EntryKind::Close, 0));
        } else {
            if restarts {
                zone.set_phase(Phase::Running);
            }
            if zone.data_seen != *data {
                zone.data_seen.clone_from(data);
                entries.push(Entry { body: data.clone().into(), ..Entry::new(EntryKind::Data, 0) });
            }
            if zone.slept_at_ms != 0 {
                let sequence = self.shared.now_ms().saturating_sub(std::mem::take(&mut zone.slept_at_ms));
                entries.push(Entry { sequence, ..Entry::new(EntryKind::Wake, 0) });
            }
            let open =
                ledger.visitors().filter(|(_, it)| restarts && it.admission.session > it.closed_session);
            entries.extend(open.map(|(seat, _)| Entry::new(EntryKind::Restart, seat)));
        }

        entries.into_iter().for_each(|entry| selection.record(ledger, entry));
        restarts || phase.evicts() || self.zone.as_ref().is_some_and(|state| state.suspect.is_some())
    }

    /// Returns whether the tick must have no other entries.
    fn select_mail(&mut self, selection: &mut Selection) -> bool {
        let record = self.zone_record();
        // After a reset, the messages are for the zone's successor.
        if record.is_closed(self.shared.now_ms()) {
            return false;
        }

        let ledger = &mut self.state.ledger;
        let zone = self.journal.head.zone_mut();
        let Some(state) = &mut self.zone else { return false };

        let applied = record.mailbox.partition_point(|mail| mail.number <= ledger.received);
        for mail in record.mailbox[applied..].iter().take(MAIL_PER_TICK) {
            // An eviction cannot be skipped. If it keeps failing, the zone closes.
            let is_skippable = mail.evicted_visit == 0;
            let has_failed = mail.number == zone.failed_mail;
            selection.record(ledger, entry_of(mail, ledger, has_failed));

            if mail.number <= zone.suspect_mail {
                state.suspect = (is_skippable && !has_failed).then_some(Suspect::Mail(mail.number));
                return true;
            }
            state.suspect = Some(Suspect::AnyMail(mail.number));
        }
        false
    }

    /// Disconnects the players that have left in a tick, before any state of it is encoded.
    pub(super) fn finish_zone_tick(&mut self, output: &Output) {
        let Some(state) = &mut self.zone else { return };
        state.arrivals += output.entries.iter().filter(|it| it.kind() == EntryKind::Arrive).count() as u64;

        for event in output.zone_events.iter().filter(|event| event.kind() == ZoneEventKind::Departure) {
            state.arrivals = state.arrivals.saturating_sub((event.cause() == CrossingCause::Refused).into());
            // A join of this tick fails, so that a client never sees a zone that has refused its player.
            self.selector.held.retain(|held| !matches!(held, Held::Joined(_, it) if it.seat == event.seat));

            let viewers = &mut self.selector.viewers;
            let member = viewers.members().find(|member| member.viewer == Viewer::Seat(event.seat)).cloned();
            if let Some(member) = member {
                viewers.detach(&self.inbox, &member.account);
                self.selector.held.push(Held::Departed(member, Box::new(result_of(self.journal.id, event))));
            }
        }

        let zone = self.journal.head.zone_mut();
        zone.received = self.state.ledger.received;
        zone.deadline_ms = output.dated_deadline_ms;
        zone.players = self.state.ledger.visitors().count() as u32;
    }

    pub(super) fn zone_committed(&mut self) {
        let Some(state) = &mut self.zone else { return };
        let progress = Progress::of(&self.journal.head);
        state.progress.send_if_modified(|known| std::mem::replace(known, progress) != progress);
        state.is_urgent = false;
        if state.arrivals > 0 {
            self.shared.stats.crossings("arrived").increment(std::mem::take(&mut state.arrivals));
        }

        if let Some(Suspect::Data(data)) = state.suspect.take() {
            let shared = self.shared.clone();
            let id = self.journal.id;
            self.shared.spawn(async move {
                shared.persist(id, "keep the data tables of a zone", || shared.env.keep_data(&data)).await
            });
        }
        self.journal.remove_events(self.zone_record().delivered);
    }
}

fn evict(seat: u32, cause: CrossingCause) -> Entry {
    Entry { code: cause.into(), ..Entry::new(EntryKind::Evict, seat) }
}

fn entry_of(mail: &Mail, ledger: &Ledger, has_failed: bool) -> Entry {
    let code = if has_failed { Refusal::InputInvalid as i32 } else { 0 };
    let entry = if let Some(crossing) = &mail.arrival {
        Entry {
            body: crossing.encode_to_vec().into(),
            code,
            ..Entry::new(EntryKind::Arrive, ledger.free_seat())
        }
    } else if let Some(message) = &mail.message {
        Entry { body: message.clone().into(), code, ..Entry::new(EntryKind::Message, 0) }
    } else {
        // The player may have left meanwhile.
        evict(ledger.seat_of(mail.evicted_visit, u64::MAX).unwrap_or(u32::MAX), CrossingCause::Moved)
    };
    Entry { sequence: mail.number, ..entry }
}
