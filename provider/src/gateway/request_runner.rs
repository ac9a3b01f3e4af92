//! Runs the requests of a connection on the pool, each in its session's turn.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use base::{LinkSid, Mono, Span};
use wire::Level;

use super::connection::{Conn, ConnAction};
use super::job::{self, Job, Progress};
use super::reply::Answer;
use super::request_queue::{Action, Ticket};
use crate::shared::overload::policy::Policy;
use crate::shared::overload::scheduler::{Queued, Started, Turn};

struct SessionTurn {
    conn: Arc<Conn>,
    ticket: Ticket,
}

impl Turn for SessionTurn {
    fn take(self: Box<Self>, now: Mono, policy: &Policy) -> Option<Started> {
        let Self { conn, ticket } = *self;
        let mut actions = Vec::new();
        let mut sessions = conn.sessions();
        let next = sessions.take_turn(now, ticket, policy, &mut actions);
        conn.scheduler().report_in_flight(sessions.report());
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

impl Conn {
    /// Queues a session's turn, if it needs one.
    pub fn enqueue(self: &Arc<Self>, now: Mono, ticket: Option<Ticket>) {
        if let Some(ticket) = ticket {
            self.provider().enqueue(now, self.clone().queued(ticket));
        }
    }

    fn queued(self: Arc<Self>, ticket: Ticket) -> Queued {
        (ticket.priority, Box::new(SessionTurn { conn: self, ticket }))
    }

    /// Continues a request on the pool without a turn, because it has started or is the framework's own.
    pub fn hand_over(self: &Arc<Self>, sid: LinkSid, job: Job, parallel: bool, waited: Span) {
        let conn = self.clone();
        let provider = self.provider().clone();
        let queued = self.now();

        self.spawn_unboxed(async move {
            let delay = conn.now().since(queued);
            conn.gauge().note(delay);

            if let Some(next) = conn.run_on_pool(sid, job, parallel, waited + delay).await {
                provider.enqueue(provider.clock.now(), next);
            }
        });
    }

    /// Runs one request until it ends or parks, and returns its session's next turn.
    async fn run_on_pool(
        self: Arc<Self>,
        sid: LinkSid,
        mut job: Job,
        parallel: bool,
        waited: Span,
    ) -> Option<Queued> {
        let answer = job.answer;
        self.metrics().pooled.add(1);
        self.metrics().wait.record(waited.0 as f64 / 1e6);

        let running = poll_fn(|task| match self.is_cut_off() {
            true => Poll::Ready(Progress::Ended(Ok(()))),
            false => job::advance(&mut job.work, self.scope(sid), task),
        });
        match running.await {
            Progress::Ended(Ok(())) => {}
            Progress::Ended(Err(text)) => self.broke(sid, answer, &text),
            Progress::Parked(parking, reply) => {
                let next = self.park(self.now(), sid, job, parallel, parking, reply);
                return next.map(|ticket| self.queued(ticket));
            }
        }
        drop(job);

        let mut actions = Vec::new();
        let next = self.finish(self.now(), sid, answer, parallel, &mut actions);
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
        self.metrics().replied(answer.handler, answer.arrived, now);
        self.sessions().finish(now, sid, (parallel, answer.level == Level::CriticalPlus), actions)
    }

    /// Adds the change of this connection's in-flight requests to the provider's total.
    pub fn report_in_flight(&self) {
        let change = self.sessions().report();
        self.scheduler().report_in_flight(change);
    }
}
