//! Calls that continue on the pool, and the caller's side of a local call.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use base::Mono;
use bytes::Bytes;
use net::calls::{CallError, Pending};
use node::trace;
use tables::Hold;
use tokio::time::{Instant, Sleep};
use tokio_util::sync::CancellationToken;
use wire::code;

use super::Redirects;
use super::admission::shed;
use super::executor::{Budget, HERE};
use super::method::Running;
use super::outcome::{Outcome, refusal, to_refusal};
use super::owners::GroupId;
use super::scheduler::{Event, Origin, Ticket};
use crate::gateway::job;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::overload::policy::{Class, Policy};
use crate::shared::overload::run_queue::{Priority, Urgency};
use crate::shared::overload::scheduler::{Started, Turn};

/// How often a waiting call checks that this provider still holds its group.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Polls once; a panic is an error.
pub(super) fn poll(
    common: &Common,
    method: &str,
    running: &mut Running,
    cx: &mut Context<'_>,
) -> Poll<Result<Bytes>> {
    job::poll(running, cx).map(|polled| {
        polled.unwrap_or_else(|text| {
            common.metrics.panics.add(1);
            tracing::error!(method, "redirect method panicked: {text}; replying EXCEPTION");
            Err(Error::framework(&code::EXCEPTION, "the method panicked"))
        })
    })
}

/// Puts a call of a sampled trace into its span.
#[inline]
pub(super) fn traced(
    common: &Common,
    parent: Option<trace::Context>,
    method: &str,
    running: Running,
) -> Running {
    if parent.is_none() {
        return running;
    }
    let mut span = trace::Span::under(parent, method, trace::Kind::Server);
    span.set("linkstead.node", &common.identity.node);
    Box::pin(
        span.around(Box::pin(async move { running.await.inspect_err(|error| trace::fail_current(error)) })),
    )
}

/// A pending call from this provider to itself.
pub(super) struct LocalCall {
    pub redirects: Arc<Redirects>,
    pub pending: Pending,
    pub timeout: Pin<Box<Sleep>>,
}

impl LocalCall {
    /// Polls for the response. Must not be called after completion.
    pub fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes, CallError>> {
        if let Poll::Ready(answer) = self.pending.poll(cx) {
            return Poll::Ready(answer);
        }
        self.timeout.as_mut().poll(cx).map(|()| Err(CallError::Timeout))
    }
}

impl Drop for LocalCall {
    fn drop(&mut self) {
        if self.pending.give_up() {
            let origin = Origin { connection: HERE, call: self.pending.call };
            self.redirects.executor.step(&self.redirects, Event::Cancelled(origin), Budget::NOTHING);
        }
    }
}

/// A call that waits or takes long.
pub(super) struct Pooled {
    pub ticket: Ticket,
    pub method: &'static str,
    pub running: Running,
    pub hold: Option<Hold>,
    /// The group to lock first.
    pub waits: Option<GroupId>,
    pub until: Instant,
    pub stop: CancellationToken,
    pub log_scope: trace::Scope,
}

impl Pooled {
    /// Adds a call that has not started to the run queue.
    pub fn enqueue(self, redirects: &Arc<Redirects>, class: Class, arrived: Mono, now: Mono) {
        Box::new(CallTurn { pooled: self, redirects: redirects.clone(), class, arrived, queued: now })
            .enqueue(now);
    }

    pub async fn run(self, redirects: Arc<Redirects>) {
        let Self { ticket, method, running, hold, waits, until, stop, log_scope } = self;
        let mut ending = Ending { redirects: redirects.clone(), ticket, result: None };
        let work = async {
            let hold = match (waits, redirects.executor.owners()) {
                (Some(partition), Some(owners)) => {
                    let left = until.saturating_duration_since(Instant::now());
                    tokio::select! {
                        biased;
                        hold = owners.hold(partition, left) => Some(hold?),
                        error = passed_on(&redirects, partition) => return Err(error),
                    }
                }
                _ => hold,
            };
            Guarded { running, hold, log_scope }.run(&redirects, method).await
        };
        let result = tokio::select! {
            biased;
            () = stop.cancelled() => Err(refusal(&code::TIMEOUT, "the caller cancelled the call")),
            result = work => result.map_err(|error| to_refusal(&redirects.common, method, &error)),
            () = tokio::time::sleep_until(until) => Err(refusal(&code::TIMEOUT, "the caller's deadline has passed")),
        };
        ending.result = Some(result);
    }
}

/// Returns once this provider cannot serve, and another one owns the group. The caller then calls that one.
async fn passed_on(redirects: &Redirects, partition: GroupId) -> Error {
    let own = &redirects.common.identity.node;
    let is_owner = || redirects.executor.members(partition.module).owner(partition) == Some(own);
    while redirects.gateways.obstacle.borrow().is_none() || is_owner() {
        // A change may come just before this wait.
        let _ = tokio::time::timeout(Duration::from_secs(1), redirects.executor.changed()).await;
    }
    Error::framework(&code::NOT_OWNER, format!("{own} cannot serve, and has passed the group on"))
}

/// A call in the run queue.
struct CallTurn {
    pooled: Pooled,
    redirects: Arc<Redirects>,
    class: Class,
    arrived: Mono,
    /// When it entered the run queue, which is after the calls ahead of it in its lane.
    queued: Mono,
}

impl CallTurn {
    fn enqueue(self: Box<Self>, now: Mono) {
        let (common, class) = (self.redirects.common.clone(), self.class);
        let urgency = if class.is_urgent() { Urgency::Direct } else { Urgency::Ordinary };
        let carried = now.since(self.queued);
        let priority = Priority { urgency, transaction: class.transaction && !class.exempt, carried };
        common.enqueue(now, (priority, self));
    }
}

impl Turn for CallTurn {
    fn take(self: Box<Self>, now: Mono, policy: &Policy) -> Option<Started> {
        let (common, class, delay) = (&self.redirects.common, self.class, now.since(self.queued));
        let refused = if self.pooled.stop.is_cancelled() {
            refusal(&code::TIMEOUT, "the caller cancelled the call")
        } else if self.pooled.until <= Instant::now() {
            refusal(&code::TIMEOUT, "the caller's deadline passed before the call could start")
        } else if policy.sheds(class, delay, now.since(self.arrived), false) {
            shed(common, class.level)
        } else if policy.may_start(class, class.is_urgent() || class.exempt) {
            common.metrics.calls_served.add(1);
            common.metrics.wait.record(delay.0 as f64 / 1e6);
            let Self { pooled, redirects, .. } = *self;
            return Some(Box::pin(async move {
                pooled.run(redirects).await;
                None
            }));
        } else {
            self.enqueue(now);
            return None;
        };
        let Self { pooled, redirects, .. } = *self;
        drop(Ending { redirects, ticket: pooled.ticket, result: Some(Err(refused)) });
        None
    }
}

/// Reports the end of a call to the scheduler, however it ended.
struct Ending {
    redirects: Arc<Redirects>,
    ticket: Ticket,
    result: Option<Outcome>,
}

impl Drop for Ending {
    fn drop(&mut self) {
        let executor = &self.redirects.executor;
        executor.remove_stop(self.ticket);
        let stopped = || Err(refusal(&code::UNAVAILABLE, "the provider is shutting down"));
        let result = self.result.take().unwrap_or_else(stopped);
        executor.step(&self.redirects, Event::Ended { ticket: self.ticket, result }, Budget::NOTHING);
    }
}

/// Runs a call only while this provider holds its group; checked before each poll.
struct Guarded {
    running: Running,
    hold: Option<Hold>,
    log_scope: trace::Scope,
}

impl Guarded {
    async fn run(mut self, redirects: &Redirects, method: &str) -> Result<Bytes> {
        let mut look = tokio::time::interval(POLL_INTERVAL);
        std::future::poll_fn(move |cx| {
            if let Some(hold) = &self.hold {
                while Pin::new(&mut look).poll_tick(cx).is_ready() {}
                if !hold.stands() {
                    let text = "the lease on the call's group expired while it ran; the outcome is unknown";
                    return Poll::Ready(Err(Error::framework(&code::TIMEOUT, text)));
                }
            }
            let _scope = self.log_scope.enter();
            poll(&redirects.common, method, &mut self.running, cx)
        })
        .await
    }
}
