//! The hot path: looks up a request, decodes it in the receive buffer and runs it on the reader thread while
//! the batch has time left. Requests that do not finish immediately go to the pool. While the run queue is delayed,
//! the reader only decodes and queues, so that no request ages unseen in a socket buffer.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use base::{Account, AppVersion, LinkSid, Mono, Role, Span};
use net::link::{Closed, Handler};
use node::trace;
use prost::Message;
use wire::code::{self, Code};
use wire::link::{self, BadHead, Dispatch, LinkBroken, UserState, message};
use wire::node::Frame;
use wire::payload;

use super::inputs;
use super::module::Entry;
use super::released::Cached;
use super::table::Table;
use crate::api::cx::Cx;
use crate::gateway::auth;
use crate::gateway::connection::{Conn, ConnAction, ConnEvent};
use crate::gateway::job::{self, Job, Progress, Work};
use crate::gateway::reply::Answer;
use crate::gateway::request_queue::{Action, Dropped, Event, Request, Ticket};
use crate::gateway::session::{Opened, Session};
use crate::shared::metrics::Drop;
use crate::shared::overload::level;
use crate::shared::overload::policy::Class;

/// After this time a batch runs no more requests inline, because other work waits behind it.
const INLINE_BUDGET: Span = Span::micros(200);
/// A batch of requests that are this cheap may run longer, up to the second limit. The run queue would cost more.
const CHEAP_REQUEST: Span = Span::micros(2);
/// The same for a commit, which costs far more on the pool, because its records move between the cores' caches.
const CHEAP_COMMIT: Span = Span::micros(6);
const INLINE_BUDGET_MAX: Span = Span::millis(5);
/// The requests that a batch must have finished before it counts as cheap.
const CHEAP_REQUESTS_MIN: u64 = 8;

/// Requests between two checks of the send buffer.
const REQUESTS_PER_CHECK: u32 = 8;

/// Why a request is not run.
enum Rejection {
    NoSession(Dropped),
    /// The provider is overloaded.
    Shed(Answer),
    /// The code to reply with, and the cause to count if no reply is expected.
    Refused(&'static Code, Option<Drop>),
}

/// Receives the frames of one linkd connection.
pub(crate) struct RequestReader {
    conn: Arc<Conn>,
    table: Arc<Table>,
    released: Cached,
    /// When the batch began; `None` between batches.
    batch: Option<Mono>,
    /// Updated before the batch, after every few requests, and after a request that waits.
    now: Mono,
    /// The end of the last inline request, which is also the arrival of the next. Latency therefore costs one
    /// clock read per request.
    latest: Mono,
    /// Requests run since `now` was updated.
    unchecked: u32,
    /// Requests that this batch has finished inline.
    finished: u64,
    /// The time that they may have taken, if the batch is to count as cheap.
    allowance: Span,
    /// The time of this batch's early flushes, and its longest request. A cheap batch is not charged for them,
    /// because they include the time for which the kernel ran another thread.
    flushing: Span,
    longest: Span,
    /// Counted locally and added to the metrics at the end of the batch.
    requests: u64,
    inline: u64,
    actions: Vec<ConnAction>,
}

impl Handler for RequestReader {
    fn around<W, R>(whole: &mut W, part: impl Fn(&mut W) -> &mut Self, batch: impl FnOnce(&mut W) -> R) -> R {
        let conn = part(whole).conn.clone();
        // Tasks and timers that a handler creates must belong to the pool, where it would continue.
        let _pool = conn.pool().enter();
        batch(whole)
    }

    /// Not inlined, so that profilers attribute its cost.
    #[inline(never)]
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        if self.batch.is_none() {
            self.now = self.conn.now();
            self.batch = Some(self.now);
            self.latest = self.now;
            self.finished = 0;
            self.flushing = Span::ZERO;
            self.longest = Span::ZERO;
            self.allowance = Span::ZERO;
            self.conn.batch_begin();
            self.conn.gateways.load_ticker.wake();
        }

        match frame.meta.kind {
            link::DISPATCH => self.dispatch(frame),
            link::OPENED => self.opened(frame.body),
            link::USER_STATE => self.user_state(frame.head),
            link::LINK_BROKEN => self.broken(frame.head),
            link::RELEASE => self.conn.release(frame.body),
            link::AUTHENTICATE => {
                let session =
                    self.table.presence.as_ref().and_then(|it| it.early_attach(&self.conn, frame.body));
                auth::authenticate(&self.conn.gateways, &self.conn.link, &frame, session);
                Ok(())
            }
            wire::session::ATTACH if self.table.presence.is_some() => {
                self.table.presence.iter().for_each(|service| service.attach(&self.conn, &frame));
                Ok(())
            }
            kind => Err(refused(format!("unexpected message kind {} on a provider connection", kind.0))),
        }
    }

    fn batch_end(&mut self) {
        let Some(began) = self.batch.take() else { return };

        self.count();
        self.conn.reply_between_batches();
        self.conn.batch_end();
        self.conn.report_in_flight();

        // Inline work delayed everything behind it.
        self.conn.gauge().note(self.latest.since(began));
    }
}

impl std::ops::Drop for RequestReader {
    /// A batch that closes the connection may have no end.
    fn drop(&mut self) {
        self.conn.report_in_flight();
    }
}

impl RequestReader {
    pub fn new(conn: Arc<Conn>, table: Arc<Table>) -> Self {
        Self {
            conn,
            table,
            released: Cached::default(),
            batch: None,
            now: Mono::ZERO,
            latest: Mono::ZERO,
            unchecked: 0,
            finished: 0,
            allowance: Span::ZERO,
            flushing: Span::ZERO,
            longest: Span::ZERO,
            requests: 0,
            inline: 0,
            actions: Vec::new(),
        }
    }

    /// Updates the metrics before anything is sent, so that a request is counted when its reply arrives.
    fn count(&mut self) {
        let metrics = self.conn.metrics();
        metrics.requests.add(std::mem::take(&mut self.requests));
        metrics.inline.add(std::mem::take(&mut self.inline));
    }

    fn dispatch(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let Dispatch { link_sid, type_id } = Dispatch::decode(frame.head).map_err(bad_head)?;
        self.requests += 1;

        let Ok((head, body)) = payload::decode(frame.body) else {
            self.conn.metrics().dropped(Drop::BadPayload);
            return Ok(());
        };
        let Some(answer) = Answer::to(type_id, head, self.latest) else {
            self.conn.metrics().dropped(Drop::Response);
            return Ok(());
        };

        self.released.refresh(&self.table.released);
        let route = self.table.route(type_id).or_else(|| self.released.table.route(type_id));
        if let Some(route) = route
            && inputs::submit(&self.conn, link_sid, route, answer, body, frame.meta.trace.is_some())
        {
            self.inline += 1;
            return Ok(());
        }

        let mut actions = std::mem::take(&mut self.actions);
        let admitted = self.admit(link_sid, route, answer, body, &frame.meta.trace, &mut actions);
        self.perform(&mut actions);
        self.actions = actions;

        match admitted {
            Ok(ticket) => self.conn.enqueue(self.latest, ticket),
            Err(Rejection::Shed(answer)) => answer.refuse(&self.conn, link_sid, &code::BUSY),
            Err(Rejection::NoSession(why)) => self.conn.metrics().dropped(why.into()),
            Err(Rejection::Refused(code, drop)) => {
                if let (None, Some(drop)) = (answer.request, drop) {
                    self.conn.metrics().dropped(drop);
                }
                answer.refuse(&self.conn, link_sid, code);
            }
        }
        Ok(())
    }

    /// Looks up the session, builds the job and queues it, all under one lock. Returns the session's turn, if it
    /// needs one.
    fn admit(
        &self,
        sid: LinkSid,
        route: Option<&(Entry, Class)>,
        answer: Answer,
        body: &[u8],
        trace: &Option<[u8; 16]>,
        actions: &mut Vec<ConnAction>,
    ) -> Result<Option<Ticket>, Rejection> {
        let mut sessions = self.conn.sessions();
        let session = sessions.state(sid).map_err(Rejection::NoSession)?;
        let unknown = Rejection::Refused(&code::UNKNOWN_PROTOCOL, Some(Drop::UnknownNotify));
        let &(ref entry, class) = route.ok_or(unknown)?;
        let answer = Answer { handler: entry.index, level: class.level, is_bean: entry.is_bean, ..answer };

        let scheduler = self.conn.scheduler();
        if scheduler.refuses(class, sessions.unreported()) {
            return Err(Rejection::Shed(answer));
        }

        let unreadable = |_| Rejection::Refused(&code::DECODE_ERROR, Some(Drop::BadNotify));
        let work = (entry.start)(Cx::new(session.clone()), answer, body).map_err(unreadable)?;
        let work = match trace {
            None => work,
            Some(trace) => self.traced(*trace, sid, entry.protocol.name, work),
        };
        let job = Job { work: level::scoped(class.level, work), answer };

        let inline = self.has_budget() && scheduler.allows_inline(self.latest, class);
        let request = Request { job, class, parallel: entry.protocol.parallel };
        Ok(sessions.submit(self.latest, sid, request, inline, actions))
    }

    /// Returns whether this batch may run another request inline.
    fn has_budget(&self) -> bool {
        let used = self.batch.map_or(Span::ZERO, |began| self.latest.since(began));
        let charged = Span(used.0.saturating_sub((self.flushing + self.longest).0));
        let cheap = self.allowance.min(INLINE_BUDGET_MAX);
        used < INLINE_BUDGET || self.finished >= CHEAP_REQUESTS_MIN && charged < cheap
    }

    /// Puts a sampled request into its span, which includes its time in the queue.
    #[cold]
    fn traced(&self, trace: [u8; 16], sid: LinkSid, name: &str, work: Work) -> Work {
        let mut span = trace::Span::under(trace::Context::from_bytes(trace), name, trace::Kind::Server);
        span.set("linkstead.node", self.conn.local_node());
        span.set("linkstead.session", &self.conn.link_ref(sid));
        Box::pin(span.around(work))
    }

    /// Steps the request queues and performs the actions.
    fn step(&mut self, event: ConnEvent) {
        let mut actions = std::mem::take(&mut self.actions);
        self.conn.step_into(self.now, event, &mut actions);
        self.perform(&mut actions);
        self.actions = actions;
    }

    fn perform(&mut self, actions: &mut Vec<ConnAction>) {
        for action in actions.drain(..) {
            match action {
                Action::Run { sid, job, parallel, waited } => self.run(sid, job, parallel, waited),
                other => self.conn.perform(other),
            }
        }
    }

    fn run(&mut self, sid: LinkSid, mut job: Job, parallel: bool, waited: Span) {
        let polled =
            job::advance(&mut job.work, self.conn.scope(sid), &mut Context::from_waker(Waker::noop()));
        let began = std::mem::replace(&mut self.latest, self.conn.now());
        self.longest = self.longest.max(self.latest.since(began));

        self.unchecked += 1;
        if self.unchecked >= REQUESTS_PER_CHECK || polled.is_pending() {
            self.unchecked = 0;
            self.now = self.latest;
            self.count();
            self.conn.link.outbox.flush_early();
            self.latest = self.conn.now();
            self.flushing = self.flushing + self.latest.since(self.now);
        }

        match polled {
            // The pool polls it again, which registers the real waker.
            Poll::Pending => return self.conn.hand_over(sid, job, parallel, waited),
            Poll::Ready(Progress::Ended(Ok(()))) => {}
            Poll::Ready(Progress::Ended(Err(text))) => self.conn.broke(sid, job.answer, &text),
            Poll::Ready(Progress::Parked(parking, reply)) => {
                self.count_inline(CHEAP_COMMIT);
                let next = self.conn.park(self.latest, sid, job, parallel, parking, reply);
                return self.conn.enqueue(self.latest, next);
            }
        }

        self.count_inline(CHEAP_REQUEST);
        let mut actions = Vec::new();
        let next = self.conn.finish(self.latest, sid, job.answer, parallel, &mut actions);
        self.perform(&mut actions);
        self.conn.enqueue(self.latest, next);
    }

    fn count_inline(&mut self, allowance: Span) {
        self.inline += 1;
        self.finished += 1;
        self.allowance = self.allowance + allowance;
    }

    fn opened(&mut self, body: &[u8]) -> Result<(), Closed> {
        let bad = |why: String| refused(format!("failed to decode an Opened message: {why}"));
        let opened = message::Opened::decode(body).map_err(|error| bad(error.to_string()))?;
        let account = Account::new(&opened.account).map_err(|error| bad(error.to_string()))?;
        let sid = LinkSid(opened.link_sid);

        match (self.conn.session(sid), &self.table.presence) {
            (Err(Dropped::NotOpen), _) => {}
            // It confirms an Attach of a connection that was already open here.
            (Ok(_), Some(service)) => {
                service.opened(account, self.conn.link_ref(sid));
                return Ok(());
            }
            _ => {
                self.conn.metrics().dropped(Drop::Ignored);
                return Ok(());
            }
        }

        let opened = Opened {
            sid,
            account,
            role: opened.role.map(Role),
            client_addr: opened.client_addr,
            app_version: AppVersion(opened.app_version),
            moved: wire::session::message::OpenedOptions::decode(body).is_ok_and(|options| options.moved),
        };
        let state = Session::open(self.conn.clone(), opened);
        let account = state.account.clone();
        self.step(Event::Opened { sid, state });

        if let Some(service) = &self.table.presence {
            service.opened(account, self.conn.link_ref(sid));
        }
        if self.conn.gateways.kicks.contains(&self.conn.link_ref(sid)) {
            self.step(Event::Kicked { sid });
        }
        Ok(())
    }

    fn user_state(&mut self, head: &[u8]) -> Result<(), Closed> {
        let UserState { link_sid, role } = UserState::decode(head).map_err(bad_head)?;
        match self.conn.session(link_sid) {
            Ok(session) => session.role_changed(role),
            Err(why) => self.conn.metrics().dropped(why.into()),
        }
        Ok(())
    }

    fn broken(&mut self, head: &[u8]) -> Result<(), Closed> {
        let LinkBroken { link_sid, cause } = LinkBroken::decode(head).map_err(bad_head)?;
        self.step(Event::Broken { sid: link_sid, cause });
        Ok(())
    }
}

fn bad_head(bad: BadHead) -> Closed {
    refused(bad.to_string())
}

fn refused(text: String) -> Closed {
    Closed::Refused { code: &code::BAD_MESSAGE, text }
}
