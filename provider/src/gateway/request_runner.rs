//! Runs the requests of a connection on the pool, each in its session's turn.

use std::future::poll_fn;
use std::sync::Arc;

use base::{LinkSid, Mono, Span};
use wire::Level;

use super::commit_queue::{Parked, Parking};
use super::connection::{Conn, ConnAction};
use super::job::{self, Job, Progress};
use super::reply::Answer;
use super::request_queue::{Action, Ticket};
use crate::shared::overload::policy::Policy;
use crate::shared::overload::scheduler::{Queued, Started, Turn};

/// The task of a commit queue lets the pool's other tasks run after this many replies.
const REPLIES_PER_SLICE: u64 = 128;

struct SessionTurn {
    conn: Arc<Conn>,
    ticket: Ticket,
}

impl Turn for SessionTurn {
    fn take(self: Box<Self>, now: Mono, policy: &Policy) -> Option<Started> {
        let Self { conn, ticket } = *self;
        let common = &conn.gateways.common;
        let mut actions = Vec::new();
        let mut sessions = conn.sessions();
        let next = sessions.take_turn(now, ticket, policy, &mut actions);
        common.scheduler.report_in_flight(sessions.report());
        drop(sessions);
        let mut started = None;
        for action in actions {
            match action {
                Action::Run { sid, job, parallel, waited } => started = Some((sid, job, parallel, waited)),
                other => conn.perform(other),
            }
        }
        conn.enqueue(now, next);
        let (sid, job, parallel, waited) = started?;
        Some(Box::pin(conn.run_on_pool(sid, job, parallel, waited)))
    }
}

/// The task that resumes a connection's parked requests.
struct Resumer {
    conn: Arc<Conn>,
    is_finished: bool,
}

impl Resumer {
    async fn run(mut self) {
        let (conn, mut actions, mut replies) = (&self.conn, Vec::new(), 0_u64);
        let common = &conn.gateways.common;
        while let Some(Parked { sid, job: Job { work, answer }, parallel, parking }) = conn.commits.pop() {
            if let Err(text) = job::run(work, conn.scope(sid)).await {
                conn.broke(sid, answer, &text);
            }
            let (now, urgent) = (common.clock.now(), answer.level == Level::CriticalPlus);
            common.metrics.replied(answer.handler, answer.arrived, now);
            let next = {
                let mut sessions = conn.sessions();
                let next = match parking {
                    Parking::Blocking => sessions.finish(now, sid, (parallel, urgent), &mut actions),
                    Parking::Pipelined => sessions.finish_committing(now, sid, urgent, &mut actions),
                };
                common.scheduler.report_in_flight(sessions.report());
                next
            };
            actions.drain(..).for_each(|action| conn.perform(action));
            conn.enqueue(now, next);
            replies += 1;
            if replies.is_multiple_of(REPLIES_PER_SLICE) {
                tokio::task::yield_now().await;
            }
        }
        self.is_finished = true;
    }
}

impl Drop for Resumer {
    /// After the pool has shut down, parked requests would keep the provider and its storage open.
    fn drop(&mut self) {
        if !self.is_finished {
            self.conn.commits.cancel();
        }
    }
}

impl Conn {
    /// Queues a session's turn, if it needs one.
    pub fn enqueue(self: &Arc<Self>, now: Mono, ticket: Option<Ticket>) {
        if let Some(ticket) = ticket {
            self.gateways.common.enqueue(now, self.clone().queued(ticket));
        }
    }

    fn queued(self: Arc<Self>, ticket: Ticket) -> Queued {
        (ticket.priority, Box::new(SessionTurn { conn: self, ticket }))
    }

    /// Continues a request on the pool without a turn, because it has started or is the framework's own.
    pub fn hand_over(self: &Arc<Self>, sid: LinkSid, job: Job, parallel: bool, waited: Span) {
        let (conn, common) = (self.clone(), self.gateways.common.clone());
        let queued = common.clock.now();
        self.gateways.common.spawn_unboxed(async move {
            let delay = common.clock.now().since(queued);
            common.gauge.note(delay);
            if let Some(next) = conn.run_on_pool(sid, job, parallel, waited + delay).await {
                common.enqueue(common.clock.now(), next);
            }
        });
    }

    /// Leaves the rest of a request to the commit queue, and returns the session's next turn.
    pub fn park(
        self: &Arc<Self>,
        now: Mono,
        sid: LinkSid,
        job: Job,
        parallel: bool,
        parking: Parking,
    ) -> Option<Ticket> {
        // Under one lock, so that the session's next request cannot enter the commit queue first.
        let mut sessions = self.sessions();
        let next = if parking == Parking::Pipelined { sessions.begin_committing(now, sid) } else { None };
        let needs_task = self.commits.push(Parked { sid, job, parallel, parking });
        drop(sessions);
        if needs_task {
            self.gateways.common.spawn_unboxed(Resumer { conn: self.clone(), is_finished: false }.run());
        }
        next
    }

    /// Runs one request until it ends or parks, and returns its session's next turn.
    async fn run_on_pool(
        self: Arc<Self>,
        sid: LinkSid,
        mut job: Job,
        parallel: bool,
        waited: Span,
    ) -> Option<Queued> {
        let (answer, common) = (job.answer, &self.gateways.common);
        common.metrics.pooled.add(1);
        common.metrics.wait.record(waited.0 as f64 / 1e6);
        match poll_fn(|task| job::advance(&mut job.work, self.scope(sid), task)).await {
            Progress::Ended(Ok(())) => {}
            Progress::Ended(Err(text)) => self.broke(sid, answer, &text),
            Progress::Parked(parking) => {
                let next = self.park(common.clock.now(), sid, job, parallel, parking);
                return next.map(|ticket| self.queued(ticket));
            }
        }
        drop(job);
        let (now, mut actions) = (common.clock.now(), Vec::new());
        let next = self.finish(now, sid, answer, parallel, &mut actions);
        self.report_in_flight();
        actions.into_iter().for_each(|action| self.perform(action));
        next.map(|ticket| self.queued(ticket))
    }

    /// Records the end of a request, and leaves the actions and the session's next turn to the caller.
    pub fn finish(
        &self,
        now: Mono,
        sid: LinkSid,
        answer: Answer,
        parallel: bool,
        actions: &mut Vec<ConnAction>,
    ) -> Option<Ticket> {
        self.gateways.common.metrics.replied(answer.handler, answer.arrived, now);
        self.sessions().finish(now, sid, (parallel, answer.level == Level::CriticalPlus), actions)
    }

    /// Adds the change of this connection's in-flight requests to the provider's total.
    pub fn report_in_flight(&self) {
        let change = self.sessions().report();
        self.gateways.common.scheduler.report_in_flight(change);
    }
}
