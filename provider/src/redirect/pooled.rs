//! A call that waits or takes long, from its place on the pool to its end; and one that waits for another here.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use net::calls::{CallError, Pending};
use tables::Hold;
use tokio::time::{Instant, Sleep};
use tokio_util::sync::CancellationToken;
use wire::code;

use super::Redirects;
use super::desk::{Event, Origin, Ticket};
use super::method::Running;
use super::office::{Budget, HERE};
use super::outcome::{Outcome, refusal, told};
use super::owners::Place;
use crate::gateway::job;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};

/// How often a call that waits is looked at, whether its group is still this provider's.
const LOOK: Duration = Duration::from_millis(100);

/// Polls once; a panic is an error.
pub(super) fn poll(
    common: &Common,
    method: &str,
    running: &mut Running,
    cx: &mut Context<'_>,
) -> Poll<Result<Bytes>> {
    job::poll(running, cx).map(|polled| {
        polled.unwrap_or_else(|text| {
            common.meters.panics.add(1);
            tracing::error!(method, "the method panicked: {text}");
            Err(Error::framework(&code::EXCEPTION, "the method panicked"))
        })
    })
}

/// A call that this provider waits for, of itself.
pub(super) struct Here {
    pub redirects: Arc<Redirects>,
    pub pending: Pending,
    pub timeout: Pin<Box<Sleep>>,
}

impl Here {
    /// The answer; not after it was ready.
    pub fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes, CallError>> {
        if let Poll::Ready(answer) = self.pending.poll(cx) {
            return Poll::Ready(answer);
        }
        self.timeout.as_mut().poll(cx).map(|()| Err(CallError::Timeout))
    }
}

impl Drop for Here {
    fn drop(&mut self) {
        if self.pending.give_up() {
            let origin = Origin { connection: HERE, call: self.pending.call };
            self.redirects.office.step(&self.redirects, Event::Cancelled(origin), Budget::NOTHING);
        }
    }
}

/// A call that waits or takes long.
pub(super) struct Pooled {
    pub ticket: Ticket,
    pub method: &'static str,
    pub running: Running,
    pub hold: Option<Hold>,
    /// The group that is to be held first.
    pub waits: Option<Place>,
    pub until: Instant,
    pub stop: CancellationToken,
}

impl Pooled {
    pub async fn run(self, redirects: Arc<Redirects>) {
        let Self { ticket, method, running, hold, waits, until, stop } = self;
        let mut ending = Ending { redirects: redirects.clone(), ticket, result: None };
        let work = async {
            let hold = match (waits, redirects.office.owners()) {
                (Some(place), Some(owners)) => {
                    let left = until.saturating_duration_since(Instant::now());
                    Some(owners.hold(place, left).await?)
                }
                _ => hold,
            };
            Guarded { running, hold }.run(&redirects, method).await
        };
        let result = tokio::select! {
            biased;
            () = stop.cancelled() => Err(refusal(&code::TIMEOUT, "the caller gave it up")),
            result = work => result.map_err(|error| told(&redirects.common, method, &error)),
            () = tokio::time::sleep_until(until) => Err(refusal(&code::TIMEOUT, "the caller no longer waits")),
        };
        ending.result = Some(result);
    }
}

/// Tells the desk how a call ended, whatever ended it.
struct Ending {
    redirects: Arc<Redirects>,
    ticket: Ticket,
    result: Option<Outcome>,
}

impl Drop for Ending {
    fn drop(&mut self) {
        let office = &self.redirects.office;
        office.no_more_stops(self.ticket);
        let stopped = || Err(refusal(&code::UNAVAILABLE, "the provider stops"));
        let result = self.result.take().unwrap_or_else(stopped);
        office.step(&self.redirects, Event::Ended { ticket: self.ticket, result }, Budget::NOTHING);
    }
}

/// Runs only while its group is this provider's: it is looked at before each step.
struct Guarded {
    running: Running,
    hold: Option<Hold>,
}

impl Guarded {
    async fn run(mut self, redirects: &Redirects, method: &str) -> Result<Bytes> {
        let mut look = tokio::time::interval(LOOK);
        std::future::poll_fn(move |cx| {
            if let Some(hold) = &self.hold {
                while Pin::new(&mut look).poll_tick(cx).is_ready() {}
                if !hold.stands() {
                    let text = "the lease on its group ran out while it ran; the outcome is unknown";
                    return Poll::Ready(Err(Error::framework(&code::TIMEOUT, text)));
                }
            }
            poll(&redirects.common, method, &mut self.running, cx)
        })
        .await
    }
}
