//! Connects the core to its sessions' connections: events in, messages out. Everything runs on one thread,
//! between awaits.

mod evictions;
mod grants;
mod log_support;
mod login;
mod lookup;
mod moving;
mod shutdown;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use base::lease::Terms;
use base::{Epoch, Generation, Mono, Span};
use net::link::Link;
use node::Clock;
use node::ticker::Ticker;
use prost::Message;
use tokio::sync::{Notify, watch};
use wire::cache::{self, message, mode};
use wire::code::{self, Code};
use wire::node::Meta;

use super::pending::{PENDING_MAX, PendingBatch, PendingItem};
use super::storage_check::StorageChecks;
use super::{IDLE_TICK, TICK};
use crate::hot::Hot;
use crate::lock_manager::{
    AcquireRequest, Action, Arbiter, Denied, Event, Key, SessionId, SlotTransfer, Status,
};
pub(super) use evictions::Eviction;
use evictions::{Cause, Evictions};
use grants::Values;
pub use grants::takes_value;
use log_support::Survey;
use moving::Moving;

pub(super) struct Hub {
    inner: RefCell<Inner>,
    clock: Clock,
    generations: Cell<u64>,
    /// Signalled when a connection closes.
    gone: Notify,
    /// Signalled when actions are waiting to be saved or confirmed.
    decided: Notify,
    ticker: Ticker,
    moving: Moving,
    pub checks: StorageChecks,
    /// The epoch to restart with, once a provider has shown that the current one is too low.
    restart: watch::Sender<Option<Epoch>>,
}

struct Inner {
    core: Arbiter,
    /// Stores record keys for operators; the core has only their hashes.
    hot: Hot,
    terms: Terms,
    open: BTreeMap<Generation, Open>,
    /// The connection of the session in each slot, with the session's number.
    slots: Vec<Option<(u64, Generation)>>,
    /// Connections with messages queued since the last flush.
    dirty: Vec<Generation>,
    /// The call that the current event responds to.
    asking: Option<(Generation, u64)>,
    actions: Vec<Action>,
    /// `None` in memory mode, where actions are performed at once.
    turn: Option<PendingBatch>,
    /// The slot transfer that is ready to send.
    parcel: Option<Box<SlotTransfer>>,
    evictions: Evictions,
    values: Values,
    /// Cached, since every renewal needs it. Cleared when a session or its connection changes.
    survey: Option<Survey>,
}

struct Open {
    link: Link,
    session: Option<SessionId>,
    /// The latest renewal.
    renewal: Option<message::Renewal>,
}

impl Hub {
    /// With `replicated`, actions wait in a [`PendingBatch`] until they are committed.
    pub fn new(core: Arbiter, clock: Clock, terms: Terms, replicated: bool) -> Self {
        let (open, slots, dirty, actions) = (BTreeMap::new(), Vec::new(), Vec::new(), Vec::new());
        let hot = Hot::new(clock.now());
        let turn = replicated.then(PendingBatch::default);
        let (asking, parcel, evictions) = (None, None, Evictions::new(&core));
        let values = Values::new();
        let inner = Inner {
            core,
            hot,
            terms,
            open,
            slots,
            dirty,
            asking,
            actions,
            turn,
            parcel,
            evictions,
            values,
            survey: None,
        };
        let (gone, decided) = (Notify::new(), Notify::new());
        Self {
            inner: RefCell::new(inner),
            clock,
            generations: Cell::new(0),
            gone,
            decided,
            ticker: Ticker::default(),
            moving: Moving::default(),
            checks: StorageChecks::new(clock.now()),
            restart: watch::Sender::default(),
        }
    }

    pub fn generation(&self) -> Generation {
        self.generations.set(self.generations.get() + 1);
        Generation(self.generations.get())
    }

    pub fn opened(&self, link: Link) {
        self.inner.borrow_mut().open.insert(link.generation, Open { link, session: None, renewal: None });
    }

    pub fn closed(&self, conn: Generation) {
        let mut inner = self.inner.borrow_mut();
        inner.survey = None;
        let session = inner.open.remove(&conn).and_then(|open| open.session);
        if let Some(at) = session.and_then(|session| inner.slots.get_mut(usize::from(session.slot)))
            && at.is_some_and(|(_, known)| known == conn)
        {
            *at = None;
        }
        self.checks.closed(conn);
        self.gone.notify_one();
    }

    pub fn session(&self, conn: Generation) -> Option<SessionId> {
        self.inner.borrow().open.get(&conn)?.session
    }

    pub fn status(&self) -> Status {
        let inner = self.inner.borrow();
        let mut status = inner.core.status();
        status.counts.evicted = inner.evictions.count();
        status
    }

    pub fn step(&self, event: Event) {
        self.inner.borrow_mut().step(self.clock.now(), event);
    }

    /// Waits for pending actions and takes them.
    pub async fn turn(&self) -> PendingBatch {
        loop {
            if let Some(turn) = self.inner.borrow_mut().take_batch() {
                return turn;
            }
            self.decided.notified().await;
        }
    }

    /// Performs a committed batch.
    pub fn say(&self, turn: PendingBatch) {
        let mut inner = self.inner.borrow_mut();
        let now = self.clock.now();
        inner.evictions.report(turn.evictions);
        for items in turn.items {
            match items {
                PendingItem::Answers(call) => inner.asking = call,
                PendingItem::Does(action) => inner.perform(now, action),
                PendingItem::GrantWithValue { session, request, grant, value } => {
                    inner.grant(session, request.0, &grant, Some(value));
                }
            }
        }
        inner.asking = None;
        inner.flush();
        if inner.parcel.is_some() {
            self.moving.parcelled();
        }
    }

    pub fn now(&self) -> Mono {
        self.clock.now()
    }

    /// Prefetches the records of one message.
    pub fn expect(&self, keys: &[Key]) {
        self.inner.borrow().core.expect(keys);
    }

    /// Handles an acquire, and counts the record as contended if it has to wait.
    pub fn acquire(&self, now: Mono, session: SessionId, ask: AcquireRequest, key: &[u8]) {
        let mut inner = self.inner.borrow_mut();
        if inner.turn.as_ref().is_some_and(|turn| turn.items.len() >= PENDING_MAX) {
            let (request, why, retry_after) = (ask.request, Denied::Busy, Span::millis(50));
            return inner.perform(now, Action::Deny { session, request, why, retry_after });
        }
        if inner.step(now, Event::Acquire { session, ask }) {
            inner.hot.contended(now, key);
        }
    }

    /// Handles an event that is a call and needs a response.
    pub fn ask(&self, conn: Generation, call: u64, event: Event) {
        let mut inner = self.inner.borrow_mut();
        inner.asking = Some((conn, call));
        inner.step(self.clock.now(), event);
        inner.asking = None;
    }

    /// Waits until a tick is due.
    pub async fn next_tick(&self) {
        let is_idle = self.inner.borrow().core.is_idle_until(self.clock.now() + IDLE_TICK.into());
        self.ticker.reset();
        self.ticker.tick(TICK, if is_idle { IDLE_TICK } else { TICK }).await;
    }

    pub fn tick(&self) {
        let mut inner = self.inner.borrow_mut();
        inner.step(self.clock.now(), Event::Tick);
        inner.flush();
        self.decided.notify_one();
    }

    /// Sends queued messages, or wakes the task that commits them.
    pub fn flush(&self) {
        self.inner.borrow_mut().flush();
        self.decided.notify_one();
        self.ticker.wake();
    }
}

impl Inner {
    fn take_batch(&mut self) -> Option<PendingBatch> {
        self.turn.as_mut().filter(|turn| !turn.is_empty()).map(std::mem::take)
    }

    /// Returns true if the request was queued or denied as busy.
    fn step(&mut self, now: Mono, event: Event) -> bool {
        let cause = Cause::of(&event);
        self.apply(now, cause, |core, actions| core.step(now, event, actions))
    }

    /// Changes the core and performs or queues its actions. `cause` explains any eviction that results.
    fn apply(
        &mut self,
        now: Mono,
        cause: Cause,
        change: impl FnOnce(&mut Arbiter, &mut Vec<Action>),
    ) -> bool {
        let mut actions = std::mem::take(&mut self.actions);
        change(&mut self.core, &mut actions);
        if actions.iter().any(|action| matches!(action, Action::Lost { .. })) {
            let evictions = self.evictions.collect(&self.core, cause);
            match &mut self.turn {
                Some(turn) => turn.evictions.extend(evictions),
                None => self.evictions.report(evictions),
            }
        }
        let mut unanswered = true;
        if let (Some(turn), Some(_)) = (&mut self.turn, self.asking) {
            turn.items.push(PendingItem::Answers(self.asking));
        }
        for action in actions.drain(..) {
            // The core closes the connection of every session that ends.
            if matches!(action, Action::Close { .. }) {
                self.survey = None;
            }
            let asks_others =
                matches!(&action, Action::Reduce { .. } | Action::Deny { why: Denied::Busy, .. });
            unanswered &= asks_others || matches!(&action, Action::Save(_));
            let Some(action) = self.pass_value(action) else { continue };
            match (&mut self.turn, action) {
                (None, action) => self.perform(now, action),
                (Some(turn), Action::Save(save)) => turn.saves.push(save),
                (Some(turn), action) => {
                    turn.does(action);
                }
            }
        }
        if let (Some(turn), Some(_)) = (&mut self.turn, self.asking) {
            turn.items.push(PendingItem::Answers(None));
        }
        self.actions = actions;
        unanswered
    }

    fn flush(&mut self) {
        for conn in self.dirty.drain(..) {
            if let Some(open) = self.open.get(&conn) {
                open.link.outbox.flush();
            }
        }
    }

    fn perform(&mut self, now: Mono, action: Action) {
        match action {
            // Emitted only in Raft mode, and extracted earlier.
            Action::Save(_) => {}
            Action::Welcome { conn, session, fence, fresh, opens } => {
                self.welcome(conn, session, (fence, fresh), opens.since(now));
            }
            Action::Refuse { conn, why } => self.end(conn, why.code(), &why.to_string()),
            Action::Living { last, living, .. } => self.answer(&message::Living { last, living }),
            Action::Adopted { .. } => self.answer(&message::Done {}),
            Action::Parcel(parcel) => self.parcel = Some(parcel),
            Action::Renewed { .. } => {
                let support = self.log_support();
                self.answer(&support);
            }
            Action::Lost { session } => {
                if let Some(conn) = self.conn(session) {
                    self.end(conn, &code::NOT_LOGGED_IN, "the session has ended; log in again");
                }
            }
            Action::Close { conn } => self.close(conn),
            Action::Grant { session, request, grant } => self.grant(session, request.0, &grant, None),
            Action::Deny { session, request, why, retry_after } => {
                let denial = why.code();
                metrics::counter!("linkstead_arbiter_denied_total", "code" => denial.name).increment(1);
                let (code, retry_after_ms) = (denial.number, millis(retry_after));
                let head = cache::Deny { request: request.0, code, retry_after_ms }.encode();
                self.say(session, cache::DENY, &head, &[]);
            }
            Action::Reduce { session, key, seq, to, within } => {
                let (to, within_ms) = (to.byte(), millis(within));
                let head = cache::Reduce { record: key.0, seq: seq.0, to, within_ms }.encode();
                self.say(session, cache::REDUCE, &head, &[]);
            }
            Action::Reasserted { session, key, seq } => {
                let seq = seq.map_or(0, |seq| seq.0);
                let held = cache::Held { record: key.0, mode: mode::INVALID, seq }.encode();
                self.say(session, cache::REASSERTED, &[], &held);
            }
        }
    }

    fn conn(&self, session: SessionId) -> Option<Generation> {
        let (number, conn) = (*self.slots.get(usize::from(session.slot))?)?;
        (number == session.number).then_some(conn)
    }

    /// Queues a message for a session. A disconnected session catches up when it resumes, or logs in again.
    fn say(&mut self, session: SessionId, kind: wire::node::Kind, head: &[u8], body: &[u8]) {
        let Some(conn) = self.conn(session) else { return };
        let Some(open) = self.open.get(&conn) else { return };
        if open.link.push(&Meta::notice(kind), head, body).is_err() {
            metrics::counter!("linkstead_arbiter_slow_total").increment(1);
            open.link.goodbye(&code::SLOW_READER, "the provider reads its responses too slowly");
        } else if self.dirty.last() != Some(&conn) {
            self.dirty.push(conn);
        }
    }

    /// Responds to the current call.
    fn answer(&mut self, message: &impl Message) {
        self.answer_bytes(&message.encode_to_vec());
    }

    fn answer_bytes(&mut self, body: &[u8]) {
        let Some((conn, call)) = self.asking.take() else { return };
        if let Some(open) = self.open.get(&conn) {
            // A provider whose send buffer is full will lose its lease.
            let _ = open.link.reply_bytes(call, body);
        }
    }

    /// Rejects the current call and closes the connection.
    fn end(&mut self, conn: Generation, code: &'static Code, text: &str) {
        let Some(open) = self.open.get(&conn) else { return };
        if let Some((_, call)) = self.asking.take_if(|(asking, _)| *asking == conn) {
            let _ = open.link.refuse(call, code, text);
        }
        open.link.goodbye(code, text);
    }

    /// Closes a connection whose session has ended or moved to a newer one.
    fn close(&mut self, conn: Generation) {
        if self.asking.is_some_and(|(asking, _)| asking == conn) {
            self.answer(&message::Done {});
        }
        if let Some(open) = self.open.get(&conn) {
            open.link.goodbye(&code::SUPERSEDED, "the session has ended or has a newer connection");
        }
    }
}

fn millis(span: Span) -> u32 {
    u32::try_from(span.as_millis()).unwrap_or(u32::MAX)
}
