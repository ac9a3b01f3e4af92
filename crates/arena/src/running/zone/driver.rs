//! Drives the ticks of a zone, and adds its entries: its mail, the ends of grace periods, and the work that its head lists.
//! A zone has its own timer, since it ticks early for its first player.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use net::InOrder;
use prost::Message;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use wire::arena::Refusal;

use super::exchange::spawn_payment;
use super::seating::ZoneSeating;
use crate::allocation::zone_records::{Mail, ZoneRecord};
use crate::config::millis;
use crate::data::MatchData;
use crate::game::zone::{CrossingCause, ZoneEventKind};
use crate::running::admission::{Held, Selection};
use crate::running::runner::{Driver, Pace, Runner, Sight, Stop};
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

pub(crate) struct ZoneDriver {
    pub progress: watch::Sender<Progress>,
    pub suspect: Option<Suspect>,
    seating: ZoneSeating,
    /// The uncommitted ticks have entries that commit at once.
    is_urgent: bool,
    arrivals: u64,
    busy_at: Instant,
    data_checked_at: Instant,
}

impl ZoneDriver {
    pub fn new(runner: &Runner) -> Self {
        Self {
            progress: watch::Sender::new(Progress::of(&runner.journal.head)),
            suspect: None,
            seating: ZoneSeating::new(&runner.shared),
            is_urgent: false,
            arrivals: 0,
            busy_at: Instant::now(),
            data_checked_at: Instant::now(),
        }
    }

    pub async fn run(&mut self, runner: &mut Runner) -> Result<Infallible, Stop> {
        let mut pace = Pace::new(runner, runner.journal.id);
        loop {
            Box::pin(self.await_tick(runner, pace.due, pace.took)).await?;
            pace.tick(runner, self).await?;
        }
    }

    /// Waits for the record of a zone that a deadline has woken, since an operator may have closed it in its sleep.
    async fn await_record(&mut self, runner: &mut Runner) -> Result<(), Stop> {
        let is_running = runner.journal.head.zone_mut().phase() == Phase::Running;
        if !is_running || !has_deadline_soon(runner) || runner.state.ledger.visitors().next().is_some() {
            return Ok(());
        }

        let mut record = runner.inbox.zone.subscribe();
        let read = async { record.wait_for(|zone| zone.match_id != 0).in_order().await.is_ok() };
        if timeout(UNLOAD_DELAY, read).await.is_ok() {
            return Ok(());
        }

        // A host without its records never reaches the tick after which it would hand the zone over.
        if runner.state.ledger.tick > 0
            && let Some(handover) = runner.inbox.take_handover()
        {
            runner.release(self, handover).await?;
        }
        Err(Stop::Idle)
    }

    /// Does the work between two ticks, and waits for the next. `took` is the time of the last.
    async fn await_tick(&mut self, runner: &mut Runner, due: Instant, took: Duration) -> Result<(), Stop> {
        self.await_record(runner).await?;
        let record = record_of(runner);
        let is_stuck = record.is_awake && runner.journal.head.events > record.delivered + UNDELIVERED_MAX;
        let zone = runner.journal.head.zone_mut();
        zone.tick_us = took.as_micros() as u64;
        let is_open = !zone.phase().is_closing_or_closed();
        if is_open && is_stuck {
            zone.start_closing(&format!("more than {UNDELIVERED_MAX} of its events wait behind a failing hook or a full mailbox, which a reset does not cure"));
        } else if is_open && record.is_closed(runner.shared.now_ms()) {
            zone.start_closing("");
        }

        match zone.phase() {
            // If `left` fails, a corrected build needs this snapshot.
            Phase::Closing | Phase::Reopening => return self.save(runner).await.map(drop),
            Phase::Closed => return Err(Stop::Idle),
            Phase::Running | Phase::Restarting => {}
        }

        let has_deadline = has_deadline_soon(runner);
        let ledger = &runner.state.ledger;
        for request in self.seating.take_requests(ledger) {
            spawn_payment(&runner.shared, &runner.inbox, &runner.journal, request);
        }

        let has_mail = record.mailbox.iter().any(|it| it.number > ledger.received);
        if ledger.visitors().next().is_some() || has_mail || has_deadline {
            self.busy_at = Instant::now();
        } else if self.busy_at.elapsed() >= UNLOAD_DELAY {
            return Err(Stop::Idle);
        }

        if self.data_checked_at.elapsed() >= DATA_INTERVAL {
            self.data_checked_at = Instant::now();
            self.adopt_data(runner).await?;
        }

        // Without a viewer, a tick may run up to one period early for the first player.
        if runner.selector.viewers.is_empty() && due <= Instant::now() + runner.timing.period() {
            let _ = timeout_at(due, runner.inbox.changed.notified()).await;
        } else {
            sleep_until(due).await;
        }
        Ok(())
    }

    /// Keeps a zone loaded that could not go to sleep.
    pub fn stay_awake(&mut self) {
        self.busy_at = Instant::now();
    }

    /// Commits the current tick, and returns whether it has a published snapshot.
    pub async fn save(&mut self, runner: &mut Runner) -> Result<bool, Stop> {
        let tick = runner.state.ledger.tick;
        let is_saved = runner.journal.head.final_snapshot().is_some_and(|snapshot| snapshot.tick == tick);
        // A snapshot does not include the events of `init`.
        if is_saved || tick == 0 {
            return Ok(is_saved);
        }

        let is_saved = runner.freeze(self).await?.is_ok();
        if !is_saved {
            let hash = runner.state.hash().await?;
            runner.append(self, hash);
        }
        runner.commit(self).await?;
        Ok(is_saved)
    }

    /// Switches to new data tables at a snapshot, so that a replay needs only one version. The next tick commits that.
    async fn adopt_data(&mut self, runner: &mut Runner) -> Result<(), Stop> {
        let Ok(Ok(Some(data))) = timeout(DATA_TIMEOUT, runner.shared.data_for_start()).await else {
            return Ok(());
        };
        let head = &mut runner.journal.head;
        if head.tick == 0 || data.hash == head.data || data.hash == head.zone_mut().data_refused {
            return Ok(());
        }

        if !self.save(runner).await? {
            runner.journal.head.zone_mut().data_refused = data.hash;
            return Ok(());
        }
        runner.journal.head.data.clone_from(&data.hash);
        runner.journal.head.zone_mut().data_refused.clear();
        self.suspect = Some(Suspect::Data(data.clone()));
        Ok(runner.state.set_data(data).await?)
    }

    /// Returns whether the tick must have no other entries.
    fn select_from_head(&mut self, runner: &mut Runner, selection: &mut Selection) -> bool {
        let ledger = &mut runner.state.ledger;
        let Head { zone: Some(zone), data, .. } = &mut runner.journal.head else { return false };
        let phase = zone.phase();
        let restarts = phase == Phase::Restarting;

        let mut entries = Vec::new();
        if phase.evicts() {
            let seats = || ledger.visitors().map(|(seat, _)| seat);
            let single = zone.next_evicted.and_then(|first| seats().find(|seat| *seat >= first));
            self.suspect = single.map(Suspect::Seat);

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
                let sequence = runner.shared.now_ms().saturating_sub(std::mem::take(&mut zone.slept_at_ms));
                entries.push(Entry { sequence, ..Entry::new(EntryKind::Wake, 0) });
            }
            let open =
                ledger.visitors().filter(|(_, it)| restarts && it.admission.session > it.closed_session);
            entries.extend(open.map(|(seat, _)| Entry::new(EntryKind::Restart, seat)));
        }

        entries.into_iter().for_each(|entry| selection.record(ledger, entry));
        restarts || phase.evicts() || self.suspect.is_some()
    }

    /// Returns whether the tick must have no other entries.
    fn select_mail(&mut self, runner: &mut Runner, selection: &mut Selection) -> bool {
        let record = record_of(runner);
        // After a reset, the messages are for the zone's successor.
        if record.is_closed(runner.shared.now_ms()) {
            return false;
        }

        let ledger = &mut runner.state.ledger;
        let zone = runner.journal.head.zone_mut();

        let applied = record.mailbox.partition_point(|mail| mail.number <= ledger.received);
        for mail in record.mailbox[applied..].iter().take(MAIL_PER_TICK) {
            // An eviction cannot be skipped. If it keeps failing, the zone closes.
            let is_skippable = mail.evicted_visit == 0;
            let has_failed = mail.number == zone.failed_mail;
            selection.record(ledger, entry_of(mail, ledger, has_failed));

            if mail.number <= zone.suspect_mail {
                self.suspect = (is_skippable && !has_failed).then_some(Suspect::Mail(mail.number));
                return true;
            }
            self.suspect = Some(Suspect::AnyMail(mail.number));
        }
        false
    }
}

impl Driver for ZoneDriver {
    /// Selects the entries of a tick. After a failure, each possible cause gets a tick without other entries.
    fn select(&mut self, runner: &mut Runner, now: Instant) -> Selection {
        let mut selection = Selection::default();
        let is_exclusive =
            self.select_from_head(runner, &mut selection) || self.select_mail(runner, &mut selection);

        let record = record_of(runner);
        let ledger = &mut runner.state.ledger;
        if !is_exclusive && let Some(zone) = runner.shared.game.zone {
            let grace = runner.timing.ticks(zone.grace);
            let absent =
                ledger.visitors().filter(|(_, it)| !it.connected && ledger.tick - it.absent_tick >= grace);
            let evictions: Vec<_> = absent.map(|(seat, _)| evict(seat, CrossingCause::Timeout)).collect();
            evictions.into_iter().take(MAIL_PER_TICK).for_each(|entry| selection.record(ledger, entry));

            for seat in self.seating.unclaimed(&record, ledger) {
                selection.record(ledger, Entry::new(EntryKind::Refund, seat));
            }
        }

        if is_exclusive || !selection.entries.is_empty() {
            self.is_urgent = true;
            self.busy_at = now;
        }
        if is_exclusive {
            selection
        } else {
            runner.selector.select_after(selection, &mut self.seating, &runner.inbox, ledger, now)
        }
    }

    fn sight(&self, runner: &Runner) -> Sight {
        // A closing zone runs only `left`.
        let is_closing =
            runner.journal.head.zone.as_ref().is_some_and(|zone| zone.phase().is_closing_or_closed());
        match self.suspect {
            // Mail that breaks the view must fail before it is committed.
            Some(Suspect::AnyMail(_) | Suspect::Mail(_) | Suspect::Data(_)) => Sight::Always,
            _ if is_closing => Sight::Never,
            _ => Sight::ForViewers,
        }
    }

    fn is_urgent(&self) -> bool {
        self.is_urgent
    }

    fn has_result(&self) -> bool {
        false
    }

    /// Disconnects the players that have left in a tick, before any state of it is encoded.
    fn simulated(&mut self, runner: &mut Runner, output: &Output) {
        self.arrivals += output.entries.iter().filter(|it| it.kind() == EntryKind::Arrive).count() as u64;

        for event in output.zone_events.iter().filter(|event| event.kind() == ZoneEventKind::Departure) {
            self.arrivals = self.arrivals.saturating_sub((event.cause() == CrossingCause::Refused).into());
            // A join of this tick fails, so that a client never sees a zone that has refused its player.
            runner.selector.held.retain(|held| !matches!(held, Held::Joined(_, it) if it.seat == event.seat));

            let viewers = &mut runner.selector.viewers;
            let member = viewers.members().find(|member| member.viewer == Viewer::Seat(event.seat)).cloned();
            if let Some(member) = member {
                viewers.detach(&runner.inbox, &member.account);
                runner
                    .selector
                    .held
                    .push(Held::Departed(member, Box::new(result_of(runner.journal.id, event))));
            }
        }

        let zone = runner.journal.head.zone_mut();
        zone.received = runner.state.ledger.received;
        zone.deadline_ms = output.dated_deadline_ms;
        zone.players = runner.state.ledger.visitors().count() as u32;
    }

    fn committed(&mut self, runner: &mut Runner) {
        let progress = Progress::of(&runner.journal.head);
        self.progress.send_if_modified(|known| std::mem::replace(known, progress) != progress);
        self.is_urgent = false;
        if self.arrivals > 0 {
            runner.shared.stats.crossings("arrived").increment(std::mem::take(&mut self.arrivals));
        }

        if let Some(Suspect::Data(data)) = self.suspect.take() {
            let shared = runner.shared.clone();
            let id = runner.journal.id;
            runner.shared.spawn(async move {
                shared.persist(id, "keep the data tables of a zone", || shared.env.keep_data(&data)).await
            });
        }
        runner.journal.remove_events(record_of(runner).delivered);
    }
}

fn record_of(runner: &Runner) -> Arc<ZoneRecord> {
    runner.inbox.zone.borrow().clone()
}

fn has_deadline_soon(runner: &Runner) -> bool {
    let soon_ms = runner.shared.now_ms() + millis(UNLOAD_DELAY);
    runner.journal.head.zone.as_ref().and_then(|zone| zone.deadline_ms).is_some_and(|due| due <= soon_ms)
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
