//! Sends the replies of a connection's commit queue as its commits become durable. The I/O worker sends encoded
//! replies itself, so most requests stay on one thread. A request with game code left moves the queue to the pool.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use base::{LinkSid, Mono};
use tables::tx::{Committed, RUN_TIMEOUT};
use wire::Level;

use super::commit_queue::{Consumer, EncodedReply, Parked, Parking, Pause, Remainder, Step};
use super::connection::Conn;
use super::job::{self, Job, Work};
use super::request_queue::Ticket;
use crate::shared::overload::storage_limit::Wait;

/// A consumer lets its thread's other tasks run after this many encoded replies, or this many resumed requests.
const REPLIES_PER_SLICE: usize = 2_048;
const RESUMES_PER_SLICE: u64 = 128;

impl Conn {
    /// Leaves the rest of a request to the commit queue, and returns the session's next turn.
    pub fn park(
        self: &Arc<Self>,
        now: Mono,
        sid: LinkSid,
        job: Job,
        parallel: bool,
        parking: Parking,
        reply: Option<EncodedReply>,
    ) -> Option<Ticket> {
        let parked = Parked { sid, answer: job.answer, parallel, parking, since: now };
        if reply.is_some() {
            self.provider().begin_storage_wait(now);
        }
        let remainder = reply.map_or(Remainder::Future(job.work), Remainder::Reply);

        // Under one lock, so that the session's next request cannot enter the commit queue first.
        let mut sessions = self.sessions();
        let next = if parking == Parking::Pipelined { sessions.begin_committing(now, sid) } else { None };
        let consumer = self.commits.push(parked, remainder);
        drop(sessions);

        match consumer {
            Some(Consumer::IoWorker) => self.commits.wakeup.notify_one(),
            Some(Consumer::Pool) => PoolConsumer::spawn(self),
            None => {}
        }
        next
    }

    /// Serves the commit queue on the I/O worker. When it is dropped, the pool takes over.
    pub async fn serve_commits(self: Arc<Self>) {
        self.commits.attach_io_worker();
        let _attached = Attached(&self);

        loop {
            self.batch_begin();
            let pause = self.reply_on_io_worker();
            self.batch_end();

            match pause {
                Some(Pause::Storage { committed, since }) => self.wait_for_storage(committed, since).await,
                Some(_) => self.commits.wakeup.notified().await,
                None => tokio::task::yield_now().await,
            }
        }
    }

    /// Queues the replies that are ready. The reader calls it between batches, because a steady stream of requests
    /// would delay [`serve_commits`](Self::serve_commits).
    pub fn reply_between_batches(self: &Arc<Self>) {
        self.reply_on_io_worker();
    }

    fn reply_on_io_worker(self: &Arc<Self>) -> Option<Pause> {
        match self.queue_durable_replies(Consumer::IoWorker) {
            Some(Pause::Resume(parked, work)) => {
                self.commits.put_back(parked, work);
                PoolConsumer::spawn(self);
                Some(Pause::Idle)
            }
            pause => pause,
        }
    }

    /// Returns `None` at the end of a slice. Not inlined, so that profilers attribute its cost.
    #[inline(never)]
    fn queue_durable_replies(self: &Arc<Self>, consumer: Consumer) -> Option<Pause> {
        let now = self.now();
        let outcome = |committed, since: Mono| {
            let is_late = now.since(since) >= RUN_TIMEOUT;
            self.db()?.outcome(committed).or_else(|| is_late.then_some(Err(tables::Error::Unknown)))
        };

        for _ in 0..REPLIES_PER_SLICE {
            match self.commits.next(consumer, outcome) {
                Step::Reply(parked, written) => self.reply(now.max(parked.since), parked, written),
                Step::Pause(pause) => return Some(pause),
            }
        }
        None
    }

    fn reply(self: &Arc<Self>, now: Mono, parked: Parked, written: Result<EncodedReply, tables::Error>) {
        self.provider().end_storage_wait(now, Wait::Commit, parked.since);

        let body = written.map(|EncodedReply { body, pushes, .. }| {
            self.metrics().commits.add(1);
            if let Some(send) = pushes {
                send();
            }
            body
        });

        match parked.answer.finish_encoded(self, parked.sid, body) {
            None => self.end_parked(now, parked),
            Some(retry) => self.commits.put_back(parked, retry),
        }
    }

    async fn wait_for_storage(&self, committed: Committed, since: Mono) {
        if let Some(db) = self.db() {
            db.wait_for_outcome(committed, self.provider().clock.instant(since + RUN_TIMEOUT)).await;
        }
    }

    async fn resume(self: &Arc<Self>, parked: Parked, mut work: Work) {
        let running = poll_fn(move |task| match self.is_cut_off() {
            true => Poll::Ready(Ok(())),
            false => job::poll(&mut work, task),
        });
        if let Err(text) = self.scope(parked.sid).around(running).await {
            self.broke(parked.sid, parked.answer, &text);
        }
        self.end_parked(self.now(), parked);
    }

    fn end_parked(self: &Arc<Self>, now: Mono, Parked { sid, answer, parallel, parking, .. }: Parked) {
        self.metrics().replied(answer.handler, answer.arrived, now);

        let urgent = answer.level == Level::CriticalPlus;
        let mut actions = Vec::new();
        let mut sessions = self.sessions();
        let next = match parking {
            Parking::Blocking => sessions.finish(now, sid, (parallel, urgent), &mut actions),
            Parking::Pipelined => sessions.finish_committing(now, sid, urgent, &mut actions),
        };
        self.scheduler().report_in_flight(sessions.report());
        drop(sessions);

        actions.into_iter().for_each(|action| self.perform(action));
        self.enqueue(now, next);
    }
}

/// Passes the queue to the pool when the I/O worker stops serving it.
struct Attached<'a>(&'a Arc<Conn>);

impl Drop for Attached<'_> {
    fn drop(&mut self) {
        if self.0.commits.detach_io_worker() {
            PoolConsumer::spawn(self.0);
        }
    }
}

/// The pool's task that serves a commit queue until it is empty.
struct PoolConsumer {
    conn: Arc<Conn>,
    is_finished: bool,
}

impl PoolConsumer {
    fn spawn(conn: &Arc<Conn>) {
        conn.spawn_unboxed(Self { conn: conn.clone(), is_finished: false }.run());
    }

    async fn run(mut self) {
        let conn = &self.conn;
        for steps in 1_u64.. {
            match conn.queue_durable_replies(Consumer::Pool) {
                Some(Pause::Storage { committed, since }) => conn.wait_for_storage(committed, since).await,
                Some(Pause::Resume(parked, work)) => conn.resume(parked, work).await,
                Some(Pause::Idle) => break,
                None => tokio::task::yield_now().await,
            }
            if steps.is_multiple_of(RESUMES_PER_SLICE) {
                tokio::task::yield_now().await;
            }
        }
        self.is_finished = true;
    }
}

impl Drop for PoolConsumer {
    /// After the pool has shut down, parked requests would keep the provider and its storage open.
    fn drop(&mut self) {
        if !self.is_finished {
            self.conn.commits.cancel();
        }
    }
}
